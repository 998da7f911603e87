package writer

import (
	"runtime"
	"sync"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/hooks"
	"example.com/jlq/internal/storage/segment"
)

// privateOptions and privateWriter carry the methods that other packages of jlq reach through
// [private.Of], so that those methods are not part of the public API.
type (
	privateKey     = private.Key[*privateOptions]
	privateOptions Options

	writerKey     = private.Key[*privateWriter]
	privateWriter Writer
)

func (*privateWriter) Bind(w *Writer) *privateWriter    { return (*privateWriter)(w) }
func (*privateOptions) Bind(o *Options) *privateOptions { return (*privateOptions)(o) }

// SetAllowEmpty accepts empty records, which a copy of another log may need.
func (o *privateOptions) SetAllowEmpty(allow bool) { o.allowEmpty = allow }

// SetLimit applies the record size limit of a backend. If that is below MaxRecordBytes,
// larger records fail with tooLarge.
func (o *privateOptions) SetLimit(maxBytes int, tooLarge error) {
	if maxBytes < (*Options)(o).maxRecord() {
		o.MaxRecordBytes, o.tooLarge = maxBytes, tooLarge
	}
}

// Prepare validates and compacts records as [Writer.AppendBatch] does.
func (o *privateOptions) Prepare(data [][]byte) ([][]byte, error) { return (*Options)(o).prepare(data) }

// Valid reports whether a writer would accept all of data without compacting it. It validates in parallel, but
// leaves one processor free. The caller may be appending the previous batch meanwhile, and that append would
// otherwise wait for a processor after each system call.
func (o *privateOptions) Valid(data [][]byte) bool {
	_, err := (*Options)(o).checkOnProcs(data, runtime.GOMAXPROCS(0)-1)
	return err == nil
}

// NoSpace reports whether an append has met a full disk. A later append may reset the result.
func (w *privateWriter) NoSpace() bool { return w.noSpace.Load() }

// AppendValid is [Writer.AppendBatch] for records that Valid has accepted. The byte after each record, if it is within the
// record's capacity, must not change during the call either.
func (w *privateWriter) AppendValid(data [][]byte) (first uint64, err error) {
	return (*Writer)(w).appendValid(data, joinedLines(data), nil)
}

// joinedLines returns the memory that holds data, if the records are consecutive lines of one buffer, as they are after
// a read of a file. Otherwise it returns nil. The result has no spare capacity.
func joinedLines(data [][]byte) []byte {
	if len(data) == 0 {
		return nil
	}
	buf, start := data[0][:cap(data[0])], 0
	for _, rec := range data {
		end := start + len(rec)
		if len(rec) == 0 || end >= len(buf) || &rec[0] != &buf[start] || buf[end] != '\n' {
			return nil
		}
		start = end + 1
	}
	return buf[:start:start]
}

// NewWriter starts a Writer on a recovered segment and takes ownership of active.
func (o *privateOptions) NewWriter(active *segment.Active, live *segment.Live, owner hooks.Owner) *Writer {
	opts := Options(*o)
	w := &Writer{opts: opts, batchLimit: opts.BatchBytes(), active: active, live: live, owner: owner, synced: syncPoint{active.End(), live.Next()}}
	if opts.SegmentBytes > 0 {
		w.batchLimit = min(w.batchLimit, opts.SegmentBytes) // a larger call is divided into batches that each fit in a segment
	}
	live.SetCacheSize(opts.tail())
	w.changed = sync.NewCond(&w.mu)
	w.durable.Store(live.Next())
	w.start()
	return w
}
