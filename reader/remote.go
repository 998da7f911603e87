package reader

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"sync/atomic"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// A log on a cluster has a layout without segments. Its blocks and bounds come from the
// functions in this file, and everything that is built on blocks works unchanged.

// remoteLog is a log on a cluster, and what its last state showed.
type remoteLog struct {
	remote.Log
	next  atomic.Uint64 // the records below this offset are known to have been stored
	small atomic.Bool   // see Log.isSmall
}

const (
	// remoteBlockBytes amortizes a round trip.
	remoteBlockBytes = 3 * blockBytes

	// noPosition is where the posts of a block begin, so that every position is negative.
	noPosition = math.MinInt64 / 2
)

func openRemote(loc store.Location, opts Options) (*Log, error) {
	log, err := loc.OpenLog(context.Background())
	if err != nil {
		return nil, err
	}
	l := newLog(loc, segment.Place{Path: loc.Path()}, nil, opts)
	l.remote = &remoteLog{Log: log}
	if opts.MaxRecordBytes == 0 {
		opts.MaxRecordBytes = -1 // the server has its own limit
	}
	l.layout.Store(&layout{limit: opts.limit(0)})
	return l, nil
}

// remoteBounds asks the cluster for the bounds of the log.
func (l *Log) remoteBounds(ctx context.Context) (start, next uint64, err error) {
	if err := l.alive(); err != nil {
		return 0, 0, err
	}
	state, err := l.remote.State(ctx)
	if err != nil {
		return 0, 0, l.remoteError(ctx, err)
	}
	l.remote.next.Store(state.Next)
	l.remote.small.Store(state.Bytes <= l.smallBytes)
	l.layout.Store(&layout{start: state.Start, limit: l.layout.Load().limit})
	return state.Start, state.Next, nil
}

func (l *Log) remoteError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return remote.Error("read", l.place.Path, err)
}

// fillRemote is fillOnce for a log on a cluster.
func (r *Reader) fillRemote() error {
	r.bad = badRange{}
	if r.next >= r.limit && r.next != UnknownOffset {
		return io.EOF
	}
	end := r.log.remote.next.Load()
	if r.bounded {
		end = r.limit
	} else if r.next >= end {
		start, next, err := r.log.remoteBounds(r.ctx)
		switch end = next; {
		case err != nil:
			return err
		case r.next == next:
			return io.EOF
		case r.next > next:
			return &segment.RangeError{Offset: r.next, Start: start, Next: next}
		}
	}
	size := remoteBlockBytes
	if r.following {
		size = followBytes * 4
	}
	records, err := r.readRemote(r.next, min(end, r.limit), size)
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
	return r.setBlock(records[:n])
}

// fillRemoteBack is fillBack for a log on a cluster. A stream can only be read forward, so
// it starts a number of records earlier, and adapts that number to their size.
func (r *Reader) fillRemoteBack() error {
	r.bad = badRange{}
	for {
		start := r.log.layout.Load().start
		if r.next <= start {
			return io.EOF
		}
		count := min(max(r.backStep, 1), r.next-start)
		records, err := r.readRemote(r.next-count, r.next, remoteBlockBytes)
		switch _, trimmed := errors.AsType[*segment.RangeError](err); {
		case trimmed && r.log.layout.Load().start > start:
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
			r.i = len(records) - first
			err := r.setBlock(records[first:])
			r.backStep = min(max(count, 8)*8, blockEntries, count*blockBytes/uint64(len(r.block.buf)))
			return err
		}
	}
}

// readRemote reads at least the record at from, which is below the end of the log.
func (r *Reader) readRemote(from, to uint64, size int) ([][]byte, error) {
	l := r.log
	if err := l.alive(); err != nil {
		return nil, err
	}
	records, err := l.remote.Read(r.ctx, from, to, size)
	if err == nil {
		return records, nil
	}
	if !errors.Is(err, remote.ErrMissing) {
		return nil, l.remoteError(r.ctx, err)
	}
	switch start, next, err := l.remoteBounds(r.ctx); {
	case err != nil:
		return nil, err
	case from < start || from >= next:
		return nil, &segment.RangeError{Offset: from, Start: start, Next: next}
	}
	return nil, r.markDamaged(&segment.CorruptError{Path: l.place.Path, Offset: from, Records: 1, Position: -1, Err: remote.ErrMissing})
}

// readable reports whether a message can be a line. Other programs can publish anything.
func (r *Reader) readable(data []byte) bool {
	return int64(len(data)) <= r.log.layout.Load().limit && bytes.IndexByte(data, '\n') < 0 && !(r.log.noNUL() && bytes.IndexByte(data, 0) >= 0)
}

// unreadable returns the error for a message that is not readable.
func (r *Reader) unreadable(offset uint64, data []byte) error {
	path, cause := r.log.place.Path, jsonl.ErrNUL
	if limit := r.log.layout.Load().limit; int64(len(data)) > limit {
		r.bad = badRange{set: true, records: 1, end: int64(len(data)) + 1}
		return tooLarge(path, offset, -1, limit)
	}
	if bytes.IndexByte(data, '\n') >= 0 {
		cause = jsonl.ErrNewline
	}
	return r.markDamaged(&segment.CorruptError{Path: path, Offset: offset, Records: 1, Position: -1, Err: cause})
}

// setBlock makes records the current block.
func (r *Reader) setBlock(records [][]byte) error {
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
	return r.loaded(nil)
}

// watchRemote subscribes w to the appends of l. Without a subscription, polling finds them.
func (w *Waiter) watchRemote(l *Log) {
	changed := w.changed
	stop, err := l.remote.Watch(func() { signal(changed) })
	if err != nil {
		l.logger.Debug("cannot subscribe to appends; polling", "path", l.place.Path, "error", err)
		return
	}
	w.remotes[l.remote] = stop
	signal(changed) // the log may have grown before the subscription began
}

// unwatchRemotes ends the subscriptions to all logs but those of the places.
func (w *Waiter) unwatchRemotes(keep []Place) {
	for log, stop := range w.remotes {
		if !slices.ContainsFunc(keep, func(p Place) bool { return p.Log.remote == log }) {
			stop()
			delete(w.remotes, log)
		}
	}
}
