package reader

import (
	"io"
	"iter"
)

// Pull is a pull-style iterator over a range of records, for reading several logs in
// turn. It is much cheaper than [iter.Pull2]. A Pull is not safe for concurrent use
// and must be closed.
type Pull struct {
	r    *Reader
	to   uint64 // the offset at which a forward read ends, or before which a backward read starts
	back bool   // the read goes backwards
	// started is set by the first call to Next, which looks up the bounds of the range.
	started bool
	err     error // the error that ended the iteration
}

// Pull returns the records of [Log.Range] one call at a time. The range is resolved
// by the first call to Next.
func (l *Log) Pull(from, to uint64) *Pull { return &Pull{r: l.borrowRange(from, true), to: to} }

// PullBackward returns the records of [Log.Backward] one call at a time.
func (l *Log) PullBackward(before uint64) *Pull {
	return &Pull{r: l.source.newReader(forBackwardOrBrief), to: before, back: true}
}

// Next returns the next record, or [io.EOF] after the last. Data is valid until the
// next call. After an error, every call returns that error.
func (p *Pull) Next() (rec Record, err error) {
	if !p.started && p.err == nil {
		p.started = true
		if p.back {
			p.err = p.r.cursor.startBack(p.to)
		} else {
			p.err = p.r.bound(p.to)
		}
	}
	for p.err == nil {
		if p.back {
			if rec, err = p.r.prev(); err == nil {
				return rec, nil
			}
			p.err = p.r.skipOrFailBack(err)
		} else {
			if rec, err = p.r.Next(); err == nil {
				return rec, nil
			}
			p.err = p.r.skipOrFail(err)
		}
	}
	return Record{}, p.err
}

// Records yields the remaining records. The sequence may be iterated once, and Next
// must not be called afterwards.
func (p *Pull) Records() iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		for {
			rec, err := p.Next()
			if err == io.EOF || !yield(rec, err) || err != nil {
				return
			}
			if !p.back && !p.r.yieldBlock(yield) {
				return
			}
		}
	}
}

// Close releases the iterator. Next then returns [ErrClosed].
func (p *Pull) Close() {
	if p.r != nil {
		p.r.recycle()
	}
	p.r = nil
	p.err = ErrClosed
}
