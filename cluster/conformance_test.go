package cluster_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// newHost returns the path of a case's log. On a cluster, each call uses a new connection.
type newHost func() string

// conformance lists the behavior that does not depend on where a log is. The name of a
// case is also the name of its log.
var conformance = map[string]func(*testing.T, newHost){
	"append":        testAppend,
	"append-at":     testAppendAt,
	"atomic":        testAtomic,
	"key":           testKey,
	"key-race":      testKeyRace,
	"validation":    testValidation,
	"read-from":     testReadFrom,
	"open":          testOpen,
	"read":          testRead,
	"follow":        testFollow,
	"position-trim": testPositionTrim,
	"position-new":  testPositionRecreated,
	"time":          testTime,
	"bytes":         testBytes,
	"producers":     testProducers,
	"topic.v1":      testTopic,
	"topic-follow":  testTopicFollow,
	"query":         testQuery,
	"query-topic":   testQueryTopic,
	"group-resume":  testGroupResume,
	"group-share":   testGroupShare,
	"group-leave":   testGroupLeave,
	"group-held":    testGroupHeld,
	"group-reset":   testGroupReset,
	"group-retry":   testGroupRetry,
	"group-ordered": testGroupOrdered,
	"group-end":     testGroupEnd,
	"group-dead.v1": testGroupDead,
	"projection":    testProjection,
}

func TestConformance(t *testing.T) {
	t.Parallel()
	for place, nodes := range map[string]int{"local": 0, "server": 1, "cluster": 3, "domain-server": 1, "domain-cluster": 3} {
		t.Run(place, func(t *testing.T) {
			config := []string{"max_payload: 4MB"}
			if strings.HasPrefix(place, "domain") {
				testplan.From(t, testplan.Full)
				config = append(config, inDomain)
			}
			t.Parallel()
			dir := t.TempDir()
			path := func(_ *testing.T, name string) string { return filepath.Join(dir, name) }
			if nodes > 0 {
				address := natstest.Start(t, nodes, config...).Address()
				path = func(t *testing.T, name string) string { return connect(t, address, cluster.Options{}).Path(name) }
			}
			for name, test := range conformance {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					test(t, func() string { return path(t, name) })
				})
			}
		})
	}
}

func testAppend(t *testing.T, host newHost) {
	p := open(t, host(), nil)
	requireBounds(t, p, 0, 0)
	require.Empty(t, contents(t, p))
	for n := range 3 {
		offset, err := p.Append(record(n))
		require.NoError(t, err)
		require.EqualValues(t, n, offset)
	}
	end, err := p.AppendBatch(nil)
	require.NoError(t, err)
	require.EqualValues(t, 3, end)
	// These sizes are on both sides of the server's limit for an atomic batch.
	next := 3
	for _, size := range []int{1, 2, 1000, 1001, 2500} {
		fill(t, p, next, next+size)
		next += size
	}
	offset, err := p.AppendValue(map[string]int{"n": -1})
	require.NoError(t, err)
	require.EqualValues(t, next, offset)
	require.NoError(t, p.Sync())
	require.EqualValues(t, next+1, p.Durable())
	require.EqualValues(t, next+1, p.Stats().Next)
	require.NoError(t, p.Close())

	// Equal records are not duplicates.
	p = open(t, host(), nil)
	want := append(records(0, next), []byte(`{"n":-1}`))
	for range 2 {
		_, err = p.Append(record(0))
		require.NoError(t, err)
		want = append(want, record(0))
	}
	require.Equal(t, want, contents(t, openReader(t, host(), nil)))
}

func testAppendAt(t *testing.T, host newHost) {
	shared := &partition.Options{Shared: true}
	p, rival := open(t, host(), shared), open(t, host(), shared)
	conflict := func(err error, expected, next uint64) {
		t.Helper()
		got := as[*partition.ConflictError](t, err)
		require.Equal(t, [2]uint64{expected, next}, [2]uint64{got.Expect, got.Next})
	}
	conflict(p.AppendAt(1, record(1)), 1, 0)
	require.NoError(t, p.AppendAt(0, record(0)))
	conflict(p.AppendAt(0, record(0)), 0, 1)
	require.NoError(t, rival.AppendAt(1, records(1, 5)...))
	conflict(p.AppendAt(1, records(1, 5)...), 1, 5)
	conflict(p.AppendAt(4, records(4, 1500)...), 4, 5)
	conflict(p.AppendAt(4), 4, 5)
	require.NoError(t, p.AppendAt(5))
	require.NoError(t, p.AppendAt(5, records(5, 1500)...))

	for n := 1500; n < 1510; n++ {
		var racers sync.WaitGroup
		var results [2]error
		for i, writer := range []*partition.Partition{p, rival} {
			racers.Go(func() { results[i] = writer.AppendAt(uint64(n), record(n)) })
		}
		racers.Wait()
		require.Contains(t, results, nil)
		conflict(errors.Join(results[:]...), uint64(n), uint64(n+1))
	}
	require.Equal(t, records(0, 1510), contents(t, p))
}

func testValidation(t *testing.T, host newHost) {
	p := open(t, host(), &partition.Options{MaxRecordBytes: 100})
	for _, bad := range []string{"", " ", "{", `{"a":1} 2`, "\"\xff\"", "\"\x00\""} {
		_, err := p.Append([]byte(bad))
		as[*partition.SyntaxError](t, err)
	}
	_, err := p.Append([]byte("{\n}"))
	require.ErrorIs(t, err, partition.ErrNewline)
	_, err = p.Append(bytes.Repeat([]byte("1"), 101))
	require.ErrorIs(t, err, partition.ErrTooLarge)
	as[*partition.SyntaxError](t, p.AppendAt(0, record(0), []byte("{")))

	// The invalid record is beyond the first atomic batch.
	_, err = p.AppendBatch(append(records(0, 1200), []byte("{")))
	require.Equal(t, 1200, as[*partition.RecordError](t, err).Index)
	require.Zero(t, as[*partition.BatchError](t, err).Stored)
	require.False(t, as[*partition.BatchError](t, err).Unknown)
	requireBounds(t, p, 0, 0)
	require.NoError(t, p.Close())

	p = open(t, host(), &partition.Options{Compact: true})
	_, err = p.Append([]byte("{\n  \"a\": 1\n}"))
	require.NoError(t, err)
	require.Equal(t, [][]byte{[]byte(`{"a":1}`)}, contents(t, p))
}

func testReadFrom(t *testing.T, host newHost) {
	p := open(t, host(), nil)
	input := append([]byte("\ufeff"), bytes.TrimSpace(lines(records(0, 2500)))...)
	n, err := p.ReadFrom(bytes.NewReader(input))
	require.NoError(t, err)
	require.EqualValues(t, len(input), n)

	_, err = p.ReadFrom(bytes.NewReader(append(lines(records(2500, 3700)), "{\n1\n"...)))
	require.EqualValues(t, 1201, as[*partition.LineError](t, err).Line)
	failed := as[*partition.BatchError](t, err)
	require.Equal(t, partition.BatchError{First: 2500, Stored: 1200, Err: failed.Err}, *failed)

	broken := errors.New("broken input")
	_, err = p.ReadFrom(io.MultiReader(bytes.NewReader(append(lines(records(3700, 3702)), "12"...)), iotest.ErrReader(broken)))
	require.ErrorIs(t, err, broken)
	require.Equal(t, 2, as[*partition.BatchError](t, err).Stored)

	// A line is stored while the input blocks.
	r, w := io.Pipe()
	defer w.Close()
	done := make(chan error, 1)
	go func() {
		_, err := p.ReadFrom(r)
		done <- err
	}()
	_, err = w.Write(lines(records(3702, 3703)))
	require.NoError(t, err)
	await(t, "the line", func() bool { _, next := p.Bounds(); return next == 3703 })
	require.NoError(t, w.Close())
	require.NoError(t, <-done)
	require.Equal(t, records(0, 3703), contents(t, p))
}

func testOpen(t *testing.T, host newHost) {
	path := host()
	_, err := partition.OpenReader(path, nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = partition.Open(path, &partition.Options{NoCreate: true})
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = reader.Open(path, nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = query.Open(path, nil)
	require.ErrorIs(t, err, fs.ErrNotExist)

	p := open(t, path, nil)
	require.Equal(t, path, p.Path())
	require.True(t, p.Recovery().Created)
	fill(t, p, 0, 1)
	require.False(t, topic.IsTopic(path, nil))
	require.Error(t, topic.Create(path, 2, nil))
	_, err = topic.OpenReader(path, nil)
	require.ErrorIs(t, err, topic.ErrNotTopic)
	_, err = openReader(t, host(), nil).Append(record(1))
	require.ErrorIs(t, err, partition.ErrReadOnly)

	require.NoError(t, p.Close())
	require.ErrorIs(t, p.Close(), fs.ErrClosed)
	_, err = p.Append(record(1))
	require.ErrorIs(t, err, fs.ErrClosed)
	_, err = p.Get(0)
	require.ErrorIs(t, err, fs.ErrClosed)
	require.False(t, open(t, path, &partition.Options{NoCreate: true}).Recovery().Created)
}

func testRead(t *testing.T, host newHost) {
	const size = 9000 // several blocks
	w := open(t, host(), nil)
	p := openReader(t, host(), nil)
	_, err := p.Get(0)
	require.Equal(t, &partition.RangeError{}, as[*partition.RangeError](t, err))
	fill(t, w, 0, size)

	for _, n := range []int{size - 1, 0, 4321, 4322, 4320} {
		data, err := p.Get(uint64(n))
		require.NoError(t, err)
		require.Equal(t, record(n), data)
	}
	_, err = p.Get(size)
	require.Equal(t, &partition.RangeError{Offset: size, Next: size}, as[*partition.RangeError](t, err))
	_, _, err = collect(p.Records(size + 1))
	as[*partition.RangeError](t, err)

	check := func(seq iter.Seq2[partition.Record, error], want []int) {
		t.Helper()
		data, offsets, err := collect(seq)
		require.NoError(t, err)
		require.Equal(t, want, offsets)
		for i, n := range want {
			require.Equal(t, record(n), data[i])
		}
	}
	check(p.Records(0), span(0, size))
	check(p.Records(size-1), span(size-1, size))
	check(p.Records(size), nil)
	check(p.Log().Range(990, 2010), span(990, 2010))
	check(p.Log().Tail(3).Records(), span(size-3, size))
	check(p.Backward(size), reversed(span(0, size)))
	check(p.Backward(2), []int{1, 0})
	check(p.Backward(0), nil)

	next := 10
	for rec, err := range reader.Values[json.RawMessage](p, 10) {
		require.NoError(t, err)
		require.Equal(t, reader.Decoded[json.RawMessage]{Offset: uint64(next), Value: record(next)}, rec)
		next++
	}
	require.Equal(t, size, next)

	var out bytes.Buffer
	cursor := p.Reader(10)
	_, err = cursor.WriteTo(&out)
	require.NoError(t, err)
	require.Equal(t, lines(records(10, size)), out.Bytes())
	_, err = cursor.Next()
	require.Equal(t, io.EOF, err)
	fill(t, w, size, size+1)
	rec, err := cursor.Next()
	require.NoError(t, err)
	require.Equal(t, record(size), rec.Data)
	require.NoError(t, cursor.Seek(7))
	rec, err = cursor.Next()
	require.NoError(t, err)
	require.Equal(t, record(7), rec.Data)

	// An iteration ends where the log ended when it began.
	seen := 0
	for _, err := range p.Records(size - 1) {
		require.NoError(t, err)
		fill(t, w, size+1+seen, size+2+seen)
		seen++
	}
	require.Equal(t, 2, seen)
}

func reversed(all []int) []int {
	slices.Reverse(all)
	return all
}

func testFollow(t *testing.T, host newHost) {
	w := open(t, host(), nil)
	fill(t, w, 0, 5)
	p := openReader(t, host(), nil)
	stop := errors.New("stop")
	ctx, cancel := context.WithCancelCause(deadline(t))
	defer cancel(nil)
	next, end := 2, 5
	for rec, err := range p.Follow(ctx, 2) {
		if err != nil {
			require.ErrorIs(t, err, stop)
			break
		}
		require.EqualValues(t, next, rec.Offset)
		require.Equal(t, record(next), rec.Data)
		next++
		if next == end && end > 2000 {
			cancel(stop)
		} else if next == end {
			fill(t, w, end, 3*end)
			end *= 3
		}
	}
	require.Equal(t, end, next)

	// Close ends a follower that has nothing to read.
	caughtUp, ended := make(chan bool, 1), make(chan error, 1)
	ctx = deadline(t)
	go func() {
		defer close(caughtUp)
		for _, err := range p.Follow(ctx, uint64(end-1)) {
			if err != nil {
				ended <- err
				return
			}
			caughtUp <- true
		}
	}()
	<-caughtUp
	require.NoError(t, p.Close())
	require.ErrorIs(t, <-ended, fs.ErrClosed)
}

func testTime(t *testing.T, host newHost) {
	fill(t, open(t, host(), nil), 0, 3000)
	p := openReader(t, host(), nil)
	for when, want := range map[time.Time]uint64{at(-5): 0, at(0): 0, at(1319): 1319, at(1319).Add(time.Millisecond): 1320, at(9999): 3000} {
		offset, err := p.OffsetAt(when, "")
		require.NoError(t, err)
		require.Equal(t, want, offset, when)
	}
	spans, err := p.Log().Between(deadline(t), &reader.TimeRange{Since: at(100), Until: at(2100), Field: "time"})
	require.NoError(t, err)
	require.Equal(t, []reader.Span{{From: 100, To: 2100}}, spans)
	_, err = p.OffsetAt(at(0), "absent")
	require.ErrorIs(t, err, reader.ErrNoTime)
}

func testBytes(t *testing.T, host newHost) {
	p := open(t, host(), &partition.Options{Validate: partition.Frame})
	var want [][]byte
	for _, text := range []string{
		" ", "\r", "{}\r", "\xff\xfe", "\ufeff{}", "é\u2028", "NATS/1.0 503\r", "PUB a 0\r",
		strings.Repeat("x", 3<<20), "1", strings.Repeat("y", 300<<10), strings.Repeat("z", 3<<20), "2",
	} {
		want = append(want, []byte(text))
	}
	_, err := p.AppendBatch(want)
	require.NoError(t, err)
	r := openReader(t, host(), nil)
	require.True(t, slices.EqualFunc(want, contents(t, r), bytes.Equal))
	backward, _, err := collect(r.Backward(uint64(len(want))))
	require.NoError(t, err)
	slices.Reverse(backward)
	require.True(t, slices.EqualFunc(want, backward, bytes.Equal))
	for i := range want {
		data, err := r.Get(uint64(i))
		require.NoError(t, err)
		require.True(t, bytes.Equal(want[i], data), "record %d", i)
	}

	limited := openReader(t, host(), &partition.Options{MaxRecordBytes: 1 << 20})
	_, offsets, err := collect(limited.Records(0))
	require.ErrorIs(t, err, partition.ErrTooLarge)
	require.Equal(t, span(0, 8), offsets)
	_, err = limited.Get(8)
	require.ErrorIs(t, err, partition.ErrTooLarge)
}

// testProducers also races the creation of the log.
func testProducers(t *testing.T, host newHost) {
	var books ledger
	var producers sync.WaitGroup
	var failures [4]error
	for h := range failures {
		path := host()
		producers.Go(func() {
			p, err := partition.Open(path, &partition.Options{Shared: true, FS: nosync.BelowCI()})
			if err != nil {
				failures[h] = err
				return
			}
			var goroutines sync.WaitGroup
			var errs [2]error
			for g := range errs {
				goroutines.Go(func() {
					for n := 0; n < 10 && errs[g] == nil; n++ {
						errs[g] = books.append(p, fmt.Sprintf("h%dg%d", h, g), n)
					}
				})
			}
			goroutines.Wait()
			failures[h] = errors.Join(errs[0], errs[1], p.Close())
		})
	}
	producers.Wait()
	require.NoError(t, errors.Join(failures[:]...))
	books.check(t, contents(t, openReader(t, host(), nil)))
}

// fillTopic creates a topic and appends the records in [0, n), each with one of 7 keys.
func fillTopic(t *testing.T, path string, partitions, n int) (*topic.Topic, []topic.ID) {
	t.Helper()
	opts := private.Of(&topic.Options{Partition: partition.Options{FS: nosync.BelowCI()}}).WithReload(50 * time.Millisecond)
	require.NoError(t, topic.Create(path, partitions, opts))
	top, err := topic.Open(path, opts)
	require.NoError(t, err)
	t.Cleanup(func() { top.Close() })
	return top, appendKeyed(t, top, 0, n)
}

func key(n int) []byte { return fmt.Appendf(nil, "customer-%d", n%7) }

func appendKeyed(t *testing.T, top *topic.Topic, from, to int) []topic.ID {
	t.Helper()
	var batch []topic.Keyed
	for n := from; n < to; n++ {
		batch = append(batch, topic.Keyed{Key: key(n), Data: record(n)})
	}
	ids, err := top.AppendBatch(batch)
	require.NoError(t, err)
	return ids
}

func testTopic(t *testing.T, host newHost) {
	path := host()
	top, ids := fillTopic(t, path, 3, 100)
	id, err := top.Append(key(100), record(100))
	require.NoError(t, err)
	ids = append(ids, id)
	var next [3]uint64
	for n, id := range ids {
		i := topic.PartitionOf(key(n), 3)
		require.Equal(t, topic.ID{Topic: "topic.v1", Partition: i, Offset: next[i]}, id)
		next[i]++
	}
	_, err = top.AppendBatch([]topic.Keyed{{Key: key(0), Data: record(0)}, {Key: key(1), Data: []byte("{")}})
	require.Zero(t, as[*topic.BatchError](t, err).Stored())

	other := host()
	require.True(t, topic.IsTopic(other, nil))
	require.ErrorIs(t, topic.Create(other, 3, nil), topic.ErrExists)
	_, err = partition.Open(other, nil)
	require.ErrorIs(t, err, partition.ErrTopic)
	requireBounds(t, openReader(t, topic.PartitionPath(other, 1), nil), 0, next[1])
	r, err := topic.OpenReader(other, nil)
	require.NoError(t, err)
	defer r.Close()
	n := 0
	for rec, err := range r.Records(nil) {
		require.NoError(t, err)
		require.Equal(t, ids[n], rec.ID)
		require.Equal(t, record(n), rec.Data)
		n++
	}
	require.Len(t, ids, n)
	_, err = r.Partition(3)
	as[*topic.PartitionError](t, err)

	meta, err := topic.AddPartitions(other, 1, nil)
	require.NoError(t, err)
	require.Equal(t, 4, meta.Partitions)
	require.NoError(t, top.Refresh())
	for n, id := range appendKeyed(t, top, 0, 7) {
		require.Equal(t, topic.PartitionOf(key(n), 4), id.Partition)
	}
	hidden := topic.PartitionOf(key(0), 4)
	_, err = topic.Hide(other, hidden, topic.Producers, nil)
	require.NoError(t, err)
	require.NoError(t, top.Refresh())
	require.NotEqual(t, hidden, appendKeyed(t, top, 0, 1)[0].Partition)
}

func testTopicFollow(t *testing.T, host newHost) {
	top, _ := fillTopic(t, host(), 1, 1)
	r, err := topic.OpenReader(host(), private.Of(&topic.Options{}).WithReload(50*time.Millisecond))
	require.NoError(t, err)
	defer r.Close()
	var want, got []topic.ID
	for rec, err := range r.Follow(deadline(t), nil, nil) {
		require.NoError(t, err)
		if want == nil {
			_, err = topic.AddPartitions(top.Path(), 2, nil)
			require.NoError(t, err)
			require.NoError(t, top.Refresh())
			want = appendKeyed(t, top, 1, 30)
		} else if got = append(got, rec.ID); len(got) == len(want) {
			break
		}
	}
	require.ElementsMatch(t, want, got)
}

func openSource(t *testing.T, path string) *query.Source {
	t.Helper()
	s, err := query.Open(path, nil)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

// checkQueries runs queries on a source that holds the records in [0, 3000).
func checkQueries(t *testing.T, s *query.Source) {
	errorsOnly, err := query.CompileFilter(`.level == "error" && .n >= 2950`, at(0))
	require.NoError(t, err)
	grep, err := query.CompileGrep([]string{`"n":12[0-2]}`}, nil)
	require.NoError(t, err)
	for name, c := range map[string]struct {
		query.Query
		want []int
	}{
		"all":          {query.Query{}, span(0, 3000)},
		"filter":       {query.Query{Filter: errorsOnly}, []int{2950, 2960, 2970, 2980, 2990}},
		"grep":         {query.Query{Grep: grep}, span(120, 123)},
		"first":        {query.Query{Take: query.First(3)}, span(0, 3)},
		"last":         {query.Query{Take: query.Last(3)}, span(2997, 3000)},
		"last matches": {query.Query{Filter: errorsOnly, Take: query.Last(2)}, []int{2980, 2990}},
		"reverse":      {query.Query{Reverse: true}, reversed(span(0, 3000))},
		"times":        {query.Query{Times: reader.TimeRange{Since: at(990), Until: at(1020)}}, span(990, 1020)},
		"time bound":   {query.Query{Range: query.Range{From: query.Bound{Kind: query.AtTime, Time: at(2995)}}}, span(2995, 3000)},
	} {
		var want, got bytes.Buffer
		for _, n := range c.want {
			want.Write(lines(records(n, n+1)))
		}
		_, err := s.Copy(deadline(t), &c.Query, &got)
		require.NoError(t, err, name)
		require.Equal(t, want.String(), got.String(), name)
		count, err := s.Count(deadline(t), &c.Query)
		require.NoError(t, err, name)
		require.EqualValues(t, len(c.want), count, name)
		if c.Take == (query.Take{}) {
			require.Equal(t, want.String(), readPages(t, s, c.Query), name)
		}
	}
	counts, err := s.CountBy(deadline(t), nil, &query.Grouping{By: []string{"level"}})
	require.NoError(t, err)
	require.Len(t, counts.Groups, 2)
	require.Equal(t, `{"level":"error","count":300}`, string(counts.AppendJSON(nil, 1)))
}

// readPages returns the results of q, which it reads as the viewer does.
func readPages(t *testing.T, s *query.Source, q query.Query) string {
	private.Of(&q).SetInteractive()
	snapshot, err := paging.Take(deadline(t), &q, s)
	require.NoError(t, err)
	request := paging.Request{Query: q, Limit: paging.MaxSerial}
	if q.Reverse {
		request.At = snapshot.End
	}
	var text strings.Builder
	for more := true; more; {
		page, err := snapshot.Read(deadline(t), request, func(item *paging.Item) bool {
			fmt.Fprintf(&text, "%s\n", item.Data)
			return true
		})
		require.NoError(t, err)
		request.At, more = page.End, page.More
	}
	return text.String()
}

func testQuery(t *testing.T, host newHost) {
	w := open(t, host(), nil)
	fill(t, w, 0, 3000)
	s := openSource(t, host())
	checkQueries(t, s)

	rec, err := s.Get(deadline(t), &query.Query{Range: query.Range{From: query.Bound{Kind: query.BeforeEnd, N: 2}}}, nil)
	require.NoError(t, err)
	require.Equal(t, record(2998), rec.Data)
	_, err = s.Get(deadline(t), &query.Query{Range: query.Range{From: query.Bound{Kind: query.AtOffset, N: 3000}}}, nil)
	as[*partition.RangeError](t, err)

	errorsOnly, err := query.CompileFilter(`.level == "error"`, at(0))
	require.NoError(t, err)
	var got []int
	for rec, err := range s.Records(deadline(t), &query.Query{Follow: true, Filter: errorsOnly, Take: query.Last(1)}) {
		require.NoError(t, err)
		if got = append(got, int(rec.ID.Offset)); len(got) == 1 {
			fill(t, w, 3000, 3025)
		} else if len(got) == 4 {
			break
		}
	}
	require.Equal(t, []int{2990, 3000, 3010, 3020}, got)
}

func testQueryTopic(t *testing.T, host newHost) {
	_, ids := fillTopic(t, host(), 3, 3000)
	s := openSource(t, host())
	checkQueries(t, s)
	where, err := query.ParseRange(ids[77].String(), at(0))
	require.NoError(t, err)
	rec, err := s.Get(deadline(t), &query.Query{Range: where}, nil)
	require.NoError(t, err)
	require.Equal(t, record(77), rec.Data)
}
