package reader

import (
	"fmt"
	"iter"
	"math"
	"reflect"
	"runtime"
	"slices"
	"sync/atomic"

	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/record/jsonl"
)

// Decoded is a record that [Values] has decoded. The caller owns it.
type Decoded[T any] struct {
	Offset uint64 // sequence number in the log
	Value  T
}

// Values yields the records of [Log.Records] in order, each decoded into a new T as by [Record.Decode]. It decodes on all
// cores, and is the fastest way to replay a log. log is a [*Log] or a *partition.Partition. The sequence can be reused.
//
// Erased records and the blank lines of a plain file are omitted, so the last offset that is yielded can be lower than
// that of the log's last record. Any other blank line of a partition is a record that does not decode, because it may
// stand in for a lost one. The values share no memory with the log or with each other, and may be kept.
//
// For a record that does not decode, Values yields its Offset, a zero Value, and an error that names the offset and
// wraps the cause. The loop may continue with the next record. Any other error is that of Records. It follows all
// earlier records, has the Offset [UnknownOffset], and ends the sequence.
//
// The UnmarshalJSON and UnmarshalText methods within T run concurrently on other goroutines, and ahead of the loop. If one
// panics, the loop gets the earlier records and then panics. To show the method in the stack trace, it decodes that record
// a second time. No such method is running once the loop has ended, however it ends.
//
// Options.Skip and Options.Notify run on the goroutine of the loop. Skip is called after the
// earlier records were yielded, whereas a notice can come sooner.
//
// Values reads ahead by about 256 KiB for each core, and by at most 32 MiB unless one record is larger. These limits
// count the bytes of each record and the size of T, but not the memory that a value points to.
func Values[T any](log interface{ Reader(from uint64) *Reader }, from uint64) iter.Seq2[Decoded[T], error] {
	// The cursor only identifies the log. A scan has larger reads, and needs none of the checks that let a cursor pause.
	l := log.Reader(from).log
	return func(yield func(Decoded[T], error) bool) {
		s := &valueScan[T]{
			log: l, yield: yield, decoder: codec.NewDecoder[T](), filling: new(valueBatch[T]),
			valueBytes: int(reflect.TypeFor[decodeResult[T]]().Size()),
			maxBatches: 2*runtime.GOMAXPROCS(0) + 2,
		}
		defer s.stop()
		r := l.borrowRange(from, false)
		defer r.recycle()
		if skip := r.skip; skip != nil {
			r.skip = func(d Damage) error {
				if !s.flush() {
					return errStopped
				}
				return skip(d)
			}
		}
		plain := (*privateLog)(l).Local().Plain
		r.records(r.bound(math.MaxUint64), func(rec Record, err error) bool {
			omit := false
			if err == nil && plain {
				omit = jsonl.IsBlank(rec.Data)
			} else if err == nil {
				omit, err = (*privateLog)(l).Erased(rec.Offset, rec.Data)
			}
			if err != nil {
				s.fail(err)
				return false
			}
			return omit || s.add(rec, r.block.json)
		})
		s.flush()
	}
}

const (
	// valueBatchBytes is the size at which a batch of records is handed to a goroutine. It is large enough to amortize
	// that, and small enough for the values to be in the cache when they are yielded.
	valueBatchBytes = 128 << 10

	// valueQueueBytes limits the total size of the batches that were started and not yet yielded.
	valueQueueBytes = 32 << 20
)

// valueScan is one iteration of [Values]. The goroutine of the loop reads the records, copies them into batches, and yields
// the results. Each batch is decoded by a goroutine of its own. Reading takes little of the time, and with one cursor
// the errors and notices are those of any other scan.
//
// A method that returns a bool reports whether the iteration continues.
type valueScan[T any] struct {
	log        *Log
	yield      func(Decoded[T], error) bool
	decoder    codec.Decoder[T]
	valueBytes int // what each record adds to the size of a batch, besides its data
	maxBatches int // the most batches in queue

	filling    *valueBatch[T]   // receives the next record
	queue      []*valueBatch[T] // the batches that were started and not yet yielded, oldest first
	queueBytes int              // the sum of their sizes
	spare      []*valueBatch[T] // empty batches whose buffers can be reused

	stopped atomic.Bool // nothing more may be yielded, so decoding should end
}

// valueBatch is a run of records that one goroutine decodes. It belongs to that goroutine until done is closed.
type valueBatch[T any] struct {
	data    []byte // the records, one after another
	results []decodeResult[T]
	size    int // the bytes of data and results

	done     chan struct{}
	decoded  int // the number of results that are complete; the others follow a panic or a Goexit
	panicked any // the value of that panic, or nil
}

// decodeResult is one record of a batch, and the outcome of decoding it.
type decodeResult[T any] struct {
	Decoded[T]
	err        error
	start, end int  // the record is at [start, end) in the batch's data
	valid      bool // a checksum proves that the record is valid JSON
}

// add copies rec into the batch that is being filled, and starts that batch if it is full. valid says that rec is
// known to be valid JSON.
func (s *valueScan[T]) add(rec Record, valid bool) bool {
	b := s.filling
	start := len(b.data)
	b.data = append(b.data, rec.Data...)
	b.results = append(b.results, decodeResult[T]{Decoded: Decoded[T]{Offset: rec.Offset}, start: start, end: len(b.data), valid: valid})
	b.size += len(rec.Data) + s.valueBytes
	return b.size < valueBatchBytes || s.start()
}

// start begins to decode the batch that is being filled. It first yields older batches until the queue has room.
func (s *valueScan[T]) start() bool {
	b := s.filling
	for len(s.queue) == s.maxBatches || len(s.queue) > 0 && b.size > valueQueueBytes-s.queueBytes {
		if !s.yieldOldest() {
			return false
		}
	}
	b.done = make(chan struct{})
	s.queue = append(s.queue, b)
	s.queueBytes += b.size
	go s.decode(b)

	if n := len(s.spare); n > 0 {
		s.filling = s.spare[n-1]
		s.spare = slices.Delete(s.spare, n-1, n)
	} else {
		s.filling = new(valueBatch[T])
	}
	return true
}

// decode fills in the results of b, and then closes b.done.
func (s *valueScan[T]) decode(b *valueBatch[T]) {
	// The loop uses local variables, because b can share a cache line with the batch that is being filled.
	data, results, n := b.data, b.results, 0
	defer func() {
		b.decoded, b.panicked = n, recover()
		close(b.done)
	}()
	for ; n < len(results) && !s.stopped.Load(); n++ {
		r := &results[n]
		r.err = s.decoder.Decode(data[r.start:r.end], r.valid, &r.Value)
	}
}

// yieldOldest waits for the first batch of the queue, yields its results, and removes it.
func (s *valueScan[T]) yieldOldest() bool {
	b := s.queue[0]
	<-b.done
	// The cursor is ahead of the loop, so it would notice a Close or a canceled context too late, or never.
	if err := s.log.alive(); err != nil {
		s.stopped.Store(true)
		s.yield(Decoded[T]{Offset: UnknownOffset}, err)
		return false
	}
	for i := range b.decoded {
		r := &b.results[i]
		if r.err != nil {
			r.Decoded = Decoded[T]{Offset: r.Offset}
			r.err = fmt.Errorf("%s: offset %d: %w", s.log.displayName(), r.Offset, r.err)
		}
		if !s.yield(r.Decoded, r.err) {
			s.stopped.Store(true)
			return false
		}
	}
	if b.panicked != nil {
		// If the panic recurs here, its stack trace shows the method that caused it.
		r := &b.results[b.decoded]
		_ = s.decoder.Decode(b.data[r.start:r.end], r.valid, new(T)) // The panic takes precedence over an error.
		panic(b.panicked)
	}
	if b.decoded < len(b.results) {
		runtime.Goexit() // An unmarshaler has called it, as a failing test does.
	}

	s.queue = slices.Delete(s.queue, 0, 1)
	s.queueBytes -= b.size
	// The buffers of a large record are not kept, because the limit of the queue does not count them.
	if b.size <= 2*valueBatchBytes {
		clear(b.results)
		*b = valueBatch[T]{data: b.data[:0], results: b.results[:0]}
		s.spare = append(s.spare, b)
	}
	return true
}

// flush yields all records that were added.
func (s *valueScan[T]) flush() bool {
	more := !s.stopped.Load() && (len(s.filling.results) == 0 || s.start())
	for more && len(s.queue) > 0 {
		more = s.yieldOldest()
	}
	return more
}

// fail yields err after all records that were added, unless the iteration ends before that.
func (s *valueScan[T]) fail(err error) {
	if s.flush() {
		s.yield(Decoded[T]{Offset: UnknownOffset}, err)
	}
}

// stop ends the decoding, and waits for the records that are being decoded.
func (s *valueScan[T]) stop() {
	s.stopped.Store(true)
	for _, b := range s.queue {
		<-b.done
	}
}
