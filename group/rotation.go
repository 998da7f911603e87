package group

import (
	"errors"
	"fmt"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
)

// A group's offset in a plain file counts the lines of one file of a rotated set. The
// entry in the offsets file identifies that file, and a claim reads only that file. When it
// is finished, one commit replaces the entry with offset 0 of the next file, and the member
// claims the partition again. A crash leaves one entry or the other, and both are valid.

// rotates reports whether the log is a plain file that another program may rotate.
func (s *source) rotates() bool { return s.paths.Plain && s.shared == nil }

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
