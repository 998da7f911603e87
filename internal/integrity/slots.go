package integrity

import (
	"bytes"
	"io"
	"iter"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// slot is one line of a damaged range after the repair. Its last byte is the newline.
type slot struct {
	start, end int64
	record     []byte // the record that survives in it, if any; valid until the next slot
	continued  bool   // it exists only because the previous slot reached the length limit
}

// slots divides a damaged range into lines. It stops early if p.err is set.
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
			if s.start = s.end; d.evidence == byEntries {
				s.end = int64(p.entry(d.first + i + 1))
				s.record = p.survivor(s.start, s.end)
			} else if s.end += int64(size / d.slots); i < size%d.slots {
				s.end++
			}
			if p.err != nil || !yield(s) {
				return
			}
		}
	}
}

// survivor returns the record in [start, end) if at most its newline is damaged.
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
	// Weak validation also accepts the first part of a record, cut off by a wrong entry.
	if last[0] == '\n' || last[0] == 0 || !p.anyLine && jsonl.Complete(data) {
		return data
	}
	return nil
}
