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

// Follow returns the records from offset from on and then those that are
// appended, as they come. from may be the high watermark. Only whole lines are
// records, each once.
//
// The sequence ends when ctx does, with its cause, or when the log or its
// writer in this process is closed, with an error that matches [ErrClosed]. It
// survives a roll and a rebuilt index, and waits for an index that is removed or
// cut; Options.Logger is told. A bare file that is replaced is followed
// to its last newline and then from the beginning of the new one; one that is
// cut or rewritten, from its beginning: offsets begin at 0 again, and
// Options.Logger is told. One that is gone is waited for.
func (l *Log) Follow(ctx context.Context, from uint64) iter.Seq2[Record, error] {
	return l.follow(ctx, func(r *Reader) { r.startAt(from) })
}

// FollowTail returns the last n records and then those that are appended, as
// [Log.Follow] does. Offsets are those of [Log.Tail].
func (l *Log) FollowTail(ctx context.Context, n uint64) iter.Seq2[Record, error] {
	return l.follow(ctx, func(r *Reader) { r.tail = &n })
}

func (l *Log) follow(ctx context.Context, start func(*Reader)) iter.Seq2[Record, error] {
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
		f.r.whole, f.r.ctx, f.r.retries = true, ctx, saveRetries
		start(f.r)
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

// read returns the next record that is there, or io.EOF.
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
	f.log.log.Warn("file was cut short or rewritten; following it from its beginning",
		"path", f.log.place.Path, "reason", err)
	f.again = true
	return Record{}, errAgain
}

// withdrawn reports whether err comes from a partition that ends before the
// place that was reached, or did a moment ago: somebody removed, emptied or cut
// the index. The records are still there, so it will be back, made again by hand
// or by the next writer, and is waited for.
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
		return beyond // it was missing a moment ago, and is back
	}
	if !f.missed {
		l.log.Warn("the index ends before what was read; waiting for it",
			"path", l.place.Path, "read", f.r.next, "index", next)
	}
	f.missed = true
	f.r.leaveSource()
	return true
}

// errAgain: read is to be called again, unless the context has ended.
var errAgain = errors.New("again")

// rewritten reports whether err comes from a bare file that another program
// wrote anew: what was read last is no longer there, or the index, of which a
// part was still to be read, no longer fits.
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

// restart begins at offset 0 of what the name denotes now, or returns io.EOF
// where that is nothing. The file is opened again even where it is the same
// one, because its index has to be judged again.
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

// compareName looks whether the name of a bare file denotes another one. Who
// has the old one open may still be writing to it, so it is read for one more
// interval.
func (f *follower) compareName() error {
	src := f.r.lease.src
	info, err := f.log.store.Stat(f.log.store.Pair(0))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if !f.missed {
			f.log.log.Info("file is gone; waiting for it", "path", f.log.place.Path)
		}
		f.missed = true
		return nil
	case err != nil || src == nil:
		return err
	}
	f.missed = false
	if info.Same(src.RecInfo) {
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
	var unfinished int64 // bytes after the last newline of the old file
	if size, err := src.size(); err == nil && f.r.byLine {
		unfinished = max(0, size-f.r.line.pos)
	}
	f.log.log.Info("file was replaced; following the new one from its beginning",
		"path", f.log.place.Path, "unfinished", unfinished)
	f.again = true
	return nil
}
