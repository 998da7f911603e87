package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

// A group's offset in a plain file counts the lines of one file of a rotated set. The
// entry in the offsets file identifies that file, and a claim reads only that file. When it
// is finished, one commit replaces the entry with offset 0 of the next file, and the member
// claims the partition again. A crash leaves one entry or the other, and both are valid.

// rotates reports whether the log is a plain file that another program may rotate.
func (s *source) rotates() bool { return s.place.Bare && s.shared == nil }

// openFile makes the claim read one file of a rotated set.
func (c *claim) openFile(s rotation.Sibling) (err error) {
	src := c.g.src
	if c.file, err = rotation.Open(src.fs, src.place.Path, s, false); err != nil {
		return err
	}
	c.log, err = reader.Open(src.place.Path, c.g.opts.forReader(c.file.Pin()))
	c.ownLog, c.rotated = true, s.Path != src.place.Path
	return err
}

// locate returns the file to which an entry refers. If that is gone, it returns the file at
// the log's path, which is then checked against the committed offset.
func (g *Group) locate(e offsets.Entry) (s rotation.Sibling, found bool, err error) {
	path := g.src.place.Path
	if e.File.Head != "" {
		return rotation.Find(g.src.fs, path, e.File.Mark)
	}
	info, err := g.src.fs.Stat(path)
	return rotation.Sibling{Path: path, Info: info}, true, err
}

// resume opens the log to which an entry refers, and sets where delivery begins.
func (c *claim) resume(ctx context.Context, e offsets.Entry) (*LostError, error) {
	g := c.g
	if !g.src.rotates() {
		if err := c.openLog(); err != nil {
			return nil, err
		}
		return c.compare(ctx, e)
	}
	c.place = e.File
	marked := e.File.Head != ""
	if !marked && e.Next <= 1 {
		var err error
		if e.File.Mark, err = c.guessMark(e); err != nil {
			return nil, err
		}
	}
	var s rotation.Sibling
	var found bool
	err := rotation.Retry(func() (err error) {
		if s, found, err = g.locate(e); err != nil {
			return err
		}
		return c.openFile(s)
	})
	if err != nil {
		return nil, err
	}
	_, err = c.compare(ctx, e)
	if !found && err == nil && e.Next == 0 && e.File.Rotations > 0 && !e.File.Empty {
		err = c.truncated(0, 0)
	}
	switch {
	case errors.Is(err, ErrLogTruncated) && !marked && e.Check != "":
		return nil, c.resumeUnmarked(ctx, e, err)
	case found:
		if err == nil && e.Next == 1 && marked && !c.rotated && s.Info.Ino != e.File.Inode {
			g.opts.Logger.Warn("the file was replaced by one with the same first line; if it was rotated, the rest of the old file was missed", "path", c.path, "group", g.name)
		}
	case e.File.Empty && e.Next == 0:
		c.missed = fmt.Errorf("%s: the file was empty when group %s last read it, and has since been replaced; if a file with later records was deleted or moved away, they were missed", c.path, g.name)
	case errors.Is(err, ErrLogTruncated):
		return nil, c.resumeLater(ctx, e, err)
	case err == nil && e.Next == 0:
		g.opts.Logger.Warn("the file was replaced before the group committed any of its records; starting with the new file", "path", c.path, "group", g.name)
	}
	return nil, err
}

// resumeLater continues with the oldest file that was rotated after that of an entry, which
// has expired. If there is none, the log may have been edited instead, and it returns failed.
func (c *claim) resumeLater(ctx context.Context, e offsets.Entry, failed error) error {
	src := c.g.src
	mark, ok, err := e.File.Mark.Following(src.fs, src.place.Path)
	if err != nil || !ok {
		return errors.Join(fmt.Errorf("%w or, if the file was rotated, restore the old one as %s.1", failed, src.place.Path), err)
	}
	err = c.closeLog()
	if c.log, c.file = nil, nil; err != nil {
		return err
	}
	_, err = c.resume(ctx, offsets.Entry{File: offsets.PlainFile{Mark: mark, Rotations: e.File.Rotations + 1}})
	c.moved = true
	c.missed = fmt.Errorf("%s: the file that group %s last read was rotated and deleted; any records after offset %d in it, or in other deleted files, were missed", c.path, c.g.name, e.Next)
	return err
}

// guessMark returns a mark for an entry that an older release wrote before the second record.
// At most a header identifies its file, but the group cannot have finished one that is newer
// than the offsets.
func (c *claim) guessMark(e offsets.Entry) (mark rotation.Mark, err error) {
	src := c.g.src
	set, err := rotation.Siblings(src.fs, src.place.Path)
	if err != nil || len(set) == 0 {
		return mark, err
	}
	saved, err := src.fs.Stat(src.place.File)
	if err != nil {
		return mark, ifExists(err)
	}
	current, err := src.fs.Stat(src.place.Path)
	if ifExists(err) != nil {
		return mark, err
	}
	if e.Next == 0 {
		c.g.opts.Logger.Warn("the group's offset does not identify its file; reading only the rotated files that are newer than the offsets file", "path", c.path, "group", c.g.name)
	}
	return rotation.EmptyAt(current, saved.ModTime), nil
}

// resumeUnmarked searches the rotated set for the last committed record of an entry that
// does not identify its file, as an older release writes it. Otherwise it returns failed.
func (c *claim) resumeUnmarked(ctx context.Context, e offsets.Entry, failed error) error {
	set, err := rotation.Siblings(c.g.src.fs, c.g.src.place.Path)
	if err != nil {
		return errors.Join(failed, err)
	}
	if info, err := c.g.src.fs.Stat(c.g.src.place.Path); err == nil {
		set = append(set, rotation.Sibling{Path: c.g.src.place.Path, Info: info})
	}
	for _, s := range slices.Backward(set) {
		err := c.closeLog()
		if c.log, c.file = nil, nil; err != nil {
			return err
		}
		if err := c.openFile(s); err != nil {
			return errors.Join(failed, err)
		}
		if check, err := checkBefore(c.log, e.Next); err != nil {
			return errors.Join(failed, err)
		} else if check == e.Check {
			_, err = c.compare(ctx, e)
			return err
		}
	}
	return failed
}

// inCopy reports whether the claim reads a file that may lack its last records: a
// consumer can have read them between the copy and the truncation of the original.
func (c *claim) inCopy() bool { return c.file != nil && (c.rotated || c.file.State().Copied) }

// identify stores in an entry which file the claim reads.
func (c *claim) identify(e *offsets.Entry) {
	if c.file != nil {
		e.File = c.place
		e.File.Mark = c.file.State().Mark
	}
}

// end handles the end of the claim's log. If a plain file was rotated, its records must be
// finished before the group moves to the next file. changed reports that the file no longer
// has the last record that was read.
func (s *stream) end(changed bool) (work func() (*Message, error), _ error) {
	c := s.claim
	s.tail.rotating = false
	if c.file == nil {
		s.errs.reset()
		return nil, errEnd
	}
	defer func() { s.m.rotating.Store(s.tail.rotating && len(s.retry.queue) == 0) }()
	if time.Since(s.tail.checked) >= time.Second {
		s.tail.checked = time.Now()
		if work, err := s.lateWrites(); work != nil || err != nil {
			return work, err
		}
	}
	next, err := c.file.Next()
	if err != nil {
		return nil, s.fail(err)
	}
	if changed = changed && !c.inCopy(); next == nil && !changed {
		if err := c.g.src.relinked(); err != nil {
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
	if info.Size != s.tail.size { // it may have grown since the last read
		s.tail.size = info.Size
		if s.until != noEnd {
			if _, s.until, err = c.log.Bounds(s.m.life); err != nil {
				s.tail.size = -1
				return nil, s.fail(err)
			}
		}
		return nil, errMore
	}
	if !next.Settled || len(s.retry.queue) > 0 {
		return nil, errEnd
	}
	return func() (*Message, error) { return nil, s.m.rotate(s, next) }, nil
}

// Rotating reports whether the member is waiting to move from a rotated plain file to the
// next one. More records may then be available although none is being delivered.
func (m *Member) Rotating() bool { return m.rotating.Load() }

// relinked returns an error if the log was named by a symbolic link that now leads to
// another log. That log has its own offsets file.
func (s *source) relinked() error {
	if s.loc.Path() == s.place.Path {
		return nil
	}
	now, err := offsets.Locate(s.loc)
	if err != nil || now.File == s.place.File {
		return ifExists(err)
	}
	return fmt.Errorf("%s: the link now leads to %s, which has its own offsets; start the consumer again to continue there", s.loc, now.Path)
}

// lateWrites reports records that were appended to the previous file after the group left it.
func (s *stream) lateWrites() (work func() (*Message, error), _ error) {
	c, g := s.claim, s.m.g
	left := c.place.Left
	if left.Head == "" {
		return nil, nil
	}
	name, size, err := rotation.Size(g.src.fs, g.src.place.Path, left.Mark, s.tail.prevName)
	if err != nil && !errors.Is(err, rotation.ErrMoved) {
		return nil, s.fail(err)
	}
	if s.tail.prevName = name; name == "" && err == nil {
		s.tail.checked = time.Now().Add(time.Hour) // it was compressed or removed
	}
	if size <= left.Size {
		return nil, nil
	}
	s.tail.checked = time.Now().Add(time.Minute) // the writer may continue
	s.errs.unreported = append(s.errs.unreported, &PartitionError{Err: fmt.Errorf(
		"%s: missed records that were written to %s after group %s had moved to the next file; read them with 'jlq cat -o %d: %[2]s'",
		c.path, name, g.name, left.Next)})
	return func() (*Message, error) {
		s.m.saving.Lock()
		defer s.m.saving.Unlock()
		c.place.Left.Size = size
		return nil, s.m.store(c, c.identify)
	}, nil
}

// store changes the entry of a claim. With Options.NoCommit, it changes a copy in memory.
// The caller holds m.saving.
func (m *Member) store(c *claim, change func(*offsets.Entry)) error {
	if m.g.opts.NoCommit {
		change(&m.unsaved)
		return nil
	}
	return m.g.update(func(f *offsets.File) error {
		e, err := c.entry(f)
		if err == nil {
			change(&e)
			f.Set(m.g.name, c.key, e)
		}
		return err
	})
}

// rotate moves the group from a finished file to the start of the next one.
func (m *Member) rotate(s *stream, next *rotation.Successor) error {
	c := s.claim
	// This calls Options.BeforeCommit, without which the records are not finished.
	if err := m.save([]*stream{s}); err != nil || s.over() {
		return err
	}
	mark, err := rotation.MarkOf(m.g.src.fs, m.g.src.place.Path, next.Sibling)
	if errors.Is(err, rotation.ErrMoved) {
		return nil // the stream looks again
	} else if err != nil {
		return err
	}
	place := offsets.PlainFile{Mark: mark, Rotations: c.place.Rotations + 1}
	state, end := c.file.State(), s.position()
	if !state.Copied {
		place.Left = offsets.LeftFile{Mark: state.Mark, Size: s.tail.size, Next: end}
	}
	var last [1]byte
	if n, _ := c.file.ReadAt(last[:], max(s.tail.size-1, 0)); n == 1 && last[0] != '\n' { // the reader has just read it
		next.Missed = errors.Join(next.Missed, fmt.Errorf("%s: the last line of %s was not consumed, because it has no newline", c.path, state.Name))
	}

	m.saving.Lock()
	err = m.store(c, func(e *offsets.Entry) {
		// The new generation rejects any later commit of an offset of the old file.
		*e = offsets.Entry{Gen: e.Gen + 1, File: place}
	})
	m.saving.Unlock()
	if errors.Is(err, ErrFenced) {
		return m.lose(s, err)
	} else if err != nil {
		return err
	}
	m.g.opts.Logger.Warn("the file was rotated; finished the old file and continuing with the next", "path", c.path, "group", m.g.name)
	if next.Missed != nil {
		m.report(&PartitionError{Err: next.Missed})
	}
	s.finish()
	defer poke(m.vacant)
	return m.drop(s)
}

// reclaim commits and releases a plain file that was edited. The next claim continues in
// the new file if that has the consumed records. Otherwise the group can be reset, because
// no member holds the partition.
func (m *Member) reclaim(s *stream) error {
	if m.g.opts.NoCommit {
		c, next := s.claim, s.position()
		check, err := checkBefore(c.log, next)
		m.saving.Lock()
		m.unsaved = offsets.Entry{Next: next, Check: check}
		c.identify(&m.unsaved)
		m.saving.Unlock()
		if err == nil && c.file.State().Rewritten && next > 0 {
			err = c.truncated(next, next)
		}
		if err != nil {
			return err
		}
	}
	s.void()
	defer poke(m.vacant)
	return errors.Join(m.save([]*stream{s}), m.drop(s))
}

// backlog returns the number of unconsumed records in the rotated files of a plain file.
// rotated is false if the entry refers to the file at the log's path. Lag is measured too
// often to decompress files, so one that was written after the commit counts as one record.
func (g *Group) backlog(ctx context.Context, e offsets.Entry) (records uint64, oldest time.Time, rotated bool, err error) {
	if !g.src.rotates() {
		return 0, oldest, false, nil
	}
	first, _, err := g.locate(e)
	if err != nil || first.Path == g.src.place.Path {
		return 0, oldest, false, err
	}
	set, err := rotation.Siblings(g.src.fs, g.src.place.Path)
	if err != nil {
		return 0, oldest, true, err
	}
	for _, s := range append([]rotation.Sibling{first}, rotation.Later(set, first)...) {
		var n uint64
		if s.Compressed && s.Info.ModTime.UnixNano() > e.File.Modified {
			n = 1
		} else if !s.Compressed {
			log, err := reader.Open(s.Path, g.opts.forReader(g.src.fs))
			if err != nil {
				return 0, oldest, true, err
			}
			_, next, err := log.Bounds(ctx)
			if err = errors.Join(err, log.Close()); err != nil {
				return 0, oldest, true, err
			}
			n = ranges(e.Progress.Acked).missing(min(e.Next, next), next)
		}
		if records == 0 && n > 0 {
			oldest = s.Info.ModTime
		}
		records, e = records+n, offsets.Entry{}
	}
	return records, oldest, true, nil
}

// atCurrent returns e for the file that is at the log's path now. If e refers to a rotated
// file, none of the current one has been consumed.
func (g *Group) atCurrent(e offsets.Entry) (offsets.Entry, error) {
	if !g.src.rotates() {
		return e, nil
	}
	path := g.src.place.Path
	err := rotation.Retry(func() error {
		s, found, err := g.locate(e)
		if err != nil {
			return err
		}
		if s.Path != path {
			e.Next, e.Progress = 0, offsets.Progress{}
		}
		info, err := g.src.fs.Stat(path)
		if err != nil {
			return err
		}
		mark, err := rotation.MarkOf(g.src.fs, path, rotation.Sibling{Path: path, Info: info})
		if err != nil {
			return err
		}
		if e.File.Mark = mark; s.Path != path || !found {
			e.File = offsets.PlainFile{Mark: mark, Rotations: e.File.Rotations + 1}
		}
		return nil
	})
	return e, err
}
