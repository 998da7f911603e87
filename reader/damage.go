package reader

import (
	"bytes"
	"context"
	"errors"
	"io"

	"example.com/jlq/index"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// Damage describes a run of unreadable records. It is passed to Options.Skip.
type Damage struct {
	Offset   uint64 // offset of the first record, or UnknownOffset
	Records  uint64 // number of records; 0 for an inconsistency just before Offset that loses none
	Position int64  // start of the run in its records file, in bytes
	End      int64  // end of the run, or 0 if unknown
	Err      error  // the error that Reader.Next returns for the run
}

// badRange describes the records that caused a Reader's last error, and that Skip moves past.
type badRange struct {
	set       bool   // the error can be skipped; otherwise all fields are zero
	oversized bool   // the error is for one record that exceeds the size limit
	boundary  bool   // the error is a disagreement between adjacent segments, and affects no record
	records   uint64 // the number of affected records
	start     int64  // the position of an oversized record
	end       int64  // the position after it, or 0 if unknown
}

// skippable returns err, and lets Skip move past the one record that caused it. An I/O error cannot
// be skipped, because it says nothing about the record.
func (r *Reader) skippable(err error) error {
	if !isIOError(err) {
		r.bad = badRange{set: true, records: 1}
	}
	return err
}

// Skip moves past the damaged or oversized records that caused the last error of
// Next. It does nothing after any other result of Next.
func (r *Reader) Skip() error {
	if !r.bad.set {
		return nil
	}
	if err := r.cursor.skipped(false); err != nil {
		return err
	}
	r.next += r.step * r.bad.records
	r.bad, r.floating = badRange{}, false
	return nil
}

// skipOrFail moves past the records that caused err, if the caller's Skip function accepts their loss.
// Otherwise it returns an error.
func (r *Reader) skipOrFail(err error) error {
	if r.skip == nil || !r.bad.set {
		return err
	}
	if err := r.skip(r.damage(err, r.next)); err != nil {
		return err
	}
	return r.Skip()
}

// skipOrFailBack moves backwards past the records that caused err, if the caller's Skip function
// accepts their loss. Otherwise it returns an error.
func (r *Reader) skipOrFailBack(err error) error {
	if r.skip == nil || !r.bad.set {
		return err
	}
	if err := r.skip(r.damage(err, r.next-r.step*r.bad.records)); err != nil {
		return err
	}
	if err := r.cursor.skipped(true); err != nil {
		return err
	}
	r.next -= r.step * r.bad.records
	r.bad = badRange{}
	return nil
}

// damage describes the records that caused err, during a read at offset.
func (r *Reader) damage(err error, offset uint64) Damage {
	d := Damage{Offset: offset, Records: r.bad.records, Position: r.bad.start, End: r.bad.end, Err: err}
	if e, ok := errors.AsType[*segment.CorruptError](err); ok {
		d.Offset, d.Position, d.End = e.Offset, e.Position, e.End
	}
	return d
}

func damageOf(e *segment.CorruptError) Damage {
	return Damage{Offset: e.Offset, Records: e.Records, Position: e.Position, End: e.End, Err: e}
}

// skip returns the function that decides whether a sequence continues after damage, or nil if it never does.
func (o *Options) skip() func(Damage) error {
	if o.Skip != nil || o.skipLarge == nil {
		return o.Skip
	}
	return onlyLarge(o.skipLarge)
}

// quietSkip returns a function that skips the damage that o.Skip or o.skipLarge would receive, without calling them. A
// search by time needs that, because the search visits records that the caller did not ask for, often more than once.
func (o *Options) quietSkip() func(Damage) error {
	ignore := func(Damage) error { return nil }
	switch {
	case o.Skip != nil:
		return ignore
	case o.skipLarge != nil:
		return onlyLarge(ignore)
	}
	return nil
}

// onlyLarge returns a function that passes oversized records to skip, and fails at any other damage.
func onlyLarge(skip func(Damage) error) func(Damage) error {
	return func(d Damage) error {
		if !errors.Is(d.Err, jsonl.ErrTooLarge) {
			return d.Err
		}
		return skip(d)
	}
}

// widenDamage extends an error about one record to the whole run of unreadable records in the
// direction of reading, so that one call of Options.Skip passes them all. It returns any other error unchanged.
func (r *fileCursor) widenDamage(err error, backward bool) error {
	if e := segment.Undecodable(err); e != nil {
		return r.narrowDamage(*e, backward)
	}
	e, ok := errors.AsType[*segment.CorruptError](err)
	if ok && e.Err == segment.ErrChecksum {
		return r.narrowDamage(*e, backward)
	}
	seg, ly := r.lease.seg, r.files.layout.Load()
	if !ok || !r.bad.set || r.bad.boundary || e.Records > 0 || seg.Idx == nil {
		return err
	}
	s, err := r.files.newResync(r.ctx, seg, ly.limit, r.log.opts.rejectsNUL())
	if err != nil {
		return err
	}
	var run damagedRun
	if k := r.next - seg.Base; backward {
		run, err = s.backward(k, ly.start-min(ly.start, seg.Base))
	} else {
		run, err = s.forward(k, max(k+1, min(r.indexed, r.limit-seg.Base)))
	}
	if err != nil {
		return err
	}
	r.bad.records = run.to - run.from
	wide := *e
	wide.Offset, wide.Records = seg.Base+run.from, r.bad.records
	if !run.located {
		return &wide
	}
	wide.Path, wide.Position, wide.End = seg.Path(), run.start, run.end
	if run.end == 0 && wide.Records == 1 && e.Path == wide.Path {
		wide.End = e.End // The search found no end, so use the unconfirmed one from the index.
	}
	hole, err := s.contains(run.start, run.start+min(max(run.end-run.start, smallRead), ly.limit), 0)
	if err != nil {
		return err
	}
	if hole && !seg.isPlain {
		wide.Err = jsonl.ErrNUL // A NUL byte shows that the records are damaged, not the index.
	}
	return &wide
}

// narrowDamage narrows e, the error for a whole compressed frame or checksum block, to the records that this read would
// have returned. It saves their number in r.bad, so that reading can continue after them if Options.Skip allows it.
func (r *fileCursor) narrowDamage(e segment.CorruptError, backward bool) error {
	seg := r.lease.seg
	from, to := r.next, max(r.next+1, min(e.Offset+e.Records, r.limit, seg.Base+r.indexed))
	if backward {
		from, to = min(r.next-1, max(e.Offset, r.files.layout.Load().start)), r.next
	}
	if to-from < e.Records && seg.Idx != nil {
		start, startErr := index.Entry(seg.Idx, from-seg.Base)
		end, endErr := index.Entry(seg.Idx, to-seg.Base)
		if startErr == nil && endErr == nil && e.Position <= start && end <= e.End {
			e.Position, e.End = start, end
		}
	}
	e.Offset, e.Records = from, to-from
	r.bad = badRange{set: true, records: e.Records}
	return &e
}

// resync searches a damaged segment for valid records, so that reading can resume.
// It trusts no index entry until the bytes confirm it.
type resync struct {
	log     *fileSource
	ctx     context.Context
	seg     *openSegment
	entries *index.Cursor
	size    uint64 // the size of the records file
	limit   int64  // the size of the largest valid record
	noNUL   bool   // a record with a NUL byte is not valid

	buf []byte // cached bytes of the records file
	at  int64  // the position of buf[0]
}

// newResync prepares a search in seg, which must have an index.
func (l *fileSource) newResync(ctx context.Context, seg *openSegment, limit int64, noNUL bool) (*resync, error) {
	size, err := seg.size()
	return &resync{log: l, ctx: ctx, seg: seg, entries: index.NewCursor(seg.Idx), size: uint64(size), limit: limit, noNUL: noNUL}, err
}

// damagedRun is the records [from, to) of a segment that fail validation, and their
// byte range.
type damagedRun struct {
	from, to   uint64
	start, end int64 // the byte range; end is 0 if unknown
	located    bool  // start is known
}

// forward returns the run of damaged records that starts with record k. The run ends before the next valid record, and
// at the latest before the record whose number is limit.
func (s *resync) forward(k, limit uint64) (damagedRun, error) {
	const lookBack = 64
	run := damagedRun{from: k, to: limit}
	claimed, err := s.entries.At(k)
	if err != nil {
		return run, ignoreEOF(err)
	}
	run.located = true
	if k > lookBack && claimed <= s.size {
		run.start = int64(claimed) // This is a fallback, in case the loop below finds no line start.
	}
	// The run starts at the nearest entry up to k that is the start of a line.
	var anchor, anchorAt uint64
	for i := k; i > 0 && k-i <= lookBack && anchor == 0; i-- {
		at, ok, err := s.lineAt(i)
		if err != nil {
			return run, err
		}
		if ok && at > 0 {
			anchor, anchorAt, run.start = i, at, int64(at)
		}
	}
	for i := k + 1; i < limit; i++ {
		start, end, err := rawSpan(s.entries, i)
		if err != nil {
			return run, ignoreEOF(err)
		}
		if start < anchorAt+(i-anchor) {
			continue // The entry is garbage: it leaves less than one byte for each record from anchor up to i.
		}
		if ok, err := s.isRecord(start, end); ok || err != nil {
			run.to, run.end = i, int64(start)
			return run, err
		}
	}
	end, ok, err := s.lineAt(limit)
	if ok && end > uint64(run.start) {
		run.end = int64(end)
	} else if limit == s.seg.count.Load() && int64(s.size) > run.start {
		run.end = int64(s.size)
	}
	return run, err
}

// backward returns the run of damaged records that ends with record k-1. The run starts after the previous valid
// record, but not before the record whose number is first.
func (s *resync) backward(k, first uint64) (damagedRun, error) {
	run := damagedRun{to: k, located: true}
	high, exact, err := s.lineAt(k)
	if err != nil {
		return run, err
	}
	if exact {
		run.end = int64(high)
	}
	run.from, err = s.seg.findLast(s.entries, first, k-1, func(i, start, end uint64) (bool, error) {
		if exact && (end > high || high-end < k-i-1) {
			return false, nil // The entry is garbage: it leaves less than one byte for each record between i and k.
		}
		ok, err := s.isRecord(start, end)
		if ok {
			run.start = int64(end)
		}
		return ok, err
	})
	return run, err
}

// findLast searches the records [first, n) backwards for one whose index entries satisfy match. It
// returns the number of the record after it, or first if there is none.
func (s *openSegment) findLast(entries *index.Cursor, first, n uint64, match func(k, start, end uint64) (bool, error)) (uint64, error) {
	for ; n > first; n-- {
		start, end, err := rawSpan(entries, n-1)
		ok := false
		if err == nil {
			ok, err = match(n-1, start, end)
		} else if errors.Is(err, io.EOF) { // The index was truncated, so continue at its new end.
			var count uint64
			count, err = s.Published()
			n = min(n, count+1)
		}
		if ok || err != nil {
			return n, err
		}
	}
	return first, nil
}

// rawSpan returns the two index entries of record k, without validating them.
func rawSpan(entries *index.Cursor, k uint64) (start, end uint64, err error) {
	if start, err = entries.At(k); err == nil {
		end, err = entries.At(k + 1)
	}
	return start, end, err
}

// lineAt returns index entry i, and reports whether that entry exists and a line starts there.
func (s *resync) lineAt(i uint64) (position uint64, ok bool, err error) {
	if position, err = s.entries.At(i); err == nil {
		ok, err = s.startsLine(position)
	}
	return position, ok, ignoreEOF(err)
}

// startsLine reports whether position is 0 or follows a newline. If s.noNUL is set, it may also follow a NUL
// byte, because a crash that zeroed the previous record may have zeroed its newline too.
func (s *resync) startsLine(position uint64) (bool, error) {
	if position == 0 || position > s.size {
		return position == 0, nil
	}
	p, err := s.read(int64(position) - 1)
	return len(p) > 0 && (p[0] == '\n' || s.noNUL && p[0] == 0), err
}

// isRecord reports whether the bytes [start, end) are exactly one line.
func (s *resync) isRecord(start, end uint64) (bool, error) {
	if end <= start || end > s.size || end-start-1 > uint64(s.limit) {
		return false, nil
	}
	if ok, err := s.startsLine(start); !ok || err != nil {
		return false, err
	}
	if p, err := s.read(int64(end) - 1); len(p) == 0 || p[0] != '\n' || err != nil {
		return false, err
	}
	bad, err := s.contains(int64(start), int64(end)-1, '\n')
	if !bad && err == nil && s.noNUL {
		bad, err = s.contains(int64(start), int64(end)-1, 0)
	}
	return !bad && err == nil, err
}

// contains reports whether c occurs in the bytes [start, end).
func (s *resync) contains(start, end int64, c byte) (bool, error) {
	for start < end {
		p, err := s.read(start)
		if err != nil || len(p) == 0 {
			return false, err
		}
		if bytes.IndexByte(p[:min(int64(len(p)), end-start)], c) >= 0 {
			return true, nil
		}
		start += int64(len(p))
	}
	return false, nil
}

// read returns some bytes from position start, or none at the end of the file. It
// reads ahead in the direction of a sequential search, and reads little when garbage
// entries make the search jump.
func (s *resync) read(start int64) ([]byte, error) {
	at, n := start, int64(smallRead)
	switch cached := s.at + int64(len(s.buf)); {
	case start >= s.at && start < cached:
		return s.buf[start-s.at:], nil
	case start >= cached && start-cached < blockBytes:
		n = blockBytes
	case start < s.at && s.at-start < blockBytes:
		at = max(0, start+1-blockBytes)
		n = start + 1 - at
	}
	if s.ctx.Err() != nil {
		return nil, context.Cause(s.ctx)
	}
	if err := s.log.alive(); err != nil {
		return nil, err
	}
	s.buf = grown(s.buf, int(n))
	got, err := s.seg.ReadUpTo(s.buf, at)
	s.buf, s.at = s.buf[:got], at
	return s.buf[min(start-at, int64(got)):], err
}
