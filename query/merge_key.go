package query

import (
	"bytes"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// A merge keeps the order of each log, so a record that is dated ahead holds back all that follow it. The key by which
// a match is merged is therefore the latest timestamp up to it, or in a backward read the earliest from it on. Any record
// can supply that key, and reading its time costs more than searching it.
//
// A scan thus reads only one time for each block without a match. That is enough to let the other logs proceed,
// because a key that is too low only makes the merge wait. At a match, the scan goes back for the other times.

// arrange puts the entries of lines, the current block, which start at t.entries[first], in the order of the read.
// For a merge, it also sets their keys. origins are those of the whole block.
func (t *task) arrange(lines reader.Lines, first int, origins lineOrigins) {
	entries := t.entries[first:]
	if t.backward {
		slices.Reverse(entries)
	}
	if !t.run.merged {
		return
	}
	from, to := 0, len(t.block) // the lines that t.key does not cover yet
	switch u := t.undated; {
	case u == nil:
	case len(entries) > 0:
		t.dateSkipped()
		u.quiet = 0
	case u.quiet < u.patience:
		u.quiet += int64(len(t.block))
	case t.backward:
		u.extend(lines)
		to = bytes.IndexByte(t.block, '\n') + 1
	default:
		u.extend(lines)
		from = bytes.LastIndexByte(t.block[:to-1], '\n') + 1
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

// undated holds the offsets since the last match of a scan of which only a sample has been dated.
type undated struct {
	reader.Span
	// Going back costs a second read, so afterwards the scan dates every line until it has read patience bytes without a
	// match. quiet counts them.
	quiet, patience int64
}

func (u *undated) extend(lines reader.Lines) {
	if u.From == u.To {
		u.From = lines.First
	}
	u.From, u.To = min(u.From, lines.First), max(u.To, lines.First+uint64(lines.Count))
}

// dateSkipped reads the lines of t.undated again, and makes t.key cover them. It sets t.err if it cannot.
func (t *task) dateSkipped() {
	u, in := t.undated, t.in
	if u == nil || u.From == u.To {
		return
	}
	opts := peekOptions()
	opts.SkipLarge = func(reader.Damage) error { return nil }
	log := in.log.View(in.ctx, opts)
	private.Of(log).KeepScansUnmapped()
	for _, s := range without([]reader.Span{u.Span}, in.skipped) {
		for lines, err := range log.Blocks(s.From, s.To) {
			if err != nil && trimmed(err) == nil { // Trimmed records no longer affect the order.
				t.err = err
			}
			t.date(lines.Data)
		}
	}
	*u = undated{patience: max(4*u.patience, taskBytes)}
}
