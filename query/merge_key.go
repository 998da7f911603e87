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
	if u := &t.undated; u.blocks != nil && len(entries) == 0 {
		if t.backward {
			u.boundary, to = lines.First, bytes.IndexByte(t.block, '\n')+1
		} else {
			u.boundary, from = lines.First+uint64(lines.Count), bytes.LastIndexByte(t.block[:to-1], '\n')+1
		}
		u.skipped = true
	} else {
		t.dateSkipped()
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

// undated describes the lines at the start of a scan of which only a sample has been dated.
type undated struct {
	blocks   chunks // yields the blocks of the scan again; nil if the scan dates every line
	skipped  bool   // there are such lines
	boundary uint64 // the offset between them and the rest of the scan
}

// dateSkipped makes t.key cover the lines of t.undated, and makes the scan date all further ones.
func (t *task) dateSkipped() {
	blocks, skipped, boundary := t.undated.blocks, t.undated.skipped, t.undated.boundary
	t.undated = undated{}
	if !skipped {
		return
	}
	for c, err := range blocks {
		if err != nil {
			if trimmed(err) == nil { // Trimmed records no longer affect the order.
				t.err = err
			}
			return
		}
		if t.backward && c.First > boundary || !t.backward && c.First+uint64(c.Count) < boundary {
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
