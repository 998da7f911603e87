package group

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// adminWait is how long Reset, Commit and Unregister wait for the lock of a partition. The wait outlasts a member
// that keeps failing on the partition, which locks it briefly on each retry.
const adminWait = time.Second

// Moved describes a change of the committed offset of one partition.
type Moved struct {
	Partition int    `json:"partition"`
	From      uint64 `json:"from"` // committed offset before the change
	To        uint64 `json:"to"`   // committed offset after the change
}

// Reset sets the committed offsets of the given partitions, or of all partitions
// visible to consumers if none is given. A hidden partition moves only if it is given,
// or the group was opened on it. The change is atomic. It fails with a
// [*HeldError] while a member holds one of the partitions. Acks and attempt
// counts at and above the new offset are discarded, even if the offset stays the
// same.
func (g *Group) Reset(ctx context.Context, to To, partitions ...int) (moved []Moved, err error) {
	return g.move(ctx, to, partitions, false)
}

// Commit counts every record before an offset as consumed, for callers that read without a
// [Member]. Unlike [Group.Reset], it never moves the group back, keeps later acks, and always
// registers a new group, at Options.Start. It fails with [ErrLogTruncated] if a partition no
// longer has the records that the group consumed, because it was truncated, rewritten or created
// again.
func (g *Group) Commit(ctx context.Context, to To, partitions ...int) (moved []Moved, err error) {
	return g.move(ctx, to, partitions, true)
}

// move sets the committed offset of each of the partitions to the one that the argument to selects. If forwardOnly is
// set, no offset moves back, and the acks of records from the new offset on are kept.
func (g *Group) move(ctx context.Context, to To, partitions []int, forwardOnly bool) (moved []Moved, err error) {
	if !forwardOnly && !g.opts.CreateOnReset {
		return g.moveRegistered(ctx, to, partitions, false)
	}
	// Validate the move before registering the group, so that a refused move changes no file.
	if _, err := g.preview(ctx, to, partitions, true); err != nil {
		return nil, err
	}
	err = g.registerFor(ctx, func() (err error) {
		moved, err = g.moveRegistered(ctx, to, partitions, forwardOnly)
		return err
	})
	return moved, err
}

// moveRegistered is like move, but fails if the group does not exist.
func (g *Group) moveRegistered(ctx context.Context, to To, partitions []int, forwardOnly bool) (moved []Moved, err error) {
	numbers, err := g.selectPartitions(partitions)
	if err != nil {
		return nil, err
	}
	// Check that the group exists before the claims create lock directories for it.
	before, err := g.readRegistered()
	if err != nil {
		return nil, err
	}
	err = g.withClaims(ctx, numbers, func(claims []*claim) error {
		for _, c := range claims {
			if err := c.openLog(); err != nil {
				return err
			}
			if err := awaitTrim(ctx, c.log, before.Trims[c.key]); err != nil {
				return err
			}
		}
		if moved, err = g.plan(ctx, to, claims, false); err != nil {
			return err
		}
		checks := make([]string, len(claims))
		for i, c := range claims {
			now, err := stateOf(ctx, c.log)
			if err == nil && forwardOnly && !g.src.rotates() {
				// Refuse an offset that was committed in a log that has since been replaced or
				// rewritten. Only a reset may move such a group.
				_, err = c.adopt(before.Groups[g.name][c.key], now)
			}
			if err != nil {
				return &PartitionError{Partition: c.number, Err: err}
			}
			c.id = now.Log
			if forwardOnly {
				moved[i].To = max(moved[i].To, moved[i].From)
			}
			checks[i], err = checkBefore(c.log, moved[i].To)
			if err != nil {
				return &PartitionError{Partition: c.number, Err: err}
			}
		}
		return g.updateOffsets(func(f *offsets.File) error {
			for i, c := range claims {
				e, _ := f.Lookup(g.name, c.key)
				e, err := g.atCurrent(e)
				if err != nil {
					return err
				}
				// A commit must carry the entry's generation, Gen. Incrementing it keeps a member that held the
				// partition earlier from undoing this move with a late commit.
				next := offsets.Entry{Next: moved[i].To, Check: checks[i], Log: c.id, Gen: e.Gen + 1, File: e.File}
				if forwardOnly {
					next.Progress = e.Progress.From(next.Next)
				} else if err := to.avoidTrim(&next, before.Trims[c.key], f.Trims[c.key]); err != nil {
					return &PartitionError{Partition: c.number, Err: err}
				}
				moved[i].To, checks[i] = next.Next, next.Check
				f.Set(g.name, c.key, next)
			}
			return nil
		})
	})
	return moved, err
}

// PlanReset returns the changes that [Group.Reset] would make, without making
// them. It does not check whether members hold the partitions.
func (g *Group) PlanReset(ctx context.Context, to To, partitions ...int) (moved []Moved, err error) {
	return g.preview(ctx, to, partitions, g.opts.CreateOnReset)
}

// preview returns how the committed offsets would move, without claiming the partitions. With
// create, an unknown group is taken to be at Options.Start.
func (g *Group) preview(ctx context.Context, to To, partitions []int, create bool) (moved []Moved, err error) {
	err = g.withLogs(partitions, func(claims []*claim) (err error) {
		moved, err = g.plan(ctx, to, claims, create)
		return err
	})
	return moved, err
}

// withLogs calls do with a claim for each selected partition. Its log is open, but its lock is not taken.
func (g *Group) withLogs(partitions []int, do func([]*claim) error) (err error) {
	numbers, err := g.selectPartitions(partitions)
	if err != nil {
		return err
	}
	var claims []*claim
	defer func() { err = errors.Join(err, closeAll(claims)) }()
	for _, n := range numbers {
		c := g.newClaim(n)
		if err := c.openLog(); err != nil {
			return err
		}
		claims = append(claims, c)
	}
	return do(claims)
}

// plan returns, for the partition of each claim, its committed offset and the new offset that the argument to selects.
// If create is set, an unregistered group is taken to be at Options.Start.
func (g *Group) plan(ctx context.Context, to To, claims []*claim, create bool) ([]Moved, error) {
	file, err := g.readOffsets()
	if err != nil {
		return nil, err
	}
	known := file.Groups[g.name] != nil
	if !known && !create {
		return nil, g.errNotRegistered()
	}
	moved := make([]Moved, len(claims))
	for i, c := range claims {
		e, _ := file.Lookup(g.name, c.key)
		rotations := e.File.Rotations
		if e, err = g.atCurrent(e); err != nil {
			return nil, err
		}
		if e.File.Rotations != rotations {
			g.warnOfMissed(c.path, "the new offset is in the current file, so it skips any unread records of the earlier files")
		}
		if !known {
			e.Next, err = g.opts.Start.resolve(ctx, g.forSearch(c.log), 0)
			if err != nil {
				return nil, &PartitionError{Partition: c.number, Err: err}
			}
		}
		c.fileState = e.File
		var next uint64
		if to.plan != nil {
			next, err = to.plan.resolve(ctx, c, e.Next)
		} else {
			next, err = to.resolve(ctx, g.forSearch(c.log), e.Next)
		}
		if err != nil {
			return nil, &PartitionError{Partition: c.number, Err: err}
		}
		moved[i] = Moved{Partition: c.number, From: e.Next, To: next}
	}
	return moved, nil
}

// Unregister deletes the group, so that retention no longer keeps records for
// it. It fails with a [*HeldError] while the group has members. The group's dead
// letters are kept. Its lock directories are removed unless they are in use.
func (g *Group) Unregister(ctx context.Context) error {
	file, err := g.readRegistered()
	if err != nil {
		return err
	}
	members, err := g.Members()
	if err != nil {
		return err
	}
	if len(members) > 0 {
		return &HeldError{Group: g.name, Partition: -1, Holder: members[0]}
	}
	return g.withClaims(ctx, g.entryNumbers(file), func(claims []*claim) error {
		err := g.updateOffsets(func(f *offsets.File) error {
			delete(f.Groups, g.name)
			return nil
		})
		if err != nil {
			return err
		}
		g.removeLockDirs(claims)
		return nil
	})
}

// removeLockDirs removes the lock directories of a deleted group, whose partitions the caller has claimed. This is safe
// while a member joins: a directory with its file is not empty and stays, and the member recreates a missing one. Errors
// are ignored, because the directories hold no state and do not exist on a cluster.
func (g *Group) removeLockDirs(claims []*claim) {
	remove := func(l store.Location) { _ = l.FS().Remove(l.Path()) }
	for _, c := range claims {
		if c.lock != nil && c.lock.Intact() {
			// The lock still covers this directory, so no other holder can be using it.
			remove(g.holderFile(c.number))
			remove(g.holderFile(c.number).Dir())
		}
	}
	remove(g.membersDir())
	remove(g.membersDir().Dir())
}

// entryNumbers returns the sorted numbers of the partitions for which file has an offset of this group. That
// includes partitions that an operator has since deleted or hidden from consumers.
func (g *Group) entryNumbers(file offsets.File) (numbers []int) {
	for key := range file.Groups[g.name] {
		name, n, err := offsets.ParseKey(key)
		if err == nil && name == g.src.paths.Topic {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers
}

func (g *Group) errNotRegistered() error {
	return fmt.Errorf("%s: %w: %s", g.src.loc, ErrNotRegistered, g.name)
}

// withClaims calls do while it holds the locks of the partitions.
func (g *Group) withClaims(ctx context.Context, numbers []int, do func([]*claim) error) (err error) {
	var claims []*claim
	defer func() { err = errors.Join(err, closeAll(claims)) }()
	for _, n := range numbers {
		c := g.newClaim(n)
		// A full disk has no room for a missing lock directory, so no member holds that partition. If one claims it
		// meanwhile, the change to its entry in the offsets file rejects that member's commits.
		if err := g.acquireWaiting(ctx, c); err != nil && !g.diskFull(err) {
			return g.fileLimitHint(len(numbers), err)
		}
		claims = append(claims, c)
	}
	return do(claims)
}

// acquireWaiting locks the partition of c. If another holder still has the lock after adminWait, it returns a
// [*HeldError].
func (g *Group) acquireWaiting(ctx context.Context, c *claim) error {
	for end := time.Now().Add(adminWait); ; {
		busy := c.acquire("")
		if !errors.Is(busy, fs.ErrExist) {
			return busy
		}
		if time.Now().After(end) {
			members, err := g.Members()
			if err != nil {
				return err
			}
			held := &HeldError{Group: g.name, Partition: c.number, Holder: g.holder(c.number, members)}
			if e, ok := errors.AsType[*vfs.LockedError](busy); ok && held.Holder.PID == 0 {
				held.Holder.PID = e.PID
			}
			return held
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(adminWait / 20):
		}
	}
}

// fileLimitHint adds advice to err if an operation that must lock all partitions at once ran out of file descriptors.
// claims is the number of those partitions.
func (g *Group) fileLimitHint(claims int, err error) error {
	if !vfs.Exhausted(err) {
		return err
	}
	return fmt.Errorf("group %s: locking %d partitions needs one open file each, and the open-file limit is %d; raise it with ulimit -n: %w",
		g.name, claims, g.fileLimit, err)
}

// selectPartitions validates and sorts partitions. If there are none, it returns all
// partitions visible to consumers, or else the one on which the group was opened.
func (g *Group) selectPartitions(partitions []int) ([]int, error) {
	if _, pinned := g.src.pinned(); !pinned && len(partitions) == 0 {
		return g.src.partitions()
	}
	numbers, _, err := g.src.allPartitions()
	if err != nil || len(partitions) == 0 {
		return numbers, err
	}
	for _, n := range partitions {
		if !slices.Contains(numbers, n) {
			return nil, &topic.PartitionError{Path: g.src.loc.String(), Partition: n, Count: len(numbers)}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(partitions))), nil
}

func closeAll(claims []*claim) (err error) {
	for _, c := range claims {
		err = errors.Join(err, c.close())
	}
	return err
}
