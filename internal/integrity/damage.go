package integrity

import (
	"bytes"
	"io"
	"iter"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// damage is a range of a records file that no longer holds valid records. A repair divides it into slots, one for
// each offset that it spans.
type damage struct {
	start, end int64
	reason     string
	cause      Cause
	evidence   evidence
	first      uint64 // the number of the range's first record within the segment
	slots      uint64 // the number of lines that the range has after the repair
	kept, lost uint64 // the number of records that survive, and that are known to be lost
	saved      string // the path of the quarantine file that receives the bytes
}

// evidence is how the number of records in a damaged range is known.
type evidence int

const (
	byEntries  evidence = iota // the index has every boundary of the range
	byCount                    // the base of the next segment implies it
	byNewlines                 // it is unknown, so the remaining newlines are counted
)

// filledEnd returns the end of the range after the repair. A range at the end of a
// truncated file grows to one byte per record.
func (d *damage) filledEnd() int64 { return max(d.end, d.start+int64(d.slots)) }

// slot is one line of a damaged range after the repair. Its last byte is the newline.
type slot struct {
	start, end int64
	record     []byte // the record that survives in it, if any; valid until the next slot
	// continued is set if a damaged line was too long for a record and was split, and this is not its first part.
	continued bool
}

// slots divides a damaged range into lines. It stops early if a read fails, which sets p.err.
func (p *planner) slots(d damage) iter.Seq[slot] {
	if d.evidence == byNewlines {
		// Keep the current lines, but split those too long for a record.
		return func(yield func(slot) bool) {
			longest := int64(p.limit) + 1
			lines := segment.NewScanner(p.rec, d.start, d.end, 0)
			l, err := lines.Next()
			for ; err == nil; l, err = lines.Next() {
				for at := l.Start; at < l.End; at += longest {
					if !yield(slot{start: at, end: min(at+longest, l.End), continued: at > l.Start}) {
						return
					}
				}
			}
			if err != io.EOF {
				p.fail(err)
			}
		}
	}
	return func(yield func(slot) bool) {
		s, size := slot{end: d.start}, uint64(d.filledEnd()-d.start)
		for i := range d.slots {
			s.start = s.end
			if d.evidence == byEntries {
				s.end = int64(p.entry(d.first + i + 1))
				s.record = p.survivor(s.start, s.end)
			} else {
				// Only the number of records is known, so they get equal shares of the bytes.
				s.end += int64(size / d.slots)
				if i < size%d.slots {
					s.end++
				}
			}
			if p.err != nil || !yield(s) {
				return
			}
		}
	}
}

// survivor returns the record of the line [start, end) if at most its newline is damaged, and otherwise nil.
func (p *planner) survivor(start, end int64) []byte {
	if end-start < 2 {
		return nil
	}
	data := p.read(start, end-1)
	if data == nil || bytes.IndexByte(data, '\n') >= 0 || p.validate(start, data) != nil {
		return nil
	}
	var last [1]byte
	if n, err := p.rec.ReadAt(last[:], end-1); n == 0 {
		p.fail(readError(p.Records, err))
	}
	// A wrong index entry may have cut the record short, and a validation that does not parse JSON would accept that
	// part. So the record must be seen to end here.
	if last[0] == '\n' || last[0] == 0 || !p.anyLine && jsonl.Complete(data) {
		return data
	}
	return nil
}
