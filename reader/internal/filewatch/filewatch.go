// Package filewatch signals a channel when the files of a log change. All subscriptions of the
// process share one watcher, because Linux allows a user only 128 inotify instances by default.
//
// A user calls [Acquire], then [Subscribe] for each [Target], and finally [Release].
package filewatch

import (
	"errors"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/fsnotify/fsnotify"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// FilesOnly is true on systems with kqueue. Watching a directory there opens every file in it, so
// only the file that grows is watched. Only tests may change it.
var FilesOnly = slices.Contains([]string{"darwin", "ios", "freebsd", "openbsd", "netbsd", "dragonfly"}, runtime.GOOS)

// Target is what has to be watched to see a log grow.
type Target struct {
	path string // a directory, or a file if FilesOnly is set
	name string // the plain file within that directory; "" for a partition

	// indexed means that records become visible only through the index, so a write to a records file is no news.
	indexed bool
}

// Partition returns the target for the partition in dir. activeIndex is the path of the index of its
// last segment, or "" if it has no segment. indexed is false if readers have found that file missing.
func Partition(dir, activeIndex string, indexed bool) Target {
	if FilesOnly && activeIndex != "" {
		return Target{path: activeIndex}
	}
	return Target{path: dir, indexed: indexed}
}

// PlainFile returns the target for the plain file at path.
func PlainFile(path string) Target {
	if FilesOnly {
		return Target{path: path}
	}
	return Target{path: filepath.Dir(path), name: filepath.Base(path)}
}

// In returns the target that t names in fsys, whose relative paths need not start in the working directory.
func (t Target) In(fsys vfs.FS) Target {
	t.path = vfs.Reach(fsys, t.path)
	return t
}

// shared is the only notifier of the process.
var shared notifier

// notifier distributes the events of one fsnotify.Watcher. The watcher and its
// goroutines exist from the first Acquire to the last Release.
type notifier struct {
	// control serializes calls to the watcher. They can block until an event is
	// received, so the goroutine that receives events must not take it.
	control sync.Mutex
	users   int // calls of Acquire that have no Release yet
	watcher *fsnotify.Watcher
	running sync.WaitGroup // the goroutine that receives events

	mu   sync.Mutex                 // guards subs
	subs map[string][]*Subscription // by absolute path without symbolic links
}

// Subscription signals a channel when its target changes.
type Subscription struct {
	target  Target
	changed chan<- struct{}
	remote  bool // the target may be on a network file system, where the writes of other machines raise no event
	stale   atomic.Bool
	routine atomic.Bool // every event since the last call of OnlyIndexWrites was a write to an index
	quiet   atomic.Bool // there was no event since the last call of Quiet
}

// Quiet reports whether s has not signaled since the previous call. The first call reports false.
func (s *Subscription) Quiet() bool { return s.quiet.Load() || s.quiet.Swap(true) }

// OnlyIndexWrites reports whether writes to an index have caused all signals since its previous call. The first call
// reports false.
func (s *Subscription) OnlyIndexWrites() bool { return s.routine.Swap(true) }

// signal wakes the subscriber. indexWrite reports whether the reason is a write to an index.
func (s *Subscription) signal(indexWrite bool) {
	if !indexWrite {
		s.routine.Store(false)
	}
	s.quiet.Store(false)
	Signal(s.changed)
}

// Stale reports whether the watched path was removed or renamed, which ends its events.
func (s *Subscription) Stale() bool { return s.stale.Load() }

// Partial reports whether some changes raise no event, so that the log must be polled too.
func (s *Subscription) Partial() bool { return FilesOnly || s.remote }

// Acquire starts the watcher unless it is running. After a success, the caller must call Release. After an error, the
// caller must poll.
func Acquire() error {
	// On Windows, fsnotify 1.10 can block forever in Close, if it reports an error at that moment. It can also close a
	// handle twice, which crashes the process (fsnotify issue 768).
	if runtime.GOOS == "windows" {
		return errors.ErrUnsupported
	}
	n := &shared
	n.control.Lock()
	defer n.control.Unlock()
	if n.users == 0 {
		watcher, err := fsnotify.NewWatcher()
		if err != nil {
			return err
		}
		n.watcher, n.subs = watcher, map[string][]*Subscription{}
		n.running.Go(func() { n.dispatch(watcher) })
	}
	n.users++
	return nil
}

// Release undoes one Acquire. The last call stops the watcher and waits for its goroutines.
func Release() error {
	n := &shared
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

// Subscribe arranges for a signal on the channel changed whenever t changes. The channel must have a buffer. The caller
// must have called Acquire.
func Subscribe(t Target, changed chan<- struct{}) (*Subscription, error) {
	n := &shared
	// Resolve the path, because all names of a file share one watch in the kernel and must share one entry in n.subs.
	path, err := filepath.Abs(t.path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return nil, err
	}
	remote := false
	if fsys, ok := vfs.OS.(vfs.Networker); ok {
		kind, err := fsys.Network(path)
		remote = kind != "" || err != nil
	}
	n.control.Lock()
	defer n.control.Unlock()
	if err := n.watcher.Add(path); err != nil {
		return nil, err
	}
	t.path = path
	s := &Subscription{target: t, changed: changed, remote: remote}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.subs[path] = append(n.subs[path], s)
	return s, nil
}

// Cancel ends the subscription.
func (s *Subscription) Cancel() {
	n, path := &shared, s.target.path
	n.control.Lock()
	defer n.control.Unlock()
	n.mu.Lock()
	rest := slices.DeleteFunc(n.subs[path], func(o *Subscription) bool { return o == s })
	n.subs[path] = rest
	if len(rest) == 0 {
		delete(n.subs, path)
	}
	n.mu.Unlock()
	if len(rest) == 0 {
		_ = n.watcher.Remove(path) // An error is expected if the file was removed, which has ended the watch already.
	}
}

// Watched returns the paths that the kernel watches. The caller must have called Acquire.
func Watched() []string {
	shared.control.Lock()
	defer shared.control.Unlock()
	return shared.watcher.WatchList()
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
		case _, ok := <-watcher.Errors: // Events may have been lost, so every subscriber must look.
			if !ok {
				return
			}
			n.mu.Lock()
			for _, subs := range n.subs {
				for _, s := range subs {
					s.signal(false)
				}
			}
			n.mu.Unlock()
		}
	}
}

// forward signals the subscribers of the file that ev concerns. It also signals those of its
// directory, if the file holds their records or their index.
func (n *notifier) forward(ev fsnotify.Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.subs[ev.Name] {
		if ev.Has(fsnotify.Remove | fsnotify.Rename) {
			s.stale.Store(true)
		}
		s.signal(false)
	}
	name := filepath.Base(ev.Name)
	records, isIndex := strings.CutSuffix(name, filename.IndexExt)
	for _, s := range n.subs[filepath.Dir(ev.Name)] {
		if s.target.indexed && ev.Op == fsnotify.Write && !isIndex {
			continue
		}
		if s.target.name == records || s.target.name == "" && (isIndex || strings.HasSuffix(name, filename.RecordsExt)) {
			s.signal(isIndex && ev.Op == fsnotify.Write)
		}
	}
}

// Signal wakes the receiver of c, which must have a buffer of one. It never blocks: if a signal is already pending, it
// does nothing.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
