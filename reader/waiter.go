package reader

import (
	"cmp"
	"context"
	"sync"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
)

// Place is the position of a reader at the end of Log. Next is the offset that it
// waits for.
type Place struct {
	Log  *Log
	Next uint64
}

// watchedPoll is how often files are looked at although their directories are
// watched: notification may be lost without a sign.
const watchedPoll = time.Second

// Waiter blocks until any of several logs may have new records. It belongs to
// one goroutine. The zero value is ready for use; call Close when done.
type Waiter struct {
	changed  chan struct{}
	subs     map[target]*subscription // nil for a target that could not be watched
	remotes  map[*remoteLog]func()    // ends the subscription to each log on a cluster
	retry    time.Time                // when to try those targets again
	acquired bool                     // notifications must be released
}

// Wait returns nil when there may be records after one of the places, when it
// has received from wake, or after limit. It returns the cause of ctx when that
// ends. It may return early. Records appended between the caller's last read and
// the call also end the wait.
//
// Writers in this process wake it directly. Other logs are watched and also
// checked once a second. They are checked every Options.Poll if they cannot be
// watched, and on macOS and the BSDs, where a new segment raises no event.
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
					signal(w.changed) // if the log was closed, the next read reports it
				}
			})
		}
	}
	return w.sleep(ctx, wake, limit)
}

// sleep blocks until a watched log changes, wake is ready or limit has passed.
func (w *Waiter) sleep(ctx context.Context, wake <-chan struct{}, limit time.Duration) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-wake:
	case <-w.changed:
	case <-timer.C:
	}
	return context.Cause(ctx)
}

// watch subscribes to the logs of the places and to no others. It returns how
// often to check them regardless of events, or 0 if there is no need.
func (w *Waiter) watch(at ...Place) (poll time.Duration) {
	if w.subs == nil {
		w.changed, w.subs = make(chan struct{}, 1), map[target]*subscription{}
		w.remotes = map[*remoteLog]func(){}
	}
	retry := time.Now().After(w.retry)
	wanted := make(map[target]bool, len(at))
	for _, p := range at {
		if p.Log.live != nil {
			continue
		}
		if p.Log.remote != nil {
			if poll = cmp.Or(poll, watchedPoll); w.remotes[p.Log.remote] == nil {
				w.watchRemote(p.Log)
			}
			continue
		}
		t := p.Log.watchTarget()
		wanted[t] = true
		s, tried := w.subs[t]
		if !tried || s == nil && retry || s != nil && s.stale.Load() {
			notifications.unsubscribe(s)
			s = w.subscribe(p.Log, t)
			w.subs[t] = s
		}
		interval := watchedPoll
		if s == nil || watchFiles {
			interval = p.Log.opts.Poll
		}
		if poll == 0 || interval < poll {
			poll = interval
		}
	}
	for t, s := range w.subs {
		if !wanted[t] {
			notifications.unsubscribe(s)
			delete(w.subs, t)
		}
	}
	w.unwatchRemotes(at)
	return poll
}

// subscribe watches the target of l. It returns nil if l has to be polled.
func (w *Waiter) subscribe(l *Log, t target) (s *subscription) {
	if pinned, ok := l.opts.FS.(*rotation.Pinned); l.opts.FS != vfs.OS && !(ok && pinned.FS == vfs.OS) {
		return nil
	}
	var err error
	if !w.acquired {
		err = notifications.acquire()
		w.acquired = err == nil
	}
	if err == nil {
		s, err = notifications.subscribe(t, w.changed)
	}
	if err != nil {
		l.logger.Debug("file notifications are unavailable; polling", "path", t.path, "interval", l.opts.Poll, "error", err)
		w.retry = time.Now().Add(watchedPoll)
		return nil
	}
	signal(w.changed) // the log may have grown before the watch began
	return s
}

// Close ends watching. The Waiter may be used again.
func (w *Waiter) Close() error {
	for _, s := range w.subs {
		notifications.unsubscribe(s)
	}
	w.unwatchRemotes(nil)
	acquired := w.acquired
	*w = Waiter{}
	if !acquired {
		return nil
	}
	return notifications.release()
}
