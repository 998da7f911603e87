package bench

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/server"
	"example.com/jlq/topic"
)

// A turn of a shared writer lists no directory, and its cost does not depend on the segments.
func TestSharedAppendDoesNotGrow(t *testing.T) {
	const rounds, limit = 5, 20
	for _, writers := range []int{1, 2} {
		var costs []tally
		for _, segments := range []int{1, 300} {
			synctest.Test(t, func(t *testing.T) {
				dir, fs := t.TempDir(), newCountingFS()
				manySegments(t, dir, JSON(segments), segments)
				var open []*partition.Partition
				for range writers {
					p, err := partition.Open(dir, &partition.Options{Shared: true, Sync: partition.SyncOS, FS: fs})
					require.NoError(t, err)
					defer func() { require.NoError(t, p.Close()) }()
					open = append(open, p)
				}
				appendInTurn := func(rounds int) {
					for n := range rounds * writers {
						_, err := open[n%writers].Append([]byte("1"))
						require.NoError(t, err)
						synctest.Wait()
					}
				}
				appendInTurn(2)
				before := fs.tally()
				appendInTurn(rounds)
				costs = append(costs, fs.tally().since(before, rounds*writers))
			})
		}
		t.Logf("%d writers: %v", writers, costs[1])
		require.Equal(t, costs[0], costs[1])
		require.NotContains(t, costs[1], "list")
		require.LessOrEqual(t, costs[1].total(), float64(limit))
	}
}

// requestLimits are the system calls on files that a request may make. They may fall, but not rise.
var requestLimits = map[string]int{
	"partition get": 11, "partition page": 54, "partition append": 31, "partition fetch": 13, "partition ack": 17,
	"topic get": 16, "topic page": 82, "topic append": 43, "topic fetch": 12, "topic ack": 16,
}

// The system calls of a request do not depend on the number of segments, groups and dead letters.
func TestRequestsDoNotGrow(t *testing.T) {
	testplan.From(t, testplan.CI)
	strace, dir, trace := findStrace(t), t.TempDir(), filepath.Join(t.TempDir(), "trace")
	for size, n := range map[string]int{"small": 1, "large": 300} {
		partitionDir, topicDir := filepath.Join(dir, "partition-"+size), filepath.Join(dir, "topic-"+size)
		manySegments(t, partitionDir, JSON(300), n)
		require.NoError(t, topic.Create(topicDir, 1, nil))
		require.NoError(t, os.RemoveAll(topic.PartitionPath(topicDir, 0)))
		manySegments(t, topic.PartitionPath(topicDir, 0), JSON(300), n)
		for _, log := range []string{partitionDir, topicDir} {
			g, err := group.Open(log, "g", &group.Options{CreateOnReset: true})
			require.NoError(t, err)
			_, err = g.Reset(t.Context(), group.ToOffset(299)) // earlier, each fetch would open another segment
			require.NoError(t, err)
			for i := range n {
				require.NoError(t, os.MkdirAll(filepath.Join(log, "groups", fmt.Sprint("other", i)), 0o700))
				require.NoError(t, os.MkdirAll(filepath.Join(log, "dead", fmt.Sprint("other", i)), 0o700))
			}
		}
	}
	cmd := child(t, "traced-requests", 0, dir)
	cmd.Path, cmd.Args = strace, append([]string{strace, "-f", "--seccomp-bpf", "-o", trace, "-e", "trace=%file,getdents64,fstat,flock,pread64"}, cmd.Args...)
	require.NoError(t, cmd.Run())
	text, err := os.ReadFile(trace)
	require.NoError(t, err)

	least := leastCalls(string(text))
	for _, kind := range []string{"partition", "topic"} {
		for _, request := range []string{"get", "page", "append", "fetch", "ack"} {
			small, large := least[kind+"-small "+request], least[kind+"-large "+request]
			t.Logf("%s %s: %d calls with one segment, %d with 300", kind, request, small, large)
			require.Positive(t, large, request)
			// Each refresh of a reader also checks the first segment, and a position the one before it.
			const otherSegments = 10
			require.LessOrEqual(t, large, small+otherSegments, "%s %s", kind, request)
			require.LessOrEqual(t, large, requestLimits[kind+" "+request], "%s %s", kind, request)
		}
	}
}

// traceMark begins the name of a missing file. Looking for that starts a section of the trace.
const traceMark = "/jlq-trace-mark "

// leastCalls returns the fewest calls in a section with each name. Only the thread of the marks
// counts, because the server also measures its logs in the background.
func leastCalls(trace string) map[string]int {
	least := map[string]int{}
	var thread, section string
	calls := 0
	for line := range strings.Lines(trace) {
		id, call, _ := strings.Cut(line, " ")
		if _, mark, isMark := strings.Cut(call, traceMark); isMark {
			least[section] = min(calls, cmp.Or(least[section], calls))
			section, _, _ = strings.Cut(mark, `"`)
			thread, calls = id, 0
		} else if id == thread && !strings.Contains(call, "resumed>") && !strings.Contains(call, "--- SIG") {
			calls++
		}
	}
	return least
}

// childTracedRequests serves dir, and repeats each kind of request for each log.
func childTracedRequests(dir string, _ int) error {
	const token, rounds, maxPasses = "a-token-for-tracing", 5, 40
	runtime.LockOSThread()
	s, err := server.New(dir, &server.Options{Token: token, Write: true, Every: time.Hour})
	if err != nil {
		return err
	}
	send := func(log, name, method, path, body string) []byte {
		req, w := httptest.NewRequest(method, "http://localhost/v1/logs/"+log+path, strings.NewReader(body)), httptest.NewRecorder()
		req.Header.Set("Authorization", "Bearer "+token)
		_, _ = os.Lstat(traceMark + log + " " + name) // it fails
		s.ServeHTTP(w, req)
		if w.Code != http.StatusOK && err == nil {
			err = fmt.Errorf("%s %s: %s", log, name, w.Body)
		}
		return w.Body.Bytes()
	}
	logs := []string{"partition-small", "partition-large", "topic-small", "topic-large"}
	for i := 0; i < len(logs); i++ {
		log, begun := logs[i], time.Now()
		for range rounds {
			send(log, "append", http.MethodPost, "/records", "1")
		}
		id := "299"
		if strings.HasPrefix(log, "topic") {
			id = log + "-0@299"
		}
		for range rounds {
			send(log, "get", http.MethodGet, "/records?limit=1&offset="+id, "")
			send(log, "page", http.MethodGet, "/page?cursor=0:299&limit=5", "")
		}
		for range rounds {
			var reply struct{ Messages []struct{ Receipt string } }
			if decodeErr := json.Unmarshal(send(log, "fetch", http.MethodPost, "/groups/g/fetch?limit=1", ""), &reply); len(reply.Messages) != 1 {
				return errors.Join(errors.New("fetched no message"), err, decodeErr, s.Close())
			}
			send(log, "ack", http.MethodPost, "/groups/g/ack", fmt.Sprintf(`{"receipts":[%q]}`, reply.Messages[0].Receipt))
		}
		// The server does some work once a second. On a stalled machine, every round may have included it.
		if time.Since(begun) > time.Second && len(logs) < maxPasses {
			logs = append(logs, log)
		}
	}
	return errors.Join(err, s.Close())
}
