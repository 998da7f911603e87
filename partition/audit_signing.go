package partition

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/writer"
)

const (
	// signDelay is how long appends are gathered for one checkpoint. A record must be signed within
	// a second, so this leaves 750 ms for the fsyncs.
	signDelay = 250 * time.Millisecond

	// maxUnhashed is the number of queued bytes at which an append waits for hashing.
	maxUnhashed = 4 << 20
)

// signing passes the appended records to a signer. It hashes a copy of the bytes that
// the writer stored, so an edit of the file before the next checkpoint is not signed.
//
// An exclusive writer, which has the log to itself, hashes and signs in the background. A shared writer, which takes
// turns with other processes, signs before it releases the log's locks, or the next writer would take its records for
// the remains of a crash.
//
// A checkpoint also says whether the log was closed cleanly. The effect of a power loss before each
// step:
//
//	sign that the log is open    nothing is stored, and any later line follows a clean close
//	store and sign records       the next writer adopts unsigned records as the remains of a crash
//	sign that the log is closed  the same, and the next writer signs the close
type signing struct {
	wake      chan struct{} // tells the background loop that lines are queued; nil for a shared writer
	quit      chan struct{} // is closed to end that loop; nil for a shared writer
	running   sync.WaitGroup
	failed    atomic.Bool // err is not nil; appends test this without locking mu
	appending atomic.Bool // this writer has signed that the log is open

	// mu guards the fields from here to needsRecovery. Recovery uses them without it, because the
	// background loop has not started yet, or the log is shared and has none.
	mu     sync.Mutex
	key    *SigningKey
	signer *merkle.Signer
	losses lossWatch
	err    error  // why the last attempt to sign failed
	spare  []byte // the buffer of the previous queue, kept for reuse

	// needsRecovery is set when a shared writer finds that the checkpoint does not end where the
	// log does. A successful recovery clears it.
	needsRecovery bool

	queueMu sync.Mutex // guards queue and base; lock it after mu
	queue   []byte     // durable lines that are not hashed yet
	base    uint64     // the base offset of their segment; a roll empties the queue first
}

// start starts the background loop for a writer that does not share its log. The loop runs until s is closed. It hashes
// records as they arrive, and signs them after signDelay. It passes each new error to warn.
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
			due = nil
			warned = errorText(err)
			if err != nil && !errors.Is(err, ErrPoisoned) {
				due = time.After(signDelay)
			}
		}
	})
}

// signOpen signs a checkpoint that no longer says that the log is closed. The writer calls it before it stores records.
// A writer that has the log to itself signs only the first time. One that shares it with other processes checks each
// time, because one of those may have closed the log since.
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

// add queues the lines of a batch that was stored in the segment at base, and wakes the background
// loop. If the queue has grown too large, add hashes it before it returns.
func (s *signing) add(base uint64, lines []byte) {
	s.queueMu.Lock()
	s.queue = append(s.queue, lines...)
	s.base = base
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

// hash passes the queued lines to the signer. It reports whether the signer now holds so many
// hashes in memory that they should be written out.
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

// flush signs the records that are not signed yet. It does nothing if s is nil, or if the log is shared with writers in
// other processes. A shared writer has signed each batch already, and could sign again only under the log's locks,
// which the caller might not hold.
func (s *signing) flush() error {
	if s == nil || s.quit == nil {
		return nil
	}
	return s.sign()
}

// sign signs every record that was added before the call. It does nothing if s is nil. After a full
// disk, a later call may succeed. Any other failure is permanent.
func (s *signing) sign() error { return s.signWith(nil) }

// signWith signs every record that was added before the call. If change is not nil, it first
// applies change to the signer, so that the same checkpoint includes it. It does nothing if s is
// nil. Any failure other than a full disk is permanent, because a failed fsync must not be retried.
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

// stopped reports whether the signer must not be used again. The caller holds mu.
func (s *signing) stopped() bool { return errors.Is(s.err, ErrPoisoned) || s.err == errClosed }

// observeStart tells the signer that the log now starts at offset start. If the signed policy does
// not allow that trim, the next checkpoint records it. observeStart does nothing if s is nil.
func (s *signing) observeStart(start uint64) error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.signer.ObserveStart(start)
}

// untilDue returns the time until the signed policy asks for a fresh signature, or [merkle.Never].
// If the log is shared, the caller holds its locks.
func (s *signing) untilDue() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.signer.UntilDue()
}

// rotate signs the pending records with the current key, and then replaces that key with next. A
// failure of the replacement is permanent.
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

// close stops the background loop and signs the remaining records. The writer must have stopped,
// and clean reports whether it did so without an error. Only then is the log signed as closed,
// because a failed writer may have left records that s never received.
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
	if !s.diskFullButSigned() { // a full disk that left no record unsigned was already reported as a warning
		err = cmp.Or(err, s.err)
	}
	s.err = errClosed
	return err
}

// signClosed signs a checkpoint that covers the remaining records and says that the log was closed cleanly. If the disk
// is full but every record is already signed, it calls warn and succeeds.
func (s *signing) signClosed(warn func(string)) error {
	err := s.signWith(func(signer *merkle.Signer) error {
		signer.SetClosed(true)
		return nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.diskFullButSigned() {
		warn("cannot sign the clean close: " + errors.Unwrap(err).Error())
		s.signer.SetClosed(false)
		s.err = nil
		return nil
	}
	return err
}

// diskFullButSigned reports whether the last attempt to sign failed on a full disk, but left no record unsigned. The caller
// holds s.mu.
func (s *signing) diskFullButSigned() bool {
	return vfs.IsDiskFull(s.err) && !s.stopped() && s.signer.Signed().Next() == s.signer.Next()
}

// lossInterval is the longest time for which a signing writer relies on its last listing of the
// segments. It lists them earlier if the next signature would allow one to be trimmed.
const lossInterval = time.Minute

// lossWatch detects signed records that were trimmed or removed although the signed policy still keeps them. It runs
// before each signature, because the policy might no longer keep the lost records once newer ones are signed, which
// would hide the loss. The loss is recorded in the same checkpoint as the new records, so a crash discards both or
// neither. A lossWatch is guarded by signing.mu.
type lossWatch struct {
	*target
	meta     *metaWriter
	listed   time.Time // when the segments were last listed
	boundary uint64    // the end offset of the oldest segment that the policy kept at that time
}

// observe looks for unauthorized trims and missing segments, and adds them to the next checkpoint
// of s. It does nothing if the log has no signed policy.
func (w *lossWatch) observe(s *merkle.Signer) error {
	if s.Policy() == nil {
		return nil
	}
	start := w.meta.current().Start
	// Reread partition.json, in case another program has raised the start. With Options.Shared, the writer has just
	// reread it.
	if !w.opts.Shared {
		stored, err := w.readMeta()
		if _, corrupt := errors.AsType[*segment.CorruptError](err); err != nil && !corrupt {
			return err
		}
		if stored != nil {
			start = max(start, stored.Start)
		}
	}
	if err := s.ObserveStart(start); err != nil {
		return err
	}
	released, next := s.MayTrim()
	if next < w.boundary && time.Since(w.listed) < lossInterval {
		return nil
	}
	pairs, err := w.segments().Pairs()
	if err != nil {
		return err
	}
	from, to, err := w.missing(pairs, max(start, released))
	if err != nil {
		return err
	}
	changed, err := s.ObserveAway(from, to)
	if err != nil {
		return err
	}
	if changed && from < to {
		w.warn(fmt.Sprintf("signed records are missing between offsets %d and %d, so retention stops before them; "+
			"move their segments back, or drop them with 'jlq trim --before %d --signing-key FILE'", from, to-1, to))
	}
	_, next = s.MayTrim()
	w.listed = time.Now()
	w.boundary = s.Next()
	if i := slices.IndexFunc(pairs, func(pair segment.Pair) bool { return pair.Base > next }); i >= 0 {
		w.boundary = pairs[i].Base
	}
	return nil
}

// missing returns the smallest range [from, to) that contains every offset whose segment is absent. It ignores offsets
// below the argument covered. Both results are 0 if no segment is absent. pairs lists the segments that exist.
func (w *lossWatch) missing(pairs []segment.Pair, covered uint64) (from, to uint64, err error) {
	set := w.segments()
	pairs = segment.Retained(pairs, covered)
	absent := func(base uint64) (bool, error) {
		info, _, err := set.StatStored(set.Pair(base))
		return info.Size == 0, ignoreMissing(err)
	}
	for i, pair := range pairs {
		if covered < pair.Base {
			// The listing has a gap here. Confirm it, because a listing can overlook a segment that is being compressed.
			if gone, err := absent(covered); err != nil {
				return 0, 0, err
			} else if gone {
				if to == 0 {
					from = covered
				}
				to = pair.Base
			}
		}
		if gone, err := absent(pair.Base); err != nil {
			return 0, 0, err
		} else if gone {
			continue // an empty records file counts as absent, whatever its index lists
		}
		idx, err := set.StatIndex(pair)
		if ignoreMissing(err) != nil {
			return 0, 0, err
		}
		if n := index.Count(idx.Size); n > 0 {
			covered = max(covered, pair.Base+n)
		} else if i+1 < len(pairs) { // without an index, assume that the segment reaches the next one
			covered = pairs[i+1].Base
		}
	}
	return from, to, nil
}
