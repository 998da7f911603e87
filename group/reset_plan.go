package group

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/position"
)

type (
	groupKey     = private.Key[*privateGroup]
	privateGroup Group
)

// Bind implements [private.Of].
func (*privateGroup) Bind(g *Group) *privateGroup { return (*privateGroup)(g) }

// resetPlan is a reset that was previewed, and can be made later. Unlike a target such as [ToEnd], it selects the same
// offsets after more records have arrived.
type resetPlan struct {
	moves map[int]plannedMove // by partition
}

// plannedMove is the part of a resetPlan for one partition. Its hashes are short, so that the plan of the largest topic
// fits in one request.
type plannedMove struct {
	From   uint64 `json:"from"`
	To     uint64 `json:"to"`
	Source string `json:"source"` // a hash of the log's ID and, for a plain file, of which file is the current one
	Check  string `json:"check"`  // a hash of the record before To
}

// PreviewReset is like [Group.PlanReset], but also returns the plan as a JSON object, for Planned.
func (p *privateGroup) PreviewReset(ctx context.Context, to To, partitions ...int) (moved []Moved, plan json.RawMessage, err error) {
	g, moves := (*Group)(p), map[int]plannedMove{}
	err = g.withLogs(partitions, func(claims []*claim) (err error) {
		if moved, err = g.plan(ctx, to, claims, g.opts.CreateOnReset); err != nil {
			return err
		}
		for i, c := range claims {
			now, err := stateOf(ctx, c.log)
			if err == nil {
				moves[c.number], err = c.describeMove(now, moved[i].From, moved[i].To)
			}
			if err != nil {
				return &PartitionError{Partition: c.number, Err: err}
			}
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	plan, err = json.Marshal(moves)
	return moved, plan, err
}

// Planned returns the arguments with which [Group.Reset] carries out a plan of PreviewReset. If the plan no longer has the
// effect that was previewed, the error of that reset matches [position.ErrDiverged]. For a malformed plan, the
// error of Planned matches [fs.ErrInvalid].
func (p *privateGroup) Planned(encoded json.RawMessage) (to To, partitions []int, err error) {
	plan := &resetPlan{}
	if err := json.Unmarshal(encoded, &plan.moves); err != nil || len(plan.moves) == 0 {
		return to, nil, fmt.Errorf("%w: the plan is empty or invalid; send the plan of a dry run unchanged", fs.ErrInvalid)
	}
	partitions, err = (*Group)(p).selectPartitions(slices.Collect(maps.Keys(plan.moves)))
	return To{plan: plan}, partitions, err
}

// resolve returns the planned offset for the partition of c, where the group is now at the offset committed. If retention
// has passed the planned offset, it returns the start of the log, which skips no record that exists.
func (p *resetPlan) resolve(ctx context.Context, c *claim, committed uint64) (uint64, error) {
	planned := p.moves[c.number]
	now, err := stateOf(ctx, c.log)
	if err != nil {
		return 0, err
	}
	if planned.To > now.Next {
		return 0, stalePlan("the log was rotated or truncated")
	}
	found, err := c.describeMove(now, committed, max(planned.To, now.Start))
	if err != nil {
		return 0, err
	}
	rewritten := planned.To > now.Start && found.Check != planned.Check
	if rewritten || found.Source != planned.Source {
		return 0, stalePlan("the log was rotated or replaced")
	}
	// Consumers may advance meanwhile, or a busy group could never be reset. Only a move back leaves more records to skip.
	if committed < min(planned.From, planned.To) {
		return 0, stalePlan("the group was moved back")
	}
	return found.To, nil
}

// describeMove describes a move in the partition of c, whose state is now. [Group.plan] must have set c.fileState.
func (c *claim) describeMove(now position.State, from, to uint64) (move plannedMove, err error) {
	var before string
	if to > now.Start {
		before, err = checkBefore(c.log, to)
	}
	source := fmt.Sprint(now.Log, c.fileState.Rotations, c.fileState.Fingerprint.Inode)
	short := func(text string) string { return position.Check([]byte(text))[:8] }
	return plannedMove{From: from, To: to, Source: short(source), Check: short(before)}, err
}

// stalePlan is the error for a plan that would have another effect than in its preview. It holds the reason.
type stalePlan string

func (e stalePlan) Error() string {
	return string(e) + " after the preview, so nothing was reset; check the new preview"
}

func (stalePlan) Is(target error) bool { return target == position.ErrDiverged }
