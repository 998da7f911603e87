package reader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
)

// ID returns the ID of the log that is at the path now. A plain file has none.
func (l *privateLog) ID(ctx context.Context) (position.ID, error) { return l.source.id(ctx) }

// Resume finds what has become of a saved position. An error means that the log could not be
// examined. The position at an offset is the result's At for a position with only that offset.
func (l *privateLog) Resume(ctx context.Context, saved position.Position) (position.Result, error) {
	var now position.State
	var err error
	if now.Log, err = l.ID(ctx); err != nil {
		return position.Result{}, err
	}
	now.Start, now.Next, err = l.source.bounds(ctx)
	if err != nil && (!isMissingSegment(err) || saved.Offset > now.Next) { // otherwise the read reports the segment
		return position.Result{}, err
	}
	if now.Start < saved.Offset && saved.Offset <= now.Next {
		if now.Check, err = l.CheckBefore(saved.Offset); err != nil {
			return position.Result{}, err
		}
	}
	return saved.Resume(now), nil
}

// CheckBefore returns the [position.Check] of the record before an offset, as the files at the
// path hold it now. It returns "" if that record is absent or damaged, or if a repair has blanked it.
func (l *privateLog) CheckBefore(offset uint64) (string, error) {
	if offset == 0 {
		return "", nil
	}
	if segments, ok := (*Log)(l).external(); ok {
		if s, _ := segments.layout.Load().find(offset - 1); s != nil {
			if seg, err := segments.acquireFresh(s); err == nil { // the read repeats any error
				seg.release()
			}
		}
	}
	r := (*Log)(l).borrow()
	defer r.recycle()
	r.onMismatch = MismatchIgnore // the rest of the block does not matter
	err := r.loadOne(offset - 1)
	_, absent := errors.AsType[*segment.RangeError](err)
	_, damaged := errors.AsType[*segment.CorruptError](err)
	switch {
	case absent, damaged, isMissingSegment(err), errors.Is(err, segment.ErrIndexMismatch), errors.Is(err, jsonl.ErrTooLarge):
		return "", nil
	case err != nil:
		return "", err
	case !l.Place().Bare && len(bytes.TrimLeft(r.block.data(0), " ")) == 0:
		return "", nil
	}
	return position.Check(r.block.data(0)), nil
}

func (l *fileSource) id(context.Context) (position.ID, error) {
	if l.bare {
		return "", nil
	}
	id, err := position.ReadID(l.opts.FS, l.path)
	if errors.Is(err, fs.ErrPermission) { // access may have been granted for each file, before this one existed
		return "", nil
	}
	return id, err
}

func (l *backendSource) id(ctx context.Context) (position.ID, error) {
	state, err := l.log.State(ctx)
	if err != nil {
		return "", cmp.Or(context.Cause(ctx), l.loc.Error("read", err))
	}
	return cmp.Or(state.LogID, position.ProvisionalID(state.ID)), nil
}
