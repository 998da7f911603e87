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

	"example.com/jlq/internal/base/human"
)

// ErrMemoryLimit is wrapped by the error of a query whose Sort or Related needs more than
// Query.MaxBytes. The query has delivered no result.
var ErrMemoryLimit = errors.New("the memory limit is reached")

// sortSlack is the fewest bytes that a sort with a limit collects before it drops the
// records that cannot be results.
var sortSlack int64 = 128 << 10

// sorter is the stage of Query.Sort. It receives the matches in reading order and numbers
// them, so ties do not depend on the workers.
type sorter struct {
	run      *run
	keys     []SortKey // with Query.Reverse applied
	reversed bool      // of two ties, the later record comes first
	keep     uint64    // the most records that later stages use, or unlimited

	// bound is the key of the last record that can still be a result, once there is one.
	// It comes from records that precede all those that workers are scanning.
	bound atomic.Pointer[[]byte]

	mu       sync.Mutex
	profiles [][]keyProfile // of each sieve
}

// newSorter takes over Query.Reverse, because a forward scan is faster and needs no spool.
func (r *run) newSorter() *sorter {
	s := &sorter{run: r, keys: slices.Clone(r.Sort), reversed: r.Reverse, keep: unlimited}
	for i := range s.keys {
		s.keys[i].Descending = s.keys[i].Descending != r.Reverse
	}
	// Step precedes JQ, so with both, any number of records may be needed for n results.
	if step := max(r.Step, 1); r.Take.kind == takeFirst && r.Take.n < unlimited/step && (step == 1 || !r.countsResults()) {
		s.keep = r.Take.n * step
	}
	r.Reverse = false
	return s
}

// sieve reads the keys of records. Each worker has its own.
type sieve struct {
	*keyReader
	profiles []keyProfile
}

// keyOf returns the key of a record, or nil if the record cannot be a result. The key
// is valid until the next call with v. *v is created on first use.
func (s *sorter) keyOf(v **sieve, rec *Record, checked bool) ([]byte, error) {
	if *v == nil {
		keys, err := newKeyReader(s.keys, s.run.Times.Field)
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

// sort is the stage.
func (s *sorter) sort(rows stream) stream {
	return func(emit func(*row) error) error {
		r := s.run
		var samples fieldSamples
		var own *sieve
		var key []byte
		candidates := stream(func(emit func(*row) error) error {
			return rows(func(row *row) (err error) {
				samples.add(row.Data)
				if key = row.sortKey; len(key) == 0 { // no worker has scanned the record
					if key, err = s.keyOf(&own, &row.Record, true); err != nil {
						return r.skipInvalid(&row.Record, err)
					} else if key == nil {
						return nil
					}
				}
				return emit(row)
			})
		})
		if s.keep != unlimited {
			candidates = r.counted(candidates)
		}

		var held, spare pile
		var number uint64
		var kept int64 // held.size after it was last cut
		limit := cmp.Or(r.MaxBytes, 1<<30)
		err := candidates(func(row *row) error {
			if number++; s.reversed {
				held.add(&row.Record, key, -number)
			} else {
				held.add(&row.Record, key, number)
			}
			if uint64(len(held.ranks)) > s.keep {
				if held.size < min(2*kept+sortSlack, limit+limit/8) {
					return nil
				}
				spare.reset()
				for _, best := range held.sorted()[:s.keep] {
					spare.add(&best.Record, best.key, best.number)
				}
				held, spare, kept = spare, held, spare.size
				s.bound.Store(new(bytes.Clone(held.ranks[s.keep-1].key)))
			}
			if held.size > limit {
				return fmt.Errorf("%s: %w: sorting %d records takes more than %s", r.source.path, ErrMemoryLimit, len(held.ranks), human.Size(limit))
			}
			return nil
		})
		// The readable records of a truncated stream are still worth having.
		if err != nil && !errors.Is(err, ErrMalformed) {
			return err
		}
		s.reportDoubts(samples.records)

		out := row{valid: true}
		for batch := range slices.Chunk(held.sorted()[:min(uint64(len(held.ranks)), s.keep)], 32) {
			prefetch(batch)
			for _, best := range batch {
				out.Record = best.Record
				if stop := cmp.Or(emit(&out), context.Cause(r.ctx)); stop != nil {
					return cmp.Or(ignoreDone(stop), err, stop)
				}
			}
		}
		return err
	}
}

// pile holds copies of records, in few allocations.
type pile struct {
	ranks []rank
	size  int64 // the estimated memory, in bytes

	// The latest allocations; ranks keeps the others alive.
	records []heldRecord
	text    []byte
}

// rank has what most comparisons need, so that they follow no pointer.
type rank struct {
	head [2]uint64 // the start of the key, and of a short key also the number
	*heldRecord
}

type heldRecord struct {
	key    []byte
	number uint64 // decides ties
	Record
}

func (p *pile) reset() { *p = pile{ranks: p.ranks[:0], records: p.records[:0], text: p.text[:0]} }

func (p *pile) add(rec *Record, key []byte, number uint64) {
	const overhead = 192 // bytes of a heldRecord and a rank
	n := len(key) + len(rec.Data)
	if p.size += int64(n) + overhead; cap(p.text)-len(p.text) < n {
		if p.text = nil; n < 64<<10 { // a large record would waste much of a shared buffer
			p.text = make([]byte, 0, min(2*p.size, 1<<20))
		}
	}
	if len(p.records) == cap(p.records) {
		p.records = make([]heldRecord, 0, min(2*len(p.ranks)+1, 4096))
	}
	p.text = append(append(slices.Grow(p.text, n), key...), rec.Data...)
	text := slices.Clip(p.text[len(p.text)-n:])
	p.records = append(p.records, heldRecord{text[:len(key)], number, *rec})
	h := &p.records[len(p.records)-1]
	h.Data = text[len(key):]

	// No key is a prefix of another, so what follows a key matters only among equal keys.
	var head [16 + 8]byte
	binary.BigEndian.PutUint64(head[copy(head[:16], key):], number<<24) // 2^40 records is far beyond any scan
	if len(p.ranks) == cap(p.ranks) {
		p.ranks = slices.Grow(p.ranks, len(p.ranks)) // append would copy it far more often
	}
	p.ranks = append(p.ranks, rank{[2]uint64{binary.BigEndian.Uint64(head[:]), binary.BigEndian.Uint64(head[8:])}, h})
}

func (p *pile) sorted() []rank {
	slices.SortFunc(p.ranks, func(a, b rank) int {
		if a.head[0] != b.head[0] {
			return cmp.Compare(a.head[0], b.head[0])
		} else if a.head[1] != b.head[1] {
			return cmp.Compare(a.head[1], b.head[1])
		}
		return cmp.Or(bytes.Compare(a.key, b.key), cmp.Compare(a.number, b.number))
	})
	return p.ranks
}

// prefetch loads the start of records into the cache. Sorted records lie all over the
// memory, and in these loops the misses overlap.
func prefetch(ranks []rank) {
	const cacheLine, most = 64, 512
	sum := 0
	for _, r := range ranks {
		sum += len(r.Data) + r.Source + len(r.Origin.Name)
	}
	for _, r := range ranks {
		for i := min(len(r.Data), most) - 1; i >= 0; i -= cacheLine {
			sum += int(r.Data[i])
		}
	}
	runtime.KeepAlive(sum)
}

// reportDoubts warns of each key that does not fit the records, once the workers have stopped.
func (s *sorter) reportDoubts(samples [][]byte) {
	for i, key := range s.run.Sort {
		var all keyProfile
		for _, profiles := range s.profiles {
			all.merge(&profiles[i])
		}
		if text := all.doubt(key, s.run.Times.Field, samples); text != "" && len(samples) > 0 {
			s.run.warn(s.run.source.path, text)
		} else if _, field := key.reading(); field != "" && all.values > 0 && s.run.Notify != nil {
			s.run.source.reportOtherNames(s.run.ctx, field, s.run.notify)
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
