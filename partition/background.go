package partition

import (
	"context"
	"sync"
)

// background owns the goroutines of a writer's periodic jobs: retention with compression, search
// indexing, and the renewal of an audit log's signature. Open starts the jobs, and Close calls stop
// and later finish. The zero value has no jobs.
type background struct {
	ctx     context.Context    // ends when stop is called; nil until the first job starts
	cancel  context.CancelFunc // cancels ctx
	running sync.WaitGroup

	// These jobs have work left after stop. Each is nil if it does not run.
	retainer *retainer
	indexer  *indexer
	times    *timeKeeper
}

// start runs job in a goroutine. job must return soon after its context ends.
func (b *background) start(job func(context.Context)) {
	if b.ctx == nil {
		b.ctx, b.cancel = context.WithCancel(context.Background())
	}
	b.running.Go(func() { job(b.ctx) })
}

// stop ends all jobs and waits for them.
func (b *background) stop() {
	if b.cancel != nil {
		b.cancel()
		b.running.Wait()
	}
}

// finish indexes and compresses what the stopped jobs have left. Close calls it after releasing
// the write lock, so this work delays neither the last sync nor the next writer.
func (b *background) finish() {
	// Indexing comes first, because uncompressed segments are faster to read.
	if b.indexer != nil {
		b.indexer.finish()
	}
	if b.times != nil {
		b.times.finish()
	}
	if r := b.retainer; r != nil && r.compressor != nil && r.started {
		r.compressor.finish()
	}
}

// wakeup tells a background loop that it has work. Its capacity must be 1.
type wakeup chan struct{}

// signal wakes the loop. It never blocks.
func (w wakeup) signal() {
	select {
	case w <- struct{}{}:
	default: // a signal is already pending, or no loop runs
	}
}
