package partition

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// defaultLockWait is the default of Options.LockWait. It is longer than any batch takes, even
	// on a disk that stalls.
	defaultLockWait = time.Minute

	// pollLock is the interval between attempts to lock. Writers poll because a
	// blocking lock call cannot be canceled.
	pollLock = 500 * time.Microsecond
	// pollLong replaces pollLock after longWait, because by then the holder is probably a writer that keeps the lock, not
	// one that takes it for each batch.
	pollLong = 5 * time.Millisecond
	longWait = time.Second

	// contentionWindow is how long another writer is assumed to be waiting after it
	// was last seen.
	contentionWindow = 100 * time.Millisecond
	// yieldInterval is how often a writer leaves the lock free even if it has seen no other writer.
	// Other writers are noticed only once they have had the lock, so without this pause one could wait forever.
	yieldInterval = 100 * time.Millisecond

	// closeWait is how long a writer that is closing still waits for the lock. It is short, because
	// Close can finish without the lock.
	closeWait = 20 * time.Millisecond
)

// handoff passes the lock of a shared log fairly between processes. A free lock goes
// to the first caller, which is nearly always the process that just released it. Under
// contention, that process therefore pauses for one poll interval. There is no queue,
// so a process that dies needs no cleanup.
//
// Only stop is safe for concurrent use.
type handoff struct {
	timeout    time.Duration // how long to wait for the lock; negative means no limit
	onLongWait func(error)   // is called once in a wait that has lasted longWait
	quit       chan struct{} // is closed by stop
	stop       func()        // ends current and future waits

	released time.Time // when this process last released the lock
	paused   time.Time // when it last left the lock free for a poll interval
	// contended is when this process last noticed another writer, by finding the lock taken or records that it had not
	// written.
	contended time.Time
}

func newHandoff(timeout time.Duration, onLongWait func(error)) *handoff {
	h := &handoff{timeout: cmp.Or(timeout, defaultLockWait), onLongWait: onLongWait, quit: make(chan struct{})}
	h.stop = sync.OnceFunc(func() { close(h.quit) })
	return h
}

// wait calls try, which attempts to take the lock, until it returns anything but ErrLocked or the
// timeout expires. If this process has only just released the lock, wait may first pause to let
// another one take it.
func (h *handoff) wait(try func() error) error {
	if now := time.Now(); now.Sub(h.released) >= pollLock {
		h.paused = now
	} else if now.Sub(h.contended) < contentionWindow || now.Sub(h.paused) >= yieldInterval {
		h.sleep(pollLock)
		h.paused = time.Now()
	}
	begin, reported := time.Now(), false
	for {
		err := try()
		if !errors.Is(err, ErrLocked) {
			return err
		}
		waited := time.Since(begin)
		delay := pollLock/2 + rand.N(pollLock/2) // a random delay keeps waiting processes from polling in step
		if waited >= longWait {
			if !reported {
				h.onLongWait(err)
			}
			delay = pollLong
			reported = true
		}
		h.contended = time.Now()
		switch stopped := !h.sleep(delay); {
		case stopped && waited >= closeWait:
			return fmt.Errorf("%w; %w", errClosed, err)
		case stopped:
			time.Sleep(pollLock)
		case h.timeout >= 0 && waited >= h.timeout:
			return fmt.Errorf("%w; timed out after %v", err, h.timeout)
		}
	}
}

// sleep waits for d. It returns false as soon as stop has been called.
func (h *handoff) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-h.quit:
		return false
	}
}
