package topic

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

func (s streams) survey(unlisted error) (found remains, _ error) {
	_, err := s.OpenLog(context.Background())
	found.standalone = err == nil
	if found.standalone || ifExists(err) != nil && !errors.Is(err, segment.ErrTopic) {
		return found, err
	}
	logs, err := s.ListLogs()
	if err != nil {
		return found, err
	}
	for _, i := range partitionNumbers(logs) {
		if _, err := s.Join(strconv.Itoa(i)).OpenLog(context.Background()); err == nil {
			found.partitions = append(found.partitions, i)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return found, err
		}
	}
	files, err := listIfExists(s.Location)
	switch {
	case err != nil:
		return found, err
	case len(found.partitions) > 0:
		found.objection = onlyCopy(len(found.partitions))
	case slices.Contains(logs, "0"):
		found.interrupted = true
	case len(logs)+len(files) > 0:
		found.objection = "its records were removed by other means, but files or dead letters remain; they may be the only copy"
	default:
		return found, unlisted
	}
	return found, nil
}

func (streams) size(part store.Location) (int64, error) {
	state, err := stateOf(part)
	return state.Bytes, err
}

func stateOf(part store.Location) (store.State, error) {
	log, err := part.OpenLog(context.Background())
	if err != nil {
		return store.State{}, err
	}
	state, err := log.State(context.Background())
	return state, part.Error("read", err)
}

// findUnknown objects to records beneath the name that are in none of the log's partitions.
func (s streams) findUnknown(d *deletion, plan *DeletePlan) error {
	if !plan.Whole {
		return nil
	}
	numbers, err := s.numbers()
	if err != nil {
		return err
	}
	for _, i := range numbers {
		if i < d.meta.Partitions {
			continue
		}
		state, err := stateOf(s.Join(strconv.Itoa(i)))
		if ifExists(err) != nil {
			return err
		}
		if n := state.Next - state.Start; n > 0 {
			plan.Objections = append(plan.Objections, fmt.Sprintf("stream %s has %s, but no %s lists it; it may be the only copy",
				state.Stream, human.Count(n, "record"), filename.Topic))
		}
	}
	return nil
}

// lockUsers waits for a period without appends and claims. Producers hold no lock, but they stop
// using a hidden partition when they reload topic.json, so the period is longer than that takes.
// It takes no leases, because those of an interrupted deletion would block the next one.
func (s streams) lockUsers(d *deletion, _ *segment.Locks) (release func() error, err error) {
	release = func() error { return nil }
	if len(d.numbers) == 0 {
		return release, nil
	}
	ends, deadline := map[int]uint64{}, time.Now().Add(releaseWait)
	for first := true; ; first = false {
		busy, err := s.findClaim(d)
		if err != nil {
			return release, err
		}
		for _, i := range d.numbers {
			state, err := stateOf(d.partition(i))
			if err != nil && !damaged(err) { // the plan reports damage
				return release, err
			}
			if !first && state.Next != ends[i] {
				busy = d.busy(i, "", d.partition(i).Error("delete", inUse("records are still being appended; stop the producers first")))
			}
			ends[i] = state.Next
		}
		if !first && (busy == nil || !time.Now().Before(deadline)) {
			return release, busy
		}
		time.Sleep(d.o.reload + d.o.reload/4)
	}
}

// findClaim describes a group's claim on one of the partitions of d. busy is nil if there is none.
func (streams) findClaim(d *deletion) (busy, err error) {
	groups, err := listGroups(d.paths.Groups)
	if err != nil {
		return nil, err
	}
	for _, group := range groups {
		names, err := listIfExists(d.paths.Groups.Join(group))
		if err != nil {
			return nil, err
		}
		for _, i := range partitionNumbers(names) {
			if !slices.Contains(d.numbers, i) {
				continue
			}
			if held, err := isHeld(d.paths.ClaimDir(group, i).Join(filename.Holder)); err != nil {
				return nil, err
			} else if held {
				return d.busy(i, group, d.partition(i).Error("delete", inUse("stop the consumer first, or wait for its lease to end if it has died"))), nil
			}
		}
	}
	return nil, nil
}

func (s streams) remove(d *deletion, plan *DeletePlan) error {
	if plan.Whole {
		return s.Remove()
	}
	for _, i := range d.numbers {
		if err := d.partition(i).Remove(); err != nil {
			return err
		}
	}
	return nil
}
