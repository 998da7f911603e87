package partition

import (
	"cmp"
	"errors"
	"io/fs"
	"time"

	"example.com/jlq/internal/segment"
	"example.com/jlq/writer"
)

// ErrEmptySegment is returned by [Partition.Roll] when the active segment
// holds no record.
var ErrEmptySegment = writer.ErrEmpty

// ErrNoSegments is matched by the errors of a bare file that is to be rolled,
// or opened with limits of segments.
var ErrNoSegments = writer.ErrNoSegments

// Roll seals the active segment and begins the next, durably: from then on
// its files do not change any more. Where it is empty, the error is
// [ErrEmptySegment]. Where the files of the next one cannot be made, the error
// says why, and appends go on in the old one.
func (p *Partition) Roll() error {
	if p.write == nil {
		return ErrReadOnly
	}
	err := p.write.Roll()
	if errors.Is(err, ErrNoSegments) || errors.Is(err, ErrEmptySegment) {
		return &fs.PathError{Op: "roll", Path: p.place.Path, Err: err}
	}
	return err
}

// rollsAlone reports whether a limit makes the log roll.
func (o *Options) rollsAlone() bool {
	return o.SegmentRecords > 0 || o.SegmentBytes > 0 || o.SegmentAge > 0
}

// refuseLimits: a bare file has one segment for good.
func (p *Partition) refuseLimits() error {
	o := &p.opts
	if !p.place.Bare || !o.rollsAlone() && !o.Retention.any() {
		return nil
	}
	return &fs.PathError{Op: "open", Path: p.place.Path, Err: ErrNoSegments}
}

// owner is what the writer asks of the partition.
func (p *Partition) owner() writer.Owner {
	o := writer.Owner{Warn: p.warn, Relock: p.relock}
	if p.opts.Shared {
		o.Enter, o.Leave, o.Retire = p.enter, p.leave, p.retire
	}
	if p.place.Bare {
		return o
	}
	o.Save, o.Next, o.PutOff, o.Rolled, o.Created = p.save, p.nextSegment, p.rollPutOff, p.retain.wake, p.meta.now().Created
	return o
}

// relock locks the file that has replaced the records file. A writer that waits for
// a bare file can hold that lock for a moment, until it fails to lock the index.
func (p *Partition) relock(records string) error {
	if err := p.locks.GiveUp(records); err != nil {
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

// save makes it durable how far the active segment is synced, and since when
// it holds records, where that is known.
func (p *Partition) save(position int64, created time.Time) error {
	return p.meta.change(func(m *segment.Meta) {
		m.Synced.Position = position
		if !created.IsZero() {
			m.Created = segment.Timestamp(created)
		}
	})
}

// nextSegment does the steps of a roll that package internal/segment numbers 1
// to 4, and then lets go of the old segment.
func (p *Partition) nextSegment(old *segment.Active, base uint64) (*segment.Active, error) {
	if err := p.removeLeftovers(); err != nil {
		return nil, err
	}
	if err := p.clearWithin(old.Base, base); err != nil {
		return nil, err
	}
	next, err := old.Next(base, &p.locks)
	if err == nil {
		err = p.promiseNext(next)
	}
	if err != nil {
		p.halfMade = append(p.halfMade, segment.PairAt(p.place.Path, base))
		return nil, err
	}
	if !p.opts.Shared {
		p.log.Rolled(base)
	}
	// The old files are synced and nothing is written to them any more, so that
	// they cannot be closed costs no record.
	if err := errors.Join(p.locks.GiveUp(old.Records), old.Close()); err != nil {
		p.opts.Logger.Warn("the files of a sealed segment could not be closed", "log", p.place.Path, "base", old.Base, "error", err)
	}
	p.putOff = ""
	return next, nil
}

// removeLeftovers removes what rolls that were put off could not. Behind the
// next segment nobody would look for it again, and readers would take it for
// the end of the old one.
func (p *Partition) removeLeftovers() error {
	for _, pair := range p.halfMade {
		if err := segment.RemoveEmpty(p.opts.FS, pair); err != nil {
			return err
		}
	}
	p.halfMade = nil
	return nil
}

// errWithin is about a file of another program that has a segment's name.
var errWithin = errors.New("the name is that of a segment within the one that is to be sealed; move the file away")

// listedPerRoll is the average number of segments that a roll may list. A larger
// directory is listed only every few rolls, so that n rolls take O(n) time.
const listedPerRoll = 64

// clearWithin makes sure that no file is named like a segment between the offsets
// from and next: readers would take the records from that file, and a trim would
// remove it. Empty files from another process's failed roll are removed. Any other
// file defers the roll.
func (p *Partition) clearWithin(from, next uint64) error {
	if p.unlistedRolls > 0 {
		p.unlistedRolls--
		return nil
	}
	found, err := p.place.Files(p.opts.FS)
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
				return cmp.Or[error](err, &fs.PathError{Op: "roll", Path: name, Err: errWithin})
			}
		}
	}
	return nil
}

// promiseNext makes partition.json durable that names the next segment. Where
// that failed and the old one stands, the segment is taken back. Where it
// cannot be known which one stands, nobody may append to either.
func (p *Partition) promiseNext(next *segment.Active) error {
	err := p.meta.roll(next.Base, p.readMeta)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, segment.ErrUncertain):
		return errors.Join(err, next.Close())
	}
	return errors.Join(err, next.Discard(&p.locks))
}

// rollPutOff tells why a roll did not come about, once for each reason.
func (p *Partition) rollPutOff(err error) {
	if p.putOff == err.Error() {
		return
	}
	p.putOff = err.Error()
	p.opts.Logger.Warn("the next segment could not be made; appends go on in the old one", "log", p.place.Path, "error", err)
}
