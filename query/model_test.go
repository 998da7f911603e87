package query

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// stored is a record as the model sees it.
type stored struct {
	id      topic.ID
	member  int
	line    string
	n       int
	outside bool // not in the range of the current query
	second  int  // its timestamp, or 0 if it has none
}

type fixture struct {
	*Source
	partitions [][]stored
}

// newFixture stores random records in a "file", "gzip", "partition" or "topic", or in a
// union such as "file+gzip". Timestamps repeat.
// If disorder is set, some are also late or missing.
func newFixture(t *testing.T, rng *rand.Rand, kind string, size int, disorder bool) *fixture {
	path := filepath.Join(t.TempDir(), "log")
	kinds := strings.Split(kind, "+")
	f := &fixture{partitions: make([][]stored, len(kinds))}
	var members []*Source
	if kind == "topic" {
		f.partitions = make([][]stored, 3)
		require.NoError(t, topic.Create(path, len(f.partitions), &topic.Options{Partition: partition.Options{FS: nosync.FS}}))
	}
	for i := range f.partitions {
		var lines [][]byte
		id, dir, clock := topic.ID{}, path+strconv.Itoa(i), 100
		if kind == "topic" {
			id, dir = topic.ID{Topic: "log", Partition: i}, topic.PartitionPath(path, i)
		}
		for ; id.Offset < uint64(size); id.Offset++ {
			clock += rng.IntN(3)
			rec := stored{id: id, member: len(members), n: rng.IntN(100), second: clock}
			if id.Offset == 0 && len(kinds) > 1 {
				rec.second = 100 // so that ties go by member
			} else if disorder {
				rec.second = []int{0, clock - 20, clock + 20, clock, clock, clock}[rng.IntN(6)]
			}
			ts := "null"
			if rec.second != 0 {
				ts = strconv.Quote(at(rec.second).Format(time.RFC3339))
			}
			// The padding spreads a few records over several blocks.
			rec.line = fmt.Sprintf(`{"ts":%s,"n":%d,"pad":"%s"}`, ts, rec.n, strings.Repeat("x", rng.IntN(10)/9*30_000))
			f.partitions[i], lines = append(f.partitions[i], rec), append(lines, []byte(rec.line))
		}
		switch text := bytes.Join(lines, newline); kinds[len(members)] {
		case "gzip":
			text = gzipped(t, string(text))
			fallthrough
		case "file":
			require.NoError(t, os.WriteFile(dir, text, 0o600))
		default:
			appendTo(t, dir, uint64(size/3), lines...)
		}
		if kind != "topic" {
			members = append(members, open(t, dir))
		}
	}
	f.Source = Union(members...)
	if kind == "topic" {
		f.Source = open(t, path)
	}
	return f
}

// The model evaluates these without the engine.
var (
	below40 = must(CompileFilter(".n < 40", noon))
	endsIn7 = must(CompileGrep([]string{`7,"pad"`}, nil))
	ifLarge = must(CompileJQ("select(.n > 20) | .n, $offset", nil))
)

// sequence returns the records of the range in reading order.
func (f *fixture) sequence(q *Query, reverse bool) (all []stored) {
	var queues [][]stored
	for _, records := range f.partitions {
		var queue []stored
		second := 0
		for _, rec := range records {
			second = cmp.Or(rec.second, second)
			rec.outside = !q.Times.Holds(at(second)) || q.Range.To.Kind != 0 && (rec.id.Offset < q.Range.From.N || rec.id.Offset >= q.Range.To.N)
			if !rec.outside || queue != nil {
				queue = append(queue, rec)
			}
		}
		for len(queue) > 0 && queue[len(queue)-1].outside {
			queue = queue[:len(queue)-1]
		}
		queues = append(queues, queue)
	}
	sign := 1
	if reverse {
		sign = -1
		slices.Reverse(queues)
		for _, queue := range queues {
			slices.Reverse(queue)
		}
	}
	for keys := make([]int, len(queues)); ; {
		best := -1
		for i, queue := range queues {
			if len(queue) > 0 {
				keys[i] = cmp.Or(sign*queue[0].second, keys[i])
				if best < 0 || q.Order == ByTime && keys[i] < keys[best] {
					best = i
				}
			}
		}
		if best < 0 {
			return slices.DeleteFunc(all, func(rec stored) bool { return rec.outside })
		}
		all, queues[best] = append(all, queues[best][0]), queues[best][1:]
	}
}

// model runs a query on slices.
func (f *fixture) model(q *Query) (results []Record) {
	last, all := q.Take.kind == takeLast, f.sequence(q, q.Reverse)
	if last && (q.matches() || q.JQ != nil) {
		all = f.sequence(q, true)
	} else if last {
		slices.Reverse(all)
	}
	if q.Filter != nil && q.Grep != nil {
		all = slices.DeleteFunc(all, func(rec stored) bool { return rec.n >= 40 })
	}
	var hits []int
	matches := uint64(0)
	for i, rec := range all {
		if (q.Filter == nil || rec.n < 40) && (q.Grep == nil || rec.n%10 == 7) {
			if matches%max(q.Step, 1) == 0 && (!q.countsResults() || rec.n > 20) {
				hits = append(hits, i)
			}
			matches++
		}
	}
	if n := int(q.Take.n); q.Take.kind != takeAll && len(hits) > n {
		if q.Grep == nil || last {
			all = all[:hits[n]]
		}
		hits = hits[:n]
	}
	size := *cmp.Or(q.Context, &Context{})
	if last {
		slices.Reverse(all)
		for i := range hits {
			hits[i] = len(all) - 1 - hits[i]
		}
	}
	previous := -1
	for i, rec := range all {
		if !slices.ContainsFunc(hits, func(hit int) bool { return hit-int(size.Before) <= i && i <= hit+int(size.After) }) {
			continue
		}
		out := Record{Data: []byte(rec.line), ID: rec.id, Source: rec.member, Context: !slices.Contains(hits, i), Gap: q.Context != nil && previous >= 0 && previous < i-1}
		if previous = i; q.JQ == nil {
			results = append(results, out)
		} else if rec.n > 20 {
			out.Data = fmt.Append(nil, rec.n)
			results = append(results, out, Record{Data: fmt.Append(nil, rec.id.Offset), ID: rec.id, Source: rec.member, Context: out.Context})
		}
	}
	return results
}

func (f *fixture) randomQuery(rng *rand.Rand) *Query {
	oneIn := func(n int) bool { return rng.IntN(n) == 0 }
	size := len(f.partitions[0])
	q := &Query{Order: Order(rng.IntN(3) / 2), OnBad: BadPolicy(rng.IntN(3)), Workers: rng.IntN(4), Positions: oneIn(8)}
	if f.single() && oneIn(3) {
		q.Range = Range{From: Bound{Kind: AtOffset, N: uint64(rng.IntN(size))}, To: Bound{Kind: AtOffset, N: uint64(rng.IntN(2 * size))}}
	}
	if oneIn(3) {
		q.Times.Since = at(100 + rng.IntN(size))
		q.Times.Until = q.Times.Since.Add(time.Duration(rng.IntN(size)) * time.Second)
	}
	if oneIn(2) {
		q.Filter = below40
	}
	if oneIn(3) {
		q.Grep = endsIn7
	}
	if oneIn(4) {
		q.JQ = ifLarge
	}
	q.Take = []Take{{}, {}, First(rng.Uint64N(20)), Last(rng.Uint64N(20))}[rng.IntN(4)]
	q.Reverse = q.Take.kind != takeLast && oneIn(4)
	if q.matches() && oneIn(3) {
		q.Context = &Context{rng.Uint64N(4), rng.Uint64N(4)}
	} else if q.Take.kind != takeLast && oneIn(3) {
		q.Step = rng.Uint64N(2 * minStride)
	}
	return q
}

// describe is a Format that shows every property of a result.
func describe(dst []byte, rec *Record) []byte {
	return fmt.Appendf(dst, "%d %v context=%v gap=%v %d %.40s\n", rec.Source, rec.ID, rec.Context, rec.Gap, len(rec.Data), rec.Data)
}

type byteCount int

func (c *byteCount) Add(record []byte)      { *c += byteCount(len(record) + 1) }
func (c *byteCount) Merge(other *byteCount) { *c += *other }
func (c *byteCount) Reset()                 { *c = 0 }

// Every form of result agrees with the model, whichever access path is planned.
func TestModel(t *testing.T) {
	testplan.From(t, testplan.CI)
	defer func(size, seeks int) { lastBuffer, maxSeeks = size, seeks }(lastBuffer, maxSeeks)
	scanEarly(t)
	rng := testplan.Rand(t)
	for _, kind := range []string{"file", "gzip", "partition", "topic", "file+partition+file", "gzip+file+partition"} {
		for _, disorder := range []bool{false, true} {
			f := newFixture(t, rng, kind, 120, disorder)
			for range testplan.Count(30, 30, 150) {
				q := f.randomQuery(rng)
				lastBuffer, maxSeeks = 8<<20, 1+rng.IntN(20)
				if f.single() || !disorder {
					q.Times.Scan = rng.IntN(2) == 0
				} else if f.streamed && (q.timed() || q.Take.kind == takeLast) {
					q.Order = ByPartition // the interleaving is unspecified
				}
				if !f.single() && disorder {
					// The tail of a topic is defined by offsets, which only ordered times reproduce.
					if q.Take.kind == takeLast {
						q.Filter = below40
					}
				} else if rng.IntN(2) == 0 {
					lastBuffer = 200
				}
				name := fmt.Sprintf("%s, disorder %v, buffer %d, context %v: %+v", kind, disorder, lastBuffer, q.Context, q)

				var want, lines, got []byte
				var matches uint64
				for _, rec := range f.model(q) {
					want, lines = describe(want, &rec), append(append(lines, rec.Data...), '\n')
					if !rec.Context {
						matches++
					}
				}
				for rec, err := range f.Records(t.Context(), q) {
					require.NoError(t, err, name)
					got = describe(got, &rec)
				}
				require.Equal(t, string(want), string(got), name)

				var copied, formatted bytes.Buffer
				stats := must(f.Copy(t.Context(), q, &copied))
				require.True(t, bytes.Equal(lines, copied.Bytes()), name)
				require.EqualValues(t, bytes.Count(lines, newline), stats.Results, name)
				q.Format = describe
				must(f.Copy(t.Context(), q, &formatted))
				require.Equal(t, string(want), formatted.String(), name)

				sum, _, err := Aggregate(t.Context(), f.Source, q, func() *byteCount { return new(byteCount) })
				require.NoError(t, err)
				require.EqualValues(t, len(lines), *sum, name)
				if q.JQ == nil {
					require.Equal(t, matches, stats.Matched, name)
					require.Equal(t, matches, must(f.Count(t.Context(), q)), name)
				}
			}
		}
	}
}
