package partition

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
	"example.com/jlq/writer"
)

// openStore opens a log on a cluster for writing, and creates it if necessary.
func (p *Partition) openStore() (err error) {
	if err := p.loc.Writable("open"); err != nil {
		return err
	}
	o := &p.opts
	if o.hasSegmentLimit() || o.Retention.MaxSegments > 0 || o.Compress || o.SearchIndex || o.SigningKey != nil {
		return p.loc.Error("open", fmt.Errorf("segments, compression, search indexes and signing are %w", store.ErrNeedsFiles))
	}
	if o.Retention.any() {
		if err := p.loc.Need("trim", store.Retention); err != nil {
			return err
		}
	}
	p.log, err = reader.Open(p.loc.Path(), o.reader())
	// Create a missing log, unless its name has a slash. Such a log is a partition, which only its
	// topic may create.
	if errors.Is(err, fs.ErrNotExist) && !o.NoCreate && !strings.Contains(p.loc.Name(), "/") {
		var groups []string
		groups, err = offsets.ForgetOrphans(p.loc)
		if err != nil {
			return err
		}
		if len(groups) > 0 {
			o.Logger.Warn("removed the groups of an earlier log of this name, whose stream is gone", "log", p.loc.String(), "groups", strings.Join(groups, " "))
		}
		if _, err := p.loc.OpenOrCreateLog(context.Background(), 0); err != nil {
			return err
		}
		p.recovery.Created = true
		p.log, err = reader.Open(p.loc.Path(), o.reader())
	}
	if err != nil {
		return err
	}
	a := &storeAppender{
		loc: p.loc, log: private.Of(p.log).Remote(), reader: p.log, opts: o.writer(),
		closed: &p.closed, appended: make(wakeup, 1),
	}
	maxBytes := p.loc.MaxBytes()
	private.Of(&a.opts).SetLimit(maxBytes, errPayload(maxBytes))
	p.appender = a
	p.initWithoutLocks()

	// On a cluster, a log with a checkpoint is a copy of an audit log. It refuses appends, because only the original
	// can sign records.
	_, err = p.loc.Join(filename.Checkpoint).Stat()
	if ignoreMissing(err) != nil {
		return errors.Join(err, p.log.Close())
	}
	a.audited = err == nil
	p.audit.audited.Store(a.audited)

	limits, configured, err := p.storeLimits()
	if err == nil {
		err = p.protectBackup(configured)
	}
	if err != nil {
		return errors.Join(err, p.log.Close())
	}
	if limits.any() {
		r := &retainer{target: &p.target, trimmer: p.trimmer, appender: a, configured: configured, wakeup: a.appended}
		p.background.start(func(ctx context.Context) { r.runStore(ctx, limits) })
	}
	return nil
}

// storeAppender appends to a log on a cluster. It holds no lock on the log and buffers nothing, so
// other processes may append at the same time.
type storeAppender struct {
	loc      store.Location
	log      store.Log
	reader   *reader.Log    // reports the log's next offset
	opts     writer.Options // how records are validated
	closed   *atomic.Bool   // the partition is closed
	audited  bool           // the log mirrors an audit log, and so refuses appends
	appended wakeup         // tells background retention that the log has grown

	mu      sync.Mutex // guards the fields below
	records uint64     // the number of records that this appender has stored
	bytes   uint64     // their size, with a newline for each
	next    uint64     // the offset after the last of them
}

func (a *storeAppender) Append(data []byte) (offset uint64, err error) {
	head, _, err := a.append(context.Background(), nil, [][]byte{data}, true)
	if batch, ok := errors.AsType[*BatchError](err); ok && !batch.Unknown {
		return 0, batch.Err
	}
	return head.first, err
}

func (a *storeAppender) append(ctx context.Context, expect *uint64, data [][]byte, consecutive bool) (run, []run, error) {
	if err := a.checkWritable(); err != nil {
		return run{}, nil, err
	}
	if len(data) == 0 && (expect != nil || consecutive) {
		// As in a local log, an empty append still tests expect and returns the next offset.
		_, next, err := a.reader.Bounds(ctx)
		if err != nil {
			return run{}, nil, &BatchError{Err: err}
		}
		if expect != nil && *expect != next {
			err = &ConflictError{Expect: *expect, Next: next}
		}
		return run{first: next}, nil, err
	}
	data, err := private.Of(&a.opts).Prepare(data)
	if err != nil {
		return run{}, nil, &BatchError{Err: err}
	}
	return a.put(ctx, expect, data, consecutive)
}

func (a *storeAppender) ReadFrom(r io.Reader) (int64, error) {
	if err := a.checkWritable(); err != nil {
		return 0, err
	}
	return private.Of(&a.opts).ReadLines(r, func(lines [][]byte) (uint64, error) {
		if err := a.checkWritable(); err != nil {
			return 0, err
		}
		head, _, err := a.put(context.Background(), nil, lines, false)
		return head.first, err
	})
}

// checkWritable returns a *BatchError if no append can succeed.
func (a *storeAppender) checkWritable() error {
	switch {
	case a.closed.Load():
		return &BatchError{Err: errClosed}
	case a.audited:
		return &BatchError{Err: a.loc.Error("append", fmt.Errorf("%w; on a cluster, an audit log is a read-only mirror", ErrNoKey))}
	}
	return nil
}

// maxPartBytes limits one request to the backend. A larger batch is sent in parts. The limit is
// well within the 128 MiB that NATS queues for a JetStream stream.
const maxPartBytes = 32 << 20

// put stores validated records, divided into parts of a size that the backend accepts. Even after an error, it returns
// the offsets of the stored records: head for the first part, and rest for the others. If ctx ends, put stops between
// two parts, so that the caller knows exactly which records are stored.
func (a *storeAppender) put(ctx context.Context, expect *uint64, data [][]byte, consecutive bool) (head run, rest []run, err error) {
	for stored := 0; stored < len(data); {
		if ctx.Err() != nil {
			return head, rest, &BatchError{First: head.first, Stored: stored, Err: context.Cause(ctx)}
		}
		part := data[stored:]
		n, size := 1, len(part[0])
		for ; n < min(len(part), store.MaxBatch) && size+len(part[n]) <= maxPartBytes; n++ {
			size += len(part[n])
		}
		first, n, err := a.log.Append(expect, part[:n])
		if n > 0 {
			a.count(first, part[:n])
			if stored == 0 {
				head = run{first, n}
			} else {
				rest = append(rest, run{first, n})
			}
			stored += n
			expect = nil
			if consecutive {
				expect = new(first + uint64(n))
			}
		}
		// Another writer may have appended first. That is an error only if expect requires a certain offset. Otherwise
		// the loop sends the remaining records again.
		conflict := errors.Is(err, store.ErrConflict)
		if conflict && expect != nil {
			_, next, err := a.reader.Bounds(ctx)
			if err == nil {
				err = &ConflictError{Expect: *expect, Next: next}
				if stored == 0 {
					return head, rest, err
				}
			}
			return head, rest, &BatchError{First: head.first, Stored: stored, Err: err}
		}
		if err != nil && !conflict {
			return head, rest, &BatchError{First: head.first, Stored: stored, Unknown: errors.Is(err, store.ErrUnknown), Err: a.loc.Error("append", err)}
		}
	}
	return head, rest, nil
}

// count adds the records that were stored from offset first to the statistics, and wakes background
// retention.
func (a *storeAppender) count(first uint64, records [][]byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, record := range records {
		a.bytes += uint64(len(record)) + 1
	}
	a.records += uint64(len(records))
	a.next = max(a.next, first+uint64(len(records)))
	a.appended.signal()
}

var _ atomicLog = (*storeAppender)(nil)

func (a *storeAppender) Prepare(data [][]byte) ([][]byte, error) {
	return private.Of(&a.opts).Prepare(data)
}

func (a *storeAppender) Fit(data [][]byte) int { return min(len(data), a.log.MaxAtomic()) }

func (a *storeAppender) AppendAtomic(r batches.Request) (batches.Entry, error) {
	if err := a.checkWritable(); err != nil {
		return batches.Entry{}, err
	}
	stored, err := a.log.AppendAtomic(r)
	switch unknown := errors.Is(err, store.ErrUnknown); {
	case err == nil:
		a.count(stored.First, r.Records)
		return stored, nil
	case errors.Is(err, batches.ErrStale):
		return batches.Entry{}, err
	case unknown || r.Expect == nil || !errors.Is(err, store.ErrConflict):
		return batches.Entry{}, &BatchError{Unknown: unknown, Err: a.loc.Error("append", err)}
	}
	_, next, err := a.reader.Bounds(context.Background())
	if err != nil {
		return batches.Entry{}, &BatchError{Err: err}
	}
	return batches.Entry{}, &ConflictError{Expect: *r.Expect, Next: next}
}

func (a *storeAppender) Entries(key batches.Key) ([]batches.Entry, error) {
	if err := a.checkWritable(); err != nil {
		return nil, err
	}
	entries, err := a.log.Entries(context.Background(), key)
	if err != nil {
		return nil, &BatchError{Err: a.loc.Error("append", err)}
	}
	return entries, nil
}

func (a *storeAppender) Durable() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.next
}

func (a *storeAppender) Stats() writer.Stats {
	a.mu.Lock()
	defer a.mu.Unlock()
	return writer.Stats{Records: a.records, Bytes: a.bytes}
}

// Sync does nothing, because a backend acknowledges a record only after it is durable.
func (*storeAppender) Sync() error  { return nil }
func (*storeAppender) Close() error { return nil }

// errPayload returns the error for a record that exceeds the limit of its backend.
func errPayload(maxBytes int) error {
	return fmt.Errorf("%w: the server's max_payload, or the stream's max_msg_size, allows %d bytes", ErrTooLarge, maxBytes)
}
