package reader

import (
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/fsnotify/fsnotify"

	"example.com/jlq/internal/base/filename"
)

// watchFiles is set on systems with kqueue. Watching a directory there opens
// every file in it, so only the file that grows is watched.
var watchFiles = slices.Contains([]string{"darwin", "ios", "freebsd", "openbsd", "netbsd", "dragonfly"}, runtime.GOOS)

// target is what has to be watched to see a log grow.
type target struct {
	path string      // a directory, or a file with watchFiles
	name string      // the plain file within that directory; "" for a partition
	log  *backendLog // set instead for a log without files
}

func (l *fileSource) watchTarget() target {
	switch last := l.layout.Load().last(); {
	case l.isPlain:
		return plainTarget(l.path)
	case watchFiles && last != nil:
		return target{path: last.Index}
	}
	return target{path: l.path}
}

func plainTarget(path string) target {
	if watchFiles {
		return target{path: path}
	}
	return target{path: filepath.Dir(path), name: filepath.Base(path)}
}

// notifications serves all followers and waiters of the process, because Linux
// allows a user only 128 inotify instances by default.
var notifications notifier

// notifier distributes the events of one fsnotify.Watcher. The watcher and its
// goroutines exist from the first acquire to the last release.
type notifier struct {
	// control serializes calls to the watcher. They can block until an event is
	// received, so dispatch must not take it.
	control sync.Mutex
	users   int
	watcher *fsnotify.Watcher
	running sync.WaitGroup

	mu   sync.Mutex
	subs map[string][]*subscription // by resolved path
}

// subscription signals a channel when its target changes.
type subscription struct {
	target
	changed chan<- struct{}
	stale   atomic.Bool // the path was removed or renamed, which ends its watch
	partial bool        // some changes raise no event, so the log must be polled too
	stop    func()
}

// cancel ends s, which may be nil.
func (s *subscription) cancel() {
	if s != nil {
		s.stop()
	}
}

func (n *notifier) acquire() error {
	n.control.Lock()
	defer n.control.Unlock()
	if n.users == 0 {
		watcher, err := fsnotify.NewWatcher()
		if err != nil {
			return err
		}
		n.watcher, n.subs = watcher, map[string][]*subscription{}
		n.running.Go(func() { n.dispatch(watcher) })
	}
	n.users++
	return nil
}

func (n *notifier) release() error {
	n.control.Lock()
	defer n.control.Unlock()
	n.users--
	if n.users > 0 {
		return nil
	}
	err := n.watcher.Close()
	n.running.Wait()
	return err
}

// subscribe watches t. The caller has acquired n.
func (n *notifier) subscribe(t target, changed chan<- struct{}) (*subscription, error) {
	// The kernel keeps one watch per file, however it is named.
	path, err := filepath.Abs(t.path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return nil, err
	}
	n.control.Lock()
	defer n.control.Unlock()
	if err := n.watcher.Add(path); err != nil {
		return nil, err
	}
	s := &subscription{target: target{path: path, name: t.name}, changed: changed, partial: watchFiles}
	s.stop = func() { n.unsubscribe(s) }
	n.mu.Lock()
	defer n.mu.Unlock()
	n.subs[path] = append(n.subs[path], s)
	return s, nil
}

func (n *notifier) unsubscribe(s *subscription) {
	n.control.Lock()
	defer n.control.Unlock()
	n.mu.Lock()
	rest := slices.DeleteFunc(n.subs[s.path], func(o *subscription) bool { return o == s })
	n.subs[s.path] = rest
	if len(rest) == 0 {
		delete(n.subs, s.path)
	}
	n.mu.Unlock()
	if len(rest) == 0 {
		_ = n.watcher.Remove(s.path) // fails if the watch ended with its file
	}
}

// dispatch forwards events until the watcher is closed. It never blocks on a
// subscriber.
func (n *notifier) dispatch(watcher *fsnotify.Watcher) {
	for {
		select {
		case ev, ok := <-watcher.Events:
			if !ok {
				return
			}
			if ev.Op != fsnotify.Chmod {
				n.forward(ev)
			}
		case _, ok := <-watcher.Errors: // events may have been lost
			if !ok {
				return
			}
			n.mu.Lock()
			for _, subs := range n.subs {
				for _, s := range subs {
					signal(s.changed)
				}
			}
			n.mu.Unlock()
		}
	}
}

func (n *notifier) forward(ev fsnotify.Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.subs[ev.Name] {
		if ev.Has(fsnotify.Remove | fsnotify.Rename) {
			s.stale.Store(true)
		}
		signal(s.changed)
	}
	name := filepath.Base(ev.Name)
	records, isIndex := strings.CutSuffix(name, filename.IndexExt)
	for _, s := range n.subs[filepath.Dir(ev.Name)] {
		if s.name == records || s.name == "" && (isIndex || strings.HasSuffix(name, filename.RecordsExt)) {
			signal(s.changed)
		}
	}
}

// signal makes a channel with a buffer of one ready.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
