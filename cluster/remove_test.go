package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// brief shortens the time for which a deletion watches for appends.
var brief = private.Of(&topic.Options{}).WithReload(time.Millisecond)

// deletions lists the behavior of a deletion that does not depend on where a log is.
var deletions = map[string]func(t *testing.T, path string){
	"partitions": testDeletePartitions,
	"dead":       testDeleteDead,
	"log":        testDeleteLog,
	"consumer":   testDeleteConsumed,
}

func TestDelete(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	server := natstest.Start(t, 1)
	c := connect(t, server.Address(), cluster.Options{})
	conn, err := nats.Connect(server.Address())
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	require.NoError(t, err)
	s := deleteServer{server, c, js}

	run := func(name string, test func(*testing.T)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
	for name, test := range deletions {
		run("local-"+name, func(t *testing.T) { test(t, filepath.Join(t.TempDir(), name)) })
		run("server-"+name, func(t *testing.T) { test(t, c.Path(name)) })
	}
	run("interrupted", s.testInterrupted)
	run("neighbors", s.testNeighbors)
	run("leftovers", s.testLeftovers)
	run("producer", s.testProducer)
	run("busy", s.testBusy)
	run("mirror", s.testMirror)
}

// Deleting a log is how an operator frees space, so it must not need any.
func TestDeleteFromFullServer(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	path := connect(t, natstest.Start(t, 1, "accounts { a { jetstream { max_file: 64K }, users: [{user: a}] } }", "no_auth_user: a").Address(), cluster.Options{}).Path("orders")
	makeLog(t, path, 1)
	p := open(t, topic.PartitionPath(path, 0), nil)
	for size := 8000; size > 0; {
		if _, err := p.Append(bytes.Repeat([]byte("1"), size)); err != nil {
			require.ErrorIs(t, err, syscall.ENOSPC)
			size /= 20
		}
	}
	_, err := topic.Hide(path, 0, topic.Producers, nil)
	require.ErrorIs(t, err, syscall.ENOSPC)
	mustDelete(t, path, topic.Deletion{Log: true})
	makeLog(t, path, 1)
}

// makeLog creates a topic, or a standalone log if partitions is 0. Each partition has three records.
func makeLog(t *testing.T, path string, partitions int) {
	t.Helper()
	if partitions > 0 {
		require.NoError(t, topic.Create(path, partitions, nil))
	}
	for i := range max(partitions, 1) {
		at := path
		if partitions > 0 {
			at = topic.PartitionPath(path, i)
		}
		p := open(t, at, nil)
		fill(t, p, 0, 3)
		require.NoError(t, p.Close())
	}
}

// consumeAll lets the group billing finish every record. It dead-letters those at offset 1.
func consumeAll(t *testing.T, path string) *group.Group {
	t.Helper()
	g := openGroup(t, path, nil)
	m := join(t, g)
	for msg, err := range m.MessagesToEnd(deadline(t)) {
		require.NoError(t, err)
		if msg.Offset == 1 {
			msg.Dead(errors.New("poison"))
		} else {
			msg.Ack()
		}
	}
	require.NoError(t, m.Close())
	return g
}

func requireRefused(t *testing.T, path string, what topic.Deletion, reasons ...string) {
	t.Helper()
	plan, err := topic.PlanDelete(path, what, brief)
	require.NoError(t, err)
	require.Len(t, plan.Against(), len(reasons), "%q", plan.Against())
	for i, reason := range reasons {
		require.Contains(t, plan.Against()[i], reason)
	}
	_, err = topic.Delete(path, what, brief)
	require.Equal(t, plan, as[*topic.RefusedError](t, err).Plan)
}

func mustDelete(t *testing.T, path string, what topic.Deletion) topic.DeletePlan {
	t.Helper()
	plan, err := topic.Delete(path, what, brief)
	require.NoError(t, err)
	require.True(t, plan.Done)
	return plan
}

func hide(t *testing.T, path string, partitions ...int) {
	t.Helper()
	for _, i := range partitions {
		_, err := topic.Hide(path, i, topic.Producers|topic.Consumers, nil)
		require.NoError(t, err)
	}
}

func testDeletePartitions(t *testing.T, path string) {
	makeLog(t, path, 3)
	g := openGroup(t, path, nil)
	require.NoError(t, g.Register(deadline(t)))
	requireRefused(t, path, topic.Deletion{Partitions: []int{0}},
		"0 is not hidden from producers", "0 is not hidden from consumers", "0 was not consumed by group billing, which is at offset 0 of 3")
	consumeAll(t, path)
	hide(t, path, 0, 2)
	requireRefused(t, path, topic.Deletion{Partitions: []int{0, 2}}, "1 dead letter from partition 0", "1 dead letter from partition 2")
	plan := mustDelete(t, path, topic.Deletion{Partitions: []int{0, 2}, Force: true})
	count, size := plan.Lost()
	require.EqualValues(t, 6, count)
	require.Positive(t, size)

	for _, i := range []int{0, 2} {
		_, err := partition.OpenReader(topic.PartitionPath(path, i), nil)
		require.ErrorIs(t, err, fs.ErrNotExist)
		_, err = partition.Open(topic.PartitionPath(path, i), nil)
		require.Error(t, err)
		_, err = topic.Delete(path, topic.Deletion{Partitions: []int{i}}, brief)
		require.True(t, as[*topic.PartitionError](t, err).Deleted)
	}
	listed, err := topic.List(store.Resolve(nil, path).Dir().Path(), nil)
	require.NoError(t, err)
	require.Contains(t, listed, topic.Listed{Dir: path, Meta: topic.Meta{Format: 1, Name: "partitions", Partitions: 3, Deleted: []int{0, 2}}})
	require.Equal(t, records(0, 3), contents(t, openReader(t, topic.PartitionPath(path, 1), nil)))
	require.Len(t, deadLetters(t, g), 3, "the dead letters stay")

	mustDelete(t, path, topic.Deletion{Force: true})
	makeLog(t, path, 1)
	require.Empty(t, deadLetters(t, openGroup(t, path, nil)))
}

func testDeleteDead(t *testing.T, path string) {
	makeLog(t, path, 2)
	g := consumeAll(t, path)
	// A redrive that fails again leaves one pending dead letter, and one that succeeds leaves none.
	_, err := g.Redrive(deadline(t), nil)
	require.NoError(t, err)
	m := join(t, g)
	seen := 0
	for msg, err := range m.Messages(deadline(t)) {
		require.NoError(t, err)
		seen++
		if seen == 1 {
			msg.Dead(errors.New("still poison"))
			continue
		}
		msg.Ack()
		break
	}
	require.NoError(t, m.Close())
	require.Len(t, deadLetters(t, g), 1)
	hide(t, path, 0, 1)
	requireRefused(t, path, topic.Deletion{}, "group billing has 1 dead letter from partition")
	_, err = g.DropDead(deadline(t), nil)
	require.NoError(t, err)
	require.Empty(t, mustDelete(t, path, topic.Deletion{}).Dead)
}

func testDeleteLog(t *testing.T, path string) {
	what := topic.Deletion{Log: true}
	for partitions := range 2 {
		_, err := topic.Delete(path, what, brief)
		require.ErrorIs(t, err, fs.ErrNotExist)
		makeLog(t, path, partitions)
		plan, err := topic.PlanDelete(path, what, brief)
		require.NoError(t, err)
		require.Empty(t, append(plan.Groups, plan.Against()...), "nothing is inherited")

		require.NoError(t, openGroup(t, path, nil).Register(deadline(t)))
		requireRefused(t, path, what, "was not consumed by group billing")
		g := consumeAll(t, path)
		requireRefused(t, path, what, "group billing has 1 dead letter")
		_, err = topic.Delete(private.Of(g).DeadPath(0), topic.Deletion{Log: true, Force: true}, brief)
		require.ErrorContains(t, err, "holds the dead letters of another log")
		if partitions > 0 {
			_, err = topic.Delete(topic.PartitionPath(path, 0), topic.Deletion{Log: true, Force: true}, brief)
			require.ErrorContains(t, err, "is a partition of a topic")
		} else {
			_, err = topic.Delete(path, topic.Deletion{Force: true}, brief)
			require.ErrorIs(t, err, topic.ErrNotTopic)
		}
		_, err = g.DropDead(deadline(t), nil)
		require.NoError(t, err)
		place, err := offsets.Locate(store.Resolve(nil, path))
		require.NoError(t, err)

		plan = mustDelete(t, path, what)
		require.Equal(t, []string{"billing"}, plan.Groups)
		require.EqualValues(t, 3, plan.Partitions[0].Records)
		_, err = offsets.Update(place, 0, func(f *offsets.File) error { f.Register("late"); return nil })
		require.ErrorIs(t, err, fs.ErrNotExist, "as a running mirror would")
	}
}

func testDeleteConsumed(t *testing.T, path string) {
	makeLog(t, path, 1)
	m := join(t, openGroup(t, path, nil))
	take(t, m, 1)
	_, err := topic.Delete(path, topic.Deletion{Partitions: []int{0}, Force: true}, nil)
	require.ErrorIs(t, err, partition.ErrLocked)
	require.ErrorContains(t, err, "partition 0 is being consumed by group billing")
	require.NoError(t, m.Close())
	mustDelete(t, path, topic.Deletion{Partitions: []int{0}, Force: true})
}

// deleteServer is the server of TestDelete.
type deleteServer struct {
	*natstest.Cluster
	c  *cluster.Cluster
	js jetstream.JetStream
}

// stored returns the streams and keys beneath a name, each with its number of messages.
func (s deleteServer) stored(t *testing.T, name string) map[string]uint64 {
	t.Helper()
	name = strings.NewReplacer(".", "=", "/", ".").Replace(name)
	bucket, err := s.js.Stream(deadline(t), "KV_jlq")
	require.NoError(t, err)
	info, err := bucket.Info(deadline(t), jetstream.WithSubjectFilter("$KV.jlq."+name+".>"))
	require.NoError(t, err)
	all := map[string]uint64{}
	maps.Copy(all, info.State.Subjects)
	streams := s.js.ListStreams(deadline(t), jetstream.WithStreamListSubject("jlq."+name+".>"))
	for info := range streams.Info() {
		all[info.Config.Name] = info.State.Msgs
	}
	require.NoError(t, streams.Err())
	return all
}

func put(t *testing.T, path string, name ...string) {
	t.Helper()
	require.NoError(t, store.Resolve(nil, path).Join(name...).Update(0, func([]byte) ([]byte, error) { return []byte(`{"format":1}`), nil }))
}

// testInterrupted ends the connection before each request of a deletion that changes something.
func (s deleteServer) testInterrupted(t *testing.T) {
	changes := regexp.MustCompile(`^H?PUB \$(KV\.|JS\.API\.STREAM\.(UPDATE|PURGE|DELETE))`)
	for name, c := range map[string]struct {
		partitions int
		what       topic.Deletion
	}{
		"log":        {0, topic.Deletion{Log: true}},
		"topic":      {2, topic.Deletion{}},
		"partitions": {2, topic.Deletion{Partitions: []int{0, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for step := int32(1); ; step++ {
				name := fmt.Sprintf("cut-%s-%d", name, step)
				path := s.c.Path(name)
				makeLog(t, path, c.partitions)
				_, err := consumeAll(t, path).DropDead(deadline(t), nil)
				require.NoError(t, err)
				hide(t, path, span(0, c.partitions)...)
				put(t, path, "jlq-config.json")
				for i := range c.partitions {
					put(t, topic.PartitionPath(path, i), "audit.history")
				}
				before := s.stored(t, name)

				p := startProxy(t, s.Nodes[0])
				victim := connect(t, p.address, cluster.Options{})
				var sent atomic.Int32
				p.rule.Store(new(func(frame []byte) verdict {
					if changes.Match(frame) && sent.Add(1) >= step {
						go victim.Close()
						return cut
					}
					return pass
				}))
				_, err = topic.Delete(victim.Path(name), c.what, brief)
				finished := sent.Load() < step
				require.Equal(t, finished, err == nil, "step %d: %v", step, err)

				switch {
				case step == 1:
					require.Equal(t, before, s.stored(t, name))
					mustDelete(t, path, c.what)
				case finished:
				case c.what.Partitions != nil:
					_, err = topic.Delete(path, c.what, brief)
					require.True(t, as[*topic.PartitionError](t, err).Deleted)
				default:
					_, err = partition.Open(path, nil)
					require.Error(t, err, "step %d: the name is in use", step)
					require.Error(t, topic.Create(path, 1, nil), "step %d", step)
					mustDelete(t, path, c.what)
				}
				if c.what.Partitions == nil {
					require.Empty(t, s.stored(t, name), "step %d", step)
				} else {
					require.Equal(t, map[string]uint64{"jlq~" + name + "~0": 0}, s.stored(t, name+"/0"), "step %d", step)
					require.Empty(t, s.stored(t, name+"/1"), "step %d", step)
				}
				if finished {
					require.Greater(t, step, int32(4))
					return
				}
			}
		})
	}

	// The retry of a request whose reply was lost does not reach a new log of that name.
	t.Run("lost reply", func(t *testing.T) {
		t.Parallel()
		makeLog(t, s.c.Path("again"), 0)
		p := startProxy(t, s.Nodes[0])
		victim := connect(t, p.address, cluster.Options{})
		p.rule.Store(new(func(frame []byte) verdict {
			if !bytes.Contains(frame, []byte("stream_delete_response")) {
				return pass
			}
			if log, err := store.Resolve(nil, s.c.Path("again")).OpenOrCreateLog(context.Background(), 0); err == nil {
				_, _, _ = log.Append(nil, records(7, 8)) // the test reads it back
			}
			return drop
		}))
		mustDelete(t, victim.Path("again"), topic.Deletion{Log: true})
		require.Equal(t, records(7, 8), contents(t, openReader(t, s.c.Path("again"), nil)))
	})
}

func (s deleteServer) testNeighbors(t *testing.T) {
	before := map[string]map[string]uint64{}
	for _, name := range []string{"orders", "orders2", "orders.v2", "order"} {
		makeLog(t, s.c.Path(name), 1)
		consumeAll(t, s.c.Path(name))
		before[name] = s.stored(t, name)
	}
	_, err := s.js.CreateStream(deadline(t), jetstream.StreamConfig{Name: "jlq~orders~9", Subjects: []string{"jlq.orders.9.*"}})
	require.NoError(t, err)
	before["orders"] = map[string]uint64{"jlq~orders~9": 0} // another program's
	require.NoError(t, store.Resolve(nil, s.c.Path("orders")).Remove())
	require.Error(t, store.Resolve(nil, s.c.Path("")).Remove())
	for name, want := range before {
		require.Equal(t, want, s.stored(t, name))
	}
}

func (s deleteServer) testLeftovers(t *testing.T) {
	kv, err := s.js.KeyValue(deadline(t), "jlq")
	for errors.Is(err, jetstream.ErrBucketNotFound) { // the first small file creates it
		put(t, s.c.Path("first"), "jlq-config.json")
		kv, err = s.js.KeyValue(deadline(t), "jlq")
	}
	require.NoError(t, err)
	for name, c := range map[string]struct {
		partitions int
		streams    []string
		key        string
		why        []string
	}{
		"no-stream":  {0, []string{"0"}, "", []string{"removed by other means"}},
		"no-streams": {2, []string{"0", "1"}, "", []string{"0 cannot be read", "1 cannot be read"}},
		"no-meta":    {2, nil, "topic=json", []string{"its 2 partitions are still needed; they may be the only copy"}},
		"no-head":    {2, []string{"0"}, "topic=json", []string{"its 1 partition"}},
	} {
		path := s.c.Path(name)
		makeLog(t, path, c.partitions)
		_, err := consumeAll(t, path).DropDead(deadline(t), nil)
		require.NoError(t, err)
		for _, stream := range c.streams {
			require.NoError(t, s.js.DeleteStream(deadline(t), "jlq~"+name+"~"+stream))
		}
		if c.key != "" {
			require.NoError(t, kv.Delete(deadline(t), name+"."+c.key))
		}
		requireRefused(t, path, topic.Deletion{Log: true}, c.why...)
		mustDelete(t, path, topic.Deletion{Log: true, Force: true})
		require.Empty(t, s.stored(t, name))
	}

	makeLog(t, s.c.Path("unlisted"), 2)
	require.NoError(t, store.Resolve(nil, s.c.Path("unlisted/topic.json")).Update(0, func([]byte) ([]byte, error) {
		return []byte(`{"format":1,"name":"unlisted","partitions":1}`), nil
	}))
	requireRefused(t, s.c.Path("unlisted"), topic.Deletion{Log: true}, "stream jlq~unlisted~1 has 3 records")
}

// testProducer appends through partitions that were open before their deletion.
func (s deleteServer) testProducer(t *testing.T) {
	path := s.c.Path("producer")
	makeLog(t, path, 2)
	writers := []*partition.Partition{open(t, topic.PartitionPath(path, 0), nil), open(t, topic.PartitionPath(path, 1), nil)}
	mustDelete(t, path, topic.Deletion{Partitions: []int{0, 1}, Force: true})
	for _, p := range writers {
		_, _, err := p.Log().Bounds(deadline(t))
		require.ErrorIs(t, err, fs.ErrNotExist, "a follower ends")
		for _, n := range []int{1, 5} {
			_, err := p.AppendBatch(records(0, n))
			require.Zero(t, as[*partition.BatchError](t, err).Stored)
			require.NotErrorIs(t, err, cluster.ErrUnavailable)
		}
	}
	require.Equal(t, map[string]uint64{"jlq~producer~0": 0, "$KV.jlq.producer.topic=json": 1}, s.stored(t, "producer"))
}

// testBusy appends before every request of a deletion, so that no period is without an append.
func (s deleteServer) testBusy(t *testing.T) {
	writer := open(t, s.c.Path("busy"), nil)
	p := startProxy(t, s.Nodes[0])
	admin := connect(t, p.address, cluster.Options{})
	p.rule.Store(new(func(frame []byte) verdict {
		if bytes.HasPrefix(frame, []byte("PUB $JS.API.STREAM.INFO.jlq~busy~0")) {
			if _, err := writer.Append(record(0)); err != nil {
				t.Error(err)
			}
		}
		return pass
	}))
	_, err := topic.Delete(admin.Path("busy"), topic.Deletion{Log: true, Force: true}, nil)
	require.ErrorIs(t, err, partition.ErrLocked)
	require.ErrorContains(t, err, "the log is being written")
}

func (s deleteServer) testMirror(t *testing.T) {
	from, to := s.c.Path("source"), s.c.Path("copy")
	makeLog(t, from, 2)
	copyAll := func() error {
		_, err := mirror.Copy(deadline(t), from, to, nil)
		return err
	}
	require.NoError(t, copyAll())
	// The copy learns of a deleted partition, and its next change removes the records.
	mustDelete(t, from, topic.Deletion{Partitions: []int{0}, Force: true})
	require.NoError(t, copyAll())
	for _, path := range []string{from, to} {
		hide(t, path, 1)
	}
	require.Equal(t, map[string]uint64{"jlq~copy~0": 0}, s.stored(t, "copy/0"))
	_, err := topic.Unhide(from, 1, topic.Producers, nil)
	require.NoError(t, err)
	require.NoError(t, copyAll())

	// The deletion of a whole topic does not spread, even if a mirror sees it in progress.
	p := startProxy(t, s.Nodes[0])
	admin := connect(t, p.address, cluster.Options{})
	meanwhile := make(chan error, 1)
	p.rule.Store(new(func(frame []byte) verdict {
		if bytes.HasPrefix(frame, []byte("PUB $JS.API.STREAM.UPDATE")) && len(meanwhile) == 0 {
			meanwhile <- copyAll()
		}
		return pass
	}))
	mustDelete(t, admin.Path("source"), topic.Deletion{Log: true})
	require.ErrorContains(t, <-meanwhile, "being-deleted")
	hide(t, to, 1)
	require.Equal(t, records(0, 3), contents(t, openReader(t, topic.PartitionPath(to, 1), nil)))
}
