package partition

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/writer"
)

// ErrEmptySegment is returned by [Partition.Roll] when the active segment
// holds no record.
var ErrEmptySegment = writer.ErrEmpty

// ErrNoSegments is matched by the error from rolling or trimming a plain file, or
// from opening one with segment or retention limits.
var ErrNoSegments = writer.ErrNoSegments

// Roll seals the active segment and durably starts a new one. A sealed segment gets
// no more records. If the active segment is empty, the error matches
// [ErrEmptySegment]. If the new segment cannot be created, Roll returns the error
// and appends continue in the current one.
func (p *Partition) Roll() error {
	if err := p.needWriter("roll", store.Segments); err != nil {
		return err
	}
	err := p.Writer().Roll()
	if errors.Is(err, ErrNoSegments) || errors.Is(err, ErrEmptySegment) {
		return &fs.PathError{Op: "roll", Path: p.local.Path, Err: err}
	}
	return err
}

// nextSegment durably creates the segment that starts at offset base, names it in partition.json,
// and closes and unlocks old. The writer has already synced old. In an audit log, the records of
// old are signed first. After an error, old is still the active segment, unless the error matches
// [segment.ErrUncertain].
//
// The writer calls nextSegment for every roll, both for [Partition.Roll] and when a segment reaches a limit.
func (o *fileOwner) nextSegment(old *segment.Active, base uint64) (*segment.Active, error) {
	if err := o.postponed.run(); err != nil {
		return nil, err
	}
	if err := o.audit.signing.sign(); err != nil {
		return nil, err
	}
	// Remove the files of earlier, failed rolls. Once this roll has succeeded, recovery would no
	// longer look at them, and readers would take them for the end of the old segment.
	for _, pair := range o.rollLeftovers {
		if err := segment.RemoveEmpty(o.opts.FS, pair); err != nil {
			return nil, err
		}
	}
	o.rollLeftovers = nil
	if err := o.checkNoOverlap(old.Base, base); err != nil {
		return nil, err
	}
	next, err := old.Next(base, &o.locks)
	if err == nil {
		err = o.meta.roll(next.Base, o.readMeta)
		// If it is unknown which segment partition.json names, neither may be appended to.
		if errors.Is(err, segment.ErrUncertain) {
			err = errors.Join(err, next.Close())
		} else if err != nil {
			err = errors.Join(err, next.Discard(&o.locks))
		}
	}
	if err != nil {
		o.rollLeftovers = append(o.rollLeftovers, o.segments().Pair(base))
		return nil, err
	}
	if !o.opts.Shared {
		private.Of(o.log).Rolled(base)
	}
	// The old files are synced and sealed, so a failed close loses no record.
	if err := errors.Join(o.locks.Unlock(old.Records), old.Close()); err != nil {
		o.opts.Logger.Warn("the files of a sealed segment could not be closed", "log", o.local.Path, "base", old.Base, "error", err)
	}
	o.rollError = ""
	return next, nil
}

// errOverlappingFile reports a file that is not part of the log, but is named like a segment.
var errOverlappingFile = errors.New("the file is named like a segment that overlaps the active segment; move it out of the directory")

// listedPerRoll limits the cost of checking, at a roll, that no stray file is named like a segment that overlaps the
// active one. The check lists the directory. If that has more segments than this, some rolls skip the check, so that n
// rolls take O(n) time.
const listedPerRoll = 64

// checkNoOverlap makes sure that no file is named like a segment between the offsets
// from and next: readers would take the records from that file, and a trim would
// remove it. Empty files from another process's failed roll are removed. Any other
// file defers the roll.
func (o *fileOwner) checkNoOverlap(from, next uint64) error {
	if o.unlistedRolls > 0 {
		o.unlistedRolls--
		return nil
	}
	found, err := o.segments().List()
	if err != nil {
		return err
	}
	after, _ := segment.FindBase(found, from+1)
	if after == len(found) {
		o.unlistedRolls = len(found) / listedPerRoll
	}
	end, _ := segment.FindBase(found, next)
	for _, f := range found[after:end] {
		if o.opts.Shared {
			if err := segment.RemoveEmpty(o.opts.FS, f.Pair); err != nil {
				return err
			}
		}
		for _, name := range []string{f.Records, f.Index} {
			_, err := o.opts.FS.Lstat(name)
			if err == nil {
				return &fs.PathError{Op: "roll", Path: name, Err: errOverlappingFile}
			}
			if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// logDeferredRoll logs why a roll failed, once for each reason.
func (o *fileOwner) logDeferredRoll(err error) {
	if o.rollError == err.Error() {
		return
	}
	o.rollError = err.Error()
	o.opts.Logger.Warn("cannot create the next segment; appends continue in the current one", "log", o.local.Path, "error", err)
}

// hasSegmentLimit reports whether segments are limited in records, bytes or age, so that the log rolls by itself.
func (o *Options) hasSegmentLimit() bool {
	return o.SegmentRecords > 0 || o.SegmentBytes > 0 || o.SegmentAge > 0
}

// deriveSegmentLimits adds the segment limits that the retention limits need.
func (o *Options) deriveSegmentLimits() {
	o.SegmentBytes, o.SegmentRecords, o.SegmentAge = o.limits().SegmentLimits()
}

// limits returns the segment limits and the retention limits of o.
func (o *Options) limits() settings.Values {
	v := o.Retention.values()
	v.SegmentBytes, v.SegmentRecords, v.SegmentAge = o.SegmentBytes, o.SegmentRecords, o.SegmentAge
	return v
}

// activeSince returns when the active segment was started, or zero if that is unknown. Until the first roll,
// partition.json may lack that time. The segment is then as old as the log's ID. A wrong time can only move a roll,
// because retention counts from the last append.
func (t *target) activeSince(meta segment.Meta) time.Time {
	if meta.Created.IsZero() {
		if id, err := t.opts.FS.Stat(filepath.Join(t.local.Path, filename.ID)); err == nil {
			return id.ModTime
		}
	}
	return meta.Created
}
