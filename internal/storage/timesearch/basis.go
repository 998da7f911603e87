package timesearch

import (
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
)

// Stamped is one records file of a log: its first offset, and a stamp that shows whether it has changed.
type Stamped struct {
	Base  uint64
	Stamp vfs.Stamp
}

// basis describes a log at the time of a search, so that a later search can tell whether the saved result
// still applies.
type basis struct {
	files []Stamped
	last  uint64 // the offset or byte position of the last record
	end   uint64 // the offset or byte position after the last record
	check string // the hash of the last record
}

// newBasis describes the log that the search has read. files must describe the records files as they were before the
// search read them.
func (s *Search) newBasis(files []Stamped) (b basis, err error) {
	b = basis{files: files, end: s.End}
	b.last, err = s.back(s.End, 1)
	if err == nil {
		b.check, err = s.checkAt(b.last)
	}
	return b, err
}

// extends reports whether the log, which now has these files, was only appended to or trimmed after b was taken. A file
// whose modification time is too recent to rule out a change counts as unchanged. Otherwise the saved result of a log in
// active use would often be discarded, and the whole log read again.
func (s *Search) extends(b *basis, files []Stamped) bool {
	old := b.files
	for len(old) > 0 && len(files) > 0 && old[0].Base < files[0].Base {
		old = old[1:]
	}
	if b.end > s.End || b.end <= s.Start || len(old) > len(files) {
		return false
	}
	grown := b.end < s.End
	for i, file := range old {
		switch change := file.Stamp.Compare(files[i].Stamp); {
		case change == vfs.Replaced, change == vfs.Grown && i < len(old)-1:
			return false
		case change == vfs.Grown:
			grown = true
		}
	}
	if !grown {
		return true
	}
	// Growth does not prove an append, because a file that was rewritten in place can be longer too. Check that the old
	// last record is still there.
	check, err := s.checkAt(b.last)
	return err == nil && check == b.check
}

func (s *Search) checkAt(key uint64) (check string, err error) {
	err = s.walk(key, s.reach(key, 1), false, func(p probe) bool {
		check = position.Check(p.data)
		return false
	})
	return check, err
}
