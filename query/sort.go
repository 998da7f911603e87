package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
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
		if doubt := all.doubt(key, s.run.Times.Field, samples); doubt != nil && len(samples) > 0 {
			s.run.notices.warn(notice.OrderDoubtful, s.run.source.path, "%w", doubt)
		} else if _, field := key.reading(); field != "" && all.values > 0 && s.run.Notify != nil {
			s.run.source.reportOtherNames(s.run.ctx, &s.run.Query, field, nil, s.run.notices.notify)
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
