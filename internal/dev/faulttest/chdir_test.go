package faulttest

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/group"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/logsink"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
	"example.com/jlq/projection"
	"example.com/jlq/query"
	"example.com/jlq/queue"
	"example.com/jlq/reader"
	"example.com/jlq/server"
	"example.com/jlq/topic"
)

// TestChdir opens each kind of handle by a relative path, and uses it from another working directory. Each case gets
// the absolute path of the directory that it starts in, and a function that leaves it.
func TestChdir(t *testing.T) {
	for name, run := range map[string]func(t *testing.T, home string, leave func()){
		"partition.Open": func(t *testing.T, home string, leave func()) {
			p, err := partition.Open("log", &partition.Options{SegmentRecords: 1, Compress: true, SearchIndex: true, Retention: partition.Retention{MaxSegments: 2}})
			closeAtEnd(t, p, err)
			leave()
			for range 4 {
				_, err := p.AppendAtomic([][]byte{[]byte("1")}, nil)
				require.NoError(t, err)
			}
			until(t, func() bool {
				compressed, err := filepath.Glob(filepath.Join(home, "log", "*2.jsonl.zst"))
				start, _ := p.Bounds()
				return err == nil && len(compressed) == 1 && start > 0
			})
			for problem, err := range p.Verify(t.Context()) {
				t.Error(problem, err)
			}
			require.Equal(t, "log", p.Path())
		},
		"partition.Open, shared plain file": func(t *testing.T, home string, leave func()) {
			p, err := partition.Open("log.jsonl", &partition.Options{Shared: true})
			closeAtEnd(t, p, err)
			leave()
			appendOneTo(t, filepath.Join(home, "log.jsonl"))
			offset, err := p.AppendValue(1)
			require.NoError(t, err)
			require.EqualValues(t, 1, offset)
		},
		"partition.Open, signed": func(t *testing.T, home string, leave func()) {
			key, err := audit.GenerateKey("example.com/shop", "key")
			require.NoError(t, err)
			p, err := partition.Open("log", &partition.Options{SigningKey: key, SegmentRecords: 1})
			require.NoError(t, err)
			leave()
			_, err = p.AppendBatch([][]byte{[]byte("1"), []byte("2")})
			require.NoError(t, errors.Join(err, p.Close()))
			_, err = audit.Prove(t.Context(), filepath.Join(home, "log"), 1)
			require.NoError(t, err)
		},
		"partition.OpenReader": func(t *testing.T, home string, leave func()) {
			appendOneTo(t, "log")
			p, err := partition.OpenReader("log", nil)
			closeAtEnd(t, p, err)
			leave()
			requireFollows(t, p.Follow(t.Context(), 0), filepath.Join(home, "log"))
		},
		"reader.Open": func(t *testing.T, home string, leave func()) {
			appendOneTo(t, "log.jsonl")
			log, err := reader.Open("log.jsonl", nil)
			closeAtEnd(t, log, err)
			leave()
			requireFollows(t, log.Follow(t.Context(), 0), filepath.Join(home, "log.jsonl"))
			_, err = skipindex.Update(t.Context(), log, nil)
			require.NoError(t, err)
			require.True(t, skipindex.Exists(log))
			require.Equal(t, "log.jsonl", log.Path())
		},
		"topic.Open": func(t *testing.T, home string, leave func()) {
			require.NoError(t, topic.Create("orders", 1, nil))
			orders, err := topic.Open("orders", nil)
			closeAtEnd(t, orders, err)
			leave()
			_, err = topic.AddPartitions(filepath.Join(home, "orders"), 1, nil)
			require.NoError(t, errors.Join(err, orders.Refresh()))
			for range 2 {
				_, err := orders.AppendValue(nil, 1)
				require.NoError(t, err)
			}
			require.Equal(t, "orders", orders.Path())
		},
		"topic.OpenReader": func(t *testing.T, home string, leave func()) {
			require.NoError(t, topic.Create("orders", 1, nil))
			appendOneTo(t, "orders/0")
			orders, err := topic.OpenReader("orders", nil)
			closeAtEnd(t, orders, err)
			leave()
			requireFollows(t, orders.Follow(t.Context(), nil, nil), filepath.Join(home, "orders", "0"))
		},
		"group.Open": func(t *testing.T, home string, leave func()) {
			appendOneTo(t, "log.jsonl")
			g, err := group.Open("log.jsonl", "billing", nil)
			require.NoError(t, err)
			leave()
			requireDeadLetter(t, g)
		},
		"group.OpenOn": func(t *testing.T, home string, leave func()) {
			appendOneTo(t, "log")
			p, err := partition.Open("log", nil)
			closeAtEnd(t, p, err)
			leave()
			g, err := group.OpenOn(p, "billing", nil)
			require.NoError(t, err)
			requireDeadLetter(t, g)
		},
		"queue.Open": func(t *testing.T, home string, leave func()) {
			q, err := queue.Open[int]("jobs", nil)
			closeAtEnd(t, q, err)
			leave()
			_, err = q.Enqueue(1)
			require.NoError(t, err)
			item, err := q.Dequeue(t.Context())
			require.NoError(t, err)
			item.Ack()
			require.NoError(t, q.Sync())
		},
		"logsink.Open": func(t *testing.T, home string, leave func()) {
			w, err := logsink.Open("logs/app", &logsink.Options{Log: partition.Options{SegmentRecords: 1}})
			closeAtEnd(t, w, err)
			leave()
			_, err = fmt.Fprint(w, "1\n2\n")
			require.NoError(t, errors.Join(err, w.Sync()))
		},
		"projection.Open": func(t *testing.T, home string, leave func()) {
			appendOneTo(t, "log")
			p, err := projection.Open("log", "count.json", func(*int, uint64, json.RawMessage) error { return nil }, nil)
			require.NoError(t, err)
			leave()
			appendOneTo(t, filepath.Join(home, "log"))
			require.NoError(t, errors.Join(p.Wait(t.Context(), 2), p.Close()))
			require.FileExists(t, filepath.Join(home, "count.json"))
		},
		"query.Open": func(t *testing.T, home string, leave func()) {
			appendOneTo(t, "log.jsonl")
			source, err := query.Open("log.jsonl", nil)
			closeAtEnd(t, source, err)
			leave()
			requireFollows(t, source.Records(t.Context(), &query.Query{Follow: true}), filepath.Join(home, "log.jsonl"))
		},
		"query.Open, cursor": func(t *testing.T, home string, leave func()) {
			appendOneTo(t, "log.jsonl")
			source, err := query.Open("log.jsonl", nil)
			closeAtEnd(t, source, err)
			leave()
			requireFollows(t, source.Records(t.Context(), &query.Query{Follow: true, Cursor: new(query.Cursor)}), filepath.Join(home, "log.jsonl"))
		},
		"query.Union": func(t *testing.T, home string, leave func()) {
			var text bytes.Buffer
			zip := gzip.NewWriter(&text)
			_, err := fmt.Fprintln(zip, "{}")
			require.NoError(t, errors.Join(err, zip.Close(), os.WriteFile("old.gz", text.Bytes(), 0o600), topic.Create("orders", 1, nil)))
			appendOneTo(t, "orders/0")
			old, err := query.Open("old.gz", nil)
			closeAtEnd(t, old, err)
			orders, err := query.Open("orders", nil)
			closeAtEnd(t, orders, err)
			leave()
			n, err := query.Union(old, orders).Count(t.Context(), nil)
			require.NoError(t, err)
			require.EqualValues(t, 2, n)
		},
		"mirror.Copy": func(t *testing.T, home string, leave func()) {
			appendOneTo(t, "log")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			done := make(chan error)
			go func() {
				_, err := mirror.Copy(ctx, "log", "copy", &mirror.Options{Follow: true})
				done <- err
			}()
			copied := func(want string) func() bool {
				return func() bool {
					text, err := os.ReadFile(filepath.Join(home, "copy", "00000000000000000000.jsonl"))
					return err == nil && string(text) == want
				}
			}
			until(t, copied("{}\n"))
			leave()
			appendOneTo(t, filepath.Join(home, "log"))
			until(t, copied("{}\n{}\n"))
			cancel()
			require.ErrorIs(t, <-done, context.Canceled)
		},
		"server.New": func(t *testing.T, home string, leave func()) {
			appendOneTo(t, "log")
			require.NoError(t, os.WriteFile("secret.jsonl", []byte("{}\n"), 0o600))
			const token = "0123456789abcdef"
			s, err := server.New(".", &server.Options{Token: token, Secrets: []string{"secret.jsonl"}})
			closeAtEnd(t, s, err)
			leave()
			for log, found := range map[string]bool{"log": true, "secret.jsonl": false} {
				reply := httptest.NewRecorder()
				request := httptest.NewRequest("GET", "http://localhost/v1/logs/"+log+"/records", nil)
				request.Header.Set("Authorization", "Bearer "+token)
				s.ServeHTTP(reply, request)
				require.Equal(t, found, reply.Code == http.StatusOK, reply.Body.String())
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			home, elsewhere := t.TempDir(), t.TempDir()
			t.Chdir(home)
			t.Cleanup(func() { // This runs after the handles are closed.
				strays, err := fs.Glob(os.DirFS(elsewhere), "*")
				require.NoError(t, err)
				require.Empty(t, strays)
			})
			// The working directory is restored only after the handles are closed.
			run(t, home, func() { require.NoError(t, os.Chdir(elsewhere)) })
		})
	}
}

// closeAtEnd requires that a handle was opened, and that it closes without an error when the test ends.
func closeAtEnd(t *testing.T, handle io.Closer, err error) {
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, handle.Close()) })
}

// until waits for a condition that a background job brings about.
func until(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, 5*time.Minute, time.Millisecond)
}

// appendOneTo appends a record to the log at path.
func appendOneTo(t *testing.T, path string) {
	p, err := partition.Open(path, &partition.Options{Shared: true})
	require.NoError(t, err)
	_, err = p.Append([]byte("{}"))
	require.NoError(t, errors.Join(err, p.Close()))
}

// requireFollows requires that a follower of a log with one record gets that record, and then one that is appended later.
func requireFollows[R any](t *testing.T, records iter.Seq2[R, error], path string) {
	first := true
	for _, err := range records {
		require.NoError(t, err)
		if !first {
			return
		}
		first = false
		appendOneTo(t, path)
	}
	t.Fatal("the follower ended")
}

// requireDeadLetter makes the only record of a log a dead letter, and requires that the group keeps it and commits.
func requireDeadLetter(t *testing.T, g *group.Group) {
	m, err := g.Join(t.Context())
	require.NoError(t, err)
	for message, err := range m.MessagesToEnd(t.Context()) {
		require.NoError(t, err)
		message.Dead(errors.New("bad"))
	}
	require.NoError(t, m.Close())
	dropped, err := g.DropDead(t.Context(), func(group.DeadLetter) bool { return true })
	require.NoError(t, err)
	require.Equal(t, 1, dropped)
}
