package segment

import (
	"context"
	"io/fs"
	"sync"
	"sync/atomic"
)

// waitList lets followers sleep until a record is appended. An append detaches the list and wakes its first waiter,
// which wakes the next, and so on. The cost to the append therefore does not depend on the number of followers.
type waitList struct {
	waiting     atomic.Int64 // length of the list
	mu          sync.Mutex
	first, last *waiter
	generation  uint64  // number of lists that were detached
	free        *waiter // reused, so that waiting does not allocate
	closed      bool
}

// waiter is one sleeping follower. It is in the wait list while its generation equals the list's. Once an
// append has detached that list, the waiter is woken exactly once, and must then wake the waiter in next.
type waiter struct {
	woken      chan struct{}
	prev, next *waiter
	generation uint64
}

// Wait returns nil once [Live.Next] exceeds after. It returns the cause of ctx if that ends first, and [fs.ErrClosed]
// if the writer closes.
func (l *Live) Wait(ctx context.Context, after uint64) error {
	for {
		x := l.wake.enter()
		// Check l.next only after x has joined the wait list, so that no append is missed: an earlier one is seen here,
		// and a later one wakes x.
		if l.next.Load() > after {
			l.wake.leave(x)
			return nil
		}
		if x == nil {
			return fs.ErrClosed
		}
		select {
		case <-x.woken:
			l.wake.wakeNext(x)
		case <-ctx.Done():
			l.wake.leave(x)
			return context.Cause(ctx)
		}
	}
}

// enter appends a waiter to the list. It returns nil after Close.
func (w *waitList) enter() *waiter {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil
	}
	x := w.free
	if x != nil {
		w.free = x.next
	} else {
		x = &waiter{woken: make(chan struct{}, 1)}
	}
	x.prev, x.next, x.generation = w.last, nil, w.generation
	if w.last != nil {
		w.last.next = x
	} else {
		w.first = x
	}
	w.last = x
	w.waiting.Add(1)
	return x
}

// leave removes x from the list. If an append has already taken the list to wake its waiters, which wake each other in
// order, leave waits until x is woken and then wakes the next waiter.
func (w *waitList) leave(x *waiter) {
	if x != nil && !w.unlink(x) {
		<-x.woken
		w.wakeNext(x)
	}
}

func (w *waitList) unlink(x *waiter) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if x.generation != w.generation {
		return false
	}
	if x.prev != nil {
		x.prev.next = x.next
	} else {
		w.first = x.next
	}
	if x.next != nil {
		x.next.prev = x.prev
	} else {
		w.last = x.prev
	}
	w.waiting.Add(-1)
	w.recycle(x)
	return true
}

// wakeNext wakes the successor of x, and recycles x. x itself must have been woken already.
func (w *waitList) wakeNext(x *waiter) {
	if x.next != nil {
		x.next.woken <- struct{}{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recycle(x)
}

// recycle adds the unreferenced x to the free list. The caller holds mu.
func (w *waitList) recycle(x *waiter) {
	x.prev, x.next = nil, w.free
	w.free = x
}

// wakeAll empties the list and wakes its first waiter, which wakes the next, and so on. If closed is set, no waiter can
// join the list afterwards.
func (w *waitList) wakeAll(closed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = w.closed || closed
	first := w.first
	if first == nil {
		return
	}
	w.first, w.last = nil, nil
	w.generation++
	w.waiting.Store(0)
	first.woken <- struct{}{} // The channel is buffered, so this does not block.
}
