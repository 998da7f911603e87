package rotation

import (
	"bytes"
	"errors"
)

// passedFiles holds, by inode, the files of a family that precede the one that a follower is reading. Quiet workers look
// like one rotated log until one of these files grows. The map is nil unless Options.ReadLate is set.
type passedFiles map[uint64]*passedFile

type passedFile struct {
	*Sibling       // as it was last listed
	read     int64 // the position of the first byte that was not delivered
	reported bool
}

// update keeps only the given files, and drops those that were truncated.
func (p passedFiles) update(files []*Sibling) {
	if p == nil {
		return
	}
	listed := map[uint64]*Sibling{}
	for _, s := range files {
		listed[s.Info.Ino] = s
	}
	for inode, f := range p {
		if s := listed[inode]; s == nil || s.Compressed || s.Info.Size < f.Info.Size {
			delete(p, inode)
		} else {
			f.Sibling = s
		}
	}
}

// Late returns some whole lines that were added to an earlier file of a family after w had passed it. It requires
// Options.ReadLate. at is the position up to which the caller has read [Walker.File]. The result is empty if that is
// within a line.
func (w *Walker) Late(at int64) ([]byte, error) {
	for _, f := range w.passed {
		size := f.Info.Size - f.read
		if size <= 0 {
			continue
		}
		if !f.reported {
			f.reported = true
			w.notify(doubtf("%s: %s has grown after a later file began; its new lines are mixed into that file, which shifts the offsets; if they are separate logs, name each one", w.path, f.name()))
		}
		if at > 0 && w.file.endsWithinLine(at+1) {
			return nil, nil
		}
		// The second size is for a long line.
		for _, n := range []int64{1 << 20, 64 << 20} {
			text, _, err := f.load(f.read, min(n, size))
			if errors.Is(err, ErrMoved) {
				break // The next listing has the new name.
			} else if err != nil {
				return nil, err
			}
			if end := bytes.LastIndexByte(text, '\n') + 1; end > 0 {
				f.read += int64(end)
				return text[:end], nil
			}
		}
	}
	return nil, nil
}
