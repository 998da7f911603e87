package integrity

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// Totals counts what a verification has read. Its fields are documented in partition.Verified, to which it converts.
type Totals struct {
	Records              uint64
	Bytes, Unchecksummed int64
	Erased, Masked       uint64
}

// errStopped ends a check whose caller wants no more findings.
var errStopped = errors.New("stopped")

// verifier is one run of Verify.
type verifier struct {
	*layout
	ctx     context.Context
	totals  *Totals
	yield   func(Problem) bool
	stopped bool
	// gap is a note about blank lines that a repair has left. It is not reported yet, so that adjacent blank lines can be
	// added to it.
	gap Problem

	erasedReport erasedReport

	// The offset after the previous segment, according to its lines and to its index. If they differ, the difference
	// has already been reported, and the next segment may start at either.
	byLines, byIndex uint64
}

// Verify reads the whole log and passes each problem to yield, until that returns
// false. It takes no lock, and a writer may append, roll and trim meanwhile.
func (l *Log) Verify(ctx context.Context, totals *Totals, yield func(Problem) bool) error {
	*totals = Totals{}
	if pair := l.Pair(0); l.Local.Plain {
		if err := foreign.Check(ctx, l.FS, pair.Records, pair.Index, foreign.Verify); err != nil {
			return err
		}
	}
	v := &verifier{ctx: ctx, totals: totals, yield: yield}
	if err := v.start(l); err != nil {
		return err
	}
	if !l.Local.Plain {
		if err := v.checkJournal(); err != nil {
			return err
		}
		if err := v.checkErasures(); err != nil {
			return err
		}
	}
	if err := v.segments(); !v.stopped {
		return err
	}
	return nil
}

// VerifySealed checks one sealed segment of the log that meta describes. It returns
// the first problem as a [*segment.CorruptError].
func (l *Log) VerifySealed(ctx context.Context, meta *segment.Meta, pair segment.Pair) error {
	h, err := l.Open(pair)
	if err != nil {
		return err
	}
	if h.Idx == nil {
		return errors.Join(&segment.CorruptError{Path: h.Index, Offset: h.Base, Err: segment.ErrNoIndex}, h.Close())
	}
	var damage error
	v := &verifier{layout: &layout{Log: l, meta: meta}, ctx: ctx, totals: new(Totals), yield: func(p Problem) bool {
		// A record that is still to be erased is no damage, because it can be erased in a compressed segment too.
		if !p.Note && p.Kind != kindErasure {
			damage = &segment.CorruptError{Path: p.Path, Offset: p.Offset, Records: p.Records, Position: p.Position, Err: errors.New(p.Public().Reason)}
		}
		return damage == nil
	}}
	if err := v.segment(h, false); damage == nil {
		return err
	}
	return damage
}

// start reads partition.json and the list of segments, and reports where they disagree. A running trim or roll can
// cause that too, so start reads both again if partition.json has changed meanwhile.
func (v *verifier) start(l *Log) (err error) {
	for v.ctx.Err() == nil {
		var problems []Problem
		v.layout, err = l.readLayout()
		if err == nil && !l.Local.Plain {
			problems, err = v.layoutProblems()
		}
		if m := v.meta; m != nil && (err != nil || len(problems) > 0 || v.pairs[0].Base > m.Start) {
			if now := v.currentMeta(); now.Start != m.Start || now.Synced.Base != m.Synced.Base {
				continue
			}
		}
		for _, p := range problems {
			v.report(p)
		}
		return err
	}
	return context.Cause(v.ctx)
}

// currentMeta reads partition.json again. If that fails, it returns the earlier version.
func (v *verifier) currentMeta() segment.Meta {
	if now, ok, err := segment.ReadMeta(v.FS, v.Local.Path); ok && err == nil {
		return now
	}
	return *v.meta
}

// layoutProblems returns the problems that can be found without reading a segment.
func (v *verifier) layoutProblems() (problems []Problem, err error) {
	m := v.meta
	switch {
	case v.badMeta != nil:
		problems = []Problem{{Kind: kindMeta, Path: v.metaPath(), Reason: v.badMeta.Error(), Advice: v.repairAdvice()}}
	case m == nil:
		problems = []Problem{{Kind: kindMeta, Path: v.metaPath(), Note: true, Reason: "the file is missing, so it is unknown which records were synced"}}
	default:
		outside, err := segment.FindOutside(v.FS, m, v.files)
		if err != nil {
			return nil, err
		}
		if outside.Segments > 0 && !m.WrongStart(v.files) {
			problems = []Problem{{Kind: kindSegment, Path: v.Local.Path, Offset: m.Start, Note: true, Reason: outside.Text(bytesText)}}
		}
		if !v.has(m.Synced.Base) {
			p := v.missing(m.Synced.Base, 0, "partition.json refers to it")
			p.Length = m.Synced.Position
			if p.Length == 0 && len(v.pairs) == 0 {
				p.Reason, p.Advice = fmt.Sprintf("segment %d is missing", p.Offset), Advice{Text: "it was empty, and " + nextWriter + "creates it again"}
			}
			problems = append(problems, p)
		}
		if m.Start > m.Synced.Base && (len(v.pairs) == 0 || v.pairs[len(v.pairs)-1].Base < m.Start) {
			problems = append(problems, v.missing(m.Start, 0, "the log starts there according to partition.json"))
		}
	}
	for _, o := range v.orphans {
		if m == nil || o.base != m.Synced.Base {
			problems = append(problems, v.missing(o.base, o.records, "only its index exists"))
		}
	}
	return problems, nil
}

func (v *verifier) missing(base, records uint64, evidence string) Problem {
	return Problem{Kind: kindSegment, Path: v.Pair(base).Records, Offset: base, Records: records,
		Reason: fmt.Sprintf("segment %d is missing (%s)", base, evidence), Advice: Advice{Repair: segment.RestoreAdvice(v.Local.Path)}}
}

// segments verifies each segment, and that their offsets are contiguous.
func (v *verifier) segments() error {
	trimmed := Problem{Kind: kindSegment, Note: true, Reason: "these records were trimmed before they could be verified"}
	for i, pair := range v.pairs {
		if v.stopped {
			return nil
		}
		next := uint64(math.MaxUint64)
		if i+1 < len(v.pairs) {
			next = v.pairs[i+1].Base
		}
		h, err := v.Open(pair)
		if err != nil && (v.Local.Plain || !errors.Is(err, fs.ErrNotExist)) {
			return err
		}
		start := uint64(0)
		if v.meta != nil && (h == nil || h.Idx == nil) {
			start = v.currentMeta().Start
		}
		switch {
		case start > pair.Base && start > v.meta.Start:
			if trimmed.Records == 0 {
				trimmed.Path, trimmed.Offset = pair.Records, pair.Base
			}
			trimmed.Records += min(start, next) - pair.Base
			v.byLines, v.byIndex = next, next
			if h != nil {
				h.Close() // it was only read
			}
		case h == nil:
			v.report(v.missing(pair.Base, 0, "it disappeared during verification"))
			v.byLines, v.byIndex = next, next
		default:
			// A segment must start where the previous one ends.
			want, alternative := v.byLines, "; the previous one may be truncated instead"
			if i == 0 {
				if want, alternative = pair.Base, ""; v.meta != nil {
					want = min(want, v.meta.Start)
				}
			}
			switch {
			case pair.Base == want, pair.Base == v.byIndex:
			case pair.Base < want:
				v.report(Problem{Kind: kindSegment, Path: pair.Records, Offset: pair.Base, Records: want - pair.Base, Advice: v.restoreOrRepair(),
					Reason: fmt.Sprintf("the segment starts at offset %d instead of %d: lines were added to the previous segment, so these offsets are used twice", pair.Base, want)})
			case !slices.Contains(v.orphans, orphan{want, pair.Base - want}):
				v.report(v.missing(want, pair.Base-want, fmt.Sprintf("the next segment starts at offset %d%s", pair.Base, alternative)))
			}
			if p, _, err := v.compareCopies(v.ctx, h); err != nil {
				return errors.Join(err, h.Close())
			} else if p != nil {
				v.report(*p)
			}
			if err := v.segment(h, i == len(v.pairs)-1); err != nil {
				return err
			}
		}
	}
	if trimmed.Records > 0 {
		v.report(trimmed)
	}
	for _, f := range v.unfinished {
		p := Problem{Kind: kindSegment, Path: f.Records, Offset: f.Base, Note: true,
			Reason: "this empty segment belongs to an unfinished roll", Advice: Advice{Text: nextWriter + "finishes the roll or removes the segment"}}
		// A roll creates its files only after the preceding records are durable.
		if next := max(v.byLines, v.byIndex); f.Base > next {
			p.Offset, p.Records, p.Note = next, f.Base-next, false
			p.Reason = fmt.Sprintf("an empty segment starts at offset %d instead of %d: a segment is missing, or the previous one is truncated", f.Base, next)
			p.Advice = v.restoreOrRepair()
		}
		v.report(p)
	}
	v.flushGap()
	v.finishErasures()
	return nil
}

// segment verifies and closes one segment.
func (v *verifier) segment(h *segment.Handle, active bool) error {
	defer h.Close()        // it was only read
	var damaged byteRanges // what was reported, so that it is not reported again as a checksum mismatch
	c, before := v.newClassifier(v.ctx, h, active), v.totals.Bytes
	if v.Observer != nil {
		var err error
		c.known.start, c.known.end, err = v.Observer.Segment(h, active)
		if err != nil {
			return err
		}
	}
	c.onProgress = func(position int64) {
		v.totals.Bytes = before + position
		if v.Progress != nil {
			v.Progress(v.totals.Bytes, max(v.bytes, v.totals.Bytes))
		}
	}
	c.onFinding = func(f finding) error {
		if v.takeErased(f.Problem) && !v.stopped {
			return nil
		}
		switch {
		case f.Note && f.Kind == kindTail:
			v.totals.Records++
		case f.Note, f.Kind == kindEntry, f.Kind == kindIndex, f.Kind == kindBehind:
		case f.Kind == kindAhead:
			damaged.add(f.Position, math.MaxInt64)
		default:
			damaged.add(f.Position, f.Position+max(f.Length, 1))
		}
		v.report(f.Problem)
		if v.stopped {
			return errStopped
		}
		return nil
	}
	if err := c.run(); err != nil {
		e := segment.Undecodable(err)
		if e == nil {
			return err
		}
		v.byLines, v.byIndex = h.Base+c.indexed, h.Base+c.indexed
		v.totals.Records, v.totals.Bytes = v.totals.Records+c.indexed, before+c.size
		return v.damagedFrames(h, e)
	}
	v.byLines, v.byIndex = c.offset(c.lines+1), h.Base+c.indexed
	v.totals.Records += v.byLines - h.Base
	if v.Local.Plain {
		return nil
	}
	v.totals.Unchecksummed += c.sums.Uncovered(c.size)
	reported := func(b checksum.Block) bool {
		return slices.ContainsFunc(damaged, func(r byteRange) bool { return r.start < b.End && b.Start < r.end })
	}
	for _, b := range c.changedRanges(reported) {
		v.report(Problem{Kind: kindChecksum, Path: h.Path(), Offset: h.Base + b.First, Records: b.Next - b.First, Position: b.Start, Length: b.Len(),
			Reason: segment.ErrChecksum.Error(), Advice: Advice{Repair: segment.EditAdvice(v.FS, v.Local.Path)}})
	}
	return nil
}

// report passes p to the caller. It holds back a note about blank lines, so that adjacent ones become one note.
func (v *verifier) report(p Problem) {
	v.flushErased()
	if g := &v.gap; p.Kind == kindGap && p.Saved == g.Saved && p.Position == g.Position+g.Length {
		g.Records += p.Records
		g.Length += p.Length
		return
	}
	v.flushGap()
	if p.Kind == kindGap {
		v.gap = p
		return
	}
	v.stopped = v.stopped || !v.yield(p)
}

func (v *verifier) flushGap() {
	if g := &v.gap; g.Kind != "" {
		g.Reason = fmt.Sprintf("repair replaced lost %s with %s; the damaged bytes are in %s",
			human.RecordRange(g.Offset, g.Records), human.Count(g.Records, "blank line"), filepath.Base(g.Saved))
		v.stopped = v.stopped || !v.yield(*g)
		*g = Problem{}
	}
}

// byteRanges is a list of ranges of a records file. It may also cover short distances between the ranges that were added.
type byteRanges []byteRange

type byteRange struct{ start, end int64 }

// add joins ranges that are less than a block apart, which bounds their number.
func (rs *byteRanges) add(start, end int64) {
	if n := len(*rs) - 1; n >= 0 && start >= (*rs)[n].start && start-(*rs)[n].end < checksum.BlockBytes {
		(*rs)[n].end = max((*rs)[n].end, end)
	} else {
		*rs = append(*rs, byteRange{start, end})
	}
}

// addExact joins only ranges that touch.
func (rs *byteRanges) addExact(start, end int64) {
	if n := len(*rs) - 1; n >= 0 && (*rs)[n].end == start {
		(*rs)[n].end = end
	} else {
		*rs = append(*rs, byteRange{start, end})
	}
}
