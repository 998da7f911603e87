package reader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"runtime"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/pace"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader/internal/filewatch"
	"example.com/jlq/reader/internal/remote"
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
	return (*Log)(l).follow(ctx, underway, l.source.newReader, nil, func(r *Reader) error {
		r.startAt(from)
		return nil
	})
}

// FollowTail is like [Log.Follow] but starts with the last n records. Offsets may be
// unknown, as with [Log.Tail].
func (l *Log) FollowTail(ctx context.Context, n uint64) iter.Seq2[Record, error] {
	return l.follow(ctx, false, l.source.newReader, nil, func(r *Reader) error {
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
	return l.follow(ctx, false, newReader, nil, func(reader *Reader) error {
		r := reader.cursor.(*plainCursor)
		_, size, err := r.openFile()
		if err != nil {
			return err
		}
		r.step, r.next = 0, UnknownOffset
		return r.seekFileEnd(min(position, size))
	})
}

// FollowInBlocks makes the follower of l, a new result of [Log.View], yield only the first record of each block that it
// loads. Before that, it sets *block to all the lines of the block. l must have one follower at a time.
func (l *privateLog) FollowInBlocks(block *Lines) { l.opts.followedBlock = block }

// follow yields records and waits for more until ctx ends or the log is closed. newReader makes its Reader,
// and start moves that to the first record. underway makes even the first read wait for a free file descriptor.
// file is the follower of that Reader if it has already opened its plain file, and otherwise nil.
func (l *Log) follow(ctx context.Context, underway bool, newReader func(purpose) *Reader, file *fileFollower, start func(*Reader) error) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		defer context.AfterFunc(l.life, func() { cancel(context.Cause(l.life)) })()
		if l.isView {
			defer context.AfterFunc(l.ctx, func() { cancel(context.Cause(l.ctx)) })()
		}
		f := &follower{log: l, r: newReader(forFollow), pacer: pace.New(ctx)}
		f.r.startFollowing(ctx)
		read, release := f.read, f.r.recycle
		if r, ok := f.r.cursor.(*plainCursor); ok {
			f.file = cmp.Or(file, &fileFollower{log: r.files, current: &generation{r: r}})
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

// follower is the state of one iteration of Follow. If the log is a plain file that another program
// writes, a [fileFollower] does the reading, and the follower only waits.
type follower struct {
	log     *Log
	r       *Reader
	file    *fileFollower // nil unless the log is such a file
	waiter  Waiter
	pacer   *pace.Pacer // nil if each record must be delivered at once
	yielded uint64      // the number of records so far

	missed  time.Time // since when the index has been missing, or zero
	retried bool      // the last read failed, perhaps only because the index was being rebuilt
	begun   bool      // a read has succeeded, so the current offset was valid once
}

// errAgain tells the loop of a follower to read again without waiting, unless its context is done.
var errAgain = errors.New("again")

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

// rebuildWait is how long a follower waits for a missing index.
const rebuildWait = time.Minute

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

// wait returns when there may be more to read.
func (f *follower) wait(ctx context.Context) error {
	l := f.log
	if l.live != nil {
		return l.live.Wait(ctx, f.r.next)
	}
	// Only a partition is read in batches. Another program can truncate a plain file at any time, as logrotate does, and
	// would destroy the lines of a batch that is still unread.
	_, local := l.externalPartition()
	if local && f.pacer != nil && f.pacer.Busy(f.yielded) {
		return f.awaitBatch(ctx)
	}
	// watch returns the polling interval, which is watchedPoll if notifications cover the log.
	watched := f.waiter.watch(Place{Log: l}) == watchedPoll
	switch {
	case l.opts.pollGiven:
		watched = false
	case f.file != nil: // A write to a rotated file raises no event for the log's path.
		watched = watched && f.file.named && len(f.file.rotated) == 0
	default: // A backend may have no notifications, and no event ends the wait for an index that is not rebuilt.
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

// awaitBatch lets records accumulate in a busy partition.
func (f *follower) awaitBatch(ctx context.Context) error {
	f.waiter.watch() // Watch nothing, because each event would still wake the threads of the watcher.
	r := f.r.cursor.(*partitionCursor)
	r.idle.onlyAppends = false // No event will announce a roll, so the next read must look for one.
	f.pacer.Pause(ctx, func() (int64, error) {
		if r.lease.seg == nil {
			return 0, nil
		}
		return r.lease.seg.size()
	})
	return context.Cause(ctx)
}

// Waiter blocks until any of several logs may have new records. It belongs to
// one goroutine. The zero value is ready for use; call Close when done.
type Waiter struct {
	waiterKey //lint:ignore U1000 private.Of uses it

	changed  chan struct{}           // is signaled when any of the logs may have grown
	subs     map[target]subscription // holds nil for a target that could not be watched
	retry    time.Time               // when to try again to watch such targets
	acquired bool                    // Close must call filewatch.Release

	paths []string       // the argument of the last call of WaitFiles
	files []subscription // the elements of subs for those paths
	woken bool           // a notification has ended that call

	// These fields choose the interval of a follower.
	timedOut bool      // the last sleep ended without a notification
	progress uint64    // how far the follower had read before that sleep
	deaf     bool      // records have arrived without a notification, and there has been none since
	due      time.Time // when a log that is watched is checked next
}

// Place names a log and the offset of the record that a reader at its end waits for.
type Place struct {
	Log  *Log
	Next uint64
}

// Wait returns nil when one of the logs in the list at may have new records, when it has received from the channel
// wake, or when the duration limit has passed. If ctx ends, it returns the cause. It may return early. Records appended
// between the caller's last read and the call also end the wait.
//
// Writers in this process wake it directly. Other logs are watched and also
// checked once a second. They are checked every Options.Poll if they cannot be
// watched, as on Windows, on a network file system, in a bubble of [testing/synctest] or
// without a free descriptor, and on macOS and the BSDs, where a new segment raises no event.
func (w *Waiter) Wait(ctx context.Context, wake <-chan struct{}, limit time.Duration, at ...Place) error {
	if poll := w.watch(at...); poll > 0 {
		limit = min(limit, poll)
	}
	var running sync.WaitGroup
	defer running.Wait()
	live, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, p := range at {
		if p.Log.live != nil {
			running.Go(func() {
				if p.Log.live.Wait(live, p.Next) == nil || live.Err() == nil {
					filewatch.Signal(w.changed) // A closed log wakes the caller too, whose next read reports the error.
				}
			})
		}
	}
	return w.sleep(ctx, wake, limit)
}

// WaitFile is like Wait for the follower of a plain file that is not open as a [Log]. opened describes the file that
// it reads, which may no longer be the one at path, and read is its position there.
func (p *privateWaiter) WaitFile(ctx context.Context, path string, opened vfs.Info, read int64) error {
	return p.WaitFiles(ctx, []string{path}, soleName(vfs.OS, path, opened), uint64(read))
}

// WaitFiles is like WaitFile for several files. named says that their writers use no other names, so that a watch of
// paths sees every write. progress is any number that changes when the follower reads a record.
func (p *privateWaiter) WaitFiles(ctx context.Context, paths []string, named bool, progress uint64) error {
	w := (*Waiter)(p)
	w.init()
	w.woken = false
	retry := time.Now().After(w.retry)
	broken := func(s subscription) bool { return s == nil && retry || s != nil && s.Stale() }
	if !slices.Equal(paths, w.paths) || slices.ContainsFunc(w.files, broken) {
		if begun := w.watchFiles(paths, broken); begun {
			return nil // Do not sleep: a file may have grown before its watch began.
		}
	}
	watched := named && !slices.ContainsFunc(w.files, func(s subscription) bool { return s == nil || s.Partial() })
	err := w.rest(ctx, defaultPoll, watched, progress)
	w.woken = !w.timedOut
	return err
}

// watchFiles subscribes to changes of the plain files at paths, and unsubscribes from all others. It replaces the
// subscriptions for which broken is true, and reports whether there were any. A missing subscription is nil.
func (w *Waiter) watchFiles(paths []string, broken func(subscription) bool) (begun bool) {
	w.paths, w.files = append(w.paths[:0], paths...), w.files[:0]
	wanted := make(map[target]bool, len(paths))
	for _, path := range paths {
		t := target{files: filewatch.PlainFile(path)}
		if broken(w.subs[t]) {
			w.unsubscribe(t)
			var err error
			w.subs[t], err = w.watchPath(t)
			if err != nil {
				w.retry = time.Now().Add(watchedPoll)
			}
			begun = true
		}
		wanted[t], w.files = true, append(w.files, w.subs[t])
	}
	for t := range w.subs {
		if !wanted[t] {
			w.unsubscribe(t)
		}
	}
	return begun
}

// Events describes paths[i] of the last WaitFiles. notified says that a notification may have been about this file since
// the previous call. quiet says that the file needs no examination, because only notifications about others have ended the
// wait. Events does not know of writes that use another name of the file.
func (p *privateWaiter) Events(i int) (notified, quiet bool) {
	s, ok := p.files[i].(*filewatch.Subscription)
	if !ok {
		return false, false
	}
	notified = !s.Quiet()
	// Only inotify is known to report every write.
	return notified, !notified && p.woken && !s.Partial() && runtime.GOOS == "linux"
}

// soleName reports whether path is the only name of the file that opened describes. A watch of path misses the writes
// to a file that was rotated away, and those that use another name, such as the target of a symbolic link.
func soleName(fsys vfs.FS, path string, opened vfs.Info) bool {
	info, err := fsys.Lstat(path)
	return err == nil && info.Same(opened) && info.Links <= 1
}

// Close ends watching. The Waiter may be used again.
func (w *Waiter) Close() error {
	for t := range w.subs {
		w.unsubscribe(t)
	}
	acquired := w.acquired
	*w = Waiter{}
	if !acquired {
		return nil
	}
	return filewatch.Release()
}

// watchedPoll is how often a watched log is checked anyway, because a notification can be lost.
const watchedPoll = time.Second

// rest blocks until a follower should read again, which is at a notification or after the duration poll. If watched is
// set, every append should raise a notification, so the log is checked only once a second. progress is any number that
// changes when the follower reads a record.
func (w *Waiter) rest(ctx context.Context, poll time.Duration, watched bool, progress uint64) error {
	// Some file systems accept a watch and then stay silent, as FUSE does for changes in its backend.
	w.deaf = w.timedOut && (w.deaf || progress != w.progress)
	w.progress = progress
	// Only inotify is known to report every write.
	if watched && !w.deaf && runtime.GOOS == "linux" {
		// A notification does not postpone the check, because a reader looks for removed files only once a second.
		now := time.Now()
		if !now.Before(w.due) {
			// Waking a thread costs more than the check, so followers that are due at about the same time wake together.
			const slot = 40 * time.Millisecond
			w.due = now.Add(watchedPoll + (slot-time.Duration(now.UnixNano())%slot)%slot)
		}
		poll = w.due.Sub(now)
	}
	return w.sleep(ctx, nil, poll)
}

// sleep blocks until a watched log changes, wake is ready or limit has passed.
func (w *Waiter) sleep(ctx context.Context, wake <-chan struct{}, limit time.Duration) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	w.timedOut = false
	select {
	case <-ctx.Done():
	case <-wake:
	case <-w.changed:
	case <-timer.C:
		w.timedOut = true
	}
	return context.Cause(ctx)
}

// target identifies what has to be watched to see a log grow. Exactly one field is set.
type target struct {
	files   filewatch.Target
	backend *remote.Log
}

// subscription signals the channel of a Waiter when a log may have grown.
type subscription interface {
	// Stale reports whether the signals have stopped, so that a new subscription is needed.
	Stale() bool
	// Partial reports whether some appends raise no signal, so that the log must be polled too.
	Partial() bool
	Cancel()
}

// watch subscribes to changes of the given logs, and unsubscribes from all others. It returns how often to check the
// logs regardless of events, or 0 if there is no need.
func (w *Waiter) watch(at ...Place) (poll time.Duration) {
	w.init()
	retry := time.Now().After(w.retry)
	wanted := make(map[target]bool, len(at))
	for _, p := range at {
		if p.Log.live != nil {
			continue
		}
		t := p.Log.source.watchTarget()
		wanted[t] = true
		s, tried := w.subs[t]
		if !tried || s == nil && retry || s != nil && s.Stale() {
			w.unsubscribe(t)
			s = w.subscribe(p.Log, t)
			w.subs[t] = s
		}
		interval := watchedPoll
		if s == nil || s.Partial() {
			interval = p.Log.opts.Poll
		}
		if poll == 0 || interval < poll {
			poll = interval
		}
	}
	for t := range w.subs {
		if !wanted[t] {
			w.unsubscribe(t)
		}
	}
	return poll
}

func (w *Waiter) init() {
	if w.subs == nil {
		w.changed = make(chan struct{}, 1)
		w.subs = map[target]subscription{}
	}
}

// subscribe watches the target of l. It returns nil if l has to be polled.
func (w *Waiter) subscribe(l *Log, t target) subscription {
	s, err := l.source.watch(w, t)
	if err != nil {
		l.logger.Debug("notifications are unavailable; polling", "path", l.loc.String(), "interval", l.opts.Poll, "error", err)
		w.retry = time.Now().Add(watchedPoll)
	}
	if s != nil {
		filewatch.Signal(w.changed) // End the first wait at once: the log may have grown before the watch began.
	}
	return s
}

// unsubscribe stops watching t, and forgets it.
func (w *Waiter) unsubscribe(t target) {
	if s := w.subs[t]; s != nil {
		s.Cancel()
	}
	delete(w.subs, t)
}

func (l *fileSource) watchTarget() target {
	if l.isPlain {
		return target{files: filewatch.PlainFile(l.path)}
	}
	activeIndex, indexed := "", false
	if last := l.layout.Load().last(); last != nil {
		activeIndex = last.Index
		indexed = last.derived.Load() == nil
	}
	return target{files: filewatch.Partition(l.path, activeIndex, indexed)}
}

// watch subscribes w to the files of t. It returns nil for a simulated file system, of which the
// kernel knows nothing.
func (l *fileSource) watch(w *Waiter, t target) (subscription, error) {
	if pinned, ok := l.opts.FS.(*rotation.Pinned); !vfs.IsOS(l.opts.FS) && !(ok && vfs.IsOS(pinned.FS)) {
		return nil, nil
	}
	t.files = t.files.In(l.opts.FS)
	return w.watchPath(t)
}

// watchPath subscribes to the files of t. If it fails, the subscription is nil.
func (w *Waiter) watchPath(t target) (subscription, error) {
	if inBubble() {
		return nil, errBubble
	}
	if !w.acquired {
		if err := filewatch.Acquire(); err != nil {
			return nil, err
		}
		w.acquired = true
	}
	s, err := filewatch.Subscribe(t.files, w.changed)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// errBubble is the reason why a log is polled in a test. The process has one watcher. Inside a bubble, its goroutine would
// keep the fake clock from advancing. Outside, it would crash the process by signaling a channel of the bubble.
var errBubble = errors.New("the reader runs in a bubble of testing/synctest")

// inBubble reports whether the goroutine runs in a bubble of [testing/synctest]. Go has no function for that, but only
// there does the current time lack a monotonic reading, which Round removes.
func inBubble() bool {
	now := time.Now()
	return now == now.Round(0)
}
