package group

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// This file keeps a claim in one history of its log. Every verdict comes from
// [position.Position.Resume]. The callers differ in how much of the log's state they can afford to read.

// stateOf returns the ID and the bounds of a log, which serve all positions in it.
func stateOf(ctx context.Context, log *reader.Log) (now position.State, err error) {
	now.Start, now.Next, err = log.Bounds(ctx)
	if err != nil {
		return now, err
	}
	now.Log, err = private.Of(log).ID(ctx)
	return now, err
}

// compare returns what has become of a stored position. now is the result of stateOf.
func (c *claim) compare(saved position.Position, now position.State) (_ position.Result, err error) {
	if now.Start < saved.Offset && saved.Offset <= now.Next {
		now.Check, err = checkBefore(c.log, saved.Offset)
	}
	return saved.Resume(now), err
}

// checkBefore returns the check of the record before next, or "" if that record was trimmed
// or is damaged. Delivery reports those cases.
func checkBefore(log *reader.Log, next uint64) (string, error) {
	return private.Of(log).CheckBefore(next)
}

// checks returns the checks of the records before next and before end, for a commit. If the log
// has another history by now, it returns an error that ends the claim: a check taken from that
// history would mark its records as consumed.
func (s *stream) checks(next, end uint64) (check, endCheck string, err error) {
	c := s.claim
	s.mu.Lock()
	read := s.cursor.reached()
	s.mu.Unlock()
	check = read.Check
	if next != read.Offset {
		if check, err = c.recheck(position.Position{Offset: next}); err != nil {
			return "", "", err
		}
	}
	if endCheck, err = c.recheck(position.Position{Offset: end}); err != nil {
		return "", "", err
	}
	// The known positions come last, so that they also reveal a change during this call.
	furthest := position.Position{Offset: c.committed, Check: c.check}
	if read.Check != "" && read.Offset >= c.committed {
		furthest = read
	}
	for _, known := range []position.Position{c.progress.Position(c.id), furthest} {
		if _, err := c.recheck(known); err != nil {
			return "", "", err
		}
	}
	if c.file != nil && c.file.State().Rewritten {
		return "", "", fmt.Errorf("%s: %w", c.path, errRewritten)
	}
	return check, endCheck, nil
}

// recheck compares a position with the open files, and returns its check. It costs one point read,
// which usually needs no system call.
func (c *claim) recheck(p position.Position) (string, error) {
	if p.Offset == 0 {
		return "", nil
	}
	now := position.State{Next: math.MaxUint64}
	data, err := c.log.Get(p.Offset - 1)
	outside, isOutside := errors.AsType[*partition.RangeError](err)
	switch {
	case err == nil:
		now.Check = private.Of(c.log).CheckOf(data)
	case isOutside && !c.inCopy():
		now.Start, now.Next = outside.Start, outside.Next
	case !unreadable(err):
		return "", err
	}
	return now.Check, c.diverged(p.Resume(now))
}

// restorable reports whether other files can take the place of the log's without a failed read.
// A cluster reports a new stream, and package rotation watches a plain file.
func (s *source) restorable() bool { return s.loc.Can(store.Segments) && !s.place.Bare }

// confirm compares a position with the files at the log's path, which may not be the open ones.
// It reads the ID and the bounds only if the record does not settle the question.
func (c *claim) confirm(p position.Position) error {
	if p.Offset == 0 || !c.g.src.restorable() {
		return nil
	}
	if check, err := checkBefore(c.log, p.Offset); err == nil && check != "" && check == p.Check {
		return nil
	}
	result, err := private.Of(c.log).Resume(context.Background(), p)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, partition.ErrNotLog) || unreadable(err) {
		return nil // delivery reports a missing or damaged log
	} else if err != nil {
		return err
	}
	return c.diverged(result)
}

// confirmEntry is like confirm, for a committed entry whose claim may have ended.
func (g *Group) confirmEntry(key string, e offsets.Entry) error {
	if !g.src.restorable() {
		return nil
	}
	_, number, err := offsets.ParseKey(key)
	if err != nil {
		return err
	}
	c := g.newClaim(number)
	c.gen = e.Gen
	if err := c.openLog(); err != nil {
		return err
	}
	return errors.Join(c.confirm(e.Furthest()), c.closeLog())
}

// diverged returns a [*TruncatedError] if a position belongs to another history.
func (c *claim) diverged(r position.Result) error {
	if !r.Diverged() {
		return nil
	}
	if r.Now.Next == math.MaxUint64 { // the end was not loaded
		r.Now.Next = r.Saved.Offset
	}
	return &TruncatedError{
		Group: c.g.name, Path: c.path, Partition: c.number,
		Committed: r.Saved.Offset, Next: r.Now.Next,
		replaced: r.Verdict == position.Replaced, running: c.gen > 0 && c.g.src.restorable(),
	}
}

// truncated returns the error for a committed offset that is no longer valid in a log that ends at next.
func (c *claim) truncated(committed, next uint64) error {
	return &TruncatedError{Group: c.g.name, Path: c.path, Partition: c.number, Committed: committed, Next: next}
}

// leaveHistory ends a claim whose log has changed under its reader. Nothing is committed after
// that. The next claim continues if the stored position is valid, as it is after a restore of both.
func (m *Member) leaveHistory(s *stream, cause error) {
	c := s.claim
	if e, ok := errors.AsType[*position.Error](cause); ok {
		cause = c.diverged(e.Result)
	}
	s.abort()
	m.commitMu.Lock()
	c.abandoned = true
	var err error
	if c.marked { // no consumer has crashed
		err = m.writeCommit(m.committer.Replace, []commitEntry{{s: s, lost: cause}})
	}
	m.commitMu.Unlock()
	m.fail(c.number, cause)
	if err = errors.Join(err, m.drop(s)); err != nil {
		m.report(&PartitionError{Partition: c.number, Err: err})
	}
}

// unreadable reports whether err concerns the record itself, unlike an I/O error.
func unreadable(err error) bool {
	_, beyond := errors.AsType[*partition.RangeError](err)
	return beyond || damaged(err)
}

// damaged reports whether err concerns a record that the log has, but cannot deliver.
func damaged(err error) bool {
	_, corrupt := errors.AsType[*partition.CorruptError](err)
	return corrupt || errors.Is(err, partition.ErrIndexMismatch) || errors.Is(err, partition.ErrTooLarge)
}
