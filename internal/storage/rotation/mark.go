package rotation

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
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

	// Before describes the rotated files that existed when the mark was made. None of them is a
	// copy of the file, even if it has the same head.
	Before priorFiles `json:"before,omitzero"`

	// Empty reports that the file had no line yet. Head then describes the newest rotated
	// file of that time, if there was one.
	Empty bool `json:"empty,omitempty"`
}

// priorFiles summarizes some rotated files by their latest modification time. It also identifies
// the newest one, to which a program may still write.
type priorFiles struct {
	Modified  int64  `json:"modified"`
	Inode     uint64 `json:"inode"`
	Head      string `json:"head"`
	HeadBytes int    `json:"head_bytes"`
}

// includes reports whether s, which has this head, is one of the files.
func (b priorFiles) includes(s Sibling, head []byte) bool {
	newest := Mark{Head: b.Head, HeadBytes: b.HeadBytes}
	return s.Info.ModTime.UnixNano() <= b.Modified || s.Info.Ino == b.Inode && newest.matchesHead(head)
}

// setHead hashes the whole lines of head. An incomplete line may still be rolled back.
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

// matchesHead reports whether head starts with the marked bytes.
func (m Mark) matchesHead(head []byte) bool {
	return m.HeadBytes > 0 && len(head) >= m.HeadBytes && sum(head[:m.HeadBytes]) == m.Head
}

func (m Mark) matches(fsys vfs.FS, s Sibling) (bool, error) {
	head, err := s.head(fsys)
	return m.matchesHead(head), err
}

// sameInode reports whether s is the marked file, and not one that reuses its inode number.
func (m Mark) sameInode(s Sibling) bool {
	return s.Info.Ino == m.Inode && (s.Info.ModTime.UnixNano() == m.Modified || !s.Compressed && s.created <= m.Modified)
}

// index returns the index of the marked file in the rotated set of the log at path, or -1. For an
// empty file, it returns the first one that was filled and rotated since.
func (m Mark) index(fsys vfs.FS, path string, set []Sibling) (int, error) {
	if i := slices.IndexFunc(set, m.sameInode); i >= 0 && !m.Empty {
		if ok, err := m.matches(fsys, set[i]); ok || err != nil {
			return i, err
		}
	}
	current, err := currentFile(fsys, path)
	exists, same := err == nil, false
	if exists && len(set) > 0 {
		same, err = m.matches(fsys, current)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return -1, err
	}
	intact := !m.Empty && same && m.sameInode(current)
	found, modified := -1, time.Unix(0, m.Modified)
	afterMatch, matched := -1, false // for an empty file
	for i, s := range slices.Backward(set) {
		older := s.Info.ModTime.Before(modified)
		switch {
		case s.Info.ModTime.Before(modified.Add(-copySlack)), found >= 0 && !s.continues(set[found]):
			continue
		case (m.Empty || same) && s.stray && !m.sameInode(s):
			continue
		}
		head, err := s.head(fsys)
		known := m.Before.includes(s, head)
		if intact && (known || err != nil && !errors.Is(err, ErrMoved)) {
			continue // an unreadable file must not stop the reader of a log that seems intact
		} else if err != nil {
			return -1, err
		}
		if m.Empty && m.matchesHead(head) {
			if known {
				return found, nil
			}
			afterMatch, matched = found, true // it was changed, or a later file begins like it
		}
		// Prefer the oldest candidate, so that no record is skipped.
		ok := m.Empty && len(head) > 0 && !older || !m.Empty && m.matchesHead(head) && (found < 0 || !older)
		if ok && exists && (same || m.Empty) && !m.sameInode(s) {
			backup, err := s.isBackupOf(fsys, current)
			if err != nil {
				return -1, err
			}
			ok = !backup
		}
		if ok {
			found = i
		}
	}
	if matched {
		return afterMatch, nil
	}
	return found, nil
}

// emptyWasRotated reports whether a file that was marked while empty is in a rotated set. A
// compressed file has a new inode, so only its time is compared.
func (m Mark) emptyWasRotated(set []Sibling) bool {
	return slices.ContainsFunc(set, func(s Sibling) bool {
		return m.sameInode(s) || s.Compressed && !s.stray && s.Info.ModTime.Unix() >= time.Unix(0, m.Modified).Unix()
	})
}

// Find returns the file that m describes: the one at path, or a rotated one. If there is
// neither, found is false and s is the file at path or, if m is empty, the oldest file that
// was written since.
func Find(fsys vfs.FS, path string, m Mark) (s Sibling, found bool, err error) {
	current, missing := currentFile(fsys, path)
	var same bool
	if missing == nil {
		same, err = m.matches(fsys, current)
	} else if !errors.Is(missing, fs.ErrNotExist) {
		err = missing
	}
	inPlace := missing == nil && m.sameInode(current)
	if err != nil || same && !m.Empty && inPlace && current.Info.ModTime.UnixNano() == m.Modified {
		return current, true, err
	}
	set, err := Siblings(fsys, path)
	if err != nil {
		return s, false, err
	}
	found = !m.Empty || inPlace || m.emptyWasRotated(set)
	switch i, err := m.index(fsys, path, set); {
	case err != nil:
		return s, false, err
	case i >= 0:
		if found && m.Empty && m.HeadBytes > 0 && !m.sameInode(set[i]) {
			// If the file that preceded the empty one has expired, later ones may have too.
			found = slices.ContainsFunc(set, func(s Sibling) bool {
				ok, err := m.matches(fsys, s)
				return ok && err == nil
			})
		}
		return set[i], found, nil
	case m.Empty || same && inPlace:
		return current, found, missing
	}
	s, found, err = m.renamed(fsys, path)
	if found && err == nil {
		found, err = m.matches(fsys, s)
	}
	if found && same && err == nil {
		found, err = s.isBackupOf(fsys, current)
		found = !found
	}
	if found || err != nil {
		return s, found, err
	}
	return current, same, missing // with the same head, the file was saved by an editor or restored
}

// backupSuffixes are those of the backup files of editors. Such a file shows that the log was
// edited, not rotated.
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

// CompressedSize reads the compressed copy of the marked file, and returns its path and decompressed
// size. The path is "" if there is no such copy, or if the copy is no newer than the mark.
func CompressedSize(fsys vfs.FS, path string, m Mark) (name string, size int64, err error) {
	set, err := Siblings(fsys, path)
	if err != nil || m.Empty {
		return "", 0, err
	}
	i, err := m.index(fsys, path, set)
	if err != nil || i < 0 || !set[i].Compressed || set[i].Info.ModTime.UnixNano() <= m.Modified {
		return "", 0, err
	}
	s := set[i]
	file, err := s.open(fsys)
	if err != nil {
		return "", 0, err
	}
	defer file.Close() // read-only
	if size, err = io.Copy(io.Discard, compress.NewReader(io.NewSectionReader(file, 0, s.Info.Size))); err != nil {
		return "", 0, fmt.Errorf("%s: %w", s.Path, err)
	}
	return s.Path, size, nil
}

// MarkOf returns the mark of a file of the log at path.
func MarkOf(fsys vfs.FS, path string, s Sibling) (Mark, error) {
	head, err := s.head(fsys)
	if err != nil {
		return Mark{}, err
	}
	return newMark(fsys, path, s.Info, head, s.Path == path)
}

// EmptyAt returns a mark for which [Find] returns the first file that was written after t.
// current is the file at the log's path.
func EmptyAt(current vfs.Info, t time.Time) Mark {
	return Mark{Inode: current.Ino, Head: sum(nil), Modified: t.UnixNano(), Empty: true}
}

// Following returns a mark for which [Find] returns the first file that was written after
// the marked one. ok is false unless a rotated file shows that the log was rotated since.
func (m Mark) Following(fsys vfs.FS, path string) (next Mark, ok bool, err error) {
	set, err := Siblings(fsys, path)
	if err != nil {
		return next, false, err
	}
	current, err := fsys.Stat(path)
	if err != nil {
		return next, false, err
	}
	after := time.Unix(0, max(m.Modified, m.Before.Modified))
	return EmptyAt(current, after.Add(1)), len(since(set, after)) > 0, nil
}

// newMark returns the mark of a file with this head. Only the current file can count as empty,
// because the incomplete line of a rotated file is final.
func newMark(fsys vfs.FS, path string, info vfs.Info, head []byte, current bool) (Mark, error) {
	m := Mark{Inode: info.Ino, Modified: info.ModTime.UnixNano()}
	m.setHead(head)
	if !current {
		if m.HeadBytes == 0 {
			m.Head, m.HeadBytes = sum(head), len(head)
		}
		return m, nil
	}
	set, err := Siblings(fsys, path)
	set = slices.DeleteFunc(set, func(s Sibling) bool { return s.stray || s.Info.Same(info) })
	b := &m.Before
	for _, s := range slices.Backward(set) {
		b.Modified = max(b.Modified, s.Info.ModTime.UnixNano())
		if b.HeadBytes > 0 {
			continue
		}
		// An unreadable file cannot be mistaken for a later one.
		if head, err := s.head(fsys); err == nil {
			b.Inode, b.Head, b.HeadBytes = s.Info.Ino, sum(head), len(head)
		}
	}
	if m.Empty = m.HeadBytes == 0; m.Empty && b.HeadBytes > 0 {
		m.Head, m.HeadBytes = b.Head, b.HeadBytes
	}
	return m, err
}
