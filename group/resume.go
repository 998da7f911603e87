package group

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// The functions in this file detect that a log was replaced, restored or rewritten since the group
// read it. They all leave the decision to [position.Position.Resume], and differ in how much of the
// log's state they can afford to read.

// stateOf returns the ID and the bounds of a log, against which saved offsets are validated.
func stateOf(ctx context.Context, log *reader.Log) (now position.State, err error) {
	now.Start, now.Next, err = log.Bounds(ctx)
	if err != nil {
		return now, err
	}
	now.Log, err = private.Of(log).ID(ctx)
	return now, err
}

// compare reports whether reading can continue at saved, or whether the log was trimmed, rewritten
// or replaced since. now holds the ID and the bounds of the log.
func (c *claim) compare(saved position.Position, now position.State) (_ position.Result, err error) {
	if now.Start < saved.Offset && saved.Offset <= now.Next {
		now.Check, err = checkBefore(c.log, saved.Offset)
		if err != nil {
			return position.Result{}, err
		}
	}
	return private.Of(c.log).Compare(saved, now)
}

// checkBefore returns the short hash of the record before offset next. It returns "" and no error if that record
// was trimmed or is damaged.
func checkBefore(log *reader.Log, next uint64) (string, error) {
	return private.Of(log).CheckBefore(next)
}

// checks returns the short hashes of the records before the offsets next and end, for a commit. If the log was
// rewritten since those records were delivered, it returns an error, which makes the member give up the partition.
// Committing the hash of a new record would make the new records count as consumed.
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
	// Verify that the furthest records with known hashes are unchanged. This comes after the reads above, so that
	// it also detects a rewrite during those reads.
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

// recheck reads the record before p from the open files, and returns its short hash. It fails if
// the log ends before p, or if the hash differs from a nonempty p.Check and no erasure explains that. It reads only
// that record, which usually needs no system call.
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
	case errors.Is(err, partition.ErrErased):
		return "", nil
	case isOutside && !c.inCopy():
		now.Start, now.Next = outside.Start, outside.Next
	case !unreadable(err):
		return "", err
	}
	result, err := private.Of(c.log).Compare(p, now)
	if err != nil {
		return "", err
	}
	return now.Check, c.diverged(result)
}

// restorable reports whether the log could be restored from a backup without its readers noticing. That is so for
// a local partition, whose old files stay readable while they are open. On a cluster, reads fail after a restore,
// and a replaced plain file is detected in the same way as one that log rotation has renamed.
func (s *source) restorable() bool { return s.loc.Can(store.Segments) && !s.paths.Plain }

// confirm returns a [*truncatedError] if the files at the log's path, which a restore may have
// replaced, do not have the record before p. It reads the log's ID and bounds only if the hash of
// that record does not match.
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

// confirmEntry returns a [*truncatedError] if the partition with the given key no longer has the
// records that e says were consumed. It opens the log itself, because the claim that committed e
// may have ended.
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

// diverged returns a [*truncatedError] if r says that the log was replaced or rewritten, and nil
// otherwise.
func (c *claim) diverged(r position.Result) error {
	if !r.Diverged() {
		return nil
	}
	if r.Now.Next == math.MaxUint64 {
		// MaxUint64 means that the log's end is unknown. Keep that placeholder out of the error.
		r.Now.Next = r.Saved.Offset
	}
	return &truncatedError{
		Group: c.g.name, Path: c.path,
		Committed: r.Saved.Offset, Next: r.Now.Next,
		replaced: r.Verdict == position.Replaced, running: c.gen > 0 && c.g.src.restorable(),
	}
}

// truncated returns the error for a committed offset that is no longer valid in a log that ends at next.
func (c *claim) truncated(committed, next uint64) error {
	return &truncatedError{Group: c.g.name, Path: c.path, Committed: committed, Next: next}
}

// These limit the search for a record that has moved, because a failed claim is repeated.
const (
	searchRecords = 10_000 // on each side of the old offset
	searchBytes   = 64 << 20
)

// adviseOffset says where the group can continue, if the record before saved is no longer the one that it consumed. now
// holds the bounds of the log. The old offset is never offered, because it skips records if lines were removed.
// The result is "" if the log is simply too short.
func (c *claim) adviseOffset(ctx context.Context, saved position.Position, now position.State) string {
	reset := fmt.Sprintf("jlq group reset %s %s", human.ShellPath(c.path), c.g.name)
	if offset, ok := c.findMoved(ctx, saved, now); ok {
		return fmt.Sprintf("the record that it consumed last is now at offset %d; run '%s %d' to continue after it", offset, reset, offset+1)
	}
	if saved.Offset > now.Next {
		return ""
	}
	return fmt.Sprintf("offsets may have moved, so restore the log, or find the first record that the group has not processed and run '%s OFFSET'", reset)
}

// findMoved returns the offset of the record that has the check of saved. ok is false unless all records near the old
// offset can be read, and exactly one of them has that check.
func (c *claim) findMoved(ctx context.Context, saved position.Position, now position.State) (offset uint64, ok bool) {
	from := max(now.Start, saved.Offset-min(saved.Offset, searchRecords))
	to := min(now.Next, saved.Offset+searchRecords)
	if saved.Check == "" || from >= to {
		return 0, false
	}
	matches, size := 0, 0
	for rec, err := range c.log.Range(from, to) {
		size += len(rec.Data)
		if err != nil || ctx.Err() != nil || size > searchBytes {
			return 0, false
		}
		if position.Check(rec.Data) == saved.Check {
			offset = rec.Offset
			matches++
		}
	}
	return offset, matches == 1
}

// leaveHistory ends a claim whose log was replaced or restored while it was read. The claim commits nothing more.
// The partition's next claim continues at the stored offset if that is valid in the new log, as it is if the
// offsets were restored too.
func (m *Member) leaveHistory(s *stream, cause error) {
	c := s.claim
	if e, ok := errors.AsType[*position.Error](cause); ok {
		cause = c.diverged(e.Result)
	}
	s.abort()
	m.commitMu.Lock()
	c.abandoned = true
	var err error
	if c.heldFlag {
		// The offsets file says that records are in flight. Clear that flag, or the next holder would count a
		// crash.
		err = m.writeCommit(m.committer.Replace, []commitEntry{{s: s, lost: cause}})
	}
	m.commitMu.Unlock()
	m.fail(c.number, cause)
	if err = errors.Join(err, m.drop(s)); err != nil {
		m.report(&PartitionError{Partition: c.number, Err: err})
	}
}

// unreadable reports whether err means that the record is missing or damaged, as opposed to an I/O
// error.
func unreadable(err error) bool {
	_, beyond := errors.AsType[*partition.RangeError](err)
	return beyond || damaged(err)
}

// damaged reports whether err concerns a record that the log has, but cannot deliver.
func damaged(err error) bool {
	_, corrupt := errors.AsType[*partition.CorruptError](err)
	return corrupt || errors.Is(err, partition.ErrIndexMismatch) || errors.Is(err, partition.ErrTooLarge)
}
