package filter

import (
	"sync"

	"example.com/jlq/internal/record/jsonl"
)

// lineScanner analyzes one line at a time, on demand. From line to line, it keeps a cache of the sequences of object keys
// that it has seen.
type lineScanner struct {
	structure jsonl.Structure
	sequences jsonl.Sequences
	// roles says which members of the line's JSON object hold its level, message, logger and caller. It is nil if the
	// cache in sequences cannot tell.
	roles *jsonl.Roles

	scanned  bool // structure describes the current line
	hasRoles bool // roles describes the current line
}

// lineScanners keeps the scanners' caches of key sequences between calls. A Filter cannot hold them, because it is
// immutable.
var lineScanners = sync.Pool{New: func() any { return new(lineScanner) }}

// start prepares s for another line. scanned promises that the caller will fill in s.structure.
func (s *lineScanner) start(scanned bool) {
	s.structure.Reset()
	s.scanned, s.hasRoles = scanned, false
}

// findRoles returns the members of the current line that hold its level, message, logger and caller. It returns nil if
// the cache of key sequences cannot tell.
func (s *lineScanner) findRoles(line []byte) *jsonl.Roles {
	if !s.scanned {
		s.structure.Scan(line)
	}
	if !s.hasRoles {
		s.roles = s.sequences.Find(line, &s.structure).Roles(line, &s.structure)
	}
	s.scanned, s.hasRoles = true, true
	return s.roles
}

// skipLevels moves over the valid lines from block[at] on that f rejects for their level alone.
// It returns the bounds of the line at which it stops, which is at most the last one.
func (s *lineScanner) skipLevels(f *Filter, block []byte, at int, checked bool) (start, end int) {
	for ; ; at = end + 1 {
		rest := block[at:]
		line := rest[:s.structure.ScanLine(rest)]
		end = at + len(line)
		roles := s.sequences.Find(line, &s.structure).Roles(line, &s.structure)
		result := f.resultFor(roles)
		rejected, last := result.known && !result.matches, end+1 >= len(block)
		if !rejected || last || !checked && s.structure.Err(line) != nil {
			s.roles, s.scanned, s.hasRoles = roles, true, true
			return at, end
		}
	}
}
