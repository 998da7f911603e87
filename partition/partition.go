package partition

import (
	"context"
	"errors"
	"io"
	"iter"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
	"example.com/jlq/writer"
)

// Partition is an open log. [Open] returns one for appending and reading, and
// [OpenReader] returns a read-only one. It is safe for concurrent use. The caller
// must close it.
type Partition struct {
	partitionKey //lint:ignore U1000 private.Of uses it

	target
	log      *reader.Log // serves all reads
	appender appender    // serves all appends
	recovery RecoveryReport
	closed   atomic.Bool

	owner      *fileOwner // locks, recovers and rolls; nil if p is read-only or on a cluster
	audit      *auditor   // signs an audit log
	trimmer    *trimmer   // drops old records
	background background // runs retention, compression, search indexing and renewal of signatures
	stats      jobStats   // counts the work of trims and background jobs
}

// Earliest is a start offset that means the first retained record. Unlike offset
// 0, it remains valid after a trim. [Partition.Records], [Partition.Follow] and
// [Partition.Reader] accept it. See [reader.Earliest].
const Earliest = reader.Earliest

// Record is a record with its Offset, byte Position and Data. Data is valid only
// until the next iteration, because its buffer is reused. To keep it, call Clone
// or Decode. See [reader.Record].
type Record = reader.Record

// Damage is a run of unreadable records, as passed to [Options.Skip]. See
// [reader.Damage] for its fields.
type Damage = reader.Damage

// RecoveryReport describes what [Open] found and repaired. The zero value means
// that an existing log needed no recovery. Its fields and methods are:
//
//	Created        bool   // the log did not exist
//	Adopted        uint64 // complete lines after the last index entry that were indexed
//	AdoptedFrom    uint64 // offset of the first of them
//	TornBytes      int64  // size of the torn tail that was quarantined
//	TornPath       string // the quarantine file
//	TornWhy        string // why the tail was invalid
//	IndexRebuilt   bool   // the index was rebuilt from the records
//	IndexReason    string // why it was rebuilt
//	ZeroEntries    uint64 // trailing index entries, zeroed by a power loss, that were removed
//	LostFrom       uint64 // first offset that was in the index but not in the records file
//	LostTo         uint64 // end of that range, exclusive
//	Rewritten      int64  // bytes after the durable watermark that were rewritten and synced
//	Rolled         bool   // an interrupted roll was completed
//	Leftovers      int    // empty segments from failed rolls that were removed
//	Trimmed        int    // segments from an interrupted trim that were removed
//	UnsignedFrom   uint64 // first offset of an audit log that was unsigned, and is now signed as adopted
//	UnsignedTo     uint64 // end of that range, exclusive
//	WasChecked     string // the previous validation mode, if the new one is stricter
//	NewlineAdded   bool   // a newline was added to the last line of a plain file
//	IncompleteTail bool   // that line is not complete JSON
//	Warning        string // the problems that did not stop recovery; for display
//
//	Lines() []string // one sentence for each event that is not routine
type RecoveryReport = segment.Report

// Path returns the path of the log's directory or file.
func (p *Partition) Path() string { return p.local.Path }

// Recovery reports what [Open] found and repaired.
func (p *Partition) Recovery() RecoveryReport { return p.recovery }

// Append stores one record and returns its offset. data must be one JSON value
// without a newline, so trim the newline that json.Encoder adds. Append does not
// retain data. If data is invalid, the error wraps a [*SyntaxError] or
// [ErrTooLarge].
func (p *Partition) Append(data []byte) (offset uint64, err error) { return p.appender.Append(data) }

// AppendBatch stores records at consecutive offsets and returns the first offset.
// It does not retain data. An error is a [*BatchError], which reports how many
// records were stored. If a record is invalid, none is stored, and the error
// wraps a [*RecordError].
func (p *Partition) AppendBatch(data [][]byte) (first uint64, err error) {
	head, _, err := p.appender.append(context.Background(), nil, data, true)
	return head.first, err
}

// AppendAt stores records only if the log's next offset is expect. Otherwise it
// stores nothing and returns a [*ConflictError]. A crash can leave some of the
// records; [Partition.AppendAtomic] prevents that.
func (p *Partition) AppendAt(expect uint64, data ...[]byte) error {
	_, _, err := p.appender.append(context.Background(), &expect, data, true)
	return err
}

// AppendRuns is like [Partition.AppendBatch], or like [Partition.AppendAt] if expect is not nil,
// but the records need not get consecutive offsets. On a cluster, a large batch is sent in parts,
// and other writers may append between them. AppendRuns calls stored for each run of consecutive
// records, in order, even if it then fails. If ctx ends, an append to a cluster stops between two
// parts. A local append ignores ctx.
func (p *privatePartition) AppendRuns(ctx context.Context, expect *uint64, data [][]byte, stored func(first uint64, n int)) error {
	head, rest, err := p.appender.append(ctx, expect, data, false)
	if head.n > 0 {
		stored(head.first, head.n)
	}
	for _, r := range rest {
		stored(r.first, r.n)
	}
	return err
}

// AppendValue encodes v as one line of JSON and stores it. The section "Go values" of
// the package overview lists the differences from encoding/json.
func (p *Partition) AppendValue(v any) (offset uint64, err error) {
	data, err := codec.Marshal(v)
	if err != nil {
		return 0, err
	}
	return p.Append(data)
}

// ReadFrom implements [io.ReaderFrom]. It stores each line of r as a record and
// returns the number of bytes read. It is the fastest way to load many records,
// because it avoids copies and validates the next lines while it writes. Whenever
// r blocks, the lines read so far are stored.
//
// The last line does not need a newline. Byte order marks are removed as by [writer.Writer.ReadFrom],
// and a carriage return before a newline is kept. Blank lines are passed over.
//
// An error is a [*BatchError], which reports how many records were stored. If a
// line is invalid, the error wraps a [*LineError], and exactly the lines before
// it are stored. If r fails, the error wraps r's error, and any partial last line
// is discarded. See [writer.Writer.ReadFrom].
func (p *Partition) ReadFrom(r io.Reader) (int64, error) { return p.appender.ReadFrom(r) }

// Get returns a copy of the record at offset. If offset is outside the log, the
// error is a [*RangeError].
func (p *Partition) Get(offset uint64) ([]byte, error) { return p.log.Get(offset) }

// GetInto is like [Partition.Get], but overwrites and returns dst if its capacity
// is sufficient.
func (p *Partition) GetInto(dst []byte, offset uint64) ([]byte, error) {
	return p.log.GetInto(dst, offset)
}

// Records yields the records from offset from to the end of the log as of the
// start of the iteration. If from has been trimmed, it yields a [*RangeError];
// use [Earliest] to start at the first retained record. The sequence ends after
// an error, and can be reused. To decode the records, use [reader.Values].
func (p *Partition) Records(from uint64) iter.Seq2[Record, error] { return p.log.Records(from) }

// Backward yields the records below offset before, newest first. If a trim overtakes
// it, it yields a [*RangeError].
func (p *Partition) Backward(before uint64) iter.Seq2[Record, error] { return p.log.Backward(before) }

// Follow is like [Partition.Records], but waits for new records at the end of the
// log. When ctx is done, it yields the context's cause as its final error.
func (p *Partition) Follow(ctx context.Context, from uint64) iter.Seq2[Record, error] {
	return p.log.Follow(ctx, from)
}

// Reader returns a cursor whose next record is at offset from. The cursor is not
// safe for concurrent use and does not need to be closed.
func (p *Partition) Reader(from uint64) *reader.Reader { return p.log.Reader(from) }

// Log returns the full read API of the log. Closing p closes it.
func (p *Partition) Log() *reader.Log { return p.log }

// Writer returns the writer that appends to p, or nil if p was opened by
// [OpenReader] or is on a cluster. Close p, not the writer.
func (p *Partition) Writer() *writer.Writer {
	files, _ := p.appender.(fileAppender)
	return files.Writer
}

// OffsetAt returns the offset of the first record whose timestamp in field is at
// or after t. If field is "", the timestamp is detected. The result is exact in any
// order, as for [reader.Log.OffsetAt], and the search skips blocks by their stored times.
func (p *Partition) OffsetAt(t time.Time, field string) (uint64, error) {
	return p.log.OffsetAt(context.Background(), t, field)
}

// Bounds returns the log's offsets as a half-open range: start is the first
// retained offset, and next is the offset of the next append. It returns 0, 0 if
// the files cannot be read. For a plain file without an index, it counts the
// lines. Use [reader.Log.Bounds] to get the error or to cancel the count.
func (p *Partition) Bounds() (start, next uint64) {
	start, next, err := p.log.Bounds(context.Background())
	if err != nil {
		return 0, 0
	}
	return start, next
}

// Durable returns the durable watermark: every record below this offset survives
// a power loss. It returns 0 for a read-only partition. On a cluster, it returns the
// offset after the last record that p has appended.
func (p *Partition) Durable() (next uint64) { return p.appender.Durable() }

// Sync makes every record that was acknowledged before the call durable. In an
// audit log, it also signs them.
func (p *Partition) Sync() error {
	if err := p.appender.Sync(); err != nil {
		return err
	}
	return p.audit.signing.flush()
}

// Close syncs all records, closes the files and releases the lock. With the key of an audit
// log, it signs that the log was closed cleanly. Followers end with [fs.ErrClosed], which a second
// Close also returns. After it has released the lock, it stores the times of the new blocks of a
// large partition; see [Options.SearchIndex].
func (p *Partition) Close() error {
	if p.closed.Swap(true) {
		return errClosed
	}
	if p.owner != nil {
		p.owner.handoff.stop()
	}
	p.background.stop()
	// Wait for a running trim: nothing may change the log after the lock is released.
	p.trimmer.mu.Lock()
	defer p.trimmer.mu.Unlock()
	err := errors.Join(p.audit.closeShared(p.Writer()), p.appender.Close())
	err = errors.Join(err, p.audit.signing.close(err == nil, p.warn), p.log.Close(), p.releaseLocks())
	p.background.finish()
	return err
}

// releaseLocks releases the write locks, if p has any.
func (p *Partition) releaseLocks() error {
	if p.owner == nil {
		return nil
	}
	return p.owner.locks.Release()
}

// appender is the write side of a Partition. Open chooses a fileAppender for local files and a
// storeAppender for a cluster, and OpenReader chooses readOnly. Each exported method implements the
// method of [Partition] that has the same name.
type appender interface {
	Append(data []byte) (offset uint64, err error)
	// append stores data. If expect is not nil, the first record must get the offset *expect. The
	// results list the records that were stored, even after an error. Unless consecutive is set,
	// the records of other writers may divide them into several runs. The first run is a separate
	// result, so that a local append allocates nothing.
	append(ctx context.Context, expect *uint64, data [][]byte, consecutive bool) (head run, rest []run, err error)
	ReadFrom(r io.Reader) (int64, error)
	Durable() uint64
	Stats() writer.Stats
	Sync() error
	Close() error
}

// run is n records at consecutive offsets.
type run struct {
	first uint64
	n     int
}

// fileAppender appends to local files. It ignores the context, because a write or an fsync
// cannot be interrupted.
type fileAppender struct{ *writer.Writer }

func (a fileAppender) append(_ context.Context, expect *uint64, data [][]byte, _ bool) (head run, _ []run, err error) {
	if expect != nil {
		head.first, err = *expect, a.AppendAt(*expect, data...)
	} else {
		head.first, err = a.AppendBatch(data)
	}
	return storedRun(run{head.first, len(data)}, err), nil, err
}

// storedRun returns the records that an append stored. The parameter all is the records that it tried to store, and err
// is its error.
func storedRun(all run, err error) run {
	if err == nil {
		return all
	}
	if batch, ok := errors.AsType[*BatchError](err); ok {
		return run{batch.First, batch.Stored}
	}
	return run{first: all.first}
}

// readOnly is the appender of [OpenReader].
type readOnly struct{}

func (readOnly) Append([]byte) (uint64, error)     { return 0, ErrReadOnly }
func (readOnly) ReadFrom(io.Reader) (int64, error) { return 0, &BatchError{Err: ErrReadOnly} }
func (readOnly) Durable() uint64                   { return 0 }
func (readOnly) Stats() writer.Stats               { return writer.Stats{} }
func (readOnly) Sync() error                       { return ErrReadOnly }
func (readOnly) Close() error                      { return nil }

func (readOnly) append(_ context.Context, expect *uint64, _ [][]byte, _ bool) (run, []run, error) {
	if expect != nil {
		return run{}, nil, ErrReadOnly
	}
	return run{}, nil, &BatchError{Err: ErrReadOnly}
}

// needWriter returns an error unless p is open for writing and its backend has the capability c. op
// names the operation in that error.
func (p *Partition) needWriter(op string, c store.Capability) error {
	if err := p.loc.Need(op, c); err != nil || p.appender != (readOnly{}) {
		return err
	}
	return ErrReadOnly
}
