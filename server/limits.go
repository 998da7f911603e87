package server

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// maxReplyBytes is the size of the records after which a JSON response takes no more.
const maxReplyBytes = 4 << 20

// quota limits a resource that requests share. A request never waits for it.
type quota struct {
	full  string // the text that tells a client that the quota is used up
	limit int64
	spare int64 // an allowance beyond limit for small requests, so that large ones cannot block them
	used  atomic.Int64

	garbage    atomic.Int64 // the bytes that finished large requests had reserved, which may not be garbage collected yet
	collecting sync.Mutex
}

// smallRequestBytes is the most memory that a request needs if it may use the spare part of a quota.
const smallRequestBytes = 4 << 20

func (q *quota) init(limit int64, full string) { q.limit, q.full = limit, fmt.Sprintf(full, limit) }

func (q *quota) take(n int64, small bool) error {
	if used := q.used.Add(n); used > q.limit+q.spare || used > q.limit && !small {
		q.used.Add(-n)
		return failure(http.StatusTooManyRequests, "the server is busy: %s; retry later", q.full)
	}
	if !small {
		q.collect()
	}
	return nil
}

// collect frees the garbage before it takes memory beyond the limit. The runtime alone would
// let the heap grow to more than twice the limit.
func (q *quota) collect() {
	q.collecting.Lock()
	defer q.collecting.Unlock()
	if garbage := q.garbage.Load(); garbage > 0 && q.used.Load()+garbage > q.limit {
		runtime.GC()
		q.garbage.Add(-garbage)
	}
}

// tailBytesPerSecond is what all live tails together may read, for each processor.
const tailBytesPerSecond = 50 << 20

// pacer makes live tails take turns. Without it, hundreds of tails that are catching up
// are all runnable, and every step of an append waits for each of them.
type pacer struct {
	mu       sync.Mutex
	nextRead time.Time // the earliest time at which any tail may read again
}

// wait charges for n bytes and sleeps until they are due, or until ctx is done.
func (p *pacer) wait(ctx context.Context, n int64) {
	const burst = 5 * time.Millisecond // makes up for late timers
	p.mu.Lock()
	if earliest := time.Now().Add(-burst); p.nextRead.Before(earliest) {
		p.nextRead = earliest
	}
	p.nextRead = p.nextRead.Add(time.Duration(n) * time.Second / tailBytesPerSecond / time.Duration(runtime.GOMAXPROCS(0)))
	delay := time.Until(p.nextRead)
	p.mu.Unlock()
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
}
