package group

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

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
	if e.Next == 0 && e.File.Rotations == 0 {
		if err := c.warnOfSwitchedLink(); err != nil {
			return nil, err
		}
	}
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

// warnOfSwitchedLink warns if the log is named by a symbolic link, and a file to which the link may have led
// earlier has its own offsets file. The group starts afresh in the link's current target, so it would miss the
// rest of that file.
func (c *claim) warnOfSwitchedLink() error {
	src := c.g.src
	if src.loc.Path() == src.paths.Path {
		return nil
	}
	set, err := rotation.Siblings(src.fs, src.loc.Path())
	for _, s := range slices.Backward(set) {
		if _, err := src.fs.Stat(s.Path + "." + filename.Offsets); err == nil {
			c.g.warnOfMissed(src.loc.Path(), fmt.Sprintf("%s has its own offsets; if the link led there before, consume the rest of it by that name", s.Path))
			break
		}
	}
	return err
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
