package group

import (
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
)

// checkLateWrites reports records that were appended to the previous file after the group left it.
func (s *stream) checkLateWrites() (work deferred, _ error) {
	c, g := s.claim, s.m.g
	left := c.fileState.Left
	if left.Head == "" {
		return nil, nil
	}
	name, size, err := rotation.Size(g.src.fs, g.src.place.Path, left.Mark, s.tail.prevName)
	if err != nil && !errors.Is(err, rotation.ErrMoved) {
		return nil, s.fail(err)
	}
	if s.tail.prevName = name; name == "" && err == nil {
		s.tail.checked = time.Now().Add(time.Hour) // it was compressed or removed
		return s.checkCompressed(left), nil
	}
	if size <= left.Size {
		return nil, nil
	}
	s.tail.checked = time.Now().Add(time.Minute) // the writer may continue
	s.reportLate(name, left.Next)
	left.Size = size
	return s.saveLeft(left), nil
}

// checkCompressed is checkLateWrites for a file that may have been compressed. Such a file
// cannot grow, so the group forgets it after reading it once.
func (s *stream) checkCompressed(left offsets.LeftFile) deferred {
	g := s.m.g
	var name string
	var size int64
	err := rotation.Retry(func() (err error) {
		name, size, err = rotation.CompressedSize(g.src.fs, g.src.place.Path, left.Mark)
		return err
	})
	switch {
	case err != nil: // a damaged archive must not stop the group
		g.opts.Logger.Warn("cannot check the previous file for late records", "path", s.claim.path, "group", g.name, "error", err)
		return nil
	case name == "":
		return nil
	case size > left.Size && left.Next <= 1: // that line may be a header that all files share
		g.warnOfMissed(name, "the previous file had one line, and this file starts with it; if they are the same file, its other lines were missed")
	case size > left.Size:
		s.reportLate(name, left.Next)
	}
	return s.saveLeft(offsets.LeftFile{})
}

func (s *stream) reportLate(name string, from uint64) {
	s.errs.unreported = append(s.errs.unreported, &PartitionError{Err: fmt.Errorf(
		"%s: missed records that were written to %s after group %s had moved to the next file; read them with 'jlq cat -o %d: %[2]s'",
		s.claim.path, name, s.m.g.name, from)})
}

func (s *stream) saveLeft(left offsets.LeftFile) deferred {
	return func() (*Message, error) {
		s.m.commitMu.Lock()
		defer s.m.commitMu.Unlock()
		s.claim.fileState.Left = left
		return nil, s.m.updateEntry(s.claim, s.claim.identify)
	}
}
