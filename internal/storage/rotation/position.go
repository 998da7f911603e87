package rotation

import (
	"cmp"
	"io"
	"math"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
)

const (
	// checkBytes is how many bytes before a position are compared.
	checkBytes = 256

	// overwritten is the value of Position.Check if the file was rewritten, so that the bytes before the
	// position are gone.
	overwritten = "-"
)

// Position is a byte position in one file of a log that another program rotates, together with the Fingerprint that
// identifies that file. It is comparable, and is stored as JSON. The zero value is the start of the file at the log's
// path. The fields Check and Left may be empty, because an older release did not store them.
type Position struct {
	Fingerprint
	Byte int64 `json:"byte,omitempty"`
	// Check is a hash of the bytes just before Byte, which reveals whether they have been rewritten.
	Check string `json:"check,omitempty"`
	// Left describes the rotated file that the reader last read to its end. A program may still write to that file.
	Left Left `json:"left,omitzero"`
}

// Fit is the result of comparing a file with what a reader read last.
type Fit int

// These are the results of comparing a file with the bytes that a reader read last.
const (
	Differs Fit = iota
	Short       // the file ends before the reader's position
	Fits
)

func anyFits(*Sibling) Fit { return Fits }

// fitOf compares the hash of text, which should have n bytes, with the argument check. An empty check matches any bytes.
func fitOf(text []byte, n int64, check string) Fit {
	switch {
	case int64(len(text)) < n:
		return Short
	case check == "" || position.Check(text) == check:
		return Fits
	}
	return Differs
}

// byteIn returns p.Byte, counted from the end of any NUL bytes at the start of the file s. An older release of jlq
// included those NULs both in p.Byte and in p's hash of the file's first bytes. If that hash matches only with the NULs,
// byteIn therefore subtracts their number.
func (p Position) byteIn(s *Sibling) int64 {
	if p.matches(s) && !p.matchesHead(s.head()) {
		p.Byte -= s.hole
	}
	return max(0, p.Byte)
}

// fit compares the bytes before p with those of s.
func (p Position) fit(s *Sibling) Fit {
	if p.Check == overwritten && !p.sameInode(s) && s.tag != "" {
		// The reader's file was rewritten, so p has no hash of the bytes before it. s is a different file with a rotated
		// name, and may be a copy of the lost content that someone has restored. With no hash to compare, require only
		// that s is long enough.
		p.Check = ""
	}
	end := p.byteIn(s)
	n := min(end, checkBytes)
	return fitOf(s.read(end-n, n), n, p.Check)
}

// StartOf returns the position at the start of the file called name, which may be a rotated one. It
// lists no directory.
func StartOf(fsys vfs.FS, name string) (Position, error) {
	s, err := describeNamed(fsys, name)
	if err != nil {
		return Position{}, err
	}
	return Position{Fingerprint: (&listing{current: s}).fingerprint(s)}, nil
}

// EndOf is like [StartOf] for the end of the file.
func EndOf(fsys vfs.FS, name string) (Position, error) {
	s, err := describeNamed(fsys, name)
	if err != nil {
		return Position{}, err
	}
	p := Position{Fingerprint: (&listing{current: s}).fingerprint(s)}
	blob, hole, err := s.openContent(fsys, math.MaxInt64)
	if err != nil {
		return p, err
	}
	info, err := blob.Stat()
	p.Byte = info.Size - hole
	return p, cmp.Or(err, blob.Close())
}

// Position returns a position from which [Resume] continues in the file that w is reading. at is the byte at which to
// continue, and must lie between [Walker.Start] and the end of what was read. It costs one small read, and lists no
// directory.
func (w *Walker) Position(at int64) (Position, error) {
	check, err := w.file.checkBefore(at)
	return Position{Fingerprint: w.file.State().Fingerprint, Byte: at, Check: check, Left: w.left.Left}, err
}

// checkBefore reads the bytes before the position at, and returns the value of Position.Check for them.
func (f *File) checkBefore(at int64) (string, error) {
	before := make([]byte, min(at, checkBytes))
	n, err := f.ReadAt(before, at-int64(len(before)))
	switch {
	case err != nil && err != io.EOF:
		return "", err
	case f.State().Rewritten:
		return overwritten, nil
	case n == 0 || n < len(before): // After a short read, the file is a rotated copy that ends before at.
		return "", nil
	}
	return position.Check(before), nil
}
