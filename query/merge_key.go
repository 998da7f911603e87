package query

import (
	"bytes"
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// A merge keeps the order of each log, so a record with a late timestamp holds back all that follow it. The key by which
// a match is merged is therefore the latest timestamp up to it, or in a backward read the earliest from it on. Any record
// can supply that key, and reading its time costs more than searching it.
//
// A scan thus reads only one time for each block until the first match. That is enough to let the other logs proceed,
// because a key that is too low only makes the merge wait. At the first match, the scan goes back for the other times.

// arrange puts the entries of lines, the current block, which start at t.entries[first], in the order of the read. For a merge,
// it also sets their keys. origins are those of the whole block.
func (t *task) arrange(lines reader.Lines, first int, origins lineOrigins) {
	entries := t.entries[first:]
	if t.backward {
		slices.Reverse(entries)
	}
	if !t.run.merged {
		return
	}
	from, to := 0, len(t.block) // the lines that t.key does not cover yet
	if t.undated != nil {
		if len(entries) == 0 {
			t.advanceKey(bytes.LastIndexByte(t.block[:to-1], '\n')+1, to, &origins)
			return
		}
		t.dateSkipped(lines)
	}
	for i := range entries {
		e := &entries[i]
		start := int(e.position - t.position)
		if t.backward {
			t.advanceKey(start, to, &origins)
			to = start
		} else {
			end := start + e.end - e.start - int(e.sortKey) + 1
			t.advanceKey(from, end, &origins)
			from = end
		}
		e.key = t.key
	}
	t.advanceKey(from, to, &origins)
}

// advanceKey makes t.key cover the whole lines t.block[from:to].
func (t *task) advanceKey(from, to int, origins *lineOrigins) {
	field := t.run.Times.Field
	for from < to && len(*origins) > 0 { // Only a stream has origins, and it is read forward.
		end := from + bytes.IndexByte(t.block[from:], '\n')
		if at, ok := origins.at(t.position+int64(from)).TimeOf(t.block[from:end], field); ok && at.After(t.key) {
			t.key = at
		}
		from = end + 1
	}
	t.date(t.block[from:to])
}

// date makes t.key cover whole lines that have no origins.
func (t *task) date(lines []byte) {
	switch earliest, latest, _ := jsonl.TimeBounds(lines, t.run.Times.Field); {
	case latest.IsZero():
	case !t.backward && latest.After(t.key):
		t.key = latest
	case t.backward && (t.key.IsZero() || earliest.Before(t.key)):
		t.key = earliest
	}
}

// dateSkipped reads t.undated again up to the current block, and makes t.key cover those lines.
func (t *task) dateSkipped(current reader.Lines) {
	blocks := t.undated
	t.undated = nil
	for c, err := range blocks {
		if err != nil {
			if trimmed(err) == nil { // Trimmed records no longer affect the order.
				t.err = err
			}
			return
		}
		// boundary is the offset between the skipped lines and the current ones.
		boundary, end := current.First, c.First+uint64(c.Count)
		if t.backward {
			boundary += uint64(current.Count)
		}
		if t.backward && c.First > boundary || !t.backward && end < boundary {
			t.date(c.Data)
			continue
		}
		after := c
		for after.Count > 0 && after.First < boundary {
			after.take()
		}
		if t.backward {
			t.date(after.Data)
		} else {
			t.date(c.Data[:len(c.Data)-len(after.Data)])
		}
		return
	}
}
