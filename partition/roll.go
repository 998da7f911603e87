package partition

import (
	"cmp"
	"errors"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/hooks"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/writer"
)

// ErrEmptySegment is returned by [Partition.Roll] when the active segment
// holds no record.
var ErrEmptySegment = writer.ErrEmpty

// ErrNoSegments is matched by the error from rolling or trimming a plain file, or
// from opening one with segment or retention limits.
var ErrNoSegments = writer.ErrNoSegments

// Roll seals the active segment and durably starts a new one. A sealed segment's
// files never change. If the active segment is empty, the error matches
// [ErrEmptySegment]. If the new segment cannot be created, Roll returns the error
// and appends continue in the current one.
func (p *Partition) Roll() error {
	if err := p.needWriter("roll", store.Segments); err != nil {
		return err
	}
	err := p.Writer().Roll()
	if errors.Is(err, ErrNoSegments) || errors.Is(err, ErrEmptySegment) {
		return &fs.PathError{Op: "roll", Path: p.place.Path, Err: err}
	}
	return err
}

// hasSegmentLimit reports whether a limit makes the log roll.
func (o *Options) hasSegmentLimit() bool {
	return o.SegmentRecords > 0 || o.SegmentBytes > 0 || o.SegmentAge > 0
}

// checkLimits rejects segment and retention limits for a plain file.
func (p *Partition) checkLimits() error {
	o := &p.opts
	if !p.place.Bare || !o.hasSegmentLimit() && !o.Retention.any() && !o.Compress {
		return nil
	}
	return &fs.PathError{Op: "open", Path: p.place.Path, Err: ErrNoSegments}
}

// owner returns the callbacks that the writer needs.
func (p *Partition) owner() hooks.Owner {
	o := hooks.Owner{Warn: p.warn, Relock: p.relock}
	if p.opts.Shared {
		o.Enter, o.Leave, o.Retire = p.lockShared, p.unlockShared, p.retire
	}
	if p.place.Bare {
		return o
	}
	o.Admit, o.Journal = p.admitAudit, p.openJournal
	if p.signing != nil {
		o.Storing, o.Stored = p.signing.markOpen, p.signing.add
	}
	o.Save, o.Next, o.PutOff, o.Rolled, o.Created = p.save, p.nextSegment, p.logDeferredRoll, p.retention.wake, p.meta.current().Created
	return o
}

// relock locks the file that has replaced the records file. A writer that waits for
// a plain file can hold that lock for a moment, until it fails to lock the index.
func (p *Partition) relock(records string) error {
	if err := p.locks.Unlock(records); err != nil {
		return err
	}
	for range 100 {
		if err := p.locks.Take(p.opts.FS, records); !errors.Is(err, ErrLocked) {
			return err
		}
		time.Sleep(time.Millisecond)
	}
	return p.locks.Take(p.opts.FS, records)
}

// warn logs an event that fails no call.
func (p *Partition) warn(message string) { p.opts.Logger.Warn(message, "log", p.place.Path) }

// save stores the durable watermark and, if known, the time of the active
// segment's first record.
func (p *Partition) save(position int64, created time.Time) error {
	return p.meta.change(func(m *segment.Meta) {
		m.Synced.Position = position
		if !created.IsZero() {
			m.Created = segment.Timestamp(created)
		}
	})
}

// nextSegment performs steps 1 to 4 of a roll, as package segment numbers them,
// and releases the old segment.
func (p *Partition) nextSegment(old *segment.Active, base uint64) (*segment.Active, error) {
	if err := p.signing.sign(); err != nil {
		return nil, err
	}
	// Remove the files of failed rolls. After a successful roll, recovery would not find
	// them, and readers would take them for the end of the old segment.
	for _, pair := range p.rollLeftovers {
		if err := segment.RemoveEmpty(p.opts.FS, pair); err != nil {
			return nil, err
		}
	}
	p.rollLeftovers = nil
	if err := p.checkNoOverlap(old.Base, base); err != nil {
		return nil, err
	}
	next, err := old.Next(base, &p.locks)
	if err == nil {
		// If it is unknown which segment partition.json names, neither may be appended to.
		if err = p.meta.roll(next.Base, p.readMeta); errors.Is(err, segment.ErrUncertain) {
			err = errors.Join(err, next.Close())
		} else if err != nil {
			err = errors.Join(err, next.Discard(&p.locks))
		}
	}
	if err != nil {
		p.rollLeftovers = append(p.rollLeftovers, p.store().Pair(base))
		return nil, err
	}
	if !p.opts.Shared {
		private.Of(p.log).Rolled(base)
	}
	// The old files are synced and sealed, so a failed close loses no record.
	if err := errors.Join(p.locks.Unlock(old.Records), old.Close()); err != nil {
		p.opts.Logger.Warn("the files of a sealed segment could not be closed", "log", p.place.Path, "base", old.Base, "error", err)
	}
	p.rollError = ""
	return next, nil
}

// errOverlappingFile reports a foreign file that is named like a segment.
var errOverlappingFile = errors.New("the file is named like a segment that overlaps the active segment; move it out of the directory")

// listedPerRoll is the average number of segments that a roll may list. A larger
// directory is listed only every few rolls, so that n rolls take O(n) time.
const listedPerRoll = 64

// checkNoOverlap makes sure that no file is named like a segment between the offsets
// from and next: readers would take the records from that file, and a trim would
// remove it. Empty files from another process's failed roll are removed. Any other
// file defers the roll.
func (p *Partition) checkNoOverlap(from, next uint64) error {
	if p.unlistedRolls > 0 {
		p.unlistedRolls--
		return nil
	}
	found, err := p.store().List()
	if err != nil {
		return err
	}
	after, _ := segment.FindBase(found, from+1)
	if after == len(found) {
		p.unlistedRolls = len(found) / listedPerRoll
	}
	end, _ := segment.FindBase(found, next)
	for _, f := range found[after:end] {
		if p.opts.Shared {
			if err := segment.RemoveEmpty(p.opts.FS, f.Pair); err != nil {
				return err
			}
		}
		for _, name := range []string{f.Records, f.Index} {
			if _, err := p.opts.FS.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
				return cmp.Or[error](err, &fs.PathError{Op: "roll", Path: name, Err: errOverlappingFile})
			}
		}
	}
	return nil
}

// logDeferredRoll logs why a roll failed, once for each reason.
func (p *Partition) logDeferredRoll(err error) {
	if p.rollError == err.Error() {
		return
	}
	p.rollError = err.Error()
	p.opts.Logger.Warn("cannot create the next segment; appends continue in the current one", "log", p.place.Path, "error", err)
}
