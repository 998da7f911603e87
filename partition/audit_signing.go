package partition

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/writer"
)

const (
	// signDelay is how long appends are gathered for one checkpoint. It leaves 750 ms of
	// the one-second limit for the fsyncs.
	signDelay = 250 * time.Millisecond

	// maxUnhashed is the number of queued bytes at which an append waits for hashing.
	maxUnhashed = 4 << 20
)

// signing passes the appended records to a signer. It hashes a copy of the bytes that
// the writer stored, so an edit of the file before the next checkpoint is not signed.
//
// An exclusive writer hashes and signs in the background. A shared writer signs before
// it releases the log's locks, or the next writer would have to adopt its records.
type signing struct {
	wake, quit chan struct{} // nil if no loop runs
	running    sync.WaitGroup
	failed     atomic.Bool // err is set; lets appends avoid mu
	appending  atomic.Bool // this writer has signed that the log is open

	// Recovery needs no mu, because the loop has not started or the log is shared.
	mu     sync.Mutex
	key    *SigningKey
	signer *merkle.Signer
	losses lossWatch
	err    error  // why the last attempt to sign failed
	spare  []byte // the previous queue, for reuse

	// needsRecovery is set from when a shared writer finds that the checkpoint does not
	// end with the log until a recovery succeeds.
	needsRecovery bool

	queueMu sync.Mutex // taken after mu
	queue   []byte     // durable lines that are not hashed yet
	base    uint64     // their segment; a roll empties the queue first
}

// add queues the lines of a stored batch.
func (s *signing) add(base uint64, lines []byte) {
	s.queueMu.Lock()
	s.queue, s.base = append(s.queue, lines...), base
	full := len(s.queue) >= maxUnhashed
	s.queueMu.Unlock()
	if full {
		s.hash()
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// hash empties the queue, and reports whether the signer is full.
func (s *signing) hash() (full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queueMu.Lock()
	lines, base := s.queue, s.base
	s.queue, s.spare = s.spare[:0], lines
	s.queueMu.Unlock()
	if len(lines) > 0 {
		s.signer.Add(base, lines)
	}
	return s.signer.Full()
}

// sign signs every record that was added before the call. It does nothing if s is nil.
// Only a full disk is a temporary failure.
func (s *signing) sign() error { return s.signWith(nil) }

// signWith is like sign, but first applies change, unless it is nil.
func (s *signing) signWith(change func(*merkle.Signer) error) error {
	if s == nil {
		return nil
	}
	s.hash()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped() {
		return s.err
	}
	s.err = s.losses.observe(s.signer)
	if s.err == nil && change != nil {
		s.err = change(s.signer)
	}
	if s.err == nil {
		s.err = s.signer.Sign()
	}
	if s.err != nil {
		s.err = fmt.Errorf("cannot sign the stored records from offset %d: %w", s.signer.Signed().Next(), s.err)
		if !vfs.IsDiskFull(s.err) {
			s.err = &writer.PoisonedError{Err: s.err}
		}
	}
	s.failed.Store(s.err != nil)
	return s.err
}

// signOpen withdraws the clean close before records are stored. A shared writer checks each time,
// because another may have closed the log.
func (s *signing) signOpen() error {
	if exclusive := s.quit != nil; exclusive && s.appending.Load() {
		return nil
	}
	err := s.signWith(func(signer *merkle.Signer) error {
		signer.SetClosed(false)
		return nil
	})
	s.appending.Store(err == nil)
	return err
}

// signClosed signs the remaining records and the clean close. If only the close is missing, a
// full disk is just a warning.
func (s *signing) signClosed(warn func(string)) error {
	err := s.signWith(func(signer *merkle.Signer) error {
		signer.SetClosed(true)
		return nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.onlyFull() {
		warn("cannot sign the clean close: " + errors.Unwrap(err).Error())
		s.signer.SetClosed(false)
		s.err, err = nil, nil
	}
	return err
}

// onlyFull reports whether a full disk has prevented a signature that no record needs. The caller
// holds mu.
func (s *signing) onlyFull() bool {
	return vfs.IsDiskFull(s.err) && !s.stopped() && s.signer.Signed().Next() == s.signer.Next()
}

// observeStart is [merkle.Signer.ObserveStart]. It does nothing if s is nil.
func (s *signing) observeStart(start uint64) error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.signer.ObserveStart(start)
}

// untilDue is [merkle.Signer.UntilDue]. The caller holds the locks of a shared log.
func (s *signing) untilDue() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.signer.UntilDue()
}

// stopped reports whether the signer must not be used again. The caller holds mu.
func (s *signing) stopped() bool { return errors.Is(s.err, ErrPoisoned) || s.err == errClosed }

// rotate changes the key.
func (s *signing) rotate(next *SigningKey) error {
	if err := s.sign(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped() {
		return s.err
	}
	if err := s.signer.Rotate(next); err != nil {
		s.err = &writer.PoisonedError{Err: err}
		s.failed.Store(true)
		return s.err
	}
	s.key = next
	return nil
}

// flush is sign for a caller that may not hold the locks of a shared log, whose
// batches are signed already.
func (s *signing) flush() error {
	if s == nil || s.quit == nil {
		return nil
	}
	return s.sign()
}

// start runs the background loop of an exclusive writer until close.
func (s *signing) start(warn func(string)) {
	s.wake, s.quit = make(chan struct{}, 1), make(chan struct{})
	s.running.Go(func() {
		var due <-chan time.Time
		for warned := ""; ; {
			select {
			case <-s.quit:
				return
			case <-due:
			case <-s.wake:
				if due == nil {
					due = time.After(signDelay)
				}
				if full := s.hash(); !full {
					continue
				}
			}
			err := s.sign()
			if err != nil && err.Error() != warned {
				warn(err.Error())
			}
			due, warned = nil, errorText(err)
			if err != nil && !errors.Is(err, ErrPoisoned) {
				due = time.After(signDelay)
			}
		}
	})
}

// close signs the remaining records, after the writer has stopped. Unless that was clean, the
// files may hold records that were never passed to add.
func (s *signing) close(clean bool, warn func(string)) (err error) {
	if s == nil {
		return nil
	}
	if s.quit != nil {
		close(s.quit)
		s.running.Wait()
	}
	if s.quit != nil && clean {
		err = s.signClosed(warn)
	} else {
		err = s.flush()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.onlyFull() { // a shared writer has warned of that
		err = cmp.Or(err, s.err)
	}
	s.err = errClosed
	return err
}
