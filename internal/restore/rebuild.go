package restore

import (
	"bytes"
	"slices"

	"example.com/jlq/internal/storage/checksum"
)

// rebuild appends the original lines of the damaged block s to the spool. It returns s with either those lines or an
// obstacle. What is left of the block lies between the cursor and the position end, and begins near one of the guesses.
func (p *planner) rebuild(s span, end int64, guesses []int64) span {
	lines, moves, obstacle := p.originalLines(s.Block, p.at.position, end, guesses)
	if obstacle != "" {
		s.obstacle = obstacle
		return s
	}
	lines = p.erased(p.pair.Base+s.First, lines)
	k := s.First
	for line := range bytes.Lines(lines) {
		if p.judge(k, line) == forged {
			s.obstacle = otherHash
			return s
		}
		if k == s.First {
			s.firstLine = bytes.Clone(line)
		}
		s.lastLine = line
		k++
	}
	s.lastLine = bytes.Clone(s.lastLine) // Otherwise all lines of the block would stay in memory.
	// If only the lines without the erasures match, an erasure was interrupted before it renewed the checksum.
	if !s.Matches(lines) {
		b := s.Block
		b.CRC, b.JSON = checksum.Update(0, lines), false
		p.renewed = append(p.renewed, b)
	}
	s.rebuilt = replacement{from: p.spool.Size(), size: s.Len(), evidence: byChecksum, moves: moves}
	p.write(lines)
	return s
}

// originalLines returns lines that match the checksum of b, with or without the log's erasures, or else an obstacle. It
// takes them from the copy, from the bytes [start, end) of the file near one of the guesses, or from both. The first
// guess is the likeliest. moves reports whether lines of the file may change their position.
func (s *survey) originalLines(b checksum.Block, start, end int64, guesses []int64) (lines []byte, moves bool, obstacle string) {
	offset := s.pair.Base + b.First
	matches := func(lines []byte) bool {
		return int64(len(lines)) == b.Len() && (b.Matches(s.erased(offset, lines)) || b.Matches(lines))
	}
	// complete searches the file for the lines that make up the block together with before and after, or returns nil.
	// It also tries undoing what editors do: converting line ends to CRLF, and dropping the last newline.
	complete := func(before, after []byte) []byte {
		sizeWithCRLF := b.Len() + int64(b.Next-b.First)
		for _, guess := range guesses {
			data := s.read(max(guess-reach, start), min(guess+sizeWithCRLF+reach, end))
			for _, data := range [][]byte{data, append(bytes.ReplaceAll(data, []byte("\r\n"), newline), '\n')} {
				if i := checksum.Find(data, b, before, after); i != checksum.Missing {
					return slices.Concat(before, data[i:][:int(b.Len())-len(before)-len(after)], after)
				}
			}
		}
		return nil
	}

	// The file may have the whole block, as it was before an erasure or with other line ends.
	if lines := s.read(guesses[0], guesses[0]+b.Len()); matches(lines) {
		return lines, false, ""
	}
	if lines := complete(nil, nil); lines != nil {
		return lines, true, ""
	}

	// The copy may have the whole block.
	lines, lackFrom, lackTo := s.appendCopy(nil, b, b.First)
	if matches(lines) {
		return lines, false, ""
	}
	if lackFrom < 0 {
		return nil, false, otherSum
	}

	// The file may have the lines that the copy lacks.
	if lines := complete(s.erased(offset, lines[:lackFrom]), lines[lackTo:]); lines != nil {
		return lines, true, ""
	}
	if lackFrom > 0 {
		return nil, false, notInCopy
	}

	// The copy may have only the middle of the block, and the file the lines before and after that.
	k := b.First
	lines = nil
	for _, line := range s.lines(max(guesses[0], start), end) {
		if k == b.Next || line == nil || s.uncheckedCopy(k, b.Next) != nil {
			break
		}
		lines = append(lines, line...)
		k++
	}
	lines, lackFrom, lackTo = s.appendCopy(lines, b, k)
	if lackFrom > 0 {
		if lines := complete(s.erased(offset, lines[:lackFrom]), lines[lackTo:]); lines != nil {
			return lines, true, ""
		}
	}
	return nil, false, notInCopy
}

// appendCopy appends the copy's records of the block b, from record k on, to lines. In the result, the bytes
// [lackFrom, lackTo) stand for the records from the first to the last one that the copy lacks or has erased. lackFrom
// is -1 if there is no such record. The log's erasures are applied from lackFrom on, where the caller could not tell
// the offsets of the lines.
func (s *survey) appendCopy(lines []byte, b checksum.Block, k uint64) (_ []byte, lackFrom, lackTo int) {
	lackFrom = -1
	for ; k < b.Next && int64(len(lines)) <= b.Len(); k++ {
		line := s.uncheckedCopy(k, b.Next)
		if line == nil || s.withheld(s.pair.Base+k, line) {
			if lackFrom < 0 {
				lackFrom = len(lines)
			}
			lackTo = len(lines) + len(line)
		}
		if lackFrom >= 0 {
			line = s.erased(s.pair.Base+k, line)
		}
		lines = append(lines, line...)
	}
	return lines, lackFrom, lackTo
}
