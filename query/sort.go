package query

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/human"
)

// ErrMemoryLimit is wrapped by the error of a query whose Sort or Related needs more than
// Query.MaxBytes. The query has delivered no result.
var ErrMemoryLimit = errors.New("the memory limit is reached")

// sortSlack is how many bytes a sort with a limit collects, at least, before it drops the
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

// sieve finds the records that can be results of a sort. Each worker has its own.
type sieve struct {
	*keyReader
	sorter   *sorter
	profiles []keyProfile
}

func (s *sorter) newSieve() (*sieve, error) {
	keys, err := newKeyReader(s.keys, s.run.Times.Field)
	v := &sieve{keys, s, make([]keyProfile, len(s.keys))}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.profiles = append(s.profiles, v.profiles)
	return v, err
}

// passes reads the key of rec and reports whether rec can be a result. Each record is
// profiled once: by the sieve that rejects it, or else by the last one.
func (v *sieve) passes(rec *Record, last bool) (ok bool, err error) {
	if err := v.read(rec); err != nil {
		return false, err
	}
	ok = true
	if bound := v.sorter.bound.Load(); bound != nil {
		order := bytes.Compare(v.key, *bound)
		ok = order < 0 || order == 0 && v.sorter.reversed
	}
	if !ok || last {
		for i := range v.columns {
			v.profiles[i].add(&v.columns[i], rec.Data)
		}
	}
	return ok, nil
}

// outranked reports whether the task's current record cannot be a result of the sort, so
// that it need not be copied. It leaves errors to the stage, which meets them too.
func (t *task) outranked() bool {
	s := t.run.sorter
	if s.bound.Load() == nil {
		return false
	}
	var err error
	if t.sieve == nil {
		if t.sieve, err = s.newSieve(); err != nil {
			return false
		}
	}
	ok, err := t.sieve.passes(&t.rec, false)
	return !ok && err == nil
}

// ranked is a record that a sort holds. Most comparisons need only the start of its key.
type ranked struct {
	head [2]uint64
	*heldRecord
}

type heldRecord struct {
	key []byte // ends with the record's number, so no two are equal
	Record
}

// size estimates the memory of a held record.
func (h *heldRecord) size() int64 { return int64(cap(h.key)) + 192 }

func compareRanked(a, b ranked) int {
	if a.head[0] != b.head[0] {
		return cmp.Compare(a.head[0], b.head[0])
	} else if a.head[1] != b.head[1] {
		return cmp.Compare(a.head[1], b.head[1])
	}
	return bytes.Compare(a.key, b.key)
}

// numberBytes is the size of a record's number in its key.
const numberBytes = 6

// hold copies a record and its key. number is its position in reading order.
func (s *sorter) hold(rec *Record, key []byte, number uint64) ranked {
	if s.reversed {
		number = ^number
	}
	var buf [16]byte
	binary.BigEndian.PutUint64(buf[:], number<<(64-8*numberBytes))
	all, n := slices.Concat(key, buf[:numberBytes], rec.Data), len(key)+numberBytes
	h := &heldRecord{all[:n], *rec}
	h.Data, buf = all[n:], [16]byte{}
	copy(buf[:], h.key)
	return ranked{[2]uint64{binary.BigEndian.Uint64(buf[:]), binary.BigEndian.Uint64(buf[8:])}, h}
}

// sort is the stage.
func (s *sorter) sort(rows stream) stream {
	return func(emit func(*row) error) error {
		r := s.run
		v, err := s.newSieve()
		if err != nil {
			return err
		}
		var samples fieldSamples
		candidates := stream(func(emit func(*row) error) error {
			return rows(func(row *row) error {
				samples.add(row.Data)
				if ok, err := v.passes(&row.Record, true); err != nil {
					return r.skipInvalid(&row.Record, err)
				} else if !ok {
					return nil
				}
				return emit(row)
			})
		})
		if s.keep != unlimited {
			candidates = r.counted(candidates)
		}

		var held []ranked
		var number uint64
		var size, kept int64 // of held, now and after it was last cut
		limit := cmp.Or(r.MaxBytes, 1<<30)
		err = candidates(func(row *row) error {
			held, number = append(held, s.hold(&row.Record, v.key, number)), number+1
			if size += held[len(held)-1].size(); uint64(len(held)) > s.keep {
				if size < min(2*kept+sortSlack, limit+limit/8) {
					return nil
				}
				slices.SortFunc(held, compareRanked)
				for _, h := range held[s.keep:] {
					size -= h.size()
				}
				held, kept = slices.Delete(held, int(s.keep), len(held)), size
				last := held[len(held)-1].key
				s.bound.Store(new(last[:len(last)-numberBytes]))
			}
			if size > limit {
				return fmt.Errorf("%s: %w: sorting %d records takes more than %s; ask for fewer results, or select fewer records", r.source.path, ErrMemoryLimit, len(held), human.Size(limit))
			}
			return nil
		})
		// The readable records of a truncated stream are still worth having.
		if err != nil && !errors.Is(err, ErrMalformed) {
			return err
		}
		s.reportDoubts(samples.records)

		slices.SortFunc(held, compareRanked)
		out := row{valid: true}
		for _, h := range held[:min(uint64(len(held)), s.keep)] {
			out.Record = h.Record
			if stop := cmp.Or(emit(&out), context.Cause(r.ctx)); stop != nil {
				return cmp.Or(ignoreDone(stop), err, stop)
			}
		}
		return err
	}
}

// reportDoubts warns of each key that does not fit the records, once the workers have stopped.
func (s *sorter) reportDoubts(samples [][]byte) {
	for i, key := range s.run.Sort {
		var all keyProfile
		for _, profiles := range s.profiles {
			all.merge(&profiles[i])
		}
		if text := all.doubt(key, samples); text != "" && len(samples) > 0 {
			s.run.warn(s.run.source.path, text)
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
