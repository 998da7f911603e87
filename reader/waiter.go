package reader

import (
	"context"
	"runtime"
	"sync"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader/internal/filewatch"
	"example.com/jlq/reader/internal/remote"
)

// Place names a log and the offset of the record that a reader at its end waits for.
type Place struct {
	Log  *Log
	Next uint64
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

// watchedPoll is how often a watched log is checked anyway, because a notification can be lost.
const watchedPoll = time.Second

// Waiter blocks until any of several logs may have new records. It belongs to
// one goroutine. The zero value is ready for use; call Close when done.
type Waiter struct {
	waiterKey //lint:ignore U1000 private.Of uses it

	changed  chan struct{}           // is signaled when any of the logs may have grown
	subs     map[target]subscription // holds nil for a target that could not be watched
	retry    time.Time               // when to try again to watch such targets
	acquired bool                    // Close must call filewatch.Release

	// These fields choose the interval of a follower.
	timedOut bool      // the last sleep ended without a notification
	progress uint64    // how far the follower had read before that sleep
	deaf     bool      // records have arrived without a notification, and there has been none since
	due      time.Time // when a log that is watched is checked next
}

// Wait returns nil when one of the logs in the list at may have new records, when it has received from the channel
// wake, or when the duration limit has passed. If ctx ends, it returns the cause. It may return early. Records appended
// between the caller's last read and the call also end the wait.
//
// Writers in this process wake it directly. Other logs are watched and also
// checked once a second. They are checked every Options.Poll if they cannot be
// watched, as on Windows, on a network file system or without a free descriptor, and
// on macOS and the BSDs, where a new segment raises no event.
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
	w := (*Waiter)(p)
	w.init()
	t := target{files: filewatch.PlainFile(path)}
	s := w.subs[t]
	if s == nil && time.Now().After(w.retry) || s != nil && s.Stale() {
		w.unsubscribe(t)
		var err error
		w.subs[t], err = w.watchPath(t)
		if err != nil {
			w.retry = time.Now().Add(watchedPoll)
		}
		return nil // Do not sleep: the file may have grown before the watch began.
	}
	watched := s != nil && !s.Partial() && soleName(vfs.OS, path, opened)
	return w.rest(ctx, defaultPoll, watched, uint64(read))
}

// soleName reports whether path is the only name of the file that opened describes. A watch of path misses the writes
// to a file that was rotated away, and those that use another name, such as the target of a symbolic link.
func soleName(fsys vfs.FS, path string, opened vfs.Info) bool {
	info, err := fsys.Lstat(path)
	return err == nil && info.Same(opened) && info.Links <= 1
}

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

func (w *Waiter) init() {
	if w.subs == nil {
		w.changed = make(chan struct{}, 1)
		w.subs = map[target]subscription{}
	}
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
