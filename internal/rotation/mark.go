package rotation

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"example.com/jlq/internal/vfs"
)

// MaxHeadBytes limits the part of a file that identifies it.
const MaxHeadBytes = 1024

// copySlack is how much older than the last write a copy may be. A program keeps writing
// between the copy and the truncation.
const copySlack = time.Minute

// Mark identifies a file after it was renamed, copied or compressed.
type Mark struct {
	Inode     uint64 `json:"inode"`
	Head      string `json:"head"` // first 16 hex digits of the SHA-256 of the first HeadBytes bytes
	HeadBytes int    `json:"head_bytes"`
	Modified  int64  `json:"modified"` // in Unix nanoseconds

	// Empty reports that the file had no line yet. Head then describes the newest rotated
	// file of that time, if there was one.
	Empty bool `json:"empty,omitempty"`
}

// setHead takes the whole lines of head. An incomplete line may still be rolled back.
func (m *Mark) setHead(head []byte) {
	head = wholeLines(head)
	m.Head, m.HeadBytes = sum(head), len(head)
}

func wholeLines(head []byte) []byte {
	if len(head) == MaxHeadBytes {
		return head
	}
	return head[:bytes.LastIndexByte(head, '\n')+1]
}

func sum(p []byte) string {
	sum := sha256.Sum256(p)
	return hex.EncodeToString(sum[:8])
}

// begins reports whether a file with this head has the marked beginning.
func (m Mark) begins(head []byte) bool {
	return m.HeadBytes > 0 && len(head) >= m.HeadBytes && sum(head[:m.HeadBytes]) == m.Head
}

func (m Mark) matches(fsys vfs.FS, s Sibling) (bool, error) {
	head, err := s.head(fsys)
	return m.begins(head), err
}

// index returns the place of the marked file in a rotated set, or -1.
func (m Mark) index(fsys vfs.FS, set []Sibling) (int, error) {
	if i := slices.IndexFunc(set, func(s Sibling) bool { return s.Info.Ino == m.Inode }); i >= 0 && !m.Empty {
		if ok, err := m.matches(fsys, set[i]); ok || err != nil {
			return i, err
		}
	}
	found, modified := -1, time.Unix(0, m.Modified)
	for i, s := range slices.Backward(set) {
		if s.Info.ModTime.Before(modified.Add(-copySlack)) {
			continue
		}
		head, err := s.head(fsys)
		older := s.Info.ModTime.Before(modified)
		switch {
		case err != nil:
			return -1, err
		case m.Empty && m.begins(head):
			return found, nil
		case m.Empty && len(head) > 0 && !older, !m.Empty && m.begins(head) && (found < 0 || !older):
			found = i // of several, the oldest loses nothing
		}
	}
	return found, nil
}

// Find returns the file that m describes: the one at path, or a rotated one. If there is
// neither, found is false and s is the file at path.
func Find(fsys vfs.FS, path string, m Mark) (s Sibling, found bool, err error) {
	current := Sibling{Path: path}
	var same bool
	var missing error
	if current.Info, missing = fsys.Stat(path); missing == nil {
		same, err = m.matches(fsys, current)
	} else if !errors.Is(missing, fs.ErrNotExist) {
		err = missing
	}
	if err != nil || same && !m.Empty && current.Info.Ino == m.Inode {
		return current, true, err
	}
	set, err := Siblings(fsys, path)
	if err != nil {
		return s, false, err
	}
	switch i, err := m.index(fsys, set); {
	case err != nil:
		return s, false, err
	case i >= 0:
		return set[i], true, nil
	case same || m.Empty: // an editor saved it, or it was restored
		return current, true, missing
	}
	s, found, err = m.renamed(fsys, path)
	if found && err == nil {
		found, err = m.matches(fsys, s)
	}
	if found || err != nil {
		return s, found, err
	}
	return current, false, missing
}

// backupSuffixes are those of the originals that editors leave. Such a file shows that the
// log was edited, not rotated.
var backupSuffixes = []string{"~", ".bak", ".orig"}

// renamed searches the directory of path for the marked inode under any other name.
func (m Mark) renamed(fsys vfs.FS, path string) (s Sibling, found bool, err error) {
	dir, base := filepath.Dir(path), filepath.Base(path)
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrPermission) {
		return s, false, nil
	}
	for _, name := range names {
		if name == base || slices.ContainsFunc(backupSuffixes, func(suffix string) bool { return name == base+suffix }) {
			continue
		}
		s.Path = filepath.Join(dir, name)
		if info, err := fsys.Lstat(s.Path); err == nil && info.Ino == m.Inode && info.Mode.IsRegular() {
			s.Info = info
			return s, true, nil
		}
	}
	return s, false, err
}

// Size returns the path and size of the marked file, or "" if it is no longer in the
// directory of path. hint is the result of the previous call, which saves a search.
func Size(fsys vfs.FS, path string, m Mark, hint string) (name string, size int64, err error) {
	if hint != "" {
		if info, err := fsys.Stat(hint); err == nil && info.Ino == m.Inode {
			return hint, info.Size, nil
		}
	}
	s, found, err := m.renamed(fsys, path)
	if found {
		found, err = m.matches(fsys, s)
	}
	if !found {
		return "", 0, err
	}
	return s.Path, s.Info.Size, nil
}

// MarkOf returns the mark of a file of the log at path.
func MarkOf(fsys vfs.FS, path string, s Sibling) (Mark, error) {
	head, err := s.head(fsys)
	if err != nil {
		return Mark{}, err
	}
	return newMark(fsys, path, s.Info, head, s.Path == path)
}

// newMark returns the mark of a file with this head. Only the current file can count as
// empty: the incomplete line of a rotated one stays as it is.
func newMark(fsys vfs.FS, path string, info vfs.Info, head []byte, current bool) (Mark, error) {
	m := Mark{Inode: info.Ino, Modified: info.ModTime.UnixNano()}
	if m.setHead(head); m.HeadBytes > 0 {
		return m, nil
	}
	if !current {
		m.Head, m.HeadBytes = sum(head), len(head)
		return m, nil
	}
	m.Empty = true
	set, err := Siblings(fsys, path)
	for _, s := range slices.Backward(set) {
		// An unreadable file cannot be mistaken for a later one.
		if head, err := s.head(fsys); err == nil && len(head) > 0 {
			m.Head, m.HeadBytes = sum(head), len(head)
			break
		}
	}
	return m, err
}
