package partition

import (
	"context"
	"errors"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// This file keeps the batch journal in agreement with the records. Every function here needs the
// locks of the log, and excludes appends.

// recoverChain recovers the last segments together with the journal.
func (p *Partition) recoverChain(chain []segment.Files, opts segment.RecoverOptions) (*segment.Active, uint64, RecoveryReport, error) {
	if p.journal == nil {
		p.journal = p.newJournal()
	}
	j := p.journal
	if err := p.tolerateDamage(j.Open()); err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	opts.Intent, opts.Void = j.Intent(), j.Abort
	a, next, report, err := segment.RecoverChain(p.opts.FS, p.place.Path, chain, opts)
	if err != nil {
		return nil, 0, RecoveryReport{}, errors.Join(err, j.Close())
	}
	if err := errors.Join(p.tolerateDamage(p.settleJournal(j, next)), j.Close()); err != nil {
		return nil, 0, RecoveryReport{}, errors.Join(err, a.Close())
	}
	return a, next, report, nil
}

// openJournal opens the journal for the writer, whose log ends at offset next.
func (p *Partition) openJournal(next uint64) (*batches.Journal, error) {
	if err := p.journal.Open(); err != nil {
		return nil, err
	}
	if err := p.settleJournal(p.journal, next); err != nil {
		return nil, errors.Join(err, p.journal.Close())
	}
	return p.journal, nil
}

// settleJournal calls [batches.Journal.Settle]. It opens its own reader, because recovery has none yet.
func (p *Partition) settleJournal(j *batches.Journal, next uint64) error {
	return j.Settle(next, func(e batches.Entry) (bool, error) {
		log, err := reader.Open(p.place.Path, p.opts.reader())
		if err != nil {
			return false, err
		}
		// Trimmed or unreadable records do not show that an interrupted append was completed.
		found, _, err := private.Of(log).HasBatch(context.Background(), e)
		if errors.As(err, new(*CorruptError)) || errors.As(err, new(*SegmentAwayError)) {
			err = nil
		}
		return found, errors.Join(err, log.Close())
	})
}

// syncJournal makes the outcome of every batch durable, before a roll lets a trim drop its records.
func (p *Partition) syncJournal(next uint64) error {
	j := p.newJournal() // the writer's is open if an atomic append has caused the roll
	err := j.Open()
	if err == nil {
		err = p.settleJournal(j, next)
	}
	if err == nil {
		err = j.Sync()
	}
	return errors.Join(p.tolerateDamage(err), j.Close())
}

func (p *Partition) newJournal() *batches.Journal {
	return batches.NewJournal(p.opts.FS, p.place.Path, p.opts.Mode.Perm())
}

// tolerateDamage turns a damaged journal into a warning, so that it stops only atomic appends.
func (p *Partition) tolerateDamage(err error) error {
	if !errors.Is(err, batches.ErrDamaged) {
		return err
	}
	p.warn(err.Error())
	return nil
}
