package query

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFilterWarnings(t *testing.T) {
	// The log spans several scan tasks.
	filler := strings.Repeat(`{"n":1,"pad":"`+strings.Repeat("x", 1000)+"\"}\n", 1500)
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(filler+`{"rare":1,"n":"7"}`+"\n"+filler+`{"n":"8"}`+"\n"), 0o600))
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
		{`.n > 0`, Query{}, `such as "7"`},
		{`.n > 0`, Query{Context: &Context{}}, `such as "7"`},
		{`.n > 0`, Query{Take: Last(1)}, `such as "8"`},
		{`.N == 1`, Query{Take: First(1)}, `try '.n == 1'`},
		{`.rare < 5`, Query{Follow: true}, "is missing"},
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
	go fmt.Fprintln(w, `{"status":"200"}`)
	var warning error
	q := &Query{Filter: must(CompileFilter(`.status < 400`, noon)), Notify: func(e Event) {
		if e.Kind == Warning {
			warning = e.Err
			w.Close()
		}
	}}
	require.Zero(t, must(must(FromReader("pipe", r, nil)).Count(t.Context(), q)))
	require.ErrorContains(t, warning, "number(.status) < 400")
}
