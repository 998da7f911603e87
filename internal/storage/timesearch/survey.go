package timesearch

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/notice"
)

// This file implements the survey: one parallel pass that finds a time range in a log of any order. The pass
// leaves a summary of each zone, which is a run of consecutive records. Later searches then read only the new
// records and the zones at the bounds of their range.

// ZoneBytes is about how many bytes of records one [Zone] summarizes. Tests lower it.
var ZoneBytes = 128 << 10

const (
	pieceBytes   = 2 << 20  // the most bytes that a worker reads at once in a search by byte position
	pieceRecords = 16 << 10 // the most records that a worker reads at once in a search by offset

	// manySpans is the number of separate matching ranges above which it is cheaper for the caller to test each record
	// than for a search to list the ranges.
	manySpans = 64 << 10
)

// Zone summarizes consecutive records, all of which are readable.
type Zone struct {
	Span
	Timed    bool // at least one record has a time
	Min, Max time.Time
	Dated    bool // every record has a usable timestamp that no other field contradicts
	// Read makes the search read the records even if Min and Max would suffice, in order to count those without a usable
	// time.
	Read bool

	lines census // the number of lines of each kind; empty in the zones of a search index
}

// Surveyed holds summaries of the times in each part of a small log, saved so that later searches can skip most parts.
type Surveyed struct {
	field   string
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
	runs  []run
	zones []Zone
	err   error
}

// run is n consecutive records, starting at the offset or byte position key, that have the same kind of timestamp and
// are all before (side -1), in (0) or after (1) the time range.
type run struct {
	key, n   uint64
	kind     Kind
	side     int8
	harmless bool // Notes.Harmless holds for the records
}

// errUnreadable ends the parallel pass over a log (the survey) if it meets damage. The search then falls back to a method
// that handles damaged records.
var errUnreadable = errors.New("the log has unreadable records")

// survey sets s.found to the spans of records in the time range, in one parallel pass that works whatever the order of
// the log. keep limits the number of spans. It also counts the records without a usable time. If save is set, it reuses the
// last survey's zones, which summarize the times of runs of records, and saves the new ones.
func (s *Search) survey(keep int, save bool) error {
	zones := s.Notes.Zones
	next := &Surveyed{field: s.Field, byBytes: s.File != nil}
	if save {
		var err error
		next.files, err = s.Log.Files()
		if err != nil {
			return err
		}
		zones = s.savedZones(next)
		next.zones = slices.Clip(zones) // Other searches share the array, so an append must copy it.
	}

	s.found = nil
	at, side, timed := s.Start, s.Side(time.Time{}), false
	tally := NewTally(side, s.Since, s.Until)
	cross := func(key uint64, to int) {
		if to == side {
			return
		}
		if side == 0 && len(s.found) < keep {
			s.add(Span{at, key})
		}
		at, side = key, to
	}
	pieces := s.pieces(zones)
	// If a search index spares the read of a block with unusable times, the lines that are read are only a sample.
	excuses := save || !slices.ContainsFunc(pieces, func(p piece) bool { return !p.read && !p.known.Dated })
	for p := range inorder.EachN(s.ctx, s.Notes.Workers, slices.Values(pieces), s.readPiece) {
		if p.err != nil {
			return errUnreadable
		}
		if z := p.known; z != nil && !z.Dated && !save {
			tally.mixed += z.To - z.From
			if !p.read {
				tally.unread += z.To - z.From
			}
		}
		if z := p.known; !p.read {
			timed = true
			cross(z.From, s.Side(z.Min))
			tally.Reach(side)
			for kind, g := range z.lines {
				tally.all[kind].add(g)
			}
			if z.Dated && !save {
				tally.all[Dated].n += z.To - z.From
			}
		}
		for _, r := range p.runs {
			g := group{n: r.n, key: r.key}
			if r.harmless && excuses {
				g.harmless = r.n
			}
			tally.add(r.kind, int(r.side), g)
			if r.kind <= Number {
				timed = true
				cross(r.key, int(r.side))
			}
		}
		if save && p.known == nil && (len(zones) == 0 || p.From > zones[0].From) {
			next.zones = append(next.zones, p.zones...)
		}
		// Estimate the final number of spans from the part that is done. If it is too high, stop now: a caller that set
		// Notes.Scattered then tests each record itself, so the rest of this pass would be wasted.
		expected := float64(len(s.found)) * float64(s.End-s.Start) / float64(p.To-s.Start)
		if len(s.found) > manySpans/16 && expected > manySpans && s.Notes.Scattered != nil {
			return s.Notes.Scattered
		} else if len(s.found) > maxSpans {
			return s.errScattered()
		}
	}
	if err := context.Cause(s.ctx); err != nil {
		return err
	}
	cross(s.End, 1)
	// Save no zones if a record may have failed its checksum. A later search would skip that record and miss the damage.
	if len(next.zones) > len(zones) && !s.Log.Changed() {
		var err error
		next.basis, err = s.newBasis(next.files)
		if err == nil { // On an error nothing is saved, and the next search reads the log again.
			s.Surveyed.Store(next)
		}
	}
	if !timed && !s.allBlank() {
		return s.NoTime()
	}
	return s.noteDoubt(tally, tally.unread > 0)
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
func (s *Search) pieces(zones []Zone) (pieces []piece) {
	size := min(max((s.End-s.Start)/32, probeRecords), pieceRecords)
	if s.long {
		// Finding each end of a piece can mean reading a whole record, so there are only a few pieces for each worker.
		size = (s.End-s.Start)/uint64(2*cmp.Or(max(s.Notes.Workers, 0), runtime.GOMAXPROCS(0))) + 1
	} else if s.File != nil {
		size = pieceBytes
	}
	at := s.Start
	readUpTo := func(end uint64) {
		for ; at < end; at = min(at+size, end) {
			pieces = append(pieces, piece{Span: Span{at, min(at+size, end)}, read: true})
		}
	}
	// lies reports whether zones[i] starts or ends at key, and all its times are on the given side of the
	// range. An index outside zones stands for the start or the end of the log.
	lies := func(i int, key uint64, side int) bool {
		switch {
		case i < 0:
			return key == s.Start && side == s.Side(time.Time{})
		case i == len(zones):
			return key == s.End && side == s.Side(Never)
		}
		z := &zones[i]
		return (z.From == key || z.To == key) && z.Timed && s.Side(z.Min) == side && s.Side(z.Max) == side
	}
	for i := range zones {
		z := &zones[i]
		readUpTo(z.From)
		// A zone needs no reading if all its times are on one side of the range: before, in or after it. If some of its
		// records have no time, those at its ends are judged by the adjacent zones, which must then be on that side too.
		side := s.Side(z.Min)
		decided := lies(i, z.From, side) && (z.Dated || lies(i-1, z.From, side) && lies(i+1, z.To, side))
		decided = decided && !dividesDay(z.Max, s.Field, s.Since, s.Until)
		pieces = append(pieces, piece{Span: z.Span, known: z, read: z.Read || !decided})
		at = z.To
	}
	readUpTo(s.End)
	return pieces
}

// readPiece copies p to out. If p.read is set, it reads the records in p's range, and adds to out their summaries and
// which of them are in the time range. Several calls run concurrently.
func (s *Search) readPiece(ctx context.Context, p piece, out *piece) {
	p.runs, p.zones = out.runs[:0], out.zones[:0]
	*out = p
	if !p.read {
		return
	}
	w := &Search{Range: s.Range, Config: s.Config, ctx: ctx}
	w.Scan = true    // A scan reads in large blocks.
	w.untimed = true // The records are classified below, so walk can skip its own test for unusable times.
	var suspect atomic.Bool
	if s.long {
		// This survey replaces a binary search, which may never read the damaged records. It must therefore give up
		// without a warning. The binary search then warns of the damage that it does read.
		w.Log = s.Log.WithNotify(func(n *notice.Notice) {
			switch n.Code {
			case notice.ChecksumMismatch, notice.ChecksumsUnreadable, notice.IndexMismatch, notice.NULByte, notice.EncodingMixed:
				suspect.Store(true)
			default: // A later read may not raise the notice again.
				s.Notify(n)
			}
		})
	}
	from, err := w.align(p.From, s.End)
	to, err2 := w.align(p.To, s.End)
	out.err = errors.Join(err, err2)
	if out.err != nil {
		return
	}
	var z *Zone
	size, next, gap := ZoneBytes, from, false
	out.err = w.walk(from, to, true, func(p probe) bool {
		gap = p.From != next
		if gap || suspect.Load() {
			return false
		}
		if size >= ZoneBytes {
			out.zones = append(out.zones, Zone{Span: p.Span, Dated: true})
			z, size = &out.zones[len(out.zones)-1], 0
		}
		next, z.To, size = p.To, p.To, size+len(p.data)+1
		kind, side := KindOf(p.data, s.Field, p.time, p.timed, p.rivaled), int8(0)
		z.Dated = z.Dated && kind == Dated
		if kind != blank {
			z.lines[kind].add(group{n: 1, key: p.From})
		}
		if p.timed {
			if !z.Timed {
				z.Timed, z.Min, z.Max = true, p.time, p.time
			} else if p.time.After(z.Max) {
				z.Max = p.time
			} else if p.time.Before(z.Min) {
				z.Min = p.time
			}
			side = int8(s.Side(p.time))
		}
		kind = kind.Within(p.data, s.Field, p.time, s.Since, s.Until)
		harmless := s.Notes.Harmless.holds(kind, p.data)
		if last := len(out.runs) - 1; last >= 0 && out.runs[last].kind == kind && out.runs[last].side == side && out.runs[last].harmless == harmless {
			out.runs[last].n++
		} else {
			out.runs = append(out.runs, run{p.From, 1, kind, side, harmless})
		}
		return true
	})
	// Report records that were skipped or not reached. The read may stop short only at the end of a plain file, whose
	// last line can be incomplete. Anywhere else, a short read means that the log has shrunk.
	if gap || suspect.Load() || w.unreadable.records > 0 || next < to && (s.File == nil || to < s.End) {
		out.err = errUnreadable
	}
}
