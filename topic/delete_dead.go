package topic

import (
	"fmt"
	"math"
	"slices"
	"sort"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// findDead adds the pending dead letters of the partitions to plan. A whole topic also has those of partitions that
// were deleted earlier.
func (d *deletion) findDead(plan *DeletePlan) error {
	groups, err := listGroups(d.paths.Dead)
	if err != nil {
		return err
	}
	for _, group := range groups {
		names, err := listIfExists(d.paths.Dead.Join(group))
		if err != nil {
			return err
		}
		for _, n := range partitionNumbers(names) {
			if !plan.Whole && !slices.Contains(d.numbers, n) {
				continue
			}
			switch records, err := d.countPending(d.paths.DeadDir(group, n)); {
			case damaged(err):
				plan.Objections = append(plan.Objections, fmt.Sprintf("the dead letters of group %s from partition %d cannot be read: %v", group, n, err))
			case err != nil:
				return err
			case records > 0:
				plan.Dead = append(plan.Dead, DeletedDead{group, n, records})
			}
		}
	}
	return nil
}

// countPending counts the dead letters in dir that group.Group.DeadLetters would yield. That
// package imports this one.
func (d *deletion) countPending(dir store.Location) (uint64, error) {
	var state struct{ Settled [][2]uint64 } // ascending ranges [from, to)
	file := dir.Join(filename.Redrive)
	if data, err := file.Read(math.MaxInt32); ifExists(err) != nil {
		return 0, err
	} else if err == nil {
		if err := human.Unmarshal(data, &state); err != nil {
			return 0, &partition.CorruptError{Path: file.String(), Offset: segment.UnknownOffset, Err: err}
		}
	}
	// A dead letter can be larger than the records of its log.
	p, err := partition.OpenReader(dir.Path(), &partition.Options{MaxRecordBytes: math.MaxInt32, FS: d.o.fs()})
	if deadletter.None(err) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	defer p.Close() // it was only read

	// Only the last dead letter of a record counts. After a restore or a repair, different records can have one offset.
	type origin struct {
		logID, check string
		offset       uint64
	}
	pending := map[origin]struct{}{}
	for rec, err := range p.Records(partition.Earliest) {
		if err != nil {
			return 0, err
		}
		if erased, err := private.Of(p.Log()).Erased(rec.Offset, rec.Data); err != nil {
			return 0, err
		} else if erased {
			continue
		}
		var l deadletter.Letter
		if err := rec.Decode(&l); err != nil {
			return 0, &partition.CorruptError{Path: dir.String(), Offset: rec.Offset, Err: err}
		}
		from := origin{l.LogID, l.Check, l.Offset}
		if !l.Left && l.Lost == 0 {
			from.check = position.Check(l.Data())
		}
		i := sort.Search(len(state.Settled), func(i int) bool { return state.Settled[i][1] > rec.Offset })
		if i < len(state.Settled) && state.Settled[i][0] <= rec.Offset {
			delete(pending, from)
		} else {
			pending[from] = struct{}{}
		}
	}
	return uint64(len(pending)), nil
}
