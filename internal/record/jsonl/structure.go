package jsonl

import (
	"bytes"
	"math"
	"unicode/utf8"
)

// The vector scanner checks a record in one pass, and notes where the members of an object are.
// It never reports an error. Any record that it does not accept goes to the portable scanner.

const (
	windowBytes    = 32            // how much the vector scanner reads at once
	maxVectorBytes = math.MaxInt32 // positions must fit in memberBounds
	maxMembers     = 64            // the most members that a Structure lists
)

// memberBounds holds the start and end of a member's key, with its quotes, and those of its value.
type memberBounds = [4]uint32

// vectorResult is what the AVX2 scanner found in a record. If parsed is false, the rest is
// meaningless.
type vectorResult struct {
	parsed  bool // the record is a valid object or array, except that it may not be UTF-8
	escapes bool // the record has a backslash
	ascii   bool
	members int // the number of top-level members, even if there was no room to store all their positions
}

func (v vectorResult) valid(rec []byte) bool { return v.parsed && (v.ascii || utf8.Valid(rec)) }

// vectorScan scans rec if it can. It stores the bounds of the members if they all fit in members,
// which must not be empty.
func vectorScan(rec []byte, members []memberBounds) (v vectorResult) {
	size := len(rec)
	for size > 0 && rec[size-1] != '\n' && IsSpace(rec[size-1]) {
		size--
	}
	if !hasVector || size == 0 || size > maxVectorBytes || rec[size-1] != '}' && rec[size-1] != ']' {
		return v
	}
	data := rec[:size]
	if size < windowBytes {
		padded := [windowBytes]byte{windowBytes - 1: '\n'}
		copy(padded[:], data)
		data = padded[:]
	}
	end, escapes, count, ascii := scanAVX2(data, members)
	return vectorResult{end == size, escapes, ascii, count}
}

// Structure validates a record and keeps the positions of its top-level members, so that the search
// for a field need not read the record again. Its methods must be given the record that was scanned
// last. The zero value lists no members.
type Structure struct {
	found   vectorResult
	members [maxMembers]memberBounds
}

// Reset forgets the record.
func (s *Structure) Reset() { s.found.parsed = false }

// Scan is [Structure.Check] for a record that is known to be valid.
func (s *Structure) Scan(rec []byte) { s.found = vectorScan(rec, s.members[:]) }

// ScanLine is [Structure.Scan] for the first line of block, and returns its length without the
// newline. The scan finds that newline, which saves the caller a separate search.
func (s *Structure) ScanLine(block []byte) int {
	if !hasVector || len(block) < windowBytes || len(block) > maxVectorBytes || block[len(block)-1] != '\n' {
		if end := bytes.IndexByte(block, '\n'); end >= 0 {
			block = block[:end]
		}
		s.Scan(block)
		return len(block)
	}
	end, escapes, count, ascii := scanAVX2(block, s.members[:])
	s.found = vectorResult{end > 0, escapes, ascii, count}
	for ; block[end] != '\n'; end++ {
		if !IsSpace(block[end]) {
			s.Reset()
			return end + bytes.IndexByte(block[end:], '\n')
		}
	}
	return end
}

// Check is [CheckStrict] without a size limit.
func (s *Structure) Check(rec []byte) error {
	s.Scan(rec)
	return s.Err(rec)
}

// Err returns the result of [Structure.Check] for a record that has been scanned.
func (s *Structure) Err(rec []byte) error {
	if s.found.valid(rec) {
		return nil
	}
	return checkPortable(rec)
}

// Plain reports whether rec has no backslash, so that each string has only one spelling.
func (s *Structure) Plain(rec []byte) bool {
	if s.found.parsed {
		return !s.found.escapes
	}
	return bytes.IndexByte(rec, '\\') < 0
}

// Len returns the number of members of the record. It returns 0 if the scan did not list them
// all, or the record is not an object; the caller must then use the skipping scanner.
func (s *Structure) Len() int {
	if !s.found.parsed || s.found.members > len(s.members) {
		return 0
	}
	return s.found.members
}

// Key returns the key of member i as it appears between its quotes.
func (s *Structure) Key(rec []byte, i int) []byte {
	return rec[s.members[i][0]+1 : s.members[i][1]-1]
}

// Value returns the bounds of the value of member i.
func (s *Structure) Value(rec []byte, i int) (start, end int) {
	return int(s.members[i][2]), int(s.members[i][3])
}

// Raw returns the value of member i, or nil if i is negative.
func (s *Structure) Raw(rec []byte, i int) []byte {
	if i < 0 {
		return nil
	}
	start, end := s.Value(rec, i)
	return rec[start:end:end]
}

// Member returns the value of the last member that is called name, or nil. It also returns nil if
// [Structure.Len] is 0.
func (s *Structure) Member(rec []byte, name string) []byte {
	for i := s.Len() - 1; i >= 0; i-- {
		// The first byte rules out most keys.
		if first := rec[s.members[i][0]+1]; name != "" && first != name[0] && first != '\\' {
			continue
		}
		if key := s.Key(rec, i); !s.found.escapes && string(key) == name || s.found.escapes && StringIs(key, name) {
			return s.Raw(rec, i)
		}
	}
	return nil
}
