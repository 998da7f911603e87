// Package inorder processes a sequence in parallel and yields the results in
// input order:
//
//	for r := range inorder.EachN(ctx, 0, tasks, work) {
//		use(r)
//	}
//
// A fixed pool of result buffers bounds the memory: a new item waits until the
// caller has finished with an earlier result.
package inorder

import (
	"context"
	"iter"
	"runtime"
	"sync"
)

// slot holds an item and its result.
type slot[T, R any] struct {
	item   T
	result R
	done   chan struct{} // signaled when the result is ready
}

// EachN calls work once for each item, concurrently, and yields the results in
// order. A result is valid until the next iteration. It is then reused, so work
// must reset it. All workers have stopped when the iteration ends. If ctx is
// done, the iteration ends early, so the caller must check ctx.
//
// If workers is 0, it uses GOMAXPROCS workers.
func EachN[T, R any](ctx context.Context, workers int, items iter.Seq[T], work func(context.Context, T, *R)) iter.Seq[*R] {
	if workers <= 0 {
		workers = runtime.GOMAXPROCS(0)
	}
	return func(yield func(*R) bool) {
		n := 2*workers + 2
		free, todo, order := make(chan *slot[T, R], n), make(chan *slot[T, R], n), make(chan *slot[T, R], n)
		for range n {
			free <- &slot[T, R]{done: make(chan struct{}, 1)}
		}
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() {
			// Both channels have room for every slot, so only the receive from free blocks.
			defer close(todo)
			defer close(order)
			for item := range items {
				select {
				case s := <-free:
					s.item = item
					todo <- s
					order <- s
				case <-ctx.Done():
					return
				}
			}
		})
		for range workers {
			running.Go(func() {
				for s := range todo {
					work(ctx, s.item, &s.result)
					s.item = *new(T) // an idle slot must not retain its item
					s.done <- struct{}{}
				}
			})
		}
		for s := range order {
			<-s.done
			if !yield(&s.result) {
				return
			}
			free <- s
		}
	}
}

// Starts yields the first index of each batch of size among n items.
func Starts(n, size int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for start := 0; start < n && yield(start); start += size {
		}
	}
}

// aheadBatch is the number of items that a worker of [Ahead] takes at once. Waking a goroutine takes about as long as
// opening a file.
const aheadBatch = 16

// Ahead calls work(i) concurrently for each i from 0 to n-1, and yields i, in ascending order, once that call has
// returned. It is for many short jobs that store their own results. With one worker or few items, it starts no goroutine,
// and makes each call only when its index is due.
//
// If the iteration ends early, work may have been called for up to 32*(workers+1) later indexes. All calls have returned
// by then.
func Ahead(workers, n int, work func(i int)) iter.Seq[int] {
	return func(yield func(int) bool) {
		if workers == 1 || n <= aheadBatch {
			for i := range n {
				work(i)
				if !yield(i) {
					return
				}
			}
			return
		}
		next := 0
		for end := range EachN(context.Background(), workers, Starts(n, aheadBatch), func(ctx context.Context, start int, end *int) {
			*end = min(start+aheadBatch, n)
			for i := start; i < *end && ctx.Err() == nil; i++ {
				work(i)
			}
		}) {
			for ; next < *end; next++ {
				if !yield(next) {
					return
				}
			}
		}
	}
}

// All is like [Ahead] for a caller that waits for every call.
func All(workers, n int, work func(i int)) {
	for range Ahead(workers, n, work) {
	}
}
