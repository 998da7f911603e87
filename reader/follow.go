package reader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader/internal/filewatch"
)

// Follow yields the records from offset from and then waits for new ones. from may
// be [Earliest] or the offset of the next append. Each complete line is yielded once.
//
// The sequence ends with the cause of ctx, or with an error that matches [ErrClosed]
// when the log or its writer in this process is closed. It continues across rolls
// and index rebuilds. If the index is removed or truncated, Follow waits up to a
// minute for it to be rebuilt. It fails if the directory or its active segment is removed. If
// the partition is replaced, or loses or changes the last record that was yielded, the error
// matches [ErrDiverged].
//
// If a read fails for lack of disk space or file descriptors, Follow logs a warning, even without Options.Logger, and
// tries again until it succeeds. Only the first read fails for lack of descriptors. Follow likewise waits for a cluster,
// unless that has an Options.Timeout.
//
// If a plain file is rotated, Follow reads the old file to its last newline, then any
// files that were rotated after it, and then the new one. Each starts at offset 0. After
// a copy and truncation, it finishes the copy. The last four old files stay open, and a
// line that is appended to one is yielded with its offset in that file. A deleted file
// is closed once it has not grown for 30 seconds. Follow also restarts at offset 0 if the
// file is rewritten, and waits if it is removed. Options.Logger receives these events.
// Follow raises a [Notice] whenever records may have been missed.
func (l *Log) Follow(ctx context.Context, from uint64) iter.Seq2[Record, error] {
	return (*privateLog)(l).FollowOn(ctx, from, false)
}

// FollowOn is [Log.Follow]. If underway is set, it continues the work of an earlier follower, so even its first read
// waits for a free file descriptor.
func (l *privateLog) FollowOn(ctx context.Context, from uint64, underway bool) iter.Seq2[Record, error] {
	return (*Log)(l).follow(ctx, underway, l.source.newReader, func(r *Reader) error {
		r.startAt(from)
		return nil
	})
}

// FollowTail is like [Log.Follow] but starts with the last n records. Offsets may be
// unknown, as with [Log.Tail].
func (l *Log) FollowTail(ctx context.Context, n uint64) iter.Seq2[Record, error] {
	return l.follow(ctx, false, l.source.newReader, func(r *Reader) error {
		r.tail = &n
		return nil
	})
}

// FollowAt is like [Log.Follow] for a plain file, but starts with the line that holds
// the byte at position, or at the end of a shorter file. Records have [UnknownOffset].
func (l *Log) FollowAt(ctx context.Context, position int64) iter.Seq2[Record, error] {
	files, err := l.plainFile()
	if err != nil {
		return func(yield func(Record, error) bool) { yield(Record{}, err) }
	}
	newReader := func(p purpose) *Reader { return &files.newPlainCursor(p).Reader }
	return l.follow(ctx, false, newReader, func(reader *Reader) error {
		r := reader.cursor.(*plainCursor)
		_, size, err := r.openFile()
		if err != nil {
			return err
		}
		r.step, r.next = 0, UnknownOffset
		return r.seekFileEnd(min(position, size))
	})
}

// follow yields records and waits for more until ctx ends or the log is closed. newReader makes its Reader,
// and start moves that to the first record. underway makes even the first read wait for a free file descriptor.
func (l *Log) follow(ctx context.Context, underway bool, newReader func(purpose) *Reader, start func(*Reader) error) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		defer context.AfterFunc(l.life, func() { cancel(context.Cause(l.life)) })()
		if l.isView {
			defer context.AfterFunc(l.ctx, func() { cancel(context.Cause(l.ctx)) })()
		}
		f := &follower{log: l, r: newReader(forFollow)}
		f.r.startFollowing(ctx)
		read, release := f.read, f.r.recycle
		if r, ok := f.r.cursor.(*plainCursor); ok {
			f.file = &fileFollower{log: r.files, current: &generation{r: r}}
			read, release = f.file.read, f.file.close
		}
		defer func() {
			if err := f.waiter.Close(); err != nil {
				l.logger.Debug("cannot close the file watcher", "error", err)
			}
			release()
		}()
		if err := start(f.r); err != nil {
			yield(Record{}, err)
			return
		}
		pause := shortage.Pause{Logger: l.logger, Log: l.displayName(), Underway: underway}
		for ctx.Err() == nil {
			rec, err := read()
			switch err {
			case nil:
				pause.End()
				f.yielded++
				if block := l.opts.followedBlock; block != nil {
					*block = f.takeBlock()
				}
				if !yield(rec, nil) {
					return
				}
			case io.EOF:
				pause.End()
				err = f.wait(ctx)
			case errAgain: // A pause lasts until a read has succeeded.
			default:
				err = pause.Wait(ctx, err)
			}
			if err != nil && err != errAgain {
				yield(Record{}, err)
				return
			}
		}
		yield(Record{}, context.Cause(ctx))
	}
}

// startFollowing makes the reads of r end with ctx, and makes them retry if the records file is briefly missing or too
// short, as it is while an editor saves it.
func (r *Reader) startFollowing(ctx context.Context) {
	r.ctx = ctx
	r.retries = saveRetries
}

// rebuildWait is how long a follower waits for a missing index.
const rebuildWait = time.Minute

// follower is the state of one iteration of Follow. If the log is a plain file that another program
// writes, a [fileFollower] does the reading, and the follower only waits.
type follower struct {
	log     *Log
	r       *Reader
	file    *fileFollower // nil unless the log is such a file
	waiter  Waiter
	yielded uint64 // the number of records so far

	missed  time.Time // since when the index has been missing, or zero
	retried bool      // the last read failed, perhaps only because the index was being rebuilt
	begun   bool      // a read has succeeded, so the current offset was valid once
}

// read returns the next record. It returns io.EOF if the caller should wait, and errAgain if it should call again at once.
func (f *follower) read() (Record, error) {
	rec, err := f.r.Next()
	if err == nil || err == io.EOF {
		f.begun, f.retried, f.missed = true, false, time.Time{}
		return rec, err
	}
	withdrawn, failed := f.indexWithdrawn(err)
	if shortage.Is(failed) {
		return Record{}, failed // It is unknown whether err is damage, so nothing may be skipped.
	}
	if withdrawn {
		if !f.missed.IsZero() && time.Since(f.missed) > rebuildWait {
			return Record{}, fmt.Errorf("%s: %w", f.log.loc,
				mismatch("the index ends before offset %d and was not rebuilt within %v", f.r.next, rebuildWait))
		}
		return Record{}, io.EOF
	}
	if e, ok := errors.AsType[*segment.RangeError](err); ok && f.begun && e.Offset > e.Next {
		lost := position.Position{Offset: e.Offset}.Resume(position.State{Start: e.Start, Next: e.Next})
		err = fmt.Errorf("%w: %w", lost.Err(f.log.displayName()), err)
	}
	if err = f.r.skipOrFail(err); err == nil {
		err = errAgain
	}
	return Record{}, err
}

// takeBlock returns the record that was just read together with the rest of its block, and advances past them.
func (f *follower) takeBlock() Lines {
	r := f.r
	if f.file != nil {
		r = &f.file.reading.r.Reader
	}
	r.i--
	r.next -= r.step
	return r.takeBlock()
}

// indexWithdrawn reports whether err arose because the index was removed or truncated
// below the current offset. The records still exist, so the follower waits for a
// repair or the next writer to rebuild it. failed is the error of reading the log's bounds.
func (f *follower) indexWithdrawn(err error) (withdrawn bool, failed error) {
	l := f.log
	if !f.begun || l.live != nil {
		return false, nil
	}
	_, beyond := errors.AsType[*segment.RangeError](err)
	if !beyond && !errors.Is(err, segment.ErrIndexMismatch) || errors.Is(err, ErrTruncated) {
		return false, nil
	}
	start, next, failed := l.source.watermark()
	if failed != nil || f.r.next < start {
		return false, failed
	}
	if next > f.r.next {
		return beyond, nil // The record was out of range, but is available again.
	}
	if !l.hasUnindexed() {
		// No lines follow the end of the index. Either the records are lost too, and waiting is wrong because new ones
		// would reuse their offsets, or the index was rebuilt just now. Allow one more read to tell which.
		f.retried = !f.retried
		return f.retried, nil
	}
	if f.missed.IsZero() {
		f.missed = time.Now()
		l.notify(*notice.Newf(notice.IndexAwaited, l.path,
			"index ends before the current offset; waiting for it to be rebuilt (read %d, index %d)", f.r.next, next))
	}
	f.r.cursor.releaseSegment()
	return true, nil
}

// errAgain tells the loop of a follower to read again without waiting, unless its context is done.
var errAgain = errors.New("again")

// wait returns when there may be more to read.
func (f *follower) wait(ctx context.Context) error {
	l := f.log
	if l.live != nil {
		return l.live.Wait(ctx, f.r.next)
	}
	watched := f.waiter.watch(Place{Log: l}) == watchedPoll
	switch {
	case l.opts.pollGiven:
		watched = false
	case f.file != nil: // A write to a rotated file raises no event for the log's path.
		watched = watched && f.file.named && len(f.file.rotated) == 0
	default: // A backend may have no notifications, and no event ends the wait for an index that is not rebuilt.
		_, local := l.externalPartition()
		watched = watched && local && !f.retried && f.missed.IsZero()
	}
	err := f.waiter.rest(ctx, l.opts.Poll, watched, f.yielded)
	if f.file != nil {
		return err // After a rotation, f.r is back in its pool and may serve another reader.
	}
	if r, ok := f.r.cursor.(*partitionCursor); ok {
		s, ok := f.waiter.subs[l.source.watchTarget()].(*filewatch.Subscription)
		r.idle.onlyAppends = ok && s.OnlyIndexWrites() && watched && !f.waiter.timedOut
		r.idle.wokenAt = r.next
	}
	return err
}
