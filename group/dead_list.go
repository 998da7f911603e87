package group

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// DeadLetter is a pending dead letter: one that has been neither redriven
// successfully nor dropped.
type DeadLetter struct {
	Number    uint64 `json:"number"`          // offset in the dead-letter partition
	From      int    `json:"from"`            // partition of the original record
	Redriving bool   `json:"redriving"`       // a redrive was requested and has not finished
	Tried     int    `json:"tried,omitempty"` // deliveries since the redrive request
	Path      string `json:"path,omitempty"`  // directory of the dead-letter partition
	Letter
}

// DeadLetters yields the pending dead letters, by partition and then oldest
// first. If a crash left several dead letters for one record, it yields only the
// last. It omits erased dead letters. The iterator takes no lock and can be reused.
//
// A dead letter that does not match its checksum is yielded after a notice, so that it
// can be inspected and dropped. [reader.MismatchIgnore] omits the notice.
func (g *Group) DeadLetters(ctx context.Context) iter.Seq2[DeadLetter, error] {
	return func(yield func(DeadLetter, error) bool) {
		numbers, err := g.deadNumbers()
		for _, n := range numbers {
			var more bool
			if more, err = g.lettersOf(ctx, n, yield); err != nil || !more {
				break
			}
		}
		if err != nil {
			yield(DeadLetter{}, err)
		}
	}
}

// deadNumbers returns the partitions that have dead letters.
func (g *Group) deadNumbers() (out []int, err error) {
	names, err := g.src.paths.Dead.Join(g.name).List()
	if err != nil {
		return nil, ifExists(err)
	}
	only, pinned := g.src.pinned()
	for _, name := range names {
		n, err := strconv.Atoi(name)
		if err == nil && strconv.Itoa(n) == name && n >= 0 && (!pinned || n == only) {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return out, nil
}

// lettersOf yields the dead letters of one partition. more is false if yield
// stopped the iteration.
func (g *Group) lettersOf(ctx context.Context, number int, yield func(DeadLetter, error) bool) (more bool, err error) {
	d := g.deadLetters(number)
	m, err := d.readRedrive()
	if err != nil {
		return false, err
	}
	opts := partition.Options{MaxRecordBytes: deadletter.MaxBytes, Notify: g.warn, FS: g.opts.FS, Logger: g.opts.Logger}
	if g.opts.OnMismatch == reader.MismatchIgnore {
		opts.OnMismatch = reader.MismatchIgnore
	}
	p, err := partition.OpenReader(d.dir.Path(), &opts)
	if deadletter.None(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	last, err := lastLetters(ctx, unchecked(p.Log()))
	if err != nil {
		return false, err
	}
	for rec, err := range p.Records(partition.Earliest) {
		if err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return false, err
		}
		if erased, err := private.Of(p.Log()).Erased(rec.Offset, rec.Data); err != nil {
			return false, err
		} else if erased {
			continue
		}
		l := DeadLetter{Number: rec.Offset, From: number, Path: d.dir.Path()}
		if err := rec.Decode(&l.Letter); err != nil {
			return false, fmt.Errorf("%s: dead letter %d: %w", d.dir, rec.Offset, err)
		}
		if m.Settled.has(rec.Offset) || last[l.origin()] > rec.Offset {
			continue
		}
		l.Redriving, l.Tried = m.Wanted.has(rec.Offset), m.Tried[rec.Offset]
		if !yield(l, nil) {
			return false, nil
		}
	}
	return true, nil
}

// lastLetters reads log, a partition of dead letters, and maps each original record to the offset of its latest dead
// letter.
func lastLetters(ctx context.Context, log *reader.Log) (map[origin]uint64, error) {
	last := map[origin]uint64{}
	for rec, err := range log.Records(partition.Earliest) {
		if err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return nil, err
		}
		var l Letter
		if rec.Decode(&l) == nil {
			// A dead letter that cannot be decoded is skipped here. The caller reads it again and reports the
			// error.
			last[l.origin()] = rec.Offset
		}
	}
	return last, nil
}

// ErrNoRecord reports an attempt to redrive a dead letter that stands for
// unreadable records. Repair the log, then read those records by offset.
var ErrNoRecord = errors.New("the dead letter has no record because the log was damaged")

// Redrive requests redelivery of the dead letters for which choose returns true,
// or of all if choose is nil. It returns their number.
//
// The current or next holder of each partition delivers them within about two
// seconds. Each message has its original offset and gets Options.MaxAttempts
// more attempts. If those fail, it is dead-lettered again. Nothing is appended
// to the consumed log.
func (g *Group) Redrive(ctx context.Context, choose func(DeadLetter) bool) (int, error) {
	return g.updateLetters(ctx, choose, (*redriveState).want, func(l DeadLetter) error {
		if l.Lost > 0 {
			return fmt.Errorf("%s@%d: %w", l.Partition, l.Offset, ErrNoRecord)
		}
		return nil
	})
}

// DropDead marks dead letters as dealt with, so that they are no longer listed or
// redriven. It selects and counts them like [Group.Redrive]. They remain in the
// dead-letter partition until that is trimmed.
func (g *Group) DropDead(ctx context.Context, choose func(DeadLetter) bool) (int, error) {
	return g.updateLetters(ctx, choose, (*redriveState).settle, func(DeadLetter) error { return nil })
}

// updateLetters applies the function do to each dead letter that choose selects, to change its state in redrive.json,
// and returns their number. It skips those for which refuse returns an error, and joins these errors. It updates one
// partition at a time.
func (g *Group) updateLetters(ctx context.Context, choose func(DeadLetter) bool, do func(*redriveState, uint64), refuse func(DeadLetter) error) (n int, err error) {
	chosen := map[int][]uint64{}
	var refused error
	for l, err := range g.DeadLetters(ctx) {
		if err != nil {
			return 0, err
		}
		if choose != nil && !choose(l) {
			continue
		}
		if no := refuse(l); no != nil {
			refused = errors.Join(refused, no)
			continue
		}
		chosen[l.From] = append(chosen[l.From], l.Number)
	}
	for number, letters := range chosen {
		err := g.deadLetters(number).updateRedrive(func(m *redriveState) {
			for _, l := range letters {
				do(m, l)
			}
		})
		if err != nil {
			return n, errors.Join(err, refused)
		}
		n += len(letters)
	}
	return n, refused
}
