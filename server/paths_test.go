package server

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSeveralPaths(t *testing.T) {
	t.Parallel()
	dir := plant(t, map[string]string{"one/a.jsonl": "{}\n", "one/sub/b.jsonl": "{}\n", "two/a.jsonl": "{}\n{}\n", "two/x.json": records(0, 2), "c.log.gz": gzipped(t, "{}\n")})
	at := func(name string) string { return filepath.Join(dir, name) }
	appendLines(t, at("two/audit"), nil, records(0, 3))
	f := serve(t, at("c.log.gz"), func(o *Options) { o.MorePaths = []string{at("one"), at("two"), at("one/sub")} })
	require.Equal(t, map[string]int{"a.jsonl": 1, "sub/b.jsonl": 1, "two/a.jsonl": 2, "two/audit": 3, "c.log.gz": 1}, f.counts())
	require.JSONEq(t, `{"first":3,"count":1}`, f.post("two/audit/records", "{}"))
	require.Len(t, f.fetch("two%2Faudit/groups/g/fetch?wait=1m"), 4)
	f.post("new/records", "{}")
	require.DirExists(t, at("one/new"))
	f.expect(http.StatusNotFound, "POST two/new/records", "{}")
	f.expect(http.StatusNotFound, "GET two/x.json", "")

	for _, paths := range [][]string{{"one", "two/a.jsonl"}, {"one/a.jsonl", "two/a.jsonl"}} {
		_, err := New(at(paths[0]), &Options{Token: token, MorePaths: []string{at(paths[1])}})
		require.ErrorContains(t, err, `the name "a.jsonl"`)
	}
}
