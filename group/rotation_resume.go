package group

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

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

// resume opens the log to which an entry refers, and sets where delivery begins.
func (c *claim) resume(ctx context.Context, e offsets.Entry) (*LostError, error) {
	g := c.g
	if !g.src.rotates() {
		// In the copy of a plain file, new dead letters must not supersede those of earlier files.
		c.fileState.Rotations = e.File.Rotations
		if err := c.openLog(); err != nil {
			return nil, err
		}
		return c.validate(ctx, e)
	}
	c.fileState = e.File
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
	_, err = c.validate(ctx, e)
	if !found && err == nil && e.Next == 0 && e.File.Rotations > 0 && !e.File.Empty {
		err = c.truncated(0, 0)
	}
	switch {
	case errors.Is(err, ErrLogTruncated) && !marked && e.Check != "":
		return nil, c.resumeUnmarked(ctx, e, err)
	case found:
		if err == nil && e.Next == 1 && marked && !c.rotated && s.Info.Ino != e.File.Inode {
			g.warnOfMissed(c.path, "the file was replaced by one with the same first line; if it was rotated, the rest of the old file was missed")
		}
	case e.File.Empty && e.Next == 0:
		c.missed = fmt.Errorf("%s: the file was empty when group %s last read it, and has since been replaced; if a file with later records was deleted or moved away, they were missed", c.path, g.name)
	case errors.Is(err, ErrLogTruncated):
		return nil, c.resumeLater(ctx, e, err)
	case err == nil && e.Next == 0:
		g.warnOfMissed(c.path, "the file was replaced before the group committed any of its records; starting with the new file")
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
	c.skippedFile = true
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
		c.g.warnOfMissed(c.path, "the group's offset does not identify its file; reading only the rotated files that are newer than the offsets file")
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
			_, err = c.validate(ctx, e)
			return err
		}
	}
	return failed
}
