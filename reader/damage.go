package reader

import (
	"bytes"
	"errors"

	"example.com/jlq/internal/base/notice"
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

// warnOfNUL raises a notice if r.block, the lines that were just read from the given offset, has records with a NUL
// byte. It stays silent if the options ignore or reject such records, or if a checksum mismatch was reported for those
// lines.
func (r *Reader) warnOfNUL(offset uint64) {
	b := &r.block
	if b.nulFree || b.changed || r.onMismatch == MismatchIgnore || r.log.opts.RejectNUL {
		return
	}
	lines := b.lines(0)
	first := bytes.IndexByte(lines, 0)
	if first < 0 {
		return
	}
	from := offset + uint64(bytes.Count(lines[:first], newline))
	to := offset + uint64(bytes.Count(lines[:bytes.LastIndexByte(lines, 0)], newline)) + 1
	err := &segment.CorruptError{Path: r.log.loc.String(), Offset: from, Records: to - from, Position: -1, Err: jsonl.ErrNUL}
	r.log.notify(Notice{Code: notice.NULByte, From: from, To: to, AffectsResult: true, Err: err})
}

// warnOfUTF16 raises the notice for a plain file that has lines in UTF-16. Its offsets and positions refer to
// the stored bytes, so it cannot be converted as a stream is.
func (l *Log) warnOfUTF16() {
	l.notify(*notice.Newf(notice.InputAmbiguous, l.displayName(), "some lines are in UTF-16, and are not read correctly; to convert them, pipe the file to jlq"))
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

// skip returns the function that decides whether a sequence continues after damage, or nil if it never does.
func (o *Options) skip() func(Damage) error {
	if o.Skip != nil || o.SkipLarge == nil {
		return o.Skip
	}
	return onlyLarge(o.SkipLarge)
}

// quietSkip returns a function that skips the damage that o.Skip or o.SkipLarge would receive, without calling them. A
// search by time needs that, because the search visits records that the caller did not ask for, often more than once.
func (o *Options) quietSkip() func(Damage) error {
	ignore := func(Damage) error { return nil }
	switch {
	case o.Skip != nil:
		return ignore
	case o.SkipLarge != nil:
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
