package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/reader"
	"example.com/jlq/writer"
)

var (
	// ErrKeyReused means that an idempotency key was already used for other records.
	ErrKeyReused = batches.ErrKeyReused
	// ErrNotAtomic means that a batch is too large to be stored atomically, or that its log cannot
	// give that guarantee. The message says which. Nothing was stored.
	ErrNotAtomic = batches.ErrNotAtomic
)

// AppendOptions are the conditions of [Partition.AppendAtomic]. The zero value has none.
type AppendOptions struct {
	// Key, unless it is empty, makes the append safe to repeat. If the partition has stored the same
	// records with this key, the call stores nothing and returns their first offset. If it has stored
	// others, the error matches [ErrKeyReused].
	//
	// A partition remembers at least its last 100,000 keys, even if their records are trimmed. It
	// forgets a key if it loses any of the records, as in a repair or a restore.
	Key string

	// Expect, if not nil, is the offset that the first record must get. Otherwise nothing is stored,
	// and the error is a [*ConflictError]. A repeat of a Key succeeds whatever Expect is.
	Expect *uint64
}

// AppendAtomic stores all records at consecutive offsets, or none of them, and returns the first
// offset. That holds after any crash, and no reader gets a record of a batch that is later dropped.
// The batch is durable when the call returns, in every sync mode, and concurrent calls share their
// fsyncs. It goes into one segment, even if it exceeds the segment limits. AppendAtomic does not
// retain data, and opts may be nil. An empty batch tests the conditions, and does not use up its key.
//
// An error is a [*ConflictError] or a [*BatchError]. Nothing was stored, unless the latter has Unknown
// set. In that case, open the log again and repeat the call with the same key. The error matches
// [ErrNotAtomic] for a plain file, for several records that exceed 32 MiB with their newlines, and on a
// cluster for more than 1,000 records or the server's lower limit.
func (p *Partition) AppendAtomic(data [][]byte, opts *AppendOptions) (first uint64, err error) {
	opts = cmp.Or(opts, &AppendOptions{})
	internal, ctx := private.Of(p), context.Background()
	data, err = internal.PrepareAtomic(data)
	if err != nil {
		return 0, err
	}
	r := batches.Request{Records: data, Expect: opts.Expect}
	if opts.Key != "" {
		r.Input = batches.Input{Key: batches.NewKey(opts.Key), To: uint64(len(data)), Final: true}
		for _, record := range data {
			r.Digest = r.Digest.Add(record)
		}
	}
	// r.After is the last batch that this call knows to have the same key, at first none. If the log has a later one,
	// StoreAtomic returns ErrStale. That batch is then a repeat of this one, a misuse of the key, or lost, in which
	// case the loop stores the records again.
	for {
		if len(data) > 0 {
			stored, err := internal.StoreAtomic(r)
			if err == nil && r.After.Count > 0 {
				internal.WarnStoredAgain(stored)
			}
			if !errors.Is(err, batches.ErrStale) {
				return stored.First, err
			}
		}
		entries, err := internal.Entries(ctx, r.Key)
		if err != nil {
			return 0, err
		}
		r.After = batches.Last(entries)
		if r.After.Count > 0 && !r.After.Lost {
			if e := r.After; e.To != r.To || e.Digest != r.Digest || uint64(e.Count) != r.To {
				return 0, &BatchError{Err: p.loc.Error("append", fmt.Errorf("%w, at offset %d; use a new key for new records", ErrKeyReused, e.First))}
			}
			return r.After.First, nil
		}
		if len(data) == 0 {
			head, _, err := p.appender.append(ctx, r.Expect, nil, true)
			return head.first, err
		}
	}
}

// PrepareAtomic validates records, and returns them as they are to be stored. An error is a [*BatchError].
func (p *privatePartition) PrepareAtomic(data [][]byte) ([][]byte, error) {
	log, err := p.atomicLog()
	if err != nil {
		return nil, err
	}
	data, err = log.Prepare(data)
	if err != nil {
		return nil, &BatchError{Err: err}
	}
	return data, nil
}

// StoreAtomic stores an atomic batch whose records have been validated. The error is [batches.ErrStale] if the log has
// a batch with the same idempotency key that is newer than r.After. Other errors are those of [Partition.AppendAtomic].
func (p *privatePartition) StoreAtomic(r batches.Request) (batches.Entry, error) {
	log, err := p.atomicLog()
	if err != nil {
		return batches.Entry{}, err
	}
	if batches.Fit(r.Records) < len(r.Records) {
		return batches.Entry{}, &BatchError{Err: p.loc.Error("append", batches.ErrTooLarge)}
	}
	return log.AppendAtomic(r)
}

// FitAtomic returns how many leading records of data fit in one atomic batch, within the limits of
// the backend and of a segment. That is at least one. Callers use it to divide a long input into
// batches.
func (p *privatePartition) FitAtomic(data [][]byte) int {
	log, err := p.atomicLog()
	if err != nil {
		return len(data) // the caller's StoreAtomic will report the same error
	}
	return batches.Fit(data[:log.Fit(data)])
}

// Entries returns the batches that were stored with an idempotency key, oldest first. If an input
// was divided into many batches, the log may have forgotten the earliest. Entries reads the records
// of each batch, and sets its Lost field if they are missing or changed. An error is a
// [*BatchError].
func (p *privatePartition) Entries(ctx context.Context, key batches.Key) ([]batches.Entry, error) {
	log, err := p.atomicLog()
	if err != nil || key == (batches.Key{}) {
		return nil, err
	}
	entries, err := log.Entries(key)
	if err != nil {
		return nil, err
	}
	for i, e := range entries {
		if e.Cut > 0 {
			continue
		}
		found, trimmed, err := private.Of(p.log).HasBatch(ctx, e)
		if err != nil {
			return nil, &BatchError{Err: fmt.Errorf("cannot check the records that the idempotency key stored: %w", err)}
		}
		// Records that are found are not lost, even if they were before a restore. Trimmed ones keep their earlier
		// state.
		entries[i].Lost = !found && (e.Lost || !trimmed)
	}
	return entries, nil
}

// WarnStoredAgain warns that the batch e repeats an earlier batch with the same idempotency key,
// whose records the log has lost. Readers may have seen both, so it warns even without a Logger.
func (p *privatePartition) WarnStoredAgain(e batches.Entry) {
	notice.OrDefault(p.opts.Logger).Warn(fmt.Sprintf("stored records again from offset %d, because the log no longer has them as their idempotency key stored them; "+
		"readers may get them twice", e.First), "log", p.loc.String())
}

// atomicLog is the part of an appender that stores atomic batches.
type atomicLog interface {
	// Prepare validates records, and returns them as they are to be stored.
	Prepare(data [][]byte) ([][]byte, error)
	// Fit returns how many leading records of data fit in one atomic batch.
	Fit(data [][]byte) int
	// AppendAtomic stores all records of r or none, and describes the stored batch.
	AppendAtomic(r batches.Request) (batches.Entry, error)
	// Entries returns the batches that were stored with an idempotency key, oldest first.
	Entries(key batches.Key) ([]batches.Entry, error)
}

// atomicLog returns the appender for atomic batches, or a [*BatchError] if p is read-only or a
// plain file.
func (p *privatePartition) atomicLog() (atomicLog, error) {
	switch a := p.appender.(type) {
	case fileAppender:
		if p.local.Plain {
			return nil, &BatchError{Err: p.loc.Error("append", batches.ErrPlainFile)}
		}
		return private.Of(a.Writer), nil
	case atomicLog:
		return a, nil
	}
	return nil, &BatchError{Err: ErrReadOnly}
}

// batchJournal keeps the journal of a partition's atomic batches and idempotency keys in agreement
// with the records. It is used only under the locks of the log, while no other append runs.
type batchJournal struct {
	*target
	file *batches.Journal
	meta *metaWriter
}

// open opens the journal for an atomic append to a log that ends at offset next.
func (j *batchJournal) open(next uint64) (*batches.Journal, error) {
	return j.file, j.openAndCheck(next, nil)
}

// openAndCheck opens the journal, and makes it agree with a log that ends at offset next. ends has
// the end offset of each segment that a trim is about to drop. The journal's batches in those segments are compared
// with their records now, because that is impossible later. After an error, the journal is closed.
func (j *batchJournal) openAndCheck(next uint64, ends []uint64) error {
	f := &batchFinder{target: j.target}
	err := j.file.Open()
	if err == nil {
		err = j.file.Settle(next, f.find)
	}
	if err == nil {
		err = j.file.Release(j.meta.current().Start, ends, f.find)
	}
	err = errors.Join(err, f.close())
	if err != nil {
		return errors.Join(err, j.file.Close())
	}
	return nil
}

// settleAndClose makes the open journal agree with a recovered log that ends at offset next, and
// closes the journal.
func (j *batchJournal) settleAndClose(next uint64) error {
	f := &batchFinder{target: j.target}
	err := j.tolerateDamage(j.file.Settle(next, f.find))
	return errors.Join(err, f.close(), j.file.Close())
}

// releaseKeys compares the batch journal's entries with the records in the segments that plan drops. That is impossible
// after the trim, and the idempotency keys of those entries must stay valid then. The caller must be inside a call of
// w.Alone, which keeps other processes from appending.
func (j *batchJournal) releaseKeys(w *writer.Writer, plan *TrimPlan) error {
	if _, err := j.opts.FS.Lstat(filepath.Join(j.local.Path, filename.Batches)); err != nil {
		return ignoreMissing(err)
	}
	var ends []uint64
	for _, s := range plan.Segments[1:plan.dropped()] {
		ends = append(ends, s.Base)
	}
	err := private.Of(w).Paused(func(next uint64) error {
		return errors.Join(j.openAndCheck(next, append(ends, plan.NewStart)), j.file.Close())
	})
	return j.tolerateDamage(err)
}

// tolerateDamage returns err, unless it reports a damaged journal. That is logged as a warning
// instead, so that the damage stops only atomic appends.
func (j *batchJournal) tolerateDamage(err error) error {
	if !errors.Is(err, batches.ErrDamaged) {
		return err
	}
	j.warn(err.Error())
	return nil
}

// batchFinder checks whether the records of a batch in the journal are still in the log. It opens
// its own reader on first use, because the partition has none during recovery.
type batchFinder struct {
	*target
	log *reader.Log
}

// find reports whether the log has the records of the batch e, unchanged. Records that are trimmed
// or damaged count as not found.
func (f *batchFinder) find(e batches.Entry) (found bool, err error) {
	if f.log == nil {
		f.log, err = reader.Open(f.local.Path, f.opts.reader())
		if err != nil {
			return false, err
		}
	}
	found, _, err = private.Of(f.log).HasBatch(context.Background(), e)
	if errors.As(err, new(*CorruptError)) || errors.As(err, new(*SegmentAwayError)) || errors.Is(err, ErrIndexMismatch) {
		return false, nil
	}
	return found, err
}

func (f *batchFinder) close() error {
	if f.log == nil {
		return nil
	}
	return f.log.Close()
}
