package reader

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"sync"

	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader/internal/filewatch"
	"example.com/jlq/reader/internal/linesearch"
	"example.com/jlq/reader/internal/remote"
)

// backendSource is the source of a log that has no local files, such as one on a cluster or in object
// storage. Package remote does the reading.
type backendSource struct {
	Log
	remote *remote.Log // shared by all views
}

// openBackend opens the log at the location of base, and gives base its source.
func openBackend(base Log) (*Log, error) {
	// By default, only the backend's own limit on the size of a record applies.
	log, err := remote.Open(base.ctx, base.loc, base.opts.limit(math.MaxInt64))
	if err != nil {
		return nil, err
	}
	return (&backendSource{remote: log}).view(base), nil
}

func (l *backendSource) view(base Log) *Log {
	v := &backendSource{base, l.remote}
	v.source = v
	return &v.Log
}

func (l *backendSource) bounds(ctx context.Context) (start, next uint64, err error) {
	if err := l.alive(); err != nil {
		return 0, 0, err
	}
	return l.remote.Bounds(ctx)
}

func (l *backendSource) watermark() (start, next uint64, err error)  { return l.bounds(l.ctx) }
func (l *backendSource) id(ctx context.Context) (position.ID, error) { return l.remote.ID(ctx) }
func (l *backendSource) recordLimit() int64                          { return l.remote.Limit }
func (l *backendSource) watchTarget() target                         { return target{backend: l.remote} }
func (l *backendSource) files() *fileSource                          { return nil }
func (l *backendSource) addStats(s *Stats)                           { s.Segments = []SegmentStats{} }
func (l *backendSource) close() error                                { return nil }

func (l *backendSource) refresh() error {
	_, _, err := l.bounds(l.ctx)
	return err
}

func (l *backendSource) info() (info Info) {
	info.note(l.refresh())
	info.Start = l.remote.KnownStart()
	return info
}

func (l *backendSource) watch(w *Waiter, _ target) (subscription, error) {
	changed := w.changed
	stop, err := l.remote.Store.Watch(func() { filewatch.Signal(changed) })
	if err != nil {
		return nil, err
	}
	return backendSubscription(stop), nil
}

// backendSubscription is the function that ends a backend's notifications.
type backendSubscription func()

func (backendSubscription) Stale() bool   { return false }
func (backendSubscription) Partial() bool { return false }
func (stop backendSubscription) Cancel()  { stop() }

// backendCursor is the cursor of a backendSource.
type backendCursor struct {
	Reader
	source *backendSource
	blocks remote.Cursor
}

var backendCursors sync.Pool

func (l *backendSource) newReader(p purpose) *Reader {
	r := newCursor[backendCursor](&backendCursors, p)
	r.init(&l.Log, r, &backendCursors, p)
	r.source = l
	r.blocks = l.remote.Cursor(r, l.opts.RejectNUL)
	return &r.Reader
}

func (r *backendCursor) reset() {
	r.blocks.Stop()
	r.source, r.blocks = nil, remote.Cursor{}
}

func (r *backendCursor) mayBeSaving(error) bool { return false }
func (r *backendCursor) current() *openSegment  { return nil }
func (r *backendCursor) seek()                  {}
func (r *backendCursor) skipped(bool) error     { return nil }
func (r *backendCursor) releaseSegment()        {}

// Alive implements [remote.Caller].
func (r *backendCursor) Alive() error { return r.log.alive() }

// Buffer implements [remote.Caller].
func (r *backendCursor) Buffer(n int) []byte { return r.bytes(n, 0) }

// TooLargeError implements [remote.Caller].
func (r *backendCursor) TooLargeError(offset uint64) error {
	return tooLarge(r.log.loc.String(), offset, noPosition, r.source.recordLimit())
}

func (r *backendCursor) forward() error {
	end, err := r.end()
	if err != nil {
		r.blocks.Stop()
		return err
	}
	size := remote.RequestBytes
	if r.purpose.waitsAtEnd {
		size = 4 * followBytes // A follower asks for less, because it keeps its buffer while it waits.
	}
	return r.setBlock(r.blocks.Forward(r.ctx, r.next, end, size))
}

func (r *backendCursor) backward() error {
	return r.setBlock(r.blocks.Backward(r.ctx, r.next, blockBytes, blockEntries))
}

// end returns the offset at which a forward read from r.next ends, or io.EOF if there is nothing to
// read. It asks the backend only when the cursor has reached the last known end.
func (r *backendCursor) end() (uint64, error) {
	if r.next >= r.limit && r.next != UnknownOffset {
		return 0, io.EOF
	}
	end := r.source.remote.KnownNext()
	if r.bounded {
		end = r.limit
	} else if r.next >= end {
		start, next, err := r.source.bounds(r.ctx)
		switch {
		case err != nil:
			return 0, err
		case r.next == next:
			return 0, io.EOF
		case r.next > next:
			return 0, &segment.RangeError{Offset: r.next, Start: start, Next: next}
		}
		end = next
	}
	return min(end, r.limit), r.log.alive()
}

// noPosition is the position of the first line of a backend's block. Records from a backend have no byte positions.
// The value is so low that those of all later lines stay negative too, which tells callers that they are not real.
const noPosition = math.MinInt64 / 2

// setBlock takes the results of a read from the backend. It makes b the current block, or notes the unreadable records
// so that [Reader.Skip] can move past them.
func (r *backendCursor) setBlock(b remote.Block, err error) error {
	if u, ok := errors.AsType[*remote.Unreadable](err); ok {
		r.bad = badRange{set: true, records: u.Records, end: u.Bytes}
		return u.Err
	}
	if err != nil {
		return err
	}
	var positions []int64
	if b.Messages != nil {
		positions = r.positionBuffer(len(b.Messages) + 1)
		positions[0] = noPosition
		for i, data := range b.Messages {
			positions[i+1] = positions[i] + int64(len(data)) + 1
		}
	} else {
		positions = r.positionBuffer(bytes.Count(b.Lines, newline) + 1)
		positions = linesearch.AppendLineEnds(append(positions[:0], noPosition), b.Lines, noPosition, math.MaxInt)
	}
	r.block = block{n: len(positions) - 1, positions: positions, buf: b.Lines, at: noPosition}
	return nil
}
