package topic

import (
	"errors"
	"maps"
	"slices"
	"sync"

	"example.com/jlq/partition"
)

// filesPerWriter is twice the open files of a writer, which leaves as many for other uses.
const filesPerWriter = 16

// writers limits the open writers of a shared topic whose partitions exceed the open-file
// limit. The idle writer that was opened first is closed to make room. A shared writer holds
// no lock between batches, so closing it only makes its next batch slower.
type writers struct {
	maxOpen int           // the most writers to keep open; 0 means no limit
	slots   chan struct{} // a semaphore that limits concurrent appends to half of maxOpen
	order   []int         // the partitions with an open writer, oldest first; guarded by Topic.mu
	failed  map[int]error // the errors from closing writers to make room, by partition; guarded by Topic.mu

	busyMu sync.Mutex  // guards busy; locked after Topic.mu
	busy   map[int]int // the number of appends in flight, by partition
}

// newWriters derives the limit from files, the open-file limit. 0 means no limit.
func newWriters(shared bool, partitions, files int) writers {
	maxOpen := max(files/filesPerWriter, 2)
	if !shared || files == 0 || partitions <= maxOpen {
		return writers{}
	}
	return writers{maxOpen: maxOpen, slots: make(chan struct{}, maxOpen/2), failed: map[int]error{}, busy: map[int]int{}}
}

// acquire waits for a slot, and keeps partition i from being evicted until done is called.
func (w *writers) acquire(i int) (done func()) {
	if w.maxOpen == 0 {
		return func() {}
	}
	w.slots <- struct{}{}
	w.count(i, 1)
	return func() {
		w.count(i, -1)
		<-w.slots
	}
}

func (w *writers) count(i, change int) {
	w.busyMu.Lock()
	defer w.busyMu.Unlock()
	w.busy[i] += change
	if w.busy[i] == 0 {
		delete(w.busy, i)
	}
}

// evict records that partition i was opened, and closes writers that exceed the limit. An
// error of Close can mean that records are not durable. Sync and Close report it until the
// partition is reopened, which syncs them. The caller holds t.mu.
func (t *Topic) evict(i int) {
	w := &t.writers
	if w.maxOpen == 0 {
		return
	}
	delete(w.failed, i)
	w.order = append(slices.DeleteFunc(w.order, func(other int) bool { return other == i }), i)
	for len(w.order) > w.maxOpen {
		old, p := t.removeOldest()
		if p == nil {
			continue
		}
		if err := p.Close(); err != nil {
			w.failed[old] = err
		}
	}
}

// removeOldest removes the oldest idle writer from the view. p is nil if the partition was
// already deleted or hidden. There are fewer slots than writers, so one is always idle. The
// caller holds t.mu.
func (t *Topic) removeOldest() (old int, p *partition.Partition) {
	w := &t.writers
	// An append that starts after this point finds no writer and reopens it.
	w.busyMu.Lock()
	defer w.busyMu.Unlock()
	k := slices.IndexFunc(w.order, func(i int) bool { return w.busy[i] == 0 })
	old = w.order[k]
	w.order = slices.Delete(w.order, k, k+1)
	v := t.current.Load()
	if p = v.parts[old]; p == nil || !v.writes[old] {
		return old, nil
	}
	t.current.Store(v.with(old, nil, false))
	return old, p
}

// evictionErr returns the errors of evicted writers that were not reopened.
func (t *Topic) evictionErr() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return errors.Join(slices.Collect(maps.Values(t.writers.failed))...)
}
