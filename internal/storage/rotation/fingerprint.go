package rotation

import (
	"bytes"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
)

// MaxHeadBytes is the maximum length of a file's head: the leading bytes that identify it.
const MaxHeadBytes = 1024

// Fingerprint identifies a log file by its inode, first bytes and time, even after it was renamed, copied or
// compressed.
type Fingerprint struct {
	Inode     uint64 `json:"inode"`
	Head      string `json:"head"` // the position.Check of the first HeadBytes bytes
	HeadBytes int    `json:"head_bytes"`
	Modified  int64  `json:"modified"` // in Unix nanoseconds

	// First is the hash of the first line. It identifies a copy that is shorter than HeadBytes.
	First string `json:"first,omitempty"`

	// Before describes the older files of the log, such as app.log.1, that existed when the fingerprint was taken. None
	// of them is a copy of the identified file, even if it has the same first bytes.
	Before priorFiles `json:"before,omitzero"`

	// Empty reports that the file had no line yet. Head then describes the file that had most recently been rotated
	// away, if there was one.
	Empty bool `json:"empty,omitempty"`

	// Name is the file's name without the extension of a compression format. It is set only in a dated log, whose files
	// are never renamed.
	Name string `json:"name,omitempty"`
}

// priorFiles summarizes some rotated files by their latest modification time. It also identifies
// the newest one, to which a program may still write.
type priorFiles struct {
	Modified  int64  `json:"modified"`
	Inode     uint64 `json:"inode"`
	Head      string `json:"head"`
	HeadBytes int    `json:"head_bytes"`

	// Created is the latest creation time among the rotated files and the file that was being read. A later creation time
	// reveals a file that has arrived since, even if it kept an old modification time. Created is set only in a dated
	// log, whose file names contain dates.
	Created int64 `json:"created,omitempty"`

	// Descending reports that the log had several numbered files, and the lowest number was the newest.
	Descending bool `json:"descending,omitempty"`
}

// includes reports whether s is one of the rotated files that b summarizes.
func (b priorFiles) includes(s *Sibling) bool {
	sameInode := s.Info.Ino == b.Inode && !s.Compressed && s.created <= b.Modified
	return s.modified() <= b.Modified || sameInode && Fingerprint{Head: b.Head, HeadBytes: b.HeadBytes}.matches(s)
}

// previousHead returns a fingerprint of the rotated file that preceded the file that m identifies. It has only the hash
// of that file's first bytes.
func (m Fingerprint) previousHead() Fingerprint {
	if m.Empty { // Head then describes that file, and an older release may not have stored Before.
		return Fingerprint{Head: m.Head, HeadBytes: m.HeadBytes}
	}
	return Fingerprint{Head: m.Before.Head, HeadBytes: m.Before.HeadBytes}
}

func (m *Fingerprint) setHead(head []byte) {
	m.Head, m.HeadBytes, m.First, m.Empty = position.Check(head), len(head), position.Check(firstLine(head)), false
}

func firstLine(head []byte) []byte { return head[:bytes.IndexByte(head, '\n')+1] }

// wholeLines takes the first bytes of a file, and removes an incomplete last line, because the program that writes the
// file may still undo that write. If there are MaxHeadBytes bytes, it returns them all.
func wholeLines(head []byte) []byte {
	if len(head) == MaxHeadBytes {
		return head
	}
	return head[:bytes.LastIndexByte(head, '\n')+1]
}

// matchesHead reports whether head starts with the bytes that m has hashed.
func (m Fingerprint) matchesHead(head []byte) bool {
	return m.HeadBytes > 0 && len(head) >= m.HeadBytes && position.Check(head[:m.HeadBytes]) == m.Head
}

// matches reports whether s starts with the bytes that m has hashed. s.head omits any NULs at the start of the file,
// but an older release included them in the hash, so matches also tries with them.
func (m Fingerprint) matches(s *Sibling) bool {
	if m.Empty || m.HeadBytes == 0 {
		return false
	}
	return m.matchesHead(s.head()) || s.hole > 0 && m.matchesHead(append(make([]byte, min(s.hole, MaxHeadBytes)), s.head()...))
}

// beginsWith reports whether s could be a truncated copy of the file that m identifies: it is shorter than the hashed
// bytes, and has the same first line.
func (m Fingerprint) beginsWith(s *Sibling) bool {
	line := firstLine(s.head())
	return len(s.head()) < m.HeadBytes && len(line) > 0 && position.Check(line) == m.First
}

// mayBeHeader reports whether m has hashed only the first line of s, which could be a header that all files of the log
// share, and so may not identify s.
func (m Fingerprint) mayBeHeader(s *Sibling) bool { return len(firstLine(s.head())) == m.HeadBytes }

// sameInode reports whether s is the file that m identifies, and not a later one that reuses its inode number.
func (m Fingerprint) sameInode(s *Sibling) bool {
	return s.Info.Ino == m.Inode && (s.modified() == m.Modified || !s.Compressed && s.created <= m.Modified)
}

// sameFile reports whether the metadata of s show that it is the file that m identifies: it has the same inode, or it
// is compressed and has the same modification time, which compression usually keeps. Content alone cannot show that,
// because a backup or a file with the same header begins alike.
func (m Fingerprint) sameFile(s *Sibling) bool {
	return m.sameInode(s) || s.Compressed && s.modified() == m.Modified
}

// EmptyAt returns the fingerprint of a log that was empty at time t. A reader that resumes from it starts at
// the first file that was written after t. current is the file at the log's path.
func EmptyAt(current vfs.Info, t time.Time) Fingerprint {
	return Fingerprint{Inode: current.Ino, Head: position.Check(nil), Modified: t.UnixNano(), Empty: true}
}

// fingerprint returns a Fingerprint that identifies s, one of the files in l. It also describes the rotated files that
// are older than s.
func (l *listing) fingerprint(s *Sibling) Fingerprint {
	m := EmptyAt(s.Info, s.Info.ModTime)
	head, older := wholeLines(s.head()), l.files
	if s != l.current {
		older = filter(older[:max(0, slices.Index(older, s))], s.continues)
		if len(head) == 0 {
			head = s.head() // A rotated file is final, so its incomplete line can identify it.
		}
	}
	b := &m.Before
	if counted := filter(l.files, (*Sibling).counted); len(counted) > 1 {
		b.Descending = counted[0].peers >= len(counted) && !countsUp(counted)
	}
	for _, o := range slices.Backward(older) {
		if o.stray || o.Info.Same(s.Info) {
			continue
		}
		// Do not count a copy of the current file as an older file. A rotation may have just made the copy, and be about
		// to truncate the current file.
		newestPlain := b.Modified == 0 && !o.Compressed
		if s == l.current && newestPlain && (!o.isEmpty() || o.modified() > m.Modified) && l.copiesCurrent(o) {
			continue
		}
		b.Modified = max(b.Modified, o.modified())
		if b.HeadBytes == 0 && len(o.head()) > 0 {
			b.Inode, b.Head, b.HeadBytes = o.Info.Ino, position.Check(o.head()), len(o.head())
		}
	}
	if isDated(l.path) {
		m.Name, b.Created = plainName(s.name()), s.created
		for _, o := range older {
			b.Created = max(b.Created, o.created)
		}
	} else if s != l.current {
		// Keep the modification time stored for the older files below that of s, even if one of them was written to
		// later.
		b.Modified = min(b.Modified, m.Modified-1)
	}
	if len(head) > 0 {
		m.setHead(head)
	} else if b.HeadBytes > 0 {
		m.Head, m.HeadBytes = b.Head, b.HeadBytes
	}
	return m
}
