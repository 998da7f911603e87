package reader

import (
	"sync"
	"time"
)

// sweepInterval is how long the file cache may keep a deleted segment file open. No read
// notices that another process has compressed a segment, because the open file stays
// readable, but its disk space is not freed until it is closed.
const sweepInterval = time.Minute

// sweeper runs releaseStale periodically.
type sweeper struct {
	mu    sync.Mutex // held during a sweep, so that Close waits for it
	timer *time.Timer
}

// start starts the sweeps unless they are running.
func (s *sweeper) start(l *fileSource) {
	if !s.mu.TryLock() {
		return // the holder is starting, sweeping or closing
	}
	defer s.mu.Unlock()
	if s.timer != nil || l.ended.Load() {
		return
	}
	s.timer = time.AfterFunc(sweepInterval, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !l.ended.Load() {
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

// releaseStale drops the cached files of sealed segments that were converted or removed.
// A Reader that is within such a file keeps it until it moves on.
func (l *fileSource) releaseStale() {
	for _, seg := range openFiles.appendSegments(nil, l.fileSet) {
		if seg.slot == l.layout.Load().last() {
			continue
		}
		// After an error the file stays open, and the next sweep tries again.
		if fresh, err := l.store.Fresh(seg.Handle); err == nil && !fresh && seg.slot.seg.CompareAndSwap(seg, nil) {
			seg.release()
		}
	}
}
