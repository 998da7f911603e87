package group

import (
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
)

// A group's offset in a plain file counts the lines of one file of a rotated set. The
// entry in the offsets file identifies that file, and a claim reads only that file. When it
// is finished, one commit replaces the entry with offset 0 of the next file, and the member
// claims the partition again. A crash leaves one entry or the other, and both are valid.

// rotates reports whether the log is a plain file that another program may rotate.
func (s *source) rotates() bool { return s.place.Bare && s.shared == nil }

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

// inCopy reports whether the claim reads a file that may lack its last records: a
// consumer can have read them between the copy and the truncation of the original.
func (c *claim) inCopy() bool { return c.file != nil && (c.rotated || c.file.State().Copied) }

// identify stores in an entry which file the claim reads.
func (c *claim) identify(e *offsets.Entry) {
	if c.file != nil {
		e.File = c.fileState
		e.File.Mark = c.file.State().Mark
	}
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
