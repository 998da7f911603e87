package partition

import (
	"context"
	"errors"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/reader"
	"example.com/jlq/writer"
)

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
