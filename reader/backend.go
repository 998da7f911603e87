package reader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// backendSource reads a [store.Log], such as a log on a cluster. Its records have no positions.
type backendSource struct {
	Log
	*backendLog
}

// backendLog is a store.Log and its last known state, which all views share.
type backendLog struct {
	log         store.Log
	limit       int64 // size of the largest record, in bytes
	start, next atomic.Uint64
	small       atomic.Bool // see isSmall
}

const (
	// backendBlockBytes amortizes a round trip.
	backendBlockBytes = 3 * blockBytes

	// slowPoll is the time after which a request for the bounds shows trouble, not an idle log.
	slowPoll = 500 * time.Millisecond

	// noPosition is the position of the first line of a block, so that every position is negative.
	noPosition = math.MinInt64 / 2
)

func openBackend(base Log) (*Log, error) {
	log, err := base.loc.OpenLog(base.ctx)
	if err != nil {
		return nil, err
	}
	// By default, only the backend's own limit applies.
	return (&backendLog{log: log, limit: base.opts.limit(math.MaxInt64)}).view(base), nil
}

func (b *backendLog) view(base Log) *Log {
	l := &backendSource{base, b}
	l.source = l
	return &l.Log
}

func (b *backendLog) recordLimit() int64     { return b.limit }
func (b *backendLog) isSmall() (bool, error) { return b.small.Load(), nil }
func (b *backendLog) watchTarget() target    { return target{log: b} }
func (b *backendLog) files() *fileSource     { return nil }
func (b *backendLog) addStats(s *Stats)      { s.Segments = []SegmentStats{} }
func (b *backendLog) close() error           { return nil }

func (b *backendLog) watch(w *Waiter, _ target) (*subscription, error) {
	changed := w.changed
	stop, err := b.log.Watch(func() { signal(changed) })
	if err != nil {
		return nil, err
	}
	return &subscription{stop: stop}, nil
}

func (l *backendSource) watermark() (start, next uint64, err error) { return l.bounds(l.ctx) }

func (l *backendSource) refresh() error {
	_, _, err := l.bounds(l.ctx)
	return err
}

func (l *backendSource) info() (info Info) {
	info.note(l.refresh())
	info.Start = l.start.Load()
	return info
}

func (l *backendSource) bounds(ctx context.Context) (start, next uint64, err error) {
	if err := l.alive(); err != nil {
		return 0, 0, err
	}
	defer idle.Busy(ctx, slowPoll)()
	state, err := l.log.State(ctx)
	if err != nil {
		return 0, 0, cmp.Or(context.Cause(ctx), l.loc.Error("read", err))
	}
	l.start.Store(state.Start)
	l.next.Store(state.Next)
	l.small.Store(state.Bytes <= min(l.smallBytes, smallRemoteBytes))
	return state.Start, state.Next, nil
}

// backendCursor is the cursor of a backendSource. It holds nothing between blocks.
type backendCursor struct {
	Reader
	source   *backendSource
	backStep uint64 // records that the next backward read asks for
}

var backendCursors sync.Pool

func (l *backendSource) newReader(p purpose) *Reader {
	if archive, ok := l.log.(store.Archive); ok {
		return l.newArchiveReader(archive, p)
	}
	r := newCursor[backendCursor](&backendCursors, p)
	r.init(&l.Log, r, &backendCursors, p)
	r.source = l
	return &r.Reader
}

func (r *backendCursor) reset()                 { r.source, r.backStep = nil, 0 }
func (r *backendCursor) mayBeSaving(error) bool { return false }
func (r *backendCursor) current() *openSegment  { return nil }
func (r *backendCursor) seek()                  {}
func (r *backendCursor) skipped(bool) error     { return nil }
func (r *backendCursor) releaseSegment()        {}

// end returns the offset at which a forward read from r.next ends, or io.EOF if that is r.next.
func (r *backendCursor) end() (uint64, error) {
	if r.next >= r.limit && r.next != UnknownOffset {
		return 0, io.EOF
	}
	end := r.source.next.Load()
	if r.bounded {
		end = r.limit
	} else if r.next >= end {
		start, next, err := r.source.bounds(r.ctx)
		switch end = next; {
		case err != nil:
			return 0, err
		case r.next == next:
			return 0, io.EOF
		case r.next > next:
			return 0, &segment.RangeError{Offset: r.next, Start: start, Next: next}
		}
	}
	return min(end, r.limit), r.source.alive()
}

func (r *backendCursor) forward() error {
	end, err := r.end()
	if err != nil {
		return err
	}
	size := backendBlockBytes
	if r.purpose.waitsAtEnd {
		size = followBytes * 4
	}
	records, err := r.read(r.next, end, size)
	if err != nil {
		return err
	}
	n := 0
	for n < len(records) && r.readable(records[n]) {
		n++
	}
	if n == 0 {
		return r.unreadable(r.next, records[0])
	}
	r.setBlock(records[:n])
	return nil
}

// backward starts a number of records earlier, because a store.Log can only be read forwards.
// It adapts that number to the size of the records.
func (r *backendCursor) backward() error {
	for {
		start := r.source.start.Load()
		if r.next <= start {
			return io.EOF
		}
		count := min(max(r.backStep, 1), r.next-start)
		records, err := r.read(r.next-count, r.next, backendBlockBytes)
		switch gone, trimmed := errors.AsType[*segment.RangeError](err); {
		case trimmed && gone.Start > start:
		case err != nil && (count == 1 || !r.bad.set):
			return err
		case uint64(len(records)) < count:
			r.backStep, r.bad = count/4, badRange{}
		default:
			first := len(records)
			for first > 0 && r.readable(records[first-1]) {
				first--
			}
			if first == len(records) {
				return r.unreadable(r.next-1, records[first-1])
			}
			r.setBlock(records[first:])
			r.backStep = min(max(count, 8)*8, blockEntries, count*blockBytes/uint64(len(r.block.buf)))
			return nil
		}
	}
}

// read reads at least the record at from, which is below the end of the log.
func (r *backendCursor) read(from, to uint64, size int) ([][]byte, error) {
	l := r.source
	if err := l.alive(); err != nil {
		return nil, err
	}
	defer idle.Busy(r.ctx, 0)()
	records, err := l.log.Read(r.ctx, from, to, size)
	if err == nil {
		return records, nil
	}
	if !errors.Is(err, store.ErrMissing) {
		return nil, cmp.Or(context.Cause(r.ctx), l.loc.Error("read", err))
	}
	switch start, next, err := l.bounds(r.ctx); {
	case err != nil:
		return nil, err
	case from < start || from >= next:
		return nil, &segment.RangeError{Offset: from, Start: start, Next: next}
	}
	return nil, r.skippable(&segment.CorruptError{Path: l.loc.String(), Offset: from, Records: 1, Position: -1, Err: store.ErrMissing})
}

// readable reports whether a message can be a line. Other programs can publish anything.
func (r *backendCursor) readable(data []byte) bool {
	return int64(len(data)) <= r.source.limit && bytes.IndexByte(data, '\n') < 0 && !(r.log.opts.RejectNUL && bytes.IndexByte(data, 0) >= 0)
}

// unreadable returns the error for a message that is not readable.
func (r *backendCursor) unreadable(offset uint64, data []byte) error {
	path, cause := r.log.loc.String(), jsonl.ErrNUL
	if limit := r.source.limit; int64(len(data)) > limit {
		r.bad = badRange{set: true, records: 1, end: int64(len(data)) + 1}
		return tooLarge(path, offset, -1, limit)
	}
	if bytes.IndexByte(data, '\n') >= 0 {
		cause = jsonl.ErrNewline
	}
	return r.skippable(&segment.CorruptError{Path: path, Offset: offset, Records: 1, Position: -1, Err: cause})
}

// setBlock makes records the current block.
func (r *backendCursor) setBlock(records [][]byte) {
	positions := r.positionBuffer(len(records) + 1)
	positions[0] = noPosition
	for i, data := range records {
		positions[i+1] = positions[i] + int64(len(data)) + 1
	}
	buf := r.bytes(int(positions[len(records)]-noPosition), 0, r.log.opts.Retain)[:0]
	for _, data := range records {
		buf = append(append(buf, data...), '\n')
	}
	r.block = block{n: len(records), positions: positions, buf: buf, at: noPosition}
}
