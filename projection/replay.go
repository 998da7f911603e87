package projection

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"runtime/debug"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// At returns the state that apply computes from the records before the offset end, even if that is inside an atomic
// batch. It uses no snapshot, takes no lock and changes no file, so it can run beside a [Projection].
//
// The error is a [*TrimmedError] if the log does not start at offset 0, a *partition.RangeError if end is beyond the end
// of the log, and a [*RecordError] if a record cannot be applied.
func At[S, E any](ctx context.Context, path string, end uint64, apply func(state *S, offset uint64, event E) error) (*S, error) {
	if apply == nil {
		return nil, fmt.Errorf("projection: %w: At needs an apply function", fs.ErrInvalid)
	}
	log, err := openLog(store.Resolve(vfs.Anchor(nil, path), path), nil)
	if err != nil {
		return nil, err
	}
	state, err := stateAt(ctx, log, end, apply)
	if err := errors.Join(err, log.Close()); err != nil {
		return nil, err
	}
	return state, nil
}

func stateAt[S, E any](ctx context.Context, log *reader.Log, end uint64, apply func(*S, uint64, E) error) (*S, error) {
	name := private.Of(log).Location().String()
	start, next, err := log.Bounds(ctx)
	switch {
	case err != nil:
		return nil, err
	case end > next:
		return nil, fmt.Errorf("%s: %w", name, &segment.RangeError{Offset: end, Start: start, Next: next})
	case start > 0 && end > 0:
		return nil, &TrimmedError{Log: name, Start: start, reason: "At uses no snapshot"}
	}
	target, err := private.Of(log).PositionAt(ctx, end)
	if err != nil {
		return nil, err
	}
	state, from := new(S), uint64(0)
	if err := replay(ctx, log, state, apply, &from, end, nil); err != nil {
		return nil, err
	}
	// After a restore during the replay, the state would mix two histories.
	return state, private.Of(log).Confirm(ctx, target)
}

// openLog opens the partition at loc for reading.
func openLog(loc store.Location, logger *slog.Logger) (*reader.Log, error) {
	opts := &reader.Options{Logger: logger}
	if loc.Can(store.Segments) {
		opts.FS = loc.FS()
	}
	log, err := reader.Open(loc.Path(), opts)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; if the path is right, create the log with partition.Open first", err)
	} else if err != nil {
		return nil, err
	}
	if private.Of(log).Local().Plain {
		// A plain file has no ID, and another program may rotate it.
		err := fmt.Errorf("%w: a projection needs a partition; copy this plain file to one with 'jlq append'", fs.ErrInvalid)
		return nil, errors.Join(loc.Error("open", err), log.Close())
	}
	return log, nil
}

// replay applies the records [*from, to) to state, except the erased ones and those in skip, which is sorted. It advances
// *from, so that the caller can continue after an error of reading. After a [*RecordError], state is unusable.
func replay[S, E any](ctx context.Context, log *reader.Log, state *S, apply func(*S, uint64, E) error, from *uint64, to uint64, skip []uint64) (err error) {
	if *from >= to {
		return nil
	}
	name := private.Of(log).Location().String()
	erasures, err := private.Of(log).Erasures()
	if err != nil {
		return err
	}
	defer func() {
		v := recover()
		if v == nil {
			return
		}
		// If an unmarshaler has panicked, its record is the first one from *from on that was not omitted.
		offset := *from
		for erasures.Erased(offset) {
			offset++
		}
		cause, ok := v.(error)
		if !ok {
			cause = fmt.Errorf("%v", v)
		}
		if slices.Contains(skip, offset) {
			*from = offset + 1
			err = replay(ctx, log, state, apply, from, to, skip)
		} else if offset < to {
			err = &RecordError{Log: name, Offset: offset, Err: fmt.Errorf("panic: %w\n\n%s", cause, debug.Stack())}
		} else {
			*from = to
		}
	}()
	for rec, err := range reader.Values[E](log.View(ctx, reader.ViewOptions{}), *from) {
		if rec.Offset == reader.UnknownOffset {
			if gap, ok := errors.AsType[*segment.RangeError](err); ok && gap.Gone() > 0 {
				return &TrimmedError{Log: name, From: gap.Offset, Start: gap.Start, reason: "they are not applied yet"}
			}
			return err
		}
		if rec.Offset >= to {
			break
		}
		*from = rec.Offset
		if _, skipped := slices.BinarySearch(skip, rec.Offset); !skipped {
			if err == nil {
				err = apply(state, rec.Offset, rec.Value)
			} else {
				err = errors.Unwrap(err) // Values has added the log and the offset.
			}
			if err != nil {
				return &RecordError{Log: name, Offset: rec.Offset, Err: err}
			}
		}
		*from = rec.Offset + 1
		if *from == to {
			break
		}
	}
	*from = to
	return nil
}
