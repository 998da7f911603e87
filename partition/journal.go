package partition

import (
	"context"
	"errors"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// This file keeps the batch journal in agreement with the records. The journal is used only under the
// locks of the log, while no other append runs.

// recoverChain recovers the last segments together with the journal.
func (p *Partition) recoverChain(chain []segment.Files, opts segment.RecoverOptions) (*segment.Active, uint64, RecoveryReport, error) {
	if p.journal == nil {
		p.journal = batches.NewJournal(p.opts.FS, p.place.Path, p.opts.Mode.Perm())
	}
	j := p.journal
	if err := p.tolerateDamage(j.Open()); err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	opts.Intent, opts.Void = j.Intent(), j.Abort
	a, next, report, err := segment.Recover(p.opts.FS, p.place.Path, chain, opts)
	if err != nil {
		return nil, 0, RecoveryReport{}, errors.Join(err, j.Close())
	}
	f := &batchFinder{p: p}
	if err := errors.Join(p.tolerateDamage(j.Settle(next, f.find)), f.close(), j.Close()); err != nil {
		return nil, 0, RecoveryReport{}, errors.Join(err, a.Close())
	}
	return a, next, report, nil
}

// openJournal opens the journal for the writer, whose log ends at offset next.
func (p *Partition) openJournal(next uint64) (*batches.Journal, error) {
	return p.journal, p.checkJournal(next, nil)
}

// checkJournal opens and settles the journal, and releases the segments that end at the offsets ends.
// After an error, the journal is closed.
func (p *Partition) checkJournal(next uint64, ends []uint64) error {
	j, f := p.journal, &batchFinder{p: p}
	err := j.Open()
	if err == nil {
		err = j.Settle(next, f.find)
	}
	if err == nil {
		err = j.Release(p.meta.current().Start, ends, f.find)
	}
	if err = errors.Join(err, f.close()); err != nil {
		return errors.Join(err, j.Close())
	}
	return nil
}

// releaseKeys lets the keys of the segments that a trim is about to drop outlive their records.
// The caller is within [writer.Writer.Alone].
func (p *Partition) releaseKeys(plan *TrimPlan) error {
	if _, err := p.opts.FS.Lstat(filepath.Join(p.place.Path, filename.Batches)); err != nil {
		return ignoreMissing(err)
	}
	var ends []uint64
	for _, s := range plan.Segments[1:plan.dropped()] {
		ends = append(ends, s.Base)
	}
	err := private.Of(p.Writer()).Paused(func(next uint64) error {
		return errors.Join(p.checkJournal(next, append(ends, plan.NewStart)), p.journal.Close())
	})
	return p.tolerateDamage(err)
}

// batchFinder opens its own reader when it needs one, because recovery has none yet.
type batchFinder struct {
	p   *Partition
	log *reader.Log
}

// find is a [batches.Finder]. Records that are trimmed or damaged are not found.
func (f *batchFinder) find(e batches.Entry) (found bool, err error) {
	if f.log == nil {
		f.log, err = reader.Open(f.p.place.Path, f.p.opts.reader())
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

// tolerateDamage turns a damaged journal into a warning, so that it stops only atomic appends.
func (p *Partition) tolerateDamage(err error) error {
	if !errors.Is(err, batches.ErrDamaged) {
		return err
	}
	p.warn(err.Error())
	return nil
}
