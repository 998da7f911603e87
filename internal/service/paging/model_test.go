package paging

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func at(second int) time.Time { return time.Unix(1_700_000_000+int64(second), 0) }

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

func interactive() query.Query {
	q := query.Query{Notify: func(query.Event) {}}
	private.Of(&q).SetInteractive()
	return q
}

func open(t *testing.T, path string, maxRecordBytes int) *query.Source {
	s := must(query.Open(path, &query.Options{MaxRecordBytes: maxRecordBytes, Framing: query.Lines}))
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func extendFile(t *testing.T, path, text string) {
	file := must(os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600))
	must(file.WriteString(text))
	require.NoError(t, file.Close())
}

func extendPartition(t *testing.T, path string, segmentRecords uint64, lines []string) {
	p := must(partition.Open(path, &partition.Options{Sync: partition.SyncOS, SegmentRecords: segmentRecords}))
	for _, line := range lines {
		must(p.Append([]byte(line)))
	}
	require.NoError(t, p.Close())
}

func readPage(t *testing.T, s *Snapshot, r Request) (items []Item, _ Page) {
	t.Helper()
	page, err := s.Read(t.Context(), r, func(item *Item) bool {
		items = append(items, *item)
		items[len(items)-1].Data = bytes.Clone(item.Data)
		return true
	})
	require.NoError(t, err)
	return items, page
}

// walk reads all pages on one side of r.At, and returns their items in forward order.
func walk(t *testing.T, s *Snapshot, r Request, reverse bool) (all []Item) {
	t.Helper()
	r.Query.Reverse = reverse
	for more := true; more; {
		items, page := readPage(t, s, r)
		require.False(t, page.More && maps.Equal(page.Start, page.End), "the page makes no progress")
		all, r.At, more = append(all, items...), page.End, page.More
	}
	if reverse {
		slices.Reverse(all)
	}
	return all
}

// stored is a record as the model sees it.
type stored struct {
	log            Log
	offset         uint64
	second, n, key int // second is inherited if the record has no time; 0 is before all times
}

func (r stored) String() string { return fmt.Sprint(r.log, r.offset) }

type modelLog struct {
	Log
	path    string
	plain   bool
	clock   int
	start   uint64
	records []stored
}

type model struct {
	*testing.T
	rng     *rand.Rand
	times   string // "ordered", "sparse" or "disordered"
	logs    []*modelLog
	members []*query.Source
}

func newModel(t *testing.T, kinds, times string) *model {
	m := &model{T: t, rng: testplan.Rand(t), times: times}
	var paths []string
	for n, kind := range strings.Split(kinds, "+") {
		path := filepath.Join(t.TempDir(), "log")
		paths = append(paths, path)
		if kind != "topic" {
			m.logs = append(m.logs, &modelLog{Log: Log{Source: n}, path: path, plain: kind == "file"})
			continue
		}
		require.NoError(t, topic.Create(path, 2, nil))
		for i := range 2 {
			m.logs = append(m.logs, &modelLog{Log: Log{n, i}, path: topic.PartitionPath(path, i)})
		}
	}
	m.grow(30)
	for _, l := range m.logs {
		log := must(reader.Open(l.path, nil))
		must(skipindex.Update(t.Context(), log, &skipindex.Options{BlockBytes: 100}))
		require.NoError(t, log.Close())
		if kinds == "partition" {
			must(partition.Compress(t.Context(), l.path, nil, partition.CompressOptions{}))
			p := must(partition.Open(l.path, nil))
			l.start = trimmedTo
			require.NoError(t, p.Trim(l.start))
			require.NoError(t, p.Close())
		}
	}
	for _, path := range paths {
		m.members = append(m.members, open(t, path, 0))
	}
	return m
}

// trimmedTo is the base of the second segment. That record always has a time.
const trimmedTo = 12

func (m *model) grow(n int) {
	for _, l := range m.logs {
		var lines []string
		for range n {
			l.clock += m.rng.IntN(3)
			rec := stored{l.Log, uint64(len(l.records)), 100 + l.clock, m.rng.IntN(6), m.rng.IntN(15)}
			if m.times == "disordered" {
				rec.second += pick(m.rng, -10, 0, 0, 10)
			}
			ts := fmt.Sprint(at(rec.second).Unix())
			if m.times != "ordered" && rec.offset != trimmedTo && m.rng.IntN(2) == 0 {
				ts, rec.second = "null", 0
				if rec.offset > 0 {
					rec.second = l.records[rec.offset-1].second
				}
			}
			l.records = append(l.records, rec)
			lines = append(lines, fmt.Sprintf(`{"ts":%s,"n":"n%d","key":"k%d"}`, ts, rec.n, rec.key))
		}
		if l.plain {
			extendFile(m.T, l.path, strings.Join(lines, "\n")+"\n")
		} else {
			extendPartition(m.T, l.path, trimmedTo, lines)
		}
	}
}

// merged returns all records. Their order is that of a query unless the times are disordered.
func (m *model) merged(order query.Order) (all []stored) {
	begins := map[int]int{}
	for _, l := range m.logs {
		all = append(all, l.records[l.start:]...)
		first := l.records[slices.IndexFunc(l.records, func(r stored) bool { return r.second > 0 })].second
		begins[l.Source] = min(first, cmp.Or(begins[l.Source], first))
	}
	slices.SortStableFunc(all, func(a, b stored) int {
		if order == query.ByPartition || m.times == "disordered" {
			return 0
		}
		return cmp.Or(a.second-b.second, begins[a.log.Source]-begins[b.log.Source])
	})
	return all
}

func where(all []stored, keep func(stored) bool) []stored {
	return slices.DeleteFunc(slices.Clone(all), func(r stored) bool { return !keep(r) })
}

// randomQuery returns a query and its results.
func (m *model) randomQuery() (query.Query, []stored) {
	oneIn := func(n int) bool { return m.rng.IntN(n) == 0 }
	q := interactive()
	q.Order = pick(m.rng, query.ByTime, query.ByTime, query.ByTime, query.ByPartition)
	all := m.merged(q.Order)
	if from := m.rng.Uint64N(20); len(m.logs) == 1 && oneIn(3) {
		q.Range = must(query.ParseRange(fmt.Sprintf("%d:%d", from, from+20), at(0)))
		all = where(all, func(r stored) bool { return r.offset >= from && r.offset < from+20 })
	} else if m.times != "disordered" && oneIn(5) {
		q.Range.From = query.Bound{Kind: query.AtTime, Time: at(110)}
		all = where(all, func(r stored) bool { return r.second >= 110 })
	}
	if since := 100 + m.rng.IntN(20); oneIn(4) {
		q.Times.Since, q.Times.Until = at(since), at(since+15)
		all = where(all, func(r stored) bool { return q.Times.Holds(at(r.second)) })
	}
	if oneIn(4) && (len(m.logs) == 1 || m.times != "disordered" && q.Order != query.ByPartition) {
		q.Latest = "key"
		last := map[int]stored{}
		for _, r := range all {
			last[r.key] = r
		}
		all = where(all, func(r stored) bool { return last[r.key] == r })
	}
	matches := all
	if oneIn(3) {
		q.Filter = must(query.CompileFilter(`.n == "n1"`, at(0)))
		matches = where(matches, func(r stored) bool { return r.n == 1 })
	}
	if oneIn(3) {
		private.Of(&q).AddGrep(must(query.CompileGrep([]string{`"k\d"`}, nil)))
		private.Of(&q).AddGrep(must(query.CompileGrep([]string{`"n1"`, `"n2"`}, nil)))
		matches = where(matches, func(r stored) bool { return r.key < 10 && (r.n == 1 || r.n == 2) })
	}
	if q.Filter == nil && q.Grep == nil || oneIn(2) {
		return q, matches
	}
	q.Related = "key"
	return q, where(all, func(r stored) bool {
		return slices.ContainsFunc(matches, func(match stored) bool { return match.key == r.key })
	})
}

// agree compares the records on both sides of a place with the model, and returns those after it.
func (m *model) agree(s *Snapshot, q query.Query, place Place, want []stored) (after []Item) {
	m.Helper()
	r := Request{Query: q, At: place, Limit: pick(m.rng, 1+m.rng.Uint64N(20), 1+m.rng.Uint64N(20), MaxSerial+1)}
	for _, reverse := range []bool{true, false} {
		var got []stored
		after = walk(m.T, s, r, reverse)
		for _, item := range after {
			got = append(got, stored{log: LogOf(&item.Record), offset: item.ID.Offset})
		}
		if m.times == "disordered" { // only the order within each log is defined
			slices.SortStableFunc(got, func(a, b stored) int { return a.log.compare(b.log) })
		}
		side := where(want, func(r stored) bool { return r.offset < place[r.log].Offset == reverse })
		require.Equal(m, fmt.Sprint(side), fmt.Sprint(got), "reverse %v: %+v", reverse, r)
	}
	return after
}

func (m *model) checkQuery() {
	ctx := m.Context()
	q, want := m.randomQuery()
	s := must(Take(ctx, &q, m.members...))
	items := m.agree(s, q, s.Start, want)
	anywhere := Place{}
	for _, l := range m.logs {
		anywhere[l.Log] = Point{Offset: m.rng.Uint64N(45)}
	}
	m.agree(s, q, anywhere, want)
	if m.times == "disordered" || len(want) == 0 {
		return
	}

	var plain []stored
	var failure error
	for rec, err := range s.Source.Records(ctx, &query.Query{
		Range: q.Range, Times: q.Times, Order: q.Order, Filter: q.Filter, Grep: q.Grep, Latest: q.Latest, Related: q.Related,
	}) {
		require.NoError(m, failure, "nothing follows an error")
		failure = err
		if err == nil {
			plain = append(plain, stored{log: LogOf(&rec), offset: rec.ID.Offset})
		}
	}
	require.Equal(m, fmt.Sprint(want), fmt.Sprint(plain))
	// A query that asks for trimmed records fails after the others. Offset 0 asks only for the start of the log.
	if from := q.Range.From; from.Kind == query.AtOffset && 0 < from.N && from.N < m.logs[0].start {
		require.ErrorIs(m, failure, query.ErrSkipped)
		require.ErrorContains(m, failure, fmt.Sprintf("offset %d was trimmed", from.N))
	} else {
		require.NoError(m, failure)
	}

	after := func(place Place) []stored {
		return where(want, func(r stored) bool { return r.offset >= place[r.log].Offset })
	}
	for _, i := range []int{0, m.rng.IntN(len(want))} {
		require.Equal(m, want[i:], after(must(s.Before(ctx, &q, &items[i]))), "%+v", q)
	}
	second := 95 + m.rng.IntN(50)
	require.Equal(m, where(want, func(r stored) bool { return r.second >= second }), after(must(s.Since(ctx, &q, at(second)))))

	fraction := pick(m.rng, 0, 1, m.rng.Float64(), m.rng.Float64())
	place := must(s.AtFraction(ctx, &q, fraction))
	rest := after(place)
	require.Equal(m, want[len(want)-len(rest):], rest, "%v of %+v", fraction, q)
	ties := map[int]float64{} // a place need not divide the records of one time
	for _, r := range m.merged(q.Order) {
		ties[r.second]++
	}
	reached, known := s.Fraction(place)
	require.True(m, known)
	require.InDelta(m, fraction, reached, (1+slices.Max(slices.Collect(maps.Values(ties))))/float64(s.Records()))
}

func TestModel(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, kinds := range []string{"file", "partition", "topic", "file+topic+file"} {
		for _, times := range []string{"ordered", "sparse", "disordered"} {
			t.Run(kinds+"/"+times, func(t *testing.T) {
				if testplan.Race && (times != "sparse" || strings.Contains(kinds, "+")) {
					t.Skip("it is slow under the race detector")
				}
				m, q := newModel(t, kinds, times), interactive()
				old, before := must(Take(t.Context(), &q, m.members...)), m.merged(q.Order)
				m.grow(10)
				m.agree(old, q, old.Start, before)
				m.agree(must(Take(t.Context(), &q, m.members...)), q, old.End, m.merged(q.Order))
				for range testplan.Count(5, 15, 60) {
					m.checkQuery()
				}
			})
		}
	}
}
