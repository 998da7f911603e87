package query

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/topic"
)

// ErrMemoryLimit is wrapped by the error of a query whose Sort, Related or Latest needs more than
// Query.MaxBytes. The query has delivered no result.
var ErrMemoryLimit = errors.New("the memory limit is reached")

// sortSlack is the fewest bytes that a sort with a limit collects before it drops the
// records that cannot be results.
var sortSlack int64 = 128 << 10

// sorter is the stage of Query.Sort. It receives the matches in reading order and numbers
// them, so ties do not depend on the workers.
type sorter struct {
	run      *run
	keys     []SortKey // Query.Sort, with each direction inverted if Query.Reverse was set
	reversed bool      // of two records with equal keys, the later one comes first
	keep     uint64    // the most records that later stages use, or unlimited

	// bound is the key of the last record that can still be a result, or nil until enough records are held. Workers
	// drop the records that rank after it. The bound's own record was read before any that a worker is scanning, so a
	// worker can also decide ties.
	bound atomic.Pointer[[]byte]

	mu       sync.Mutex
	profiles [][]keyProfile // what each worker has seen of each key; mu guards the outer slice
}

// newSorter returns the stage for r.Sort. It clears r.Reverse and inverts the sort instead, because a
// forward scan is faster and needs no temporary copy of a stream.
func (r *run) newSorter() *sorter {
	s := &sorter{run: r, keys: slices.Clone(r.Sort), reversed: r.Reverse, keep: unlimited}
	for i := range s.keys {
		s.keys[i].Descending = s.keys[i].Descending != r.Reverse
	}
	// If Query.Take is First(n), n*Query.Step records are enough. The exception is a query with a Step in which First
	// counts only the records that have a JQ result: Step applies before JQ, so any number may be needed.
	if step := max(r.Step, 1); r.Take.kind == takeFirst && r.Take.n < unlimited/step && (step == 1 || !r.countsResults()) {
		s.keep = r.Take.n * step
	}
	r.Reverse = false
	return s
}

// sort reads all of rows, and then emits them in sorted order. With a limit, it periodically drops the
// records that cannot be results.
func (s *sorter) sort(rows stream) stream {
	return func(emit func(*row) error) error {
		r := s.run
		var samples fieldSamples
		var own *sieve
		var key []byte
		candidates := stream(func(emit func(*row) error) error {
			return rows(func(row *row) (err error) {
				samples.add(row.Data)
				key = row.sortKey
				if len(key) == 0 { // No worker has computed the key.
					if key, err = s.keyOf(&own, &row.Record, true); err != nil {
						return r.bad.skipInvalid(&row.Record, err)
					} else if key == nil {
						return nil
					}
				}
				return emit(row)
			})
		})
		if s.keep != unlimited {
			candidates = r.jq.counted(candidates)
		}

		var held pile
		var number uint64
		var kept int64 // the value of held.size after records were last dropped
		limit := cmp.Or(r.MaxBytes, 1<<30)
		err := candidates(func(row *row) error {
			number++
			if s.reversed {
				held.add(&row.Record, key, -number)
			} else {
				held.add(&row.Record, key, number)
			}
			if uint64(len(held.ranks)) > s.keep {
				if held.size < min(2*kept+sortSlack, limit+limit/8) {
					return nil
				}
				held = held.best(s.keep)
				last, _ := held.key(held.ranks[s.keep-1])
				kept = held.size
				s.bound.Store(&last)
			}
			if held.size > limit {
				return fmt.Errorf("%s: %w: sorting %d records takes more than %s", r.source.path, ErrMemoryLimit, len(held.ranks), human.Size(limit))
			}
			return nil
		})
		// ErrMalformed means that a stream is cut short or damaged. Its readable records are sorted and emitted before the error.
		if err != nil && !errors.Is(err, ErrMalformed) {
			return err
		}
		s.reportDoubts(samples.records)

		out := row{valid: true}
		held.sort(r.Workers)
		for batch := range slices.Chunk(held.ranks[:min(uint64(len(held.ranks)), s.keep)], prefetchBatch) {
			held.prefetch(batch, 320)
			for _, best := range batch {
				held.get(&out.Record, best)
				if stop := cmp.Or(emit(&out), context.Cause(r.ctx)); stop != nil {
					return cmp.Or(ignoreDone(stop), err, stop)
				}
			}
		}
		return err
	}
}

// sieve reads the sort keys of records, and collects the data for warnings about each key. Each worker
// has its own.
type sieve struct {
	*keyReader
	profiles []keyProfile
}

// keyOf returns the sort key of a record, or nil if the record cannot be a result. *v holds the calling goroutine's
// state for reading keys, and is created on first use. The key is valid until the next call with v. keyOf validates rec
// unless checked is set.
func (s *sorter) keyOf(v **sieve, rec *Record, checked bool) ([]byte, error) {
	if *v == nil {
		keys, err := newKeyReader(s.keys, s.run.timeField())
		if err != nil {
			return nil, err
		}
		*v = &sieve{keys, make([]keyProfile, len(s.keys))}
		s.mu.Lock()
		s.profiles = append(s.profiles, (*v).profiles)
		s.mu.Unlock()
	}
	k := *v
	if err := k.read(rec, checked); err != nil {
		return nil, err
	}
	for i := range k.columns {
		k.profiles[i].add(&k.columns[i], rec.Data)
	}
	if bound := s.bound.Load(); bound != nil {
		if order := bytes.Compare(k.key, *bound); order > 0 || order == 0 && !s.reversed {
			return nil, nil
		}
	}
	return k.key, nil
}

// dropOutranked marks the matches in t, the result of a worker's scan, as excluded, except the best s.keep and their
// ties. Comparing keys with s.bound, the worst key that can still be a result, is not enough. That drops nothing when
// later records always rank higher, as in a sort for the newest records of a log.
func (s *sorter) dropOutranked(t *task) {
	if s.keep > 256 || s.keep == 0 || t.matches <= s.keep || s.run.countsResults() {
		return
	}
	keyOf := func(e *entry) []byte { return t.data[e.end-int(e.sortKey) : e.end] }
	best := make([][]byte, 0, s.keep+1) // the best keys so far, in ascending order
	for i := len(t.entries) - 1; i >= 0; i-- {
		e := &t.entries[i]
		if e.kind != match {
			continue
		}
		if uint64(len(best)) == s.keep && bytes.Compare(keyOf(e), best[s.keep-1]) > 0 {
			e.kind = excluded
			continue
		}
		at, _ := slices.BinarySearchFunc(best, keyOf(e), bytes.Compare)
		best = slices.Insert(best, at, keyOf(e))
		best = best[:min(uint64(len(best)), s.keep)]
	}
}

// reportDoubts warns of each sort key whose values suggest that the order is not the one that the user means. samples
// are the first records. The workers must have stopped.
func (s *sorter) reportDoubts(samples [][]byte) {
	for i, key := range s.run.Sort {
		var all keyProfile
		for _, profiles := range s.profiles {
			all.merge(&profiles[i])
		}
		if doubt := all.doubt(key, s.run.timeField(), samples); doubt != nil && len(samples) > 0 {
			code := notice.OrderDoubtful
			if all.misordered() {
				code = notice.OrderWrong
			}
			s.run.notices.warn(code, s.run.source.path, "%w", doubt)
		}
	}
}

// name describes the stage for Query.Explain.
func (s *sorter) name() string {
	if s == nil || s.keep == unlimited {
		return "sort"
	}
	return fmt.Sprintf("sort, keeping the first %d", s.keep)
}

// pile holds copies of records with their keys. It packs them into blocks without pointers,
// because a large sort spends most of its time on fresh memory and in the garbage collector.
type pile struct {
	ranks  []rank
	blocks [][]byte // the records, each as a header, its key and its data
	size   int64    // the estimated memory, in bytes

	labels     []label
	labelIndex map[label]uint32 // the index of each label in labels
	lastLabel  uint32           // the index of the label of the record that was added last
}

// rank stands for one record while a pile is sorted. It holds a part of the key, so that most
// comparisons touch no other memory.
type rank struct {
	head      [headSize]byte // the bytes of the key that are being compared; at first, its beginning
	block, at uint32         // the index of the record's block, and its position in that block
}

const headSize = 16

// label holds the parts of a Record that many records share, so that they are stored only once.
type label struct {
	topic, name       string
	partition, source int
}

// These are the byte positions of the fields in a record's header. The first four have 8 bytes, and
// the others 4.
const (
	atNumber, atOffset, atPosition, atSeconds       = 0, 8, 16, 24
	atNanos, atLabel, atKeySize, atSize, headerSize = 32, 36, 40, 44, 48
)

var le = binary.LittleEndian

// add copies a record and its sort key into the pile. The argument number breaks ties: of records with equal keys, the
// one with the lower number sorts first.
func (p *pile) add(rec *Record, key []byte, number uint64) {
	const rankBytes, labelBytes = 2 * 24, 160
	if at := (label{rec.ID.Topic, rec.Origin.Name, rec.ID.Partition, rec.Source}); p.labels == nil || at != p.labels[p.lastLabel] {
		var known bool
		p.lastLabel, known = p.labelIndex[at]
		if !known {
			if p.labelIndex == nil {
				p.labelIndex = map[label]uint32{}
			}
			p.lastLabel, p.labels = uint32(len(p.labels)), append(p.labels, at)
			p.labelIndex[at] = p.lastLabel
			p.size += labelBytes + int64(len(at.name))
		}
	}
	n, last := headerSize+len(key)+len(rec.Data), len(p.blocks)-1
	p.size += int64(n) + rankBytes
	if last < 0 || cap(p.blocks[last])-len(p.blocks[last]) < n {
		size := int64(n)
		if n < 64<<10 { // A large record gets a block of its own, because it would waste much of a shared one.
			size = min(2*p.size, 1<<20)
		}
		p.blocks, last = append(p.blocks, make([]byte, 0, size)), last+1
	}
	at := len(p.blocks[last])
	b := p.blocks[last]
	for _, n := range [...]uint64{number, rec.ID.Offset, uint64(rec.Position), uint64(rec.Origin.Time.Unix())} {
		b = le.AppendUint64(b, n)
	}
	for _, n := range [...]int{rec.Origin.Time.Nanosecond(), int(p.lastLabel), len(key), len(rec.Data)} {
		b = le.AppendUint32(b, uint32(n))
	}
	p.blocks[last] = append(append(b, key...), rec.Data...)

	if len(p.ranks) == cap(p.ranks) {
		// Double the capacity. append grows a large slice in smaller steps, and would copy it far more often.
		p.ranks = slices.Grow(p.ranks, len(p.ranks))
	}
	p.ranks = append(p.ranks, rank{headOf(key, number, 0), uint32(last), uint32(at)})
}

// headOf returns the headSize bytes that start at byte index depth in a record's sort key followed by number, which
// breaks ties. Missing bytes are zero. No sort key is a prefix of another, so two different keys always differ before
// number is reached.
func headOf(key []byte, number uint64, depth int) (head [headSize]byte) {
	var tie [8]byte
	// The shift keeps the low 40 bits, which are enough to number the records of any scan.
	binary.BigEndian.PutUint64(tie[:], number<<24)
	n := copy(head[:], key[min(depth, len(key)):])
	copy(head[n:], tie[min(max(depth-len(key), 0), len(tie)):])
	return head
}

// key returns the sort key of a record, and the number that orders it among records with equal keys.
func (p *pile) key(r rank) ([]byte, uint64) {
	b := p.blocks[r.block][r.at:]
	return b[headerSize:][:le.Uint32(b[atKeySize:])], le.Uint64(b[atNumber:])
}

// get sets rec to the record that r stands for. rec.Data points into the pile.
func (p *pile) get(rec *Record, r rank) {
	b := p.blocks[r.block][r.at:]
	at := &p.labels[le.Uint32(b[atLabel:])]
	*rec = Record{
		Data:     slices.Clip(b[headerSize+le.Uint32(b[atKeySize:]):][:le.Uint32(b[atSize:])]),
		ID:       topic.ID{Topic: at.topic, Partition: at.partition, Offset: le.Uint64(b[atOffset:])},
		Position: int64(le.Uint64(b[atPosition:])),
		Source:   at.source,
		Origin:   Origin{at.name, time.Unix(int64(le.Uint64(b[atSeconds:])), int64(le.Uint32(b[atNanos:]))).UTC()},
	}
}

// best returns a pile with the first n records in sorted order.
func (p *pile) best(n uint64) (kept pile) {
	var rec Record
	p.sort(1)
	for _, r := range p.ranks[:n] {
		p.get(&rec, r)
		key, number := p.key(r)
		kept.add(&rec, key, number)
	}
	return kept
}

// compare orders two records by key, and then by the number that breaks ties. a.head and b.head, which are parts of the
// keys, must start at the same byte, and the keys must be equal before that byte.
func (p *pile) compare(a, b rank) int {
	for i := 0; i < headSize; i += 8 {
		if a, b := binary.BigEndian.Uint64(a.head[i:]), binary.BigEndian.Uint64(b.head[i:]); a != b {
			return cmp.Compare(a, b)
		}
	}
	aKey, aNumber := p.key(a)
	bKey, bNumber := p.key(b)
	return cmp.Or(bytes.Compare(aKey, bKey), cmp.Compare(aNumber, bNumber))
}

// The radix sort divides the records into ever smaller parts. A part with fewer than minRadixSort records is sorted by
// comparisons instead. One with fewer than minParallelSort gets no goroutine of its own.
const minRadixSort, minParallelSort = 32, 8 << 10

// sort sorts p.ranks in place, with a radix sort on up to workers goroutines. Each rank caches headSize bytes of its
// key. A radix sort fetches the full key only to refill them, whereas a comparison sort would fetch it whenever the
// cached bytes of two ranks are equal. No record may be added afterwards.
func (p *pile) sort(workers int) {
	const maxDepth = 256 // This bounds the passes over long keys that are equal.
	var others sync.WaitGroup
	slots := make(chan struct{}, workers) // one for each goroutine that is sorting
	var sortFrom func(ranks []rank, depth int)
	sortFrom = func(ranks []rank, depth int) {
		if len(ranks) < minRadixSort || depth == maxDepth {
			if len(ranks) > 1 && ranks[0].head == ranks[1].head {
				p.prefetch(ranks, 2*headerSize)
			}
			slices.SortFunc(ranks, p.compare)
			return
		}
		at := depth % headSize
		if at == 0 && depth > 0 {
			for batch := range slices.Chunk(ranks, prefetchBatch) {
				p.prefetch(batch, 2*headerSize)
				for i, r := range batch {
					key, number := p.key(r)
					batch[i].head = headOf(key, number, depth)
				}
			}
		}
		var next, end [256]int // the next free index and the end of the part of ranks for each byte value
		for i := range ranks {
			end[ranks[i].head[at]]++
		}
		for c := 1; c < len(end); c++ {
			next[c], end[c] = end[c-1], end[c-1]+end[c]
		}
		start := 0
		for c := range end {
			for next[c] < end[c] {
				to := ranks[next[c]].head[at]
				ranks[next[c]], ranks[next[to]] = ranks[next[to]], ranks[next[c]]
				next[to]++
			}
			part := ranks[start:end[c]]
			start = end[c]
			if len(part) >= minParallelSort && len(part) <= len(ranks)/2 {
				select {
				case slots <- struct{}{}:
					others.Go(func() { sortFrom(part, depth+1); <-slots })
					continue
				default:
				}
			}
			if len(part) > 1 {
				sortFrom(part, depth+1)
			}
		}
	}
	slots <- struct{}{}
	sortFrom(p.ranks, 0)
	<-slots
	others.Wait()
}

// prefetchBatch is the number of records that are loaded into the processor's cache together, so that their cache
// misses overlap.
const prefetchBatch = 32

// prefetch loads the first n bytes of each record into the processor's cache. Sorted records are scattered in
// memory. This tight loop lets the processor wait for many cache misses at once, instead of one per record later.
func (p *pile) prefetch(ranks []rank, n int) {
	const cacheLine = 64
	var sum byte
	for i := 0; i < n; i += cacheLine {
		for _, r := range ranks {
			b := p.blocks[r.block]
			sum += b[min(int(r.at)+i, len(b)-1)]
		}
	}
	runtime.KeepAlive(sum)
}
