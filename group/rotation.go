package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

// A group's offset in a plain file counts the lines of one file of a rotated set. The
// entry in the offsets file identifies that file, and a claim reads only that file. When it
// is finished, one commit replaces the entry with offset 0 of the next file, and the member
// claims the partition again. A crash leaves one entry or the other, and both are valid.

// rotates reports whether the log is a plain file that another program may rotate.
func (s *source) rotates() bool { return s.paths.Plain && s.shared == nil }

// resume opens the log to which e, an entry of the offsets file, refers, and sets where delivery begins.
func (c *claim) resume(ctx context.Context, e offsets.Entry) (*LostError, error) {
	g := c.g
	if !g.src.rotates() {
		// A mirror of a rotated plain file inherits its count of rotations. Keep the count, because it tells new
		// dead letters apart from those with the same offsets in earlier files.
		c.fileState.Rotations = e.File.Rotations
		if err := c.openLog(); err != nil {
			return nil, err
		}
		return c.validate(ctx, e)
	}
	c.fileState = e.File
	if e.File.Head == "" && e.Next <= 1 {
		guess := e
		var err error
		guess.File.Fingerprint, err = c.guessFile(e)
		if err == nil {
			err = c.resumeFile(ctx, guess)
		}
		if !errors.Is(err, ErrLogTruncated) {
			return nil, err
		}
	}
	return nil, c.resumeFile(ctx, e)
}

// resumeFile opens the plain file to which the committed offset in e refers, and sets where delivery begins. Another
// program may have rotated that file since. If it was deleted, delivery begins at the start of the next newer file.
func (c *claim) resumeFile(ctx context.Context, e offsets.Entry) error {
	err := c.openFile(ctx, e)
	if errors.Is(err, rotation.ErrReplaced) {
		return c.resumeEdited(ctx, e)
	} else if err != nil {
		return err
	}
	c.skippedFile = c.walker.Skipped()
	if c.skippedFile {
		c.missed = fmt.Errorf("%w; its offset in the deleted file was %d", c.missed, e.Next)
		c.fileState, e = offsets.PlainFile{Rotations: e.File.Rotations + 1}, offsets.Entry{}
	}
	if c.followsHole(e) {
		e.Check = ""
	}
	_, err = c.validate(ctx, e)
	return err
}

// openFile makes the claim read the file to which e, an entry of the offsets file, refers. That is the plain file at
// the log's path, or an older one that another program has rotated.
func (c *claim) openFile(ctx context.Context, e offsets.Entry) error {
	src := c.g.src
	err := c.closeLog()
	c.log, c.file = nil, nil
	if err != nil {
		return err
	}
	left := rotation.Left{Fingerprint: c.fileState.Left.Fingerprint, Size: c.fileState.Left.Size}
	c.walker, err = rotation.Resume(src.fs, src.paths.Path, rotation.Position{Fingerprint: e.File.Fingerprint, Left: left}, rotation.Options{
		Notify: func(n *notice.Notice) { c.noteMissed(n.Err) },
		Fit:    func(f *rotation.File) (rotation.Fit, error) { return c.g.fit(ctx, f, e) },
	})
	if err != nil {
		return err
	}
	c.file = c.walker.File()
	c.log, err = reader.Open(src.paths.Path, c.g.opts.forReader(c.file.Pin()))
	c.ownLog, c.rotated = true, c.file.State().Name != src.paths.Path
	return err
}

// fit compares the file f with the last record that was committed in e. It reports whether f has that record, has
// another one at its offset, or is too short.
func (g *Group) fit(ctx context.Context, f *rotation.File, e offsets.Entry) (_ rotation.Fit, err error) {
	if e.Check == "" {
		return rotation.Fits, nil
	}
	log, err := reader.Open(g.src.paths.Path, g.opts.forReader(f.Pin()))
	if err != nil {
		return rotation.Differs, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	switch check, err := checkBefore(log.View(ctx, reader.ViewOptions{}), e.Next); check {
	case e.Check:
		return rotation.Fits, err
	case "":
		return rotation.Short, err
	default:
		return rotation.Differs, err
	}
}

// resumeEdited handles a plain file whose first bytes have changed since e was committed. It continues in the file that
// is now at the log's path, provided that this file has the last committed record.
func (c *claim) resumeEdited(ctx context.Context, e offsets.Entry) error {
	if err := c.openFile(ctx, offsets.Entry{}); err != nil {
		return err
	}
	_, err := c.validate(ctx, e)
	switch {
	case err != nil || e.Next > 1:
	case e.Next == 1:
		// Only the first line was compared, and that may be a header that every file has, so this may be another
		// file.
		c.g.warnOfMissed(c.path, "the file was replaced by one with the same first line; if it was rotated, the rest of the old file was missed")
	case e.File.Rotations > 0:
		err = c.truncated(0, 0)
	default:
		c.g.warnOfMissed(c.path, "the file was replaced before the group committed any of its records; starting with the new file")
	}
	if errors.Is(err, ErrLogTruncated) {
		return fmt.Errorf("%w or, if the file was rotated, restore the old one as %s.1; a reset skips any unread records of the old file", err, c.g.src.paths.Path)
	}
	return err
}

// guessFile guesses to which file of a rotated log the committed offset in e refers, and returns a fingerprint, the
// data by which that file is recognized after a rename. Older releases stored no fingerprint in e until the second
// record was consumed. The guess is the first file that was modified later than the offsets file, because the group
// cannot have finished that one.
func (c *claim) guessFile(e offsets.Entry) (file rotation.Fingerprint, err error) {
	src := c.g.src
	if set, err := rotation.Siblings(src.fs, src.paths.Path); len(set) == 0 {
		return file, err
	}
	saved, err := src.fs.Stat(src.paths.File)
	if err != nil {
		return file, ifExists(err)
	}
	current, err := src.fs.Stat(src.paths.Path)
	if ifExists(err) != nil {
		return file, err
	}
	if e.Next == 0 {
		c.g.warnOfMissed(c.path, "the group's offset does not identify its file; reading only the rotated files that are newer than the offsets file")
	}
	return rotation.EmptyAt(current, saved.ModTime), nil
}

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
			return s.extendEnd, nil
		}
		return nil, errYield
	}
	if time.Until(s.retry.queue.due()) > blockedAfter {
		s.m.warnBlocked(fmt.Errorf("the file was rotated, and the next one waits until the record at offset %d of the old one succeeds or is a dead letter", s.window.frontier()))
	}
	if !next.Settled || len(s.retry.queue) > 0 {
		return nil, errEnd
	}
	if _, doubt := errors.AsType[rotation.Doubt](next.Missed); c.ordered.Load() && next.Missed != nil && !doubt {
		s.m.stuckError.CompareAndSwap(nil, c.stuckBeforeMissed(s.window.next, next.Missed))
		return nil, errBlocked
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

// extendEnd finds the end of the iteration again, because a rotated file may have grown. It returns no message.
func (s *stream) extendEnd() (*Message, error) {
	err := s.setEnd(s.m.ctx, s.end)
	if err == nil || err == errBlocked {
		return nil, nil
	}
	s.tail.size = -1
	return nil, err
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

// inCopy reports whether the file being read is one that log rotation has renamed, or a copy of the original file. Such
// a file may end before the committed offset: if the original was copied and then truncated, a consumer can have read
// records that were appended between those two steps.
func (c *claim) inCopy() bool { return c.file != nil && (c.rotated || c.file.State().Copied) }

// followsHole reports whether the last committed record is the first of its file and comes after a run of NULs,
// which truncating a file under its writer can leave. The record's hash in e is then unreliable: a consumer hashes the
// record without the NULs, while a reset of the group or an older release hashes it with them.
func (c *claim) followsHole(e offsets.Entry) bool {
	return e.Next == 1 && c.file != nil && c.file.State().Hole > 0
}

// identify stores in e the identity of the plain file that the claim reads. It does nothing for
// other logs.
func (c *claim) identify(e *offsets.Entry) {
	if c.file != nil {
		e.File = c.fileState
		e.File.Fingerprint = c.file.State().Fingerprint
	}
}

// atCurrent converts e, the group's entry in the offsets file for a plain file, so that it refers to the file that is
// at the log's path now. If e refers to an older file, which log rotation has renamed or copied away, the new offset is
// 0, because nothing of the current file has been consumed.
func (g *Group) atCurrent(e offsets.Entry) (offsets.Entry, error) {
	if !g.src.rotates() {
		return e, nil
	}
	w, err := rotation.Resume(g.src.fs, g.src.paths.Path, rotation.Position{}, rotation.Options{})
	if err != nil {
		return e, err
	}
	rotated, found, err := rotation.Remaining(g.src.fs, g.src.paths.Path, e.File.Fingerprint)
	if len(rotated) > 0 {
		e.Next, e.Progress, e.Suspects = 0, offsets.Progress{}, offsets.Suspects{}
	}
	if len(rotated) > 0 || !found {
		e.File = offsets.PlainFile{Rotations: e.File.Rotations + 1}
	}
	e.File.Fingerprint = w.File().State().Fingerprint
	return e, errors.Join(err, w.Close())
}

// noteMissed handles a report that a rotation may have made the group miss records. A mere
// possibility, which is a [rotation.Doubt], is logged as a warning. Any other cause is kept for the
// member to report as an error.
func (c *claim) noteMissed(cause error) {
	if late, ok := errors.AsType[*rotation.LateError](cause); ok {
		cause = fmt.Errorf("%s: missed records that were written to %s after group %s had moved to the next file; read them with 'jlq cat -o %d: %s'",
			c.path, late.Name, c.g.name, c.fileState.Left.Next, human.ShellPath(late.Name))
	} else {
		cause = fmt.Errorf("%w (group %s)", cause, c.g.name)
	}
	if _, ok := errors.AsType[rotation.Doubt](cause); ok {
		c.g.warn(notice.New(notice.RecordsMissed, c.path, cause))
	} else {
		c.missed = errors.Join(c.missed, cause)
	}
}
