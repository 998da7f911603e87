package partition

import (
	"errors"
	"io/fs"
	"math"

	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// target is the log that an operation works on, with the options of that operation. It holds no
// open file or lock, and does not change once the log is open. The parts of a [Partition] share
// one, and operations such as [Repair] use one without opening the log.
type target struct {
	opts  Options
	loc   store.Location
	local segment.LocalLog // the log's path as the caller gave it, and whether it is a plain file
}

// locate returns the target for an existing local log.
func locate(loc store.Location, opts Options) (*target, error) {
	t := &target{opts: opts, loc: loc}
	if err := t.loc.Need("open", store.Segments); err != nil {
		return nil, err
	}
	found, err := segment.Locate(t.loc.FS(), t.loc.Path())
	if err != nil {
		return nil, err
	}
	t.local = found
	return t, nil
}

// segments returns access to the segment files of a local log.
func (t *target) segments() segment.Set {
	return t.local.Segments(t.opts.FS)
}

// warn logs a problem that does not make any call fail.
func (t *target) warn(message string) { t.opts.Logger.Warn(message, "log", t.local.Path) }

// readMeta returns the content of partition.json, or nil if that file does not exist.
func (t *target) readMeta() (*segment.Meta, error) {
	meta, ok, err := segment.ReadMeta(t.opts.FS, t.local.Path)
	if err != nil || !ok {
		return nil, err
	}
	return &meta, nil
}

// missingSegment returns the error for a segment whose files were moved or lost.
func (t *target) missingSegment(base uint64) error {
	return &SegmentAwayError{Path: t.segments().Pair(base).Records, Base: base}
}

// lineLimit returns the size in bytes of the longest record that a writer with t.opts can store. If
// meta is not nil, it also allows for the earlier writer that meta describes.
func (t *target) lineLimit(meta *segment.Meta) int {
	batch := t.opts.writer().BatchBytes()
	if meta != nil {
		batch = max(batch, meta.Batch)
	}
	return int(min(batch-1, math.MaxInt))
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
