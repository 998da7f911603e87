package reader

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"time"

	"example.com/jlq/internal/segment"
)

// Follow yields the records from offset from and then waits for new ones. from may
// be [Earliest] or the high watermark. Each complete line is yielded once.
//
// The sequence ends with the cause of ctx, or with an error that matches [ErrClosed]
// when the log or its writer in this process is closed. It continues across rolls
// and index rebuilds. If the index is removed or truncated, Follow waits for it to
// be rebuilt.
//
// If a plain file is replaced, Follow reads the old file to its last newline and
// then starts the new one at offset 0. It also restarts at offset 0 if the file is
// truncated or rewritten, and waits if the file is removed. These events are
// reported to Options.Logger.
func (l *Log) Follow(ctx context.Context, from uint64) iter.Seq2[Record, error] {
	return l.follow(ctx, func(r *Reader) error { r.startAt(from); return nil })
}

// FollowTail is like [Log.Follow] but starts with the last n records. Offsets may be
// unknown, as with [Log.Tail].
func (l *Log) FollowTail(ctx context.Context, n uint64) iter.Seq2[Record, error] {
	return l.follow(ctx, func(r *Reader) error { r.tail = &n; return nil })
}

// FollowAt is like [Log.Follow] for a plain file, but starts with the line that holds
// the byte at position, or at the end of a shorter file. Records have [UnknownOffset].
func (l *Log) FollowAt(ctx context.Context, position int64) iter.Seq2[Record, error] {
	return l.follow(ctx, func(r *Reader) error {
		src, size, err := l.bareEnd()
		if err != nil {
			return err
		}
		r.hold(src, UnknownOffset)
		r.step, r.next = 0, UnknownOffset
		return r.standAtEnd(min(position, size))
	})
}

func (l *Log) follow(ctx context.Context, start func(*Reader) error) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		defer context.AfterFunc(l.life, func() { cancel(context.Cause(l.life)) })()
		if l.isView {
			defer context.AfterFunc(l.ctx, func() { cancel(context.Cause(l.ctx)) })()
		}
		f := &follower{log: l, r: l.borrow()}
		defer func() {
			if err := f.waiter.Close(); err != nil {
				l.log.Debug("cannot close the file watcher", "error", err)
			}
			f.r.giveBack()
		}()
		f.r.whole, f.r.following, f.r.ctx, f.r.retries = true, true, ctx, saveRetries
		if err := start(f.r); err != nil {
			yield(Record{}, err)
			return
		}
		for ctx.Err() == nil {
			rec, err := f.read()
			if err == nil && !yield(rec, nil) {
				return
			}
			if err == io.EOF {
				err = f.wait(ctx)
			}
			if err != nil && err != errAgain {
				yield(Record{}, err)
				return
			}
		}
		yield(Record{}, context.Cause(ctx))
	}
}

// follower is the state of one iteration of Follow.
type follower struct {
	log    *Log
	r      *Reader
	waiter Waiter

	again   bool      // restart at offset 0 as soon as the file can be opened
	leaving time.Time // when to switch to the file that replaced the open one
	missed  bool      // the missing file or index has been logged
	begun   bool      // the current offset has been valid before
}

// read returns the next available record, or io.EOF.
func (f *follower) read() (Record, error) {
	if f.again {
		if err := f.restart(); err != nil {
			return Record{}, err
		}
	}
	rec, err := f.r.Next()
	if err == nil || err == io.EOF {
		f.begun = true
		f.missed = f.missed && err != nil
		return rec, err
	}
	if f.withdrawn(err) {
		return Record{}, io.EOF
	}
	if !f.rewritten(err) {
		if err = f.r.passOver(err); err == nil {
			err = errAgain
		}
		return Record{}, err
	}
	if e, ok := errors.AsType[*segment.CorruptError](err); ok {
		err = e.Err // the message has the path already
	}
	f.log.log.Warn("file was truncated or rewritten; following it from the beginning",
		"path", f.log.place.Path, "reason", err)
	f.again = true
	return Record{}, errAgain
}

// withdrawn reports whether err arose because the index was removed or truncated
// below the current offset. The records still exist, so the follower waits for a
// repair or the next writer to rebuild it.
func (f *follower) withdrawn(err error) bool {
	l := f.log
	if !f.begun || l.place.Bare || l.live != nil {
		return false
	}
	_, beyond := errors.AsType[*segment.RangeError](err)
	if !beyond && !errors.Is(err, segment.ErrIndexMismatch) {
		return false
	}
	start, next, failed := l.watermark()
	if failed != nil || f.r.next < start {
		return false
	}
	if next > f.r.next {
		return beyond // the record was out of range but is available again
	}
	if !f.missed {
		l.log.Warn("index ends before the current offset; waiting for it to be rebuilt",
			"path", l.place.Path, "read", f.r.next, "index", next)
	}
	f.missed = true
	f.r.leaveSource()
	return true
}

// errAgain asks the caller to call read again unless the context is done.
var errAgain = errors.New("again")

// rewritten reports whether err arose because another program rewrote a plain file.
func (f *follower) rewritten(err error) bool {
	if f.log.indexed() || f.r.lease.src == nil {
		return false
	}
	if errors.Is(err, ErrChanged) {
		return true
	}
	if !errors.Is(err, segment.ErrIndexMismatch) {
		return false
	}
	src, err := f.log.openSource(f.r.lease.src.slot)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	defer src.Close()
	return !src.believed || !src.RecInfo.Same(f.r.lease.src.RecInfo)
}

// restart reopens the path and starts at offset 0. It returns io.EOF if the file is
// missing. Even the same file is reopened, because its index must be validated again.
func (f *follower) restart() error {
	s := f.log.layout.Load().last()
	src, err := f.log.openSource(s)
	if errors.Is(err, fs.ErrNotExist) {
		return io.EOF
	}
	if err != nil {
		return err
	}
	if err := openFiles.add(f.log.shared, src); err != nil {
		return err
	}
	f.log.stats.restarts.Add(1)
	if err := f.r.Seek(0); err != nil {
		src.release()
		return err
	}
	f.r.hold(src, UnknownOffset)
	f.again, f.leaving = false, time.Time{}
	return nil
}

// wait returns when there may be more to read.
func (f *follower) wait(ctx context.Context) error {
	l := f.log
	if l.live != nil {
		return l.live.Wait(ctx, f.r.next)
	}
	if l.place.Bare && !f.again {
		if err := f.compareName(); err != nil || f.again {
			return err
		}
	}
	f.waiter.watch(Place{Log: l})
	return f.waiter.sleep(ctx, nil, l.opts.Poll)
}

// compareName checks whether a plain file was replaced. A program may still be
// writing to the old file, so it is read until one poll interval after the new file
// has data.
func (f *follower) compareName() error {
	src := f.r.lease.src
	info, err := f.log.store.Stat(f.log.store.Pair(0))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if !f.missed {
			f.log.log.Info("file was removed; waiting for it to reappear", "path", f.log.place.Path)
		}
		f.missed = true
		return nil
	case err != nil || src == nil:
		return err
	}
	f.missed = false
	if info.Same(src.RecInfo) || info.Size == 0 {
		f.leaving = time.Time{}
		return nil
	}
	now := time.Now()
	if f.leaving.IsZero() {
		f.leaving = now.Add(f.log.opts.Poll)
		return nil
	}
	if now.Before(f.leaving) {
		return nil
	}
	attrs := []any{"path", f.log.place.Path}
	if size, err := src.size(); err == nil && f.r.byLine && size > f.r.line.pos {
		attrs = append(attrs, "unfinished", size-f.r.line.pos) // bytes after the last newline of the old file
	}
	f.log.log.Info("file was replaced; following the new file from the beginning", attrs...)
	f.again = true
	return nil
}
