package query

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/reader"
)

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
