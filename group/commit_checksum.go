package group

import (
	"errors"
	"fmt"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// checksums returns the checks of the records before next and before end, for a commit. If
// the log was truncated or rewritten since the last commit, it returns an error that
// ends the claim: a check taken from the new log would mark its records as consumed.
func (s *stream) checksums(next, end uint64) (check, endCheck string, err error) {
	c := s.claim
	if err := c.unchanged(c.committed, c.check); err != nil {
		return "", "", err
	}
	if err := c.unchanged(c.progress.End(), c.progress.Check); err != nil {
		return "", "", err
	}
	if check, err = c.checkAt(next); err != nil {
		return "", "", err
	}
	if endCheck, err = c.checkAt(end); err != nil {
		return "", "", err
	}
	if c.file != nil && c.file.State().Rewritten {
		return "", "", fmt.Errorf("%s: %w", c.path, errRewritten)
	}
	return check, endCheck, err
}

// unchanged returns an error if the record before next no longer has the
// stored check.
func (c *claim) unchanged(next uint64, stored string) error {
	now, err := c.checkAt(next)
	if stored != "" && now != "" && now != stored {
		return c.truncated(next, next)
	}
	return err
}

// checkAt is like checkBefore, but fails if the log ends before next.
func (c *claim) checkAt(next uint64) (string, error) {
	if next == 0 {
		return "", nil
	}
	data, err := c.log.Get(next - 1)
	if err == nil {
		return offsets.Check(data), nil
	}
	if e, ok := errors.AsType[*partition.RangeError](err); ok && e.Offset >= e.Next && !c.inCopy() {
		return "", c.truncated(next, e.Next)
	}
	if unreadable(err) {
		return "", nil
	}
	return "", err
}

func (c *claim) truncated(committed, next uint64) error {
	return &TruncatedError{Group: c.g.name, Path: c.path, Partition: c.number, Committed: committed, Next: next}
}

// checkBefore returns the check of the record before next, or "" if that record was trimmed
// or is damaged. Delivery reports those cases.
func checkBefore(log *reader.Log, next uint64) (string, error) {
	if next == 0 {
		return "", nil
	}
	data, err := log.Get(next - 1)
	switch {
	case err == nil:
		return offsets.Check(data), nil
	case unreadable(err):
		return "", nil
	}
	return "", err
}

// unreadable reports whether err concerns the record itself, unlike an I/O error.
func unreadable(err error) bool {
	_, beyond := errors.AsType[*partition.RangeError](err)
	_, corrupt := errors.AsType[*partition.CorruptError](err)
	return beyond || corrupt || errors.Is(err, partition.ErrIndexMismatch) || errors.Is(err, partition.ErrTooLarge)
}
