package inspect

import (
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

func TestCluster(t *testing.T) {
	t.Parallel()
	nats := natstest.Start(t, 1)
	c, err := cluster.Connect(nats.Address(), nil)
	require.NoError(t, err)
	defer c.Close()
	appendTwo := func(name string) {
		p, err := c.Open(name, nil)
		require.NoError(t, err)
		_, err = p.AppendBatch([][]byte{[]byte("1"), []byte("2")})
		require.NoError(t, err)
		require.NoError(t, p.Close())
	}
	_, err = Stat(t.Context(), store.Resolve(nil, c.Path("app")), nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	appendTwo("app")
	require.NoError(t, topic.Create(c.Path("orders"), 2, nil))

	for name, partition := range map[string]string{"app": "app", "orders": "orders/1"} {
		g, err := group.Open(c.Path(name), "g", &group.Options{Start: group.ToEnd()})
		require.NoError(t, err)
		require.NoError(t, g.Register(t.Context()))
		w, err := Watch(store.Resolve(nil, c.Path(name)), nil, func(string, Event) { t.Error("unexpected event") })
		require.NoError(t, err)
		appendTwo(partition)
		rows, err := w.Sample()
		require.NoError(t, err)
		require.Len(t, rows, map[string]int{"app": 1, "orders": 2}[name])
		for _, row := range rows {
			require.EqualValues(t, 2, *row.Records)
			require.Positive(t, row.Bytes)
		}

		s, err := Stat(t.Context(), store.Resolve(nil, c.Path(name)), nil)
		require.NoError(t, err)
		require.Empty(t, s.Errors)
		require.Equal(t, &Bucket{Replicas: 1, Current: 1}, s.Bucket)
		require.EqualValues(t, 2, Summarize(s.Groups)[0].Lag)
		l := s.Partitions[len(s.Partitions)-1].Log
		require.True(t, l.ID.Valid())
		require.Equal(t, &Log{
			Path: c.Path(partition), Kind: KindPartition, ID: l.ID, Next: *rows[0].Next, Records: *rows[0].Next, Bytes: rows[0].Size,
			Index: "none", Segments: []Segment{}, Groups: l.Groups, LastAppend: l.LastAppend, Bucket: l.Bucket,
			Stream: &Stream{Name: l.Stream.Name, Replicas: 1, Current: 1, LastAppend: l.LastAppend},
		}, l)
		require.NotZero(t, l.LastAppend)
		exported, err := ExportOffsets(store.Resolve(nil, c.Path(name)), nil)
		require.NoError(t, err)
		require.Contains(t, string(exported), name)
	}

	impatient, err := cluster.Connect(nats.Address(), &cluster.Options{Timeout: 100 * time.Millisecond})
	require.NoError(t, err)
	defer impatient.Close()
	nats.Nodes[0].Kill()
	_, err = Stat(t.Context(), store.Resolve(nil, impatient.Path("orders")), nil)
	require.ErrorIs(t, err, cluster.ErrUnavailable)
	require.Eventually(t, func() bool { // once the client has noticed
		_, err = Stat(t.Context(), store.Resolve(nil, impatient.Path("orders")), nil)
		return strings.Contains(err.Error(), "no server can be reached")
	}, time.Minute, time.Millisecond)
	_, err = DirKind(store.Resolve(nil, impatient.Path("orders")))
	require.ErrorIs(t, err, cluster.ErrUnavailable)
}
