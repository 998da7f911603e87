package projection

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/reader"
)

const (
	defaultSnapshotEvery = 10 * time.Second

	// A log that is being restored looks damaged until all its files are in place. Reads are therefore repeated after
	// retryDelay, and an error stops the projection only if the log has not been readable for retryFor.
	retryDelay = 100 * time.Millisecond
	retryFor   = 5 * time.Second
)

// run follows the log until life ends or an error stops the projection. The end of work abandons a running update.
func (p *Projection[S]) run(life, work context.Context) {
	// This error remains if follow never returns.
	err := errors.New("projection: apply or an unmarshaler has called runtime.Goexit")
	defer func() {
		if err == nil && p.locked {
			err = errClosed // The state is incomplete, so Close must not save it.
		}
		if err != nil {
			p.fail(err)
		}
		p.show()
		close(p.done)
	}()
	err = p.follow(life, work)
	if work.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil
	}
}

// follow updates the state whenever the log may have changed, and saves it at intervals. It returns nil when life ends.
func (p *Projection[S]) follow(life, work context.Context) error {
	every := cmp.Or(p.opts.snapshotEvery, defaultSnapshotEvery)
	due := time.Now().Add(every)
	pause := shortage.Pause{Logger: p.opts.Logger, Log: p.loc.String(), Underway: true}
	var failingSince time.Time // when the current run of errors began, or zero
	missing := false
	for life.Err() == nil {
		err := p.update(work, &pause)
		_, stuck := errors.AsType[*RecordError](err)
		switch {
		case err == nil:
			pause.End()
			failingSince, missing = time.Time{}, false
		case stuck, work.Err() != nil:
			return err
		case shortage.Is(err):
			if pause.Wait(life, err) != nil {
				return nil
			}
			continue
		default:
			if _, absent := p.loc.Stat(); errors.Is(absent, fs.ErrNotExist) {
				if !missing {
					p.warn("the log is gone; waiting for it to be restored")
				}
				failingSince, missing = time.Time{}, true
			} else if failingSince.IsZero() {
				failingSince = time.Now()
			} else if time.Since(failingSince) > retryFor {
				return err
			}
			if err := p.closeLog(); err != nil {
				return err
			}
			select {
			case <-time.After(retryDelay):
				continue
			case <-life.Done():
			}
			if missing {
				return nil
			}
			return err
		}

		if began := time.Now(); every > 0 && !began.Before(due) {
			if err := p.save(work); shortage.FailedSync(err) {
				return err // A second sync could succeed although the kernel has dropped the data.
			} else if err != nil {
				p.warn("cannot save the snapshot, so the next start has more records to apply", "error", err)
			}
			wait := every
			if p.opts.snapshotEvery == 0 {
				wait = max(every, 10*time.Since(began))
			}
			due = time.Now().Add(wait)
		}
		limit := time.Second
		if every > 0 {
			limit = min(limit, time.Until(due))
		}
		if p.waiter.Wait(life, p.wake, limit, reader.Place{Log: p.log, Next: p.origin.at.Offset}) != nil {
			break // The only error is that life has ended.
		}
	}
	return nil
}

// update brings the state to the end of the log, and answers the calls of Wait that came before. After an error, the
// state is either unchanged, or stays locked until a later update has replaced it.
func (p *Projection[S]) update(ctx context.Context, pause *shortage.Pause) (err error) {
	p.mu.Lock()
	asked := p.asked
	p.mu.Unlock()

	target, err := p.target(ctx)
	if err != nil {
		return err
	}
	// The state is compared with the log after the target was read, and the target after the records were. A restore
	// at any moment therefore fails one of the comparisons.
	valid := !p.locked
	if valid {
		if valid, err = p.current(ctx); err != nil {
			return err
		}
	}
	if !valid {
		p.hide()
		// The open log may describe files that were replaced.
		if err := p.closeLog(); err != nil {
			return err
		}
		if target, err = p.target(ctx); err != nil {
			return err
		}
		stored, loadErr := p.file.load()
		if err := p.restore(ctx, stored, loadErr); err != nil {
			return err
		}
	}
	if target.Offset > p.origin.at.Offset {
		if err := p.advance(ctx, pause, target); err != nil {
			return err
		}
	}
	p.show()

	p.mu.Lock()
	defer p.mu.Unlock()
	p.answered, p.next = asked, p.origin.at.Offset
	p.notify()
	return nil
}

// target opens the log if necessary, and returns the position up to which its records can be applied.
func (p *Projection[S]) target(ctx context.Context) (position.Position, error) {
	if err := p.reopenLog(); err != nil {
		return position.Position{}, err
	}
	log := private.Of(p.log)
	end, err := log.WholeEnd(ctx)
	if err != nil {
		return position.Position{}, err
	}
	if end <= p.origin.at.Offset && !p.locked {
		// There is nothing to apply, unless records were lost at the end.
		return position.Position{Offset: end}, p.log.CheckEnd()
	}
	return log.PositionAt(ctx, end)
}

// current reports whether the log still has the history that led to the state, and the records after it. If records
// were erased since and the state cannot be rebuilt, it notes that and warns.
func (p *Projection[S]) current(ctx context.Context) (bool, error) {
	result, err := p.resume(ctx, p.origin.at)
	if err != nil || result.Diverged() || result.Verdict == position.Trimmed {
		return false, err
	}
	erasures, err := p.erasures.hash(p.log, p.origin.at.Offset)
	if err != nil || erasures == p.origin.erasures {
		return err == nil, err
	}
	if result.Now.Start == 0 {
		return false, nil
	}
	p.warnOfErased()
	p.viewing.Lock()
	defer p.viewing.Unlock()
	p.origin.at, p.origin.erasures, p.origin.holdsErased = result.At(), erasures, true
	return true, nil
}

// advance applies the records before target. It leaves the state locked.
func (p *Projection[S]) advance(ctx context.Context, pause *shortage.Pause, target position.Position) error {
	// The erasures are read before the records, so that one which comes in between counts as later. Those below the
	// state are hashed again, because the new hash must not cover one that the state has missed.
	erasures, err := p.erasures.hash(p.log, target.Offset)
	if err != nil {
		return err
	}
	known, err := p.erasures.hash(p.log, p.origin.at.Offset)
	if err != nil {
		return err
	} else if known != p.origin.erasures {
		erasures = "changed" // No hash equals this, so the next update handles the erasure.
	}
	p.hide()
	from := p.origin.at.Offset
	var stuck error
	err = pause.Retry(ctx, func() error {
		err := p.replay(ctx, p.log, p.state, &from, target.Offset)
		if _, ok := errors.AsType[*RecordError](err); ok {
			stuck = err // apply may have changed the state, so it is not repeated even if it reports a shortage.
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	err = pause.Retry(ctx, func() error { return private.Of(p.log).Confirm(ctx, target) })
	// A record of another history need not fit the state, so a restore also explains why apply has failed.
	if stuck != nil && !errors.Is(err, reader.ErrDiverged) {
		return stuck
	} else if err != nil {
		return err
	}
	first, _ := slices.BinarySearch(p.opts.Skip, p.origin.at.Offset)
	last, _ := slices.BinarySearch(p.opts.Skip, target.Offset)
	p.origin.skipped = append(p.origin.skipped, p.opts.Skip[first:last]...)
	p.origin.at, p.origin.erasures = target, erasures
	return nil
}

// hide makes View wait, because the state is about to be incomplete.
func (p *Projection[S]) hide() {
	if !p.locked {
		p.viewing.Lock()
		p.locked = true
	}
}

// show undoes hide.
func (p *Projection[S]) show() {
	if p.locked {
		p.locked = false
		p.viewing.Unlock()
	}
}

func (p *Projection[S]) reopenLog() (err error) {
	if p.log == nil {
		p.log, err = openLog(p.loc, p.opts.Logger)
	}
	return err
}

func (p *Projection[S]) closeLog() error {
	log := p.log
	if log == nil {
		return nil
	}
	p.log = nil
	return errors.Join(p.waiter.Close(), log.Close())
}
