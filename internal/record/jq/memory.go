package jq

import (
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// DefaultMemory is the usual memory limit of a program, in bytes.
const DefaultMemory = 256 << 20

const (
	// recordFactor is the memory allowed on top of the limit for each byte of the
	// largest record. Decoded values are many times larger than their text.
	recordFactor = 100
	// maxStack limits the stack of built-in functions that recurse into a value. Exceeding Go's own limit is fatal, so
	// this one is low enough to be noticed first.
	maxStack = 64 << 20
	// samplePeriod is how often memory is measured while a program runs.
	samplePeriod = 5 * time.Millisecond
)

// budget is the memory limit that the runners of a program share.
//
// Go measures memory per process. So that one runner is not blamed for the memory of another, only one at a time may
// use much: a runner that sees the heap grow by a quarter of the limit must hold the token to continue.
type budget struct {
	bytes    int64
	largest  atomic.Int64  // size of the largest record so far, in bytes
	token    chan struct{} // full while a runner holds the token
	exceeded *LimitError   // the last limit error; only the holder of the token may access it
}

func (b *budget) limit() int64 { return b.bytes + recordFactor*b.largest.Load() }

// allow raises the limit for a record of size bytes.
func (b *budget) allow(size int) {
	for old := b.largest.Load(); int64(size) > old && !b.largest.CompareAndSwap(old, int64(size)); {
		old = b.largest.Load()
	}
}

func (b *budget) String() string { return fmt.Sprintf("the memory limit of %d MiB", b.limit()>>20) }

// meter enforces the budget for one runner. gojq has no limits and no hooks, but
// it calls Done on its context before each instruction, so a meter is that
// context. A timer asks for a measurement, and the next call of Done makes it.
// The timer stops while the runner is idle.
type meter struct {
	context.Context // the caller's context

	budget *budget
	abort  *func(*LimitError) // points to the callback for a program that exceeds a limit and cannot be interrupted
	due    atomic.Bool        // the timer has requested a measurement that has not started

	// Only the runner's goroutine uses these fields. Sizes are in bytes.
	err   error // why the program must stop, or nil
	fresh bool  // nothing has run on this record yet
	last  int64 // heap size at the last measurement
	base  int64 // the part of the heap that is not charged to this record
	// slack is how far the heap may exceed the limit, since the excess may be garbage, before the next garbage collection
	// is forced.
	slack    int64
	hasToken bool // the runner holds the budget's token, which permits large growth
	measured bool // the program ran long enough to be measured, so gojq may hold much memory afterwards

	mu        sync.Mutex // guards the fields below, which the timer also uses
	record    Record
	running   bool
	armed     bool  // the timer is set
	stuckBase int64 // heap size when the pending measurement was requested
}

// start prepares m to measure the program's run on rec.
func (m *meter) start(ctx context.Context, rec Record) {
	m.Context, m.err, m.fresh, m.slack = ctx, nil, true, 0
	rec.Data = nil
	m.mu.Lock()
	m.record = rec
	m.mu.Unlock()
}

// resume starts or continues the measuring. It must be called before gojq runs.
func (m *meter) resume() {
	m.mu.Lock()
	m.running = true
	if !m.armed {
		m.armed = true
		m.last, _ = memoryInUse()
		m.stuckBase = m.last
		m.due.Store(true)
		time.AfterFunc(samplePeriod, m.tick)
	}
	m.mu.Unlock()
	if m.fresh {
		m.base, m.fresh = m.last, false
	}
	m.err = m.Context.Err()
	if m.err != nil { // Cause takes a lock that all runners share
		m.err = context.Cause(m.Context)
	}
}

// pause is called when the program stops running. It releases the token.
func (m *meter) pause() {
	m.mu.Lock()
	m.running = false
	m.mu.Unlock()
	if !m.hasToken {
		return
	}
	if m.err != nil {
		runtime.GC() // otherwise the next runner would start with this runner's garbage on the heap
	}
	m.hasToken = false
	<-m.budget.token
}

var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Done returns a closed channel if the program must stop, and otherwise nil. A caller must therefore poll Done, and
// cannot wait on its result as with other contexts.
func (m *meter) Done() <-chan struct{} {
	if m.Err() != nil {
		return closed
	}
	return nil
}

// Err returns the reason why the program must stop, or nil.
func (m *meter) Err() error {
	if m.due.Load() && m.err == nil {
		m.err = m.measure()
	}
	return m.err
}

func (m *meter) measure() error {
	m.due.Store(false)
	m.measured = true
	b := m.budget
	m.last, _ = memoryInUse()
	if m.last-m.base <= b.limit()/4 {
		return context.Cause(m.Context)
	}
	if !m.hasToken {
		before := m.last
		m.pause()
		select {
		case b.token <- struct{}{}:
		case <-m.Context.Done():
			return context.Cause(m.Context)
		}
		m.hasToken = true
		m.resume()
		m.last, _ = memoryInUse()
		m.base += max(0, m.last-before) // other runners allocated this while m waited for the token
	}
	if b.exceeded != nil && b.exceeded.Record.Offset < m.record.Offset {
		return b.exceeded // an earlier record already ends the command
	}
	if m.last-m.base > b.limit()+m.slack {
		runtime.GC() // garbage does not count
		m.last, _ = memoryInUse()
		m.slack = b.limit() / 4
		if m.last-m.base > b.limit() {
			b.exceeded = &LimitError{m.record, b.String()}
			return b.exceeded
		}
	}
	return context.Cause(m.Context)
}

// tick requests a measurement. If the last request is still pending, the program
// is inside a built-in function, and only abort can stop its growth.
func (m *meter) tick() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.armed = m.running
	if !m.armed {
		return
	}
	defer time.AfterFunc(samplePeriod, m.tick)
	heap, stack := memoryInUse()
	switch most := 2 * m.budget.limit(); {
	case !m.due.Swap(true), *m.abort == nil:
		m.stuckBase = heap
	case stack > maxStack:
		(*m.abort)(&LimitError{m.record, fmt.Sprintf("the stack limit of %d MiB on a deeply nested value", maxStack>>20)})
	case heap-m.stuckBase > most:
		// Garbage can double the heap. Beyond that, do not wait for a collection.
		if heap/2-m.stuckBase <= most {
			runtime.GC()
		}
		if heap, _ = memoryInUse(); m.due.Load() && heap-m.stuckBase > most {
			(*m.abort)(&LimitError{m.record, m.budget.String()})
		}
	}
}

// memoryInUse returns the bytes of the process in heap objects, including
// garbage, and in goroutine stacks.
func memoryInUse() (heap, stack int64) {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64()), int64(samples[1].Value.Uint64())
}
