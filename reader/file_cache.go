package reader

import (
	"container/list"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/vfs"
)

const (
	// maxOpen is the number of segments that one log keeps open, unless more are in use.
	maxOpen = 16

	// maxSweep is the most segments that one eviction pass examines.
	maxSweep = 64
)

// openFiles is shared by all logs, because the system limits open files per process.
var openFiles = fileCache{limit: cacheLimit(vfs.OpenLimit())}

// cacheLimit returns how many segments to keep open. files is the process's limit on open files, or 0 if that is
// unknown. A segment has up to three open files, so the segments use under half of that limit, and leave the rest to
// writers and locks.
func cacheLimit(files int) int {
	if files == 0 {
		return 128
	}
	return min(max(files/8, 4), 4096)
}

// fileCache tracks open segments and evicts idle ones with the clock algorithm, both
// per log and per process. Segments are reference counted, so one that is
// evicted, trimmed or replaced stays readable until its last reader releases it.
type fileCache struct {
	limit int          // the number of segments to keep open
	count atomic.Int64 // all.Len(), readable without mu

	mu  sync.Mutex // guards all, and the list of open segments of each log; never held during I/O
	all list.List  // every *openSegment of the process, in the order in which eviction examines them
}

func (c *fileCache) overLimit() bool { return c.count.Load() > int64(c.limit) }

// hasSpare reports whether there are enough file descriptors for a segment to keep its checksum file open too.
func (c *fileCache) hasSpare() bool { return c.limit >= maxOpen && !c.overLimit() }

// add installs a newly opened segment in its slot, replacing any other, and evicts idle segments. The
// caller must hold seg.slot.opening. On success the caller has a reference to seg. On failure seg is closed.
func (c *fileCache) add(l *fileSet, seg *openSegment) error {
	seg.refs.Store(2) // One reference is the slot's, and one is the caller's.
	seg.used.Store(true)
	c.mu.Lock()
	if l.root.ended.Load() {
		c.mu.Unlock()
		return errors.Join(ErrClosed, seg.Close())
	}
	seg.owner, seg.inLog, seg.inCache = l, l.open.PushBack(seg), c.all.PushBack(seg)
	c.count.Add(1)
	c.mu.Unlock()
	if m := seg.slot.mapping.Load(); m != nil && !m.of(seg) {
		seg.slot.mapping.Store(nil)
	}
	seg.slot.seg.Swap(seg).release()
	c.evict(&l.open, maxOpen, maxSweep)
	c.evict(&c.all, c.limit, maxSweep)
	return nil
}

// evict closes idle segments while the list clock holds more than limit segments. Each of its steps examines the first
// segment and moves it to the back. A segment is idle if no reader holds it and it was not used since it was last
// examined.
func (c *fileCache) evict(clock *list.List, limit, steps int) {
	for range steps {
		c.mu.Lock()
		if clock.Len() <= limit {
			c.mu.Unlock()
			return
		}
		seg := clock.Front().Value.(*openSegment)
		clock.MoveToBack(clock.Front())
		c.mu.Unlock()
		if !seg.used.Swap(false) && seg.refs.Load() == 1 && seg.slot.seg.CompareAndSwap(seg, nil) {
			if !keepMappings {
				seg.slot.mapping.Store(nil)
			}
			seg.release()
		}
	}
}

// evictIdle closes every segment that no reader holds. That takes two passes, because evict spares a recently used
// segment once, and only clears its used flag.
func (c *fileCache) evictIdle() { c.evict(&c.all, 0, 2*int(c.count.Load())) }

// close closes seg unless it is closed already, even if it is in use.
func (c *fileCache) close(seg *openSegment) error {
	c.mu.Lock()
	if seg.owner == nil {
		c.mu.Unlock()
		return nil
	}
	seg.owner.open.Remove(seg.inLog)
	c.all.Remove(seg.inCache)
	c.count.Add(-1)
	seg.owner = nil
	c.mu.Unlock()
	return seg.Close()
}

// appendSegments appends the open segments of l to open. That includes those that were evicted or
// replaced, but that a reader still holds.
func (c *fileCache) appendSegments(open []*openSegment, l *fileSet) []*openSegment {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := l.open.Front(); e != nil; e = e.Next() {
		open = append(open, e.Value.(*openSegment))
	}
	return open
}

// retain returns the open files of the segment that s stands for, or nil if they are not open. It adds a reference to
// them, which the caller must release.
func (s *slot) retain() *openSegment {
	for seg := s.seg.Load(); seg != nil; seg = s.seg.Load() {
		if n := seg.refs.Load(); n > 0 && seg.refs.CompareAndSwap(n, n+1) {
			seg.used.Store(true)
			return seg
		}
	}
	return nil
}

// release drops one reference to s, which may be nil, and closes its files after the last one.
func (s *openSegment) release() {
	if s != nil && s.refs.Add(-1) == 0 {
		_ = openFiles.close(s) // The files were only read, so an error loses nothing.
	}
}

// lease is a Reader's reference to an open segment. It is allocated separately so that a
// cleanup can release it after the Reader has been collected.
type lease struct{ seg *openSegment }

// set replaces the referenced segment with seg, which may be nil.
func (l *lease) set(seg *openSegment) {
	l.seg.release()
	l.seg = seg
}

// sweepInterval is how long the file cache may keep a deleted segment file open. No read
// notices that another process has compressed a segment, because the open file stays
// readable, but its disk space is not freed until it is closed.
const sweepInterval = time.Minute

// sweeper periodically frees the memory mappings that a log no longer reads, and closes deleted or replaced files.
type sweeper struct {
	mu    sync.Mutex // held during a sweep, so that Close waits for it
	timer *time.Timer
}

// start begins to release the unused memory mappings and stale files of l periodically, unless that has already begun.
func (s *sweeper) start(l *fileSource) {
	if !s.mu.TryLock() {
		return // Whoever holds the lock is starting the sweeps, sweeping, or closing the log, so no start is needed.
	}
	defer s.mu.Unlock()
	if s.timer != nil || l.ended.Load() {
		return
	}
	s.timer = time.AfterFunc(sweepInterval, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !l.ended.Load() {
			l.releaseIdle()
			l.releaseStale()
			s.timer.Reset(sweepInterval)
		}
	})
}

func (s *sweeper) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
	}
}

// releaseIdle drops the memory mappings of segments that are not open and were not read since releaseIdle last ran.
func (l *fileSource) releaseIdle() {
	for _, s := range l.layout.Load().slots {
		if m := s.mapping.Load(); m != nil && !m.used.Swap(false) && s.seg.Load() == nil {
			s.mapping.CompareAndSwap(m, nil)
		}
	}
}

// releaseStale drops the mappings of files that were replaced, compressed, decompressed or removed, and
// closes such files of sealed segments. A Reader in such a segment keeps it open until it moves on.
func (l *fileSource) releaseStale() {
	for _, s := range l.layout.Load().slots {
		if m := s.mapping.Load(); m != nil {
			if fresh, err := l.store.Fresh(m.files); !fresh || err != nil {
				s.mapping.CompareAndSwap(m, nil)
			}
		}
	}
	for _, seg := range openFiles.appendSegments(nil, l.fileSet) {
		l.releaseIfStale(seg)
	}
}

// releaseIfStale closes a sealed segment whose files are no longer at their paths.
func (l *fileSource) releaseIfStale(seg *openSegment) {
	if seg.slot == l.layout.Load().last() {
		return
	}
	// After an error the file stays open, and the next sweep tries again.
	if fresh, err := l.store.Fresh(seg.Handle); err == nil && !fresh && seg.slot.seg.CompareAndSwap(seg, nil) {
		seg.release()
	}
}
