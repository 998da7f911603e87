package query

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// editedTopic returns a topic whose partition 1 has two records in a block that was changed.
func editedTopic(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "orders")
	require.NoError(t, topic.Create(dir, 2, nil))
	p, err := partition.Open(topic.PartitionPath(dir, 1), nil)
	require.NoError(t, err)
	for range 2 {
		_, err = p.Append([]byte(`{"n":100}`))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	require.NoError(t, os.WriteFile(filepath.Join(dir, "1", "00000000000000000000.jsonl"), []byte("{\"n\":900}\n{\"n\":100}\n"), 0o600))
	return dir
}

func TestMismatchIsReportedOnce(t *testing.T) {
	dir := editedTopic(t)
	var logged bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))

	for name, q := range map[string]Query{
		"forward": {},
		"reverse": {Reverse: true},
		"sample":  {Take: Sample(2, 1)},
		"sort":    {Sort: []SortKey{{Field: "n"}}},
		"related": {Filter: validRecords, Related: "n"},
		"follow":  {Follow: true, Take: First(2)},
		"get":     {Range: Range{Partition: &topic.ID{Topic: "orders", Partition: 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			read := func(policy reader.MismatchPolicy) error {
				logged.Reset()
				s, err := Open(dir, &Options{OnMismatch: policy})
				require.NoError(t, err)
				if name == "get" {
					_, err = s.Get(t.Context(), &q, nil)
				} else {
					_, err = s.Copy(t.Context(), &q, io.Discard)
				}
				return errors.Join(err, s.Close())
			}
			require.ErrorIs(t, read(reader.MismatchDefault), partition.ErrChecksum)
			require.NoError(t, read(reader.MismatchIgnore))
			require.Empty(t, logged.String())
			require.NoError(t, read(reader.MismatchWarn))
			require.Equal(t, 1, strings.Count(logged.String(), "code=checksum_mismatch"))
			if !q.Follow && name != "get" {
				q.OnBad = Skip
				require.NoError(t, read(reader.MismatchWarn))
				require.Contains(t, logged.String(), "code=records_damaged")
			}
			q.OnBad = Fail
			require.ErrorIs(t, read(reader.MismatchWarn), partition.ErrChecksum)

			var heard []string
			q.OnBad = Report
			q.Notify = func(e Event) {
				if n := e.Notice(); n != nil {
					heard = append(heard, fmt.Sprint(n.Code, " ", e.ID.Partition, n.From, n.To, errors.Is(e.Err, partition.ErrChecksum)))
				}
			}
			require.NoError(t, read(reader.MismatchWarn))
			require.Equal(t, []string{"checksum_mismatch 1 0 2 true"}, heard)
			require.Empty(t, logged.String())
		})
	}
}

func TestGetWithNotifyRemembersItsChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // a remembered check expires
		dir := filepath.Join(t.TempDir(), "log")
		appendTo(t, dir, 0, numbered(1000)...)
		s := open(t, dir)
		for n := range uint64(1000) {
			_, err := s.Get(t.Context(), &Query{Range: Range{From: Bound{Kind: AtOffset, N: n}}, Notify: func(Event) {}}, nil)
			require.NoError(t, err)
		}
		require.Less(t, s.log.Log.Stats().Disk.Bytes, uint64(1<<20), "checking the block for each record reads 10 MB")
	})
}

func TestFilterWarnings(t *testing.T) {
	// The log spans several scan tasks.
	filler := strings.Repeat(`{"n":1,"pad":"`+strings.Repeat("x", 1000)+"\"}\n", 1500)
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(filler+`{"rare":1,"n":"7s"}`+"\n"+filler+`{"n":"8s"}`+"\n"), 0o600))
	s := open(t, path)
	for _, c := range []struct {
		expr string
		q    Query
		want string
	}{
		{`.rare == "x"`, Query{}, ""},
		{`.rare == "x"`, Query{Reverse: true}, ""},
		{`.none == "x"`, Query{Range: must(ParseRange("5:5", noon))}, ""},
		{`.n || .rare`, Query{Take: First(1)}, ""},
		{`.n || .rare`, Query{Take: Last(4), Step: 2}, ""},
		{`.n > 0`, Query{Take: First(3)}, ""},
		{`.n > 0`, Query{OnBad: Skip}, `such as "7s"`},
		{`.n > 0`, Query{Context: &Context{}, OnBad: Skip}, `such as "7s"`},
		{`.n > 0`, Query{Take: Last(1), OnBad: Skip}, `such as "8s"`},
		{`.N == 1`, Query{Take: First(1)}, `try '.n == 1'`},
		{`.rare < "m"`, Query{Follow: true}, "is missing"},
	} {
		c.q.Filter = must(CompileFilter(c.expr, noon))
		for _, c.q.Workers = range []int{1, 4} { // the second query reuses the filter
			ctx, cancel := context.WithCancel(t.Context())
			var got []string
			c.q.Notify = func(e Event) {
				if e.Kind == Warning {
					got = append(got, e.Err.Error())
					cancel() // ends a following query
				}
			}
			_, err := s.Run(ctx, &c.q, func(*Record) error { return nil })
			cancel()
			require.Equal(t, c.q.Follow, err != nil, "%s: %v", c.expr, err)
			require.Len(t, got, min(len(c.want), 1), c.expr)
			require.Contains(t, strings.Join(got, ""), c.want)
		}
	}
}

func TestFilterWarnsBeforeAPipeEnds(t *testing.T) {
	r, w := io.Pipe()
	go fmt.Fprintln(w, `{"status":"200 OK"}`)
	var warning error
	q := &Query{Filter: must(CompileFilter(`.status < 400`, noon)), Notify: func(e Event) {
		if e.Kind == Warning {
			warning = e.Err
			w.Close()
		}
	}}
	q.OnBad = Skip
	require.Zero(t, must(must(FromReader("pipe", r, nil)).Count(t.Context(), q)))
	require.ErrorContains(t, warning, `cannot compare values in .status, such as "200 OK"`)
}

func TestLevelWarningsOfEachLog(t *testing.T) {
	defer func(n int) { lastBuffer = n }(lastBuffer)
	lastBuffer = 0 // Last reads twice
	dir := t.TempDir()
	write := func(name, level string) *Source {
		var b strings.Builder
		for i := range 10 {
			fmt.Fprintf(&b, `{"ts":%d,"n":%d%s}`+"\n", noon.Unix()+int64(i), i, []string{`,"level":"error"`, level}[i%2])
		}
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(b.String()), 0o600))
		return open(t, path)
	}
	run := func(s *Source, q Query) (got []string) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		q.Filter = must(CompileFilter(`level() >= "warn"`, noon))
		q.Notify = func(e Event) {
			if e.Kind == Warning {
				text, _, _ := strings.Cut(strings.TrimPrefix(e.Err.Error(), dir+string(filepath.Separator)), " with ")
				got = append(got, text)
			}
		}
		stats, err := s.Run(ctx, &q, func(rec *Record) error {
			if q.Follow && rec.ID.Offset == 8 {
				cancel()
			}
			return nil
		})
		require.Equal(t, q.Follow, err != nil, "%v %v", stats, err)
		return got
	}
	a, b, clean := write("a", ""), write("b", `,"level":"http"`), write("clean", `,"level":"info"`)
	late := reader.TimeRange{Since: noon.Add(6e9)}
	for _, c := range []struct {
		s    *Source
		q    Query
		want string
	}{
		{clean, Query{}, ""},
		{a, Query{}, "a: 5 records"},
		{a, Query{Reverse: true}, "a: 5 records"},
		{a, Query{Take: First(1)}, ""},
		{a, Query{Take: First(3)}, "a: 2 records"},
		{a, Query{Take: Last(3)}, "a: 3 records"},
		{a, Query{Take: Sample(1, 1)}, "a: 5 records"},
		{a, Query{Times: late}, "a: 2 records"},
		{a, Query{Grep: must(CompileGrep([]string{`"n":[23]`}, nil))}, "a: 1 record"},
		{a, Query{Follow: true}, "a: records"},
		{Union(a, clean, b), Query{}, "a: 5 records,b: 5 records"},
		{Union(a, clean, b), Query{Order: ByPartition}, "a: 5 records,b: 5 records"},
		{Union(a, clean, b), Query{Times: late, Reverse: true}, "a: 2 records,b: 2 records"},
	} {
		require.Equal(t, c.want, strings.Join(run(c.s, c.q), ","), "%+v", c.q)
	}

	var many []*Source
	for i := range 8 {
		many = append(many, write(fmt.Sprint(i), ""))
	}
	got := run(Union(many...), Query{})
	require.Len(t, got, len(many))
	require.Equal(t, "7: 5 records", got[7])
}
