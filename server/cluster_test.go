package server

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/topic"
)

// connect returns a new connection, as another host would have.
func connect(t *testing.T, nats *natstest.Cluster, opts *cluster.Options) *cluster.Cluster {
	c, err := cluster.Connect(nats.Address(), opts)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

func TestCluster(t *testing.T) {
	t.Parallel()
	nats := natstest.Start(t, 1, "max_payload: 64KB")
	c := connect(t, nats, nil)
	f, other := serve(t, c.Path("")), serve(t, connect(t, nats, nil).Path(""))
	require.JSONEq(t, `{"logs":[]}`, f.get("/v1/logs"))
	f.expect(http.StatusNotFound, "GET app", "")
	f.expect(http.StatusNotFound, "GET App", "")
	f.expect(http.StatusBadRequest, "POST App/records", "1")

	// Appending and reading.
	require.JSONEq(t, `{"first":0,"count":6}`, f.post("app/records", records(0, 6)))
	tail := f.follow("app/records")
	tail.next()
	require.JSONEq(t, `{"first":6,"count":4}`, other.post("app/records?expect=6", records(6, 10)))
	require.Equal(t, "id: 6\ndata: "+records(6, 7), tail.next())
	require.Contains(t, f.expect(http.StatusConflict, "POST app/records?expect=6", "1"), `"next":10`)
	large := records(0, 1500) + `"` + strings.Repeat("x", 64<<10) + `"`
	require.Contains(t, f.expect(http.StatusRequestEntityTooLarge, "POST app/records", large), "max_payload")
	f.expect(http.StatusRequestEntityTooLarge, "POST new/records", large)
	f.expect(http.StatusNotFound, "GET new", "")
	require.Equal(t, records(0, 10), f.get("app/records"))
	require.Contains(t, f.get("app/page?cursor=0:2&limit=3"), `"end":"0:5"`)
	require.JSONEq(t, `{"count":4}`, f.get("app/count?level=error"))
	require.Contains(t, f.get("app/fields"), `"records":10`)
	require.Contains(t, f.get("app/stat"), `"current_replicas":1`)
	f.expect(http.StatusOK, "POST v1.2/records?atomic=true", "1", keyHeader, "k")
	require.JSONEq(t, `{"first":0,"count":1,"repeated":1}`, other.expect(http.StatusOK, "POST v1.2/records?atomic=true", "1", keyHeader, "k"))
	other.expect(http.StatusUnprocessableEntity, "POST v1.2/records", "2", keyHeader, "k")
	require.Contains(t, f.expect(http.StatusBadRequest, "POST v1.2/records?atomic=true", records(0, 1500)), `"reason":"not_atomic"`)
	at := decode[page](t, f.get("v1.2/page")).EndPosition
	other.get("v1.2/page?cursor=" + at)
	f.refuses("app", at, "replaced")
	for _, request := range []string{"GET app/audit", "GET app/proof?offset=1"} {
		require.Contains(t, f.expect(http.StatusUnprocessableEntity, request, ""), "jlq mirror")
	}

	// Consuming.
	messages := f.fetch("app/groups/g/fetch?limit=4&lease=1h")
	require.Len(t, messages, 4)
	require.Empty(t, other.fetch("app/groups/g/fetch?wait=0s"), "one server has the only partition")
	f.post("app/groups/g/ack", receipts(messages[:3], ""))
	f.post("app/groups/g/nack", receipts(messages[3:], `,"dead":true`))
	backlog := other.backlog("app/groups/g")
	require.Equal(t, inspect.Backlog{Group: "g", Lag: 6, AgeSeconds: backlog.AgeSeconds, DeadLetters: 1, Active: true}, backlog)
	require.Contains(t, other.get("app/groups/g/dead"), `"offset":3`)
	metrics := f.get("/metrics")
	for _, line := range []string{
		`jlq_log_up{log="app"} 1`, `jlq_log_records{log="app"} 10`, `jlq_server_appended_records_total{log="app"} 6`,
		`jlq_group_lag_records{log="app",group="g"} 6`, `jlq_group_dead_letters{log="app",group="g"} 1`,
	} {
		require.Contains(t, metrics, line+"\n")
	}
	require.JSONEq(t, `{"count":1}`, other.post("app/groups/g/dead/skip", `{"all":true}`))
	f.post("app/groups/h/seek?to=-2&create=true", "")
	require.EqualValues(t, 8, other.fetch("app/groups/h/fetch")[0].Offset)

	// Topics.
	require.NoError(t, topic.Create(c.Path("orders"), 2, nil))
	require.Contains(t, f.expect(http.StatusRequestEntityTooLarge, "POST orders/records", large), `"line":1501`)
	require.Contains(t, f.post("orders/records?key=n", records(0, 10)), `{"count":10,"partitions"`)
	other.post("orders/partitions", "")
	require.JSONEq(t, `{"count":1,"partitions":[{"partition":2,"first":0,"count":1}]}`, f.post("orders/records?partition=2", records(10, 11)))
	require.Equal(t, records(0, 11), other.get("orders/records"))
	f.post("orders/partitions/2/hide", "")
	var listed []string
	for _, l := range decode[map[string][]logStatus](t, other.get("/v1/logs"))["logs"] {
		require.True(t, l.Cluster && l.Bytes > 0 && !l.LastAppend.IsZero())
		listed = append(listed, fmt.Sprint(l.Name, " ", l.Kind, " ", l.Records, l.Error))
	}
	require.Equal(t, []string{"app partition 10", "orders topic 11", "v1.2 partition 1"}, listed)

	// One log.
	only := serve(t, c.Path("orders/2"))
	require.Equal(t, records(10, 11), only.get("2/records"))
	require.Contains(t, f.expect(http.StatusOK, "DELETE orders/partitions/2?force=true", ""), `"done":true`)
	only = serve(t, c.Path("app/"))
	only.post("app/records", "1")
	only.expect(http.StatusNotFound, "GET orders", "")
	only.expect(http.StatusNotFound, "POST new/records", "1")
	_, err := New(c.Path("missing"), &Options{Token: token})
	require.ErrorContains(t, err, c.Path("missing"))
	_, err = New(c.Path(""), &Options{Token: token, SigningKey: &audit.SigningKey{}})
	require.ErrorContains(t, err, "cannot be signed")
}

func TestClusterLogIsReplaced(t *testing.T) {
	t.Parallel()
	nats := natstest.Start(t, 1)
	f, other := serve(t, connect(t, nats, nil).Path("")), serve(t, connect(t, nats, nil).Path(""))
	f.post("app/records", records(0, 3))

	// No jlq command deletes a stream.
	conn, err := net.Dial("tcp", strings.TrimPrefix(nats.Nodes[0].Address, "nats://"))
	require.NoError(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "CONNECT {}\r\nPUB $JS.API.STREAM.DELETE.jlq~app~0 reply 0\r\n\r\n")
	require.NoError(t, err)
	other.await(func() bool { return strings.HasPrefix(other.async("GET app", nil)(), "404 ") })

	other.post("app/records", records(5, 6))
	require.JSONEq(t, `{"first":1,"count":1}`, f.post("app/records", records(6, 7)))
	require.Equal(t, records(5, 7), f.get("app/records"))
}

func TestStoredRuns(t *testing.T) {
	var s stored
	for _, offset := range []uint64{5, 6, 9, 10, 11, 20} {
		s.addOffset(offset)
	}
	require.Equal(t, stored{First: new(uint64(5)), Count: 6, Runs: []run{{new(uint64(5)), 2}, {new(uint64(9)), 3}, {new(uint64(20)), 1}}}, s)
}

// Whether the batches interleave depends on timing. The responses must be true in any case.
func TestClusterReportsOffsets(t *testing.T) {
	t.Parallel()
	nats := natstest.Start(t, 1)
	c := connect(t, nats, nil)
	require.NoError(t, topic.Create(c.Path("orders"), 1, nil))
	servers := []*fixture{serve(t, c.Path("")), serve(t, connect(t, nats, nil).Path(""))}
	const count = 4500
	for _, name := range []string{"app", "orders"} {
		var replies []func() string
		for i, f := range servers {
			replies = append(replies, f.async("POST "+name+"/records", strings.NewReader(records(i*count, (i+1)*count))))
		}
		for i, reply := range replies {
			s, prefix := decode[stored](t, strings.TrimPrefix(reply(), "200 ")), ""
			require.EqualValues(t, count, s.Count)
			if s.Partitions != nil {
				s, prefix = s.Partitions[0], "orders-0@"
			}
			if s.Runs == nil {
				s.Runs = []run{{s.First, s.Count}}
			}
			got := ""
			for _, r := range s.Runs {
				got += servers[0].get(fmt.Sprintf("%s/records?offset=%s%d:%d", name, prefix, *r.First, *r.First+r.Count))
			}
			require.True(t, got == records(i*count, (i+1)*count), "%s: %v", name, s.Runs)
		}
	}
}

func TestClusterOutage(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	nats := natstest.Start(t, 1)
	// With a short timeout, any request can fail on a slow machine, so the test repeats them.
	f := serve(t, connect(t, nats, &cluster.Options{Timeout: 500 * time.Millisecond}).Path(""))
	succeeds := func(request, body string) {
		f.await(func() bool { return strings.HasPrefix(f.async(request, strings.NewReader(body))(), "200 ") })
	}
	appendLines(t, connect(t, nats, nil).Path("app"), nil, records(0, 3))
	succeeds("POST app/groups/g/seek?to=start&create=true", "")
	f.catalog.mu.Lock()
	open := f.catalog.logs["app"]
	f.catalog.mu.Unlock()

	nats.Nodes[0].Kill()
	var replies []func() string
	for _, request := range []string{
		"POST app/records", "POST new/records", "GET app", "GET app/page", "GET /v1/logs", "POST app/groups/g/fetch", "GET app/stat",
	} {
		replies = append(replies, f.async(request, strings.NewReader("null")))
	}
	require.Contains(t, f.get("/metrics"), `jlq_log_up{log="app"} 0`)
	for i, reply := range replies {
		text := reply()
		require.Regexp(t, `^503 .*the cluster is unavailable`, text)
		require.Equal(t, i < 2, strings.Contains(text, `"stored":{"count":0}`), text)
	}
	require.NoError(t, open.dropped.Err(), "the log must not seem deleted")

	nats.Nodes[0].Restart()
	nats.Wait()
	succeeds("GET app/records?offset=2", "")
	succeeds("POST app/records", "1")
	succeeds("POST app/groups/g/seek?to=end", "")
}
