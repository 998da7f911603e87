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
