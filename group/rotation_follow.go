package group

import (
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
)

// tailState is the state of delivery at the end of a plain file, which another program may rotate. It belongs to the
// delivering goroutine.
type tailState struct {
	rotating bool  // the file was rotated or replaced, and the group has yet to move to the new one
	size     int64 // the file's size before the last read; -1 if unknown
	// leaving is set once the final check for late records in the previous file is done. Those are records that were
	// appended to that file after the group had moved on to this one.
	leaving bool
}

// atEnd decides what to do when delivery reaches the end of the log. If another program has rotated (renamed or copied
// away) a plain file, all its records must be finished before the group moves to the next file. The parameter changed says
// that the file no longer has the last record that was read.
func (s *stream) atEnd(changed bool) (work deferred, _ error) {
	c := s.claim
	s.tail.rotating = false
	if c.file == nil {
		s.errs.reset()
		return nil, errEnd
	}
	defer func() { s.m.rotating.Store(s.tail.rotating && len(s.retry.queue) == 0) }()
	next, err := c.walker.Peek()
	if err != nil {
		return nil, s.fail(err)
	}
	if work, err := s.checkLateWrites(false); work != nil || err != nil {
		return work, err
	}
	changed = changed && !c.inCopy()
	if next == nil && !changed {
		if err := c.g.src.checkLink(); err != nil {
			return nil, s.fail(err)
		}
		s.errs.reset()
		return nil, errEnd
	}
	s.tail.rotating = true
	if s.unacked > 0 {
		return nil, errBlocked
	}
	if changed || !next.Rotated {
		return func() (*Message, error) { return nil, s.m.reclaim(s) }, nil
	}
	info, err := c.file.Stat()
	if err != nil {
		return nil, s.fail(err)
	}
	if info.Size != s.tail.size {
		// The rotated file may have grown since it was last read, so read it again before leaving it.
		s.tail.size = info.Size
		if s.until != noEnd {
			_, s.until, err = c.log.Bounds(s.m.ctx)
			if err != nil {
				s.tail.size = -1
				return nil, s.fail(err)
			}
		}
		return nil, errYield
	}
	if time.Until(s.retry.queue.due()) > blockedAfter {
		s.m.warnBlocked(fmt.Errorf("the file was rotated, and the next one waits until the record at offset %d of the old one succeeds or is a dead letter", s.window.frontier()))
	}
	if !next.Settled || len(s.retry.queue) > 0 {
		return nil, errEnd
	}
	// The group is about to leave the current file. Check one last time whether records were appended to the file
	// before it, because the offsets file remembers only the most recent file that the group has left.
	if !s.tail.leaving {
		work, err := s.checkLateWrites(true)
		s.tail.leaving = err == nil
		if work != nil || err != nil {
			return work, err
		}
	}
	return func() (*Message, error) { return nil, s.m.rotate(s, next) }, nil
}

// checkLateWrites reports records that the group has missed because another program rotated (renamed or copied away) the
// plain file, such as those appended to the old file after the group left it. It checks at most once a second, unless the
// parameter now is set. The returned function stores in the offsets file that they were reported.
func (s *stream) checkLateWrites(now bool) (work deferred, _ error) {
	c := s.claim
	left, err := c.walker.CheckLeft(now)
	if err != nil {
		return nil, s.fail(err)
	}
	stored := c.fileState.Left
	if c.missed != nil {
		s.errs.unreported = append(s.errs.unreported, &PartitionError{Err: c.missed})
		c.missed = nil
	} else if left.Head == stored.Head {
		return nil, nil
	}
	return s.saveLeft(left), nil
}

func (s *stream) saveLeft(left rotation.Left) deferred {
	return func() (*Message, error) {
		c := s.claim
		s.m.commitMu.Lock()
		defer s.m.commitMu.Unlock()
		c.fileState.Left.Size = left.Size
		if left.Head == "" {
			c.fileState.Left = offsets.LeftFile{}
		}
		return nil, s.m.updateEntry(c, c.identify)
	}
}

// Rotating reports whether the member is waiting to move from a rotated plain file to the
// next one. More records may then be available although none is being delivered.
func (m *Member) Rotating() bool { return m.rotating.Load() }

// checkLink returns an error if the log was named by a symbolic link that now leads to
// another log. That log has its own offsets file.
func (s *source) checkLink() error {
	if s.loc.Path() == s.paths.Path {
		return nil
	}
	now, err := offsets.Locate(s.loc)
	if err != nil || now.File == s.paths.File {
		return ifExists(err)
	}
	return fmt.Errorf("%s: the link now leads to %s, which has its own offsets; start the consumer again to continue there", s.loc, now.Path)
}

// rotate moves the group to the start of the next file, after another program has rotated (renamed or copied away) a plain
// file and the group has finished its records.
func (m *Member) rotate(s *stream, next *rotation.Successor) error {
	c := s.claim
	// Commit first, because the consumer's results may be buffered until Options.BeforeCommit runs.
	if err := m.commit([]*stream{s}); err != nil || s.isStopped() {
		return err
	}
	p := c.walker.Leave(next, s.tail.size)
	nextFile := offsets.PlainFile{Fingerprint: p.Fingerprint, Rotations: c.fileState.Rotations + 1}
	if p.Left.Head != "" {
		nextFile.Left = offsets.LeftFile{Fingerprint: p.Left.Fingerprint, Size: p.Left.Size, Next: s.position()}
	}
	var unfinished error
	var last [1]byte
	// Check whether the old file ends with a newline. A read error is ignored, because delivery has just read this
	// byte.
	if n, _ := c.file.ReadAt(last[:], max(s.tail.size-1, 0)); n == 1 && last[0] != '\n' {
		unfinished = fmt.Errorf("%s: the last line of %s was not consumed, because it has no newline", c.path, c.file.State().Name)
	}

	m.commitMu.Lock()
	err := m.updateEntry(c, func(e *offsets.Entry) {
		// A commit must carry the entry's generation, Gen. Incrementing it rejects a late commit of an offset in
		// the old file.
		*e = offsets.Entry{Gen: e.Gen + 1, File: nextFile}
	})
	m.commitMu.Unlock()
	if errors.Is(err, ErrFenced) {
		return m.abandon(s, err)
	} else if err != nil {
		return err
	}
	m.g.opts.Logger.Warn("the file was rotated; finished the old file and continuing with the next", "path", c.path, "group", m.g.name)
	if next.Missed != nil {
		c.noteMissed(next.Missed)
	}
	if missed := errors.Join(c.missed, unfinished); missed != nil {
		m.report(&PartitionError{Err: missed})
	}
	s.stop()
	defer notify(m.claimRequest)
	return m.drop(s)
}

// reclaim commits the offset of a plain file that was edited, and releases the member's claim on it. The member that
// claims it next continues in the edited file, if that still has the consumed records. Otherwise the user must reset the
// group's offset, which is possible only while no member has a claim.
func (m *Member) reclaim(s *stream) error {
	if m.g.opts.NoCommit {
		c, next := s.claim, s.position()
		check, err := checkBefore(c.log, next)
		m.commitMu.Lock()
		m.unsaved = offsets.Entry{Next: next, Check: check}
		c.identify(&m.unsaved)
		m.commitMu.Unlock()
		if err == nil && c.file.State().Rewritten && next > 0 {
			err = c.truncated(next, next)
		}
		if err != nil {
			return err
		}
	}
	s.abort()
	defer notify(m.claimRequest)
	return errors.Join(m.commit([]*stream{s}), m.drop(s))
}
