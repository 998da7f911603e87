package rotation

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"slices"
)

// passedFiles holds, by inode, the files of a family that precede the one that a follower is reading. Quiet workers look
// like one rotated log until one of these files grows. The map is nil unless Options.ReadLate is set.
type passedFiles map[uint64]*passedFile

type passedFile struct {
	*Sibling             // as it was last listed
	identity Fingerprint // has the hash of the first bytes, which survives a copy
	position int64       // of the first byte that was not delivered
	changed  bool        // the file may have lines after position
	reported bool        // it has grown, and a warning has said so
	rotated  bool        // it has got another name, so its worker has moved on
}

// add notes that s was read up to position.
func (p passedFiles) add(s *Sibling, position int64) {
	f := &passedFile{Sibling: s, position: position}
	if !s.Compressed { // A compressed file neither grows nor is copied.
		f.identity.setHead(s.head())
		f.position = min(position, s.Info.Size-s.hole)
		f.changed = position < s.Info.Size
	}
	p[s.Info.Ino] = f
}

// copiedTo reports whether s is named and begins like a rotated copy of f.
func (f *passedFile) copiedTo(s *Sibling) bool {
	return (Holds(s.name(), f.name()) || s.Compressed && plainName(s.name()) == f.name()) && f.identity.matches(s)
}

// covers reports whether s is one of the files, or a copy of one that is about to be truncated.
func (p passedFiles) covers(s *Sibling) bool {
	if p[s.Info.Ino] != nil {
		return true
	}
	for _, f := range p {
		if f.copiedTo(s) && (s.Compressed || s.Info.Size <= f.Info.Size) {
			return true
		}
	}
	return false
}

// update finds each file in l again. If a file was truncated or deleted, its rotated copy takes its place. The result
// warns of a file that was still growing, and has left no copy.
func (p passedFiles) update(l *listing) (warning error) {
	if len(p) == 0 {
		return nil
	}
	listed := map[uint64]*Sibling{}
	for _, s := range l.files {
		listed[s.Info.Ino] = s
	}
	found := passedFiles{}
	for inode, old := range p {
		f, s := *old, listed[inode]
		if s == nil || !s.Info.Unchanged(f.Info) && f.position > 0 && (s.Info.Size < f.Info.Size || !f.identity.matches(s)) {
			i := slices.IndexFunc(l.files, func(s *Sibling) bool {
				other := p[s.Info.Ino]
				return (other == nil || !other.Info.Unchanged(s.Info)) && f.copiedTo(s)
			})
			if i < 0 {
				if f.reported && !f.rotated {
					warning = doubtf("%s: %s was truncated or moved away; any records of its last second were missed", l.path, f.name())
				}
				continue
			}
			s = l.files[i]
		}
		if !s.Info.Unchanged(f.Info) {
			f.identity.setHead(s.head())
			f.changed = true
		}
		f.rotated = f.rotated || s.Path != f.Path
		f.Sibling = s
		if found[s.Info.Ino] == nil || f.position > 0 { // A copy may have taken the inode of an empty file.
			found[s.Info.Ino] = &f
		}
	}
	if l.moved() != nil {
		return nil // The caller lists the files again.
	}
	clear(p)
	maps.Copy(p, found)
	return warning
}

// Late returns some whole lines that were added to an earlier file after w had left or passed it. name is that
// file's Fingerprint.Name. Without Options.ReadLate, Late returns nothing.
func (w *Walker) Late() (lines []byte, name string, _ error) {
	if left := &w.left; left.grown {
		text, end, err := linesAt(left.Size, func(off, n int64) ([]byte, int64, error) {
			text, err := io.ReadAll(io.NewSectionReader(left.file, off, n))
			return text, 0, err
		})
		left.Size, left.grown = end, len(text) > 0
		return text, left.Name, err
	}
	for _, f := range w.passed {
		if !f.changed {
			continue
		}
		text, end, err := linesAt(f.position, f.load)
		if errors.Is(err, ErrMoved) {
			continue // The next listing has the new name.
		} else if err != nil {
			return nil, "", err
		}
		f.position, f.changed = end, len(text) > 0
		if !f.changed {
			continue
		}
		if !f.reported {
			f.reported = true
			w.notify(doubtf("%s: %s has grown after a later file began; its new lines are mixed into that file, which shifts the offsets; if they are separate logs, name each one", w.path, f.name()))
		}
		return text, plainName(f.name()), nil
	}
	return nil, "", nil
}

// linesAt returns some whole lines, starting with the one that includes position, and the position after them. If there
// is none, that is position itself.
func linesAt(position int64, load func(off, n int64) ([]byte, int64, error)) (lines []byte, end int64, err error) {
	before := min(position, 64<<10)
	for _, n := range []int64{1 << 20, 64 << 20} { // The second size is for a long line.
		text, _, err := load(position-before, n)
		if err != nil {
			return nil, position, err
		}
		if stop := int64(bytes.LastIndexByte(text, '\n')) + 1; stop > before {
			return text[bytes.LastIndexByte(text[:before], '\n')+1 : stop], position - before + stop, nil
		} else if int64(len(text)) < n {
			break
		}
	}
	return nil, position, nil
}
