package timesearch

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// This file implements the survey: one parallel pass that finds a time range in a log of any order. The pass
// leaves a summary of each zone, which is a run of consecutive records. Later searches then read only the new
// records and the zones at the bounds of their range.

// ZoneBytes is about how many bytes of records one [Zone] summarizes. Tests lower it.
var ZoneBytes = 128 << 10

const (
	// A worker reads between these numbers of bytes at once in a search by byte position, and of records in a search by
	// offset.
	minPieceBytes, maxPieceBytes     = 2 << 20, 8 << 20
	minPieceRecords, maxPieceRecords = 256, 16 << 10

	minBlockLines = 16       // a block of fewer lines is not worth testing as a whole
	manyZones     = 16 << 10 // a log that would have more zones gets larger ones, up to the size of a piece
	progressBytes = 4 << 20  // the least number of bytes that a call of Notes.Progress reports

	// manySpans is the number of separate matching ranges above which it is cheaper for the caller to test each record
	// than for a search to list the ranges.
	manySpans = 64 << 10
)

// Zone summarizes consecutive records, all of which are readable.
type Zone struct {
	Span
	Timed    bool      // at least one record has a time
	Min, Max time.Time // no time of a record lies outside these bounds
	Dated    bool      // every record has a usable timestamp that no other field contradicts
	// Read makes the search read the records even if Min and Max would suffice, because the time of one is in doubt.
	Read bool

	lines uint64 // the number of lines that are not blank; 0 in the zones of a search index
}

// cover widens the bounds of z to include t.
func (z *Zone) cover(t time.Time) {
	switch {
	case !z.Timed:
		z.Timed, z.Min, z.Max = true, t, t
	case t.After(z.Max):
		z.Max = t
	case t.Before(z.Min):
		z.Min = t
	}
}

// Surveyed holds summaries of the times in each part of a log, so that later searches can skip most parts.
type Surveyed struct {
	field   jsonl.TimeField
	byBytes bool
	zones   []Zone // adjacent, and not empty
	basis
}

// piece is a range of records that one worker handles in a parallel pass over the log. The worker reads the records if
// read is set. Otherwise the summary in the field known is enough.
type piece struct {
	Span
	known *Zone // the zone that summarizes the records; nil if there is none
	read  bool

	// The worker that reads the records sets these fields.
	marks   []mark
	zones   []Zone
	tally   Tally
	bytes   int64
	partial bool // some records were unreadable or gone, so zones does not describe the piece
	err     error
}

// mark is a place at which the timestamps of a piece begin or reach another side of the time range, or at which
// unreadable records begin. key is its offset or byte position.
type mark struct {
	key        uint64
	side       int
	unreadable *unreadable
}

// survey sets s.found to the spans of records in the time range, in one parallel pass that works whatever the order of
// the log. If firstOnly is set, it stops at the end of the first span. It also notes the records whose time is in doubt.
// Without a search index, it reuses the zones of the last survey, and saves the new ones.
func (s *Search) survey(firstOnly bool) error {
	var zones []Zone
	next, save := &Surveyed{field: s.TimeField(), byBytes: s.File != nil}, false
	switch {
	case s.Scan || s.Damaged:
	case s.Notes.Zones != nil:
		zones, s.Notes.Zoned = s.Notes.Zones, true
	default:
		var err error
		next.files, err = s.Log.Files()
		if err != nil {
			return err
		}
		zones, save = s.savedZones(next), true
		next.zones = slices.Clip(zones) // Other searches share the array, so an append must copy it.
	}

	w, tally := s.newSweep(firstOnly), NewTally(s.Since, s.Until)
	var unreported int64
	whole := true
	for p := range inorder.EachN(s.ctx, s.Notes.Workers, slices.Values(s.pieces(zones)), s.readPiece) {
		if err := w.pass(p); err != nil {
			return err
		}
		tally.merge(&p.tally)
		save = save && !p.partial
		if save && p.known == nil && (len(zones) == 0 || p.From > zones[0].From) {
			next.zones = append(next.zones, p.zones...)
		}
		unreported += p.bytes
		if unreported >= progressBytes && s.Notes.Progress != nil {
			s.Notes.Progress(unreported)
			unreported = 0
		}
		if firstOnly && len(s.found) > 0 {
			whole = p.To == s.End
			break
		}
		// Estimate the final number of spans from the part that is done. If it is too high, stop now: a caller that set
		// Notes.Scattered then tests each record itself, so the rest of this pass would be wasted.
		expected := float64(len(s.found)) * float64(s.End-s.Start) / float64(p.To-s.Start)
		if len(s.found) > manySpans/16 && expected > manySpans && s.Notes.Scattered != nil {
			return s.Notes.Scattered
		}
	}
	if err := context.Cause(s.ctx); err != nil {
		return err
	}
	// Save no zones if a record may have failed its checksum. A later search would skip that record and miss the damage.
	if save && len(next.zones) > len(zones) && !s.Log.Changed() {
		var err error
		next.basis, err = s.newBasis(next.files)
		if err == nil { // On an error nothing is saved, and the next search reads the log again.
			s.Surveyed.Store(next)
		}
	}
	d := tally.Doubt()
	d.Sampled = !whole
	if err := s.noteDoubt(d); err != nil {
		return err
	}
	return w.finish()
}

// pass notes the timestamps and the unreadable records of the next piece.
func (w *sweep) pass(p *piece) error {
	if z := p.known; !p.read && z.Timed {
		return w.reach(z.From, w.s.Side(z.Min))
	}
	for _, m := range p.marks {
		if w.firstOnly && len(w.s.found) > 0 {
			return nil
		}
		if m.unreadable != nil {
			w.skip(m.key, *m.unreadable)
		} else if err := w.reach(m.key, m.side); err != nil {
			return err
		}
	}
	return p.err
}

// savedZones returns the summaries that an earlier search saved, as far as they still describe the log.
func (s *Search) savedZones(now *Surveyed) []Zone {
	old := s.Surveyed.Load()
	if old == nil || old.field != now.field || old.byBytes != now.byBytes || !s.extends(&old.basis, now.files) {
		return nil
	}
	zones := old.zones
	if zones[len(zones)-1].To < s.End {
		// The log has grown. Summarize the last zone again with the new records, or each append would leave a tiny zone.
		zones = zones[:len(zones)-1]
	}
	for len(zones) > 0 && zones[0].From < s.Start {
		zones = zones[1:]
	}
	return zones
}

// pieces divides the log into ranges for parallel workers. Each element of zones, a summary of the times of consecutive
// records, becomes one range. The records between the zones become further ranges. A zone is read only if its summary is
// not enough.
func (s *Search) pieces(zones []Zone) []piece {
	at, size := s.Start, s.pieceSize()
	pieces := make([]piece, 0, len(zones)+2) // The zones of a partition usually leave only its ends uncovered.
	readUpTo := func(end uint64) {
		for ; at < end; at = min(at+size, end) {
			pieces = append(pieces, piece{Span: Span{at, min(at+size, end)}, read: true})
		}
	}
	const unknown = 2
	before := s.Side(time.Time{}) // the side of the range on which the last timestamp before the next zone lies
	for i := range zones {
		z := &zones[i]
		if at < z.From {
			before = unknown
		}
		readUpTo(z.From)
		read := z.Read
		if z.Timed {
			side := s.Side(z.Min)
			if s.Side(z.Max) != side {
				side = unknown
			}
			// Lines without a time at the start of the zone lie on the side of the timestamp before them.
			read = read || side == unknown || !z.Dated && side != before || dividesDay(z.Max, s.TimeField(), s.Since, s.Until)
			before = side
		}
		pieces = append(pieces, piece{Span: z.Span, known: z, read: read})
		at = z.To
	}
	readUpTo(s.End)
	return pieces
}

// pieceSize returns the number of offsets or bytes that a worker reads at once.
func (s *Search) pieceSize() uint64 {
	keys := s.End - s.Start
	if s.File != nil {
		return min(max(keys/32, minPieceBytes), maxPieceBytes)
	}
	if keys/32 < minPieceRecords && uint64(s.Log.Size()) > keys*shortLine {
		// Finding a piece of a plain file can mean reading the long records before it, so each worker gets only a few.
		return keys/uint64(2*cmp.Or(max(s.Notes.Workers, 0), runtime.GOMAXPROCS(0))) + 1
	}
	return min(max(keys/32, minPieceRecords), maxPieceRecords)
}

// readPiece copies p to out. If p.read is set, it reads the records in p's range, and adds to out their summaries and
// which of them are in the time range. Several calls run concurrently.
func (s *Search) readPiece(ctx context.Context, p piece, out *piece) {
	p.marks, p.zones = out.marks[:0], out.zones[:0]
	*out = p
	if z := p.known; !p.read {
		if s.Notes.Zoned {
			out.tally.kinds[Dated].n = z.To - z.From
		} else {
			out.tally.kinds[Dated].n = z.lines
		}
		return
	}
	w := &Search{Range: s.Range, Config: s.Config, ctx: ctx}
	w.Scan = true // A scan reads in large blocks.
	from, err := w.align(p.From, p.To)
	if err != nil || from == p.To { // The piece may lie within one long line.
		out.err = err
		return
	}
	to, err := w.align(p.To, s.End)
	for err == nil {
		from, err = w.readRecords(from, to, out)
		gone, trimmed := errors.AsType[*segment.RangeError](err)
		if !trimmed || gone.Start <= from {
			break
		}
		// Retention has overtaken the search, which continues with what remains.
		from, err, out.partial = gone.Start, nil, true
	}
	// A read may stop short at the end of a plain file, whose last line can be incomplete. Anywhere else, the log has shrunk.
	out.partial = out.partial || from < to && (s.File == nil || to < s.End)
	out.err = err
}

// readRecords adds the records of [from, to) to a piece. It returns the key after the last one that it could read.
func (s *Search) readRecords(from, to uint64, out *piece) (next uint64, err error) {
	var z *Zone
	size, leastKeys := 0, (s.End-s.Start)/manyZones
	markUnreadable := func() {
		if s.unreadable.records > 0 {
			out.marks, out.partial = append(out.marks, mark{key: next, unreadable: new(s.takeUnreadable())}), true
		}
	}
	// add notes the next lines, which take the given number of bytes and are of one kind.
	add := func(keys Span, bytes int, kind Kind, g group) {
		markUnreadable()
		out.partial = out.partial || keys.From != next
		if z == nil || size >= ZoneBytes && z.To-z.From >= leastKeys {
			out.zones = append(out.zones, Zone{Span: keys, Dated: true})
			z, size = &out.zones[len(out.zones)-1], 0
		}
		next, z.To = keys.To, keys.To
		size += bytes
		out.bytes += int64(bytes)
		z.Dated = z.Dated && kind == Dated
		z.Read = z.Read || kind.Doubtful()
		if kind != blank {
			z.lines += g.n
		}
		out.tally.add(kind, g)
	}
	reach := func(key uint64, t time.Time) {
		z.cover(t)
		side, last := s.Side(t), len(out.marks)-1
		if last < 0 || out.marks[last].side != side || out.marks[last].unreadable != nil {
			out.marks = append(out.marks, mark{key: key, side: side})
		}
	}
	failures := 0 // how many blocks in a row were not uniform
	s.takeBlock = func(keys Span, n int, lines []byte) bool {
		if n < minBlockLines || s.Origins != nil || len(lines) > 4*ZoneBytes { // A zone holds whole blocks.
			return false
		}
		earliest, latest, ok := s.uniform(lines)
		if !ok {
			// One such block may just hold a bound of the range. After two, the next are probably no better, and each attempt
			// reads the times in vain.
			failures++
			if failures == 2 {
				s.takeBlock = nil
			}
			return false
		}
		failures = 0
		add(keys, len(lines), Dated, group{n: uint64(n)})
		reach(keys.From, earliest)
		z.cover(latest)
		return true
	}
	next = from
	err = s.walk(from, to, true, func(p probe) bool {
		kind, g := s.judge(p)
		add(p.Span, len(p.data)+1, kind, g)
		if p.timed {
			reach(p.From, p.time)
		}
		return true
	})
	markUnreadable()
	return next, err
}

// uniform reports whether all lines are Dated and lie on one side of the range, and returns the bounds of their times. That
// is true of most blocks, and much faster to find out than the kind of each line.
func (s *Search) uniform(lines []byte) (earliest, latest time.Time, ok bool) {
	earliest, latest, certain := jsonl.TimeBounds(lines, s.TimeField())
	dated := certain && jsonl.Plausible(earliest) && jsonl.Plausible(latest) && !MayJoinRecords(lines)
	return earliest, latest, dated && s.Side(earliest) == s.Side(latest) && !dividesDay(latest, s.TimeField(), s.Since, s.Until)
}
