package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// TestRetention runs what local logs and clusters share. The cases use multiples of ten records,
// which is the size of a local segment.
func TestRetention(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	for _, place := range []string{"local", "server"} {
		t.Run(place, func(t *testing.T) {
			t.Parallel()
			root, opts := t.TempDir(), partition.Options{SegmentRecords: 10}
			if place == "server" {
				root, opts = connect(t, natstest.Start(t, 1).Address(), cluster.Options{}).Path(""), partition.Options{}
			}
			for name, test := range map[string]func(*testing.T, string, partition.Options){
				"limits": testTrimLimits, "holds": testTrimHolds, "stored": testStoredLimits, "topic": testTopicLimits,
			} {
				t.Run(name, func(t *testing.T) { test(t, root+"/"+name, opts) })
			}
		})
	}
}

// trimTo requires that both the dry run and the trim choose the offset start.
func trimTo(t *testing.T, p *partition.Partition, policy partition.TrimPolicy, start uint64) partition.TrimPlan {
	t.Helper()
	old, next := p.Bounds()
	dry, err := p.PlanTrim(policy)
	require.NoError(t, err)
	require.Equal(t, start, dry.NewStart)
	requireBounds(t, p, old, next)
	plan, err := p.ApplyTrim(policy)
	require.NoError(t, err)
	requireBounds(t, p, start, next)
	_, dropped, _ := plan.Dropped()
	require.Equal(t, []any{start > old, start - old, dry.Held, dry.Lost}, []any{plan.Done, dropped, plan.Held, plan.Lost})
	return plan
}

func keeping(r partition.Retention) partition.TrimPolicy { return partition.TrimPolicy{Retention: r} }

func sizeOf(from, to int) int64 { return int64(len(lines(records(from, to)))) }

func testTrimLimits(t *testing.T, path string, opts partition.Options) {
	p := open(t, path, &opts)
	trimTo(t, p, partition.TrimPolicy{Before: math.MaxUint64}, 0)
	fill(t, p, 0, 100)
	trimTo(t, p, partition.TrimPolicy{}, 0)
	trimTo(t, p, keeping(partition.Retention{MaxAge: math.MaxInt64, MaxRecords: 101, MaxBytes: sizeOf(0, 100)}), 0)
	as[*partition.RangeError](t, p.Trim(101))
	require.ErrorIs(t, openReader(t, path, nil).Trim(10), partition.ErrReadOnly)
	trimTo(t, p, partition.TrimPolicy{Before: 10}, 10)
	trimTo(t, p, keeping(partition.Retention{MaxRecords: 80, MaxAge: time.Hour}), 20)
	trimTo(t, p, keeping(partition.Retention{MaxRecords: 80, MaxBytes: sizeOf(30, 100)}), 30)
	require.Equal(t, records(30, 100), contents(t, p))
	await(t, "the records to expire", func() bool {
		plan, err := p.ApplyTrim(keeping(partition.Retention{MaxAge: time.Millisecond}))
		require.NoError(t, err)
		return plan.NewStart == 100
	})
	trimTo(t, p, partition.TrimPolicy{Before: math.MaxUint64}, 100)

	// An empty log keeps its offsets.
	require.NoError(t, p.AppendAt(100, record(100)))
	fill(t, p, 101, 103)
	require.Equal(t, records(100, 103), contents(t, p))
}

func testTrimHolds(t *testing.T, path string, opts partition.Options) {
	p := open(t, path, &opts)
	fill(t, p, 0, 100)
	g := openGroup(t, path, &group.Options{Start: group.ToOffset(20)})
	require.NoError(t, g.Register(deadline(t)))
	limit := partition.Retention{MaxRecords: 10, MaxHeldAge: time.Hour}
	require.Equal(t, []partition.Hold{{Name: "billing", Offset: 20}}, trimTo(t, p, keeping(limit), 20).Held)

	limit.MaxHeldBytes = sizeOf(40, 100)
	require.Equal(t, []partition.Loss{{Name: "billing", Offset: 20, Records: 20}}, trimTo(t, p, keeping(limit), 40).Lost)
	require.Equal(t, []partition.Loss{{Name: "billing", Offset: 40, Records: 10}}, trimTo(t, p, partition.TrimPolicy{Before: 50, Force: true}, 50).Lost)
	require.EqualValues(t, 30, lag(t, g).Lost)
	trimTo(t, p, partition.TrimPolicy{Before: 60, Retention: partition.Retention{Hold: partition.HoldNothing}}, 60)
	await(t, "the hold to expire", func() bool {
		plan, err := p.ApplyTrim(keeping(partition.Retention{MaxRecords: 30, MaxHeldAge: time.Millisecond}))
		require.NoError(t, err)
		return plan.NewStart == 70
	})

	for _, name := range []string{"offsets.json", "offsets.json.prev"} {
		require.NoError(t, store.Resolve(nil, path).Join(name).Update(0, func([]byte) ([]byte, error) { return []byte("{"), nil }))
	}
	require.ErrorIs(t, p.Trim(80), offsets.ErrDamaged)
	require.NotEmpty(t, trimTo(t, p, partition.TrimPolicy{Before: 80, Force: true}, 80).HoldsUnknown)
}

func testStoredLimits(t *testing.T, path string, opts partition.Options) {
	_, _, err := partition.ReadConfig(path, nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.ErrorIs(t, partition.WriteConfig(path, &partition.Options{NoCreate: true}, partition.Config{}), fs.ErrNotExist)
	require.NoError(t, partition.WriteConfig(path, nil, partition.Config{MaxRecords: 30}))
	require.NoError(t, partition.UpdateConfig(path, nil, func(c *partition.Config) error { c.MaxAge = time.Hour; return nil }))
	require.ErrorIs(t, partition.WriteConfig(path, nil, partition.Config{MaxBytes: -1}), fs.ErrInvalid)
	c, file, err := partition.ReadConfig(path, nil)
	require.NoError(t, err)
	require.Equal(t, partition.Config{MaxRecords: 30, MaxAge: time.Hour}, c)

	write := func(opts partition.Options, from, to int, start uint64) {
		t.Helper()
		p := open(t, path, &opts)
		fill(t, p, from, to)
		require.NoError(t, p.Close())
		requireBounds(t, openReader(t, path, nil), start, uint64(to))
	}
	write(opts, 0, 50, 20)
	unlimited, own := opts, opts
	unlimited.Override, own.Retention.MaxRecords = partition.SettingMaxRecords, 10
	write(unlimited, 50, 70, 20)
	write(opts, 70, 70, 20) // a writer that stores nothing drops nothing
	write(own, 70, 80, 70)

	require.NoError(t, store.Resolve(nil, file).Update(0, func([]byte) ([]byte, error) { return []byte(`{"keep":1}`), nil }))
	_, err = partition.Open(path, &opts)
	as[*partition.ConfigError](t, err)
	as[*partition.ConfigError](t, partition.UpdateConfig(path, nil, func(*partition.Config) error { return nil }))
	require.NoError(t, partition.WriteConfig(path, nil, partition.Config{}))
	write(opts, 80, 150, 70)
}

func testTopicLimits(t *testing.T, path string, opts partition.Options) {
	require.NoError(t, topic.Create(path, 2, nil))
	require.ErrorIs(t, partition.WriteConfig(path+"/1", nil, partition.Config{MaxRecords: 10}), fs.ErrInvalid)
	require.NoError(t, partition.WriteConfig(path, nil, partition.Config{MaxRecords: 10}))
	g := openGroup(t, path, nil)
	require.NoError(t, g.Register(deadline(t)))
	for i, consumed := range []uint64{20, 50} {
		p := open(t, fmt.Sprint(path, "/", i), &opts)
		fill(t, p, 0, 50)
		_, err := g.Commit(deadline(t), group.ToOffset(consumed), i)
		require.NoError(t, err)
		require.NoError(t, p.Close())
		requireBounds(t, openReader(t, p.Path(), nil), min(consumed, 40), 50)
	}
}

// trimRig is one log of a server that the cases of TestClusterRetention share.
type trimRig struct {
	*testing.T
	servers *natstest.Cluster
	name    string
	p       *partition.Partition // has a connection of its own
	path    string               // leads through network
	network *proxy
}

// before calls do once, before the next request that contains text reaches the server through r.path.
func (r *trimRig) before(text string, do func() error) {
	var done atomic.Bool
	r.network.rule.Store(new(func(frame []byte) verdict {
		if bytes.Contains(frame, []byte(text)) && !done.Swap(true) {
			if err := do(); err != nil {
				r.Error(err)
			}
		}
		return pass
	}))
	r.Cleanup(func() { require.True(r, done.Load(), "no request had %q", text) })
}

// expire drops records as JetStream's own limits do, without an announcement.
func (r *trimRig) expire(before uint64) error {
	_, err := r.p.ApplyTrim(partition.TrimPolicy{Before: before, Retention: partition.Retention{Hold: partition.HoldNothing}})
	return err
}

// swapOffsets is the start of the request that replaces the log's offsets.json.
func (r *trimRig) swapOffsets() string { return "HPUB $KV.jlq." + r.name + ".offsets=json" }

func TestClusterRetention(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	servers := natstest.Start(t, 1)
	for name, test := range map[string]func(*trimRig){
		"sizes": testTrimSizes, "refusals": testTrimRefusals, "background": testRunningWriter, "audit": testTrimAudit,
		"reset-first": testResetBeforeAnnouncement, "trim-first": testAnnouncementBeforeReset, "killed": testKilledTrim,
		"new-group": testNewGroupFloats, "readers": testReadersFloat, "busy": testBusyRetention,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &trimRig{T: t, servers: servers, name: name, network: startProxy(t, servers.Nodes[0])}
			r.p = open(t, connect(t, servers.Address(), cluster.Options{}).Path(name), nil)
			r.path = connect(t, r.network.address, cluster.Options{}).Path(name)
			test(r)
		})
	}
}

// A size limit counts the records alone, whatever their sizes and the server's overhead.
func testTrimSizes(r *trimRig) {
	t, random := r.T, testplan.Rand(r.T)
	var all [][]byte
	needed := func(limit int64) uint64 {
		n := len(all)
		for ; n > 0 && limit > 0; n-- {
			limit -= int64(len(all[n-1])) + 1
		}
		return uint64(n)
	}
	const limit = 40_000
	for round := range 24 {
		writer := open(t, r.path, &partition.Options{Retention: partition.Retention{MaxBytes: limit}})
		longest := []int{3, 60, 1000}[random.IntN(3)]
		batch := make([][]byte, 1+random.IntN(60))
		for i := range batch {
			batch[i] = []byte(`"` + strings.Repeat("x", random.IntN(longest)) + `"`)
		}
		_, err := writer.AppendBatch(batch)
		require.NoError(t, errors.Join(err, writer.Close()))
		all = append(all, batch...)
		start, _ := r.p.Bounds()
		require.LessOrEqual(t, start, needed(limit))
		require.GreaterOrEqual(t, start, needed(limit+limit/32))
		if round%6 == 5 {
			trimTo(t, r.p, keeping(partition.Retention{MaxBytes: limit}), needed(limit))
		}
	}

	// The sizes of an earlier log of the same name are ignored.
	loc := store.Resolve(nil, r.path)
	require.NoError(t, plainClient(t, r.servers).DeleteStream(deadline(t), "jlq~sizes~0"))
	p := open(t, r.path, nil)
	fill(t, p, 0, 3000)
	trimTo(t, p, keeping(partition.Retention{MaxBytes: sizeOf(1, 3000)}), 1)

	// A later trim reads only the range that holds its limit.
	p = open(t, r.path, nil)
	require.NoError(t, p.Trim(2))
	plan, err := p.ApplyTrim(keeping(partition.Retention{MaxBytes: sizeOf(7, 3000)}))
	require.NoError(t, err)
	require.EqualValues(t, 7, plan.NewStart)
	require.Less(t, p.Stats().Read.Bytes, uint64(sizeOf(0, 1000)))

	// The stored format stays readable: this file claims that two records almost reach the limit.
	log, err := loc.OpenLog(deadline(t))
	require.NoError(t, err)
	state, err := log.State(deadline(t))
	require.NoError(t, err)
	golden, err := os.ReadFile("testdata/sizes1.golden")
	require.NoError(t, err)
	require.NoError(t, loc.Join("sizes.json").Update(0, func([]byte) ([]byte, error) {
		return bytes.Replace(golden, []byte("jlq~orders~0@2026-03-01T00:00:00Z"), []byte(state.ID), 1), nil
	}))
	trimTo(t, p, keeping(partition.Retention{MaxBytes: 5001}), 2997)
}

func testTrimRefusals(r *trimRig) {
	for _, c := range []partition.Config{{SegmentBytes: 1}, {SegmentRecords: 1}, {SegmentAge: time.Hour}, {MaxSegments: 1}, {Compress: true}, {SearchIndex: true}} {
		require.ErrorIs(r, partition.WriteConfig(r.path, nil, c), cluster.ErrNeedsFiles)
		require.ErrorIs(r, partition.WriteConfig(r.path+"-new", nil, c), cluster.ErrNeedsFiles)
	}
	_, _, err := partition.ReadConfig(r.path+"-new", nil)
	require.ErrorIs(r, err, fs.ErrNotExist)
	_, err = r.p.ApplyTrim(keeping(partition.Retention{MaxSegments: 1}))
	require.ErrorIs(r, err, cluster.ErrNeedsFiles)

	// The server would move the end of the log.
	log, err := store.Resolve(nil, r.path).OpenLog(deadline(r.T))
	require.NoError(r, err)
	require.ErrorContains(r, log.Trim(deadline(r.T), 5), "past the end")
	requireBounds(r.T, r.p, 0, 0)
}

func testRunningWriter(r *trimRig) {
	require.NoError(r, partition.WriteConfig(r.path, nil, partition.Config{MaxAge: time.Millisecond}))
	writer := open(r.T, r.path, nil)
	fill(r.T, writer, 0, 10)
	await(r.T, "the records to expire", func() bool { return writer.Stats().Retention.Records == 10 })
	require.NoError(r, writer.Close())

	// A writer follows a limit that is raised while it runs.
	require.NoError(r, partition.WriteConfig(r.path, nil, partition.Config{MaxRecords: 1}))
	writer = open(r.T, r.path, &partition.Options{Sync: partition.SyncBuffered})
	require.NoError(r, partition.WriteConfig(r.path, nil, partition.Config{MaxRecords: 7}))
	fill(r.T, writer, 10, 20)
	require.NoError(r, writer.Close())
	requireBounds(r.T, r.p, 13, 20)
	require.NoError(r, open(r.T, r.path, &partition.Options{Sync: partition.SyncBuffered}).Close())
}

func testTrimAudit(r *trimRig) {
	dir := r.TempDir()
	key, err := audit.GenerateKey("example.com/shop", filepath.Join(dir, "key"))
	require.NoError(r, err)
	source := open(r.T, filepath.Join(dir, "signed"), &partition.Options{SigningKey: key})
	fill(r.T, source, 0, 10)
	require.NoError(r, source.Close())
	_, err = mirror.Copy(deadline(r.T), source.Path(), r.path+"-copy", nil)
	require.NoError(r, err)
	p := open(r.T, r.path+"-copy", nil)
	require.NoError(r, p.Trim(3))
	restored := filepath.Join(dir, "restored")
	_, err = mirror.Copy(deadline(r.T), p.Path(), restored, nil)
	require.NoError(r, err)
	require.Equal(r, records(3, 10), contents(r.T, openReader(r.T, restored, nil)))

	// Release 9e84d87 stored no hashes of records that it copied.
	bucket := plainStream(r.T, plainClient(r.T, r.servers), "KV_jlq")
	require.NoError(r, bucket.Purge(deadline(r.T), jetstream.WithPurgeSubject("$KV.jlq."+r.name+"-copy.audit=edge-0")))
	_, err = p.ApplyTrim(partition.TrimPolicy{Before: 5, Force: true})
	require.ErrorContains(r, err, "are missing or damaged")
	requireBounds(r.T, p, 3, 10)
}

func testResetBeforeAnnouncement(r *trimRig) {
	fill(r.T, r.p, 0, 100)
	g := openGroup(r.T, r.p.Path(), &group.Options{Start: group.ToEnd()})
	require.NoError(r, g.Register(deadline(r.T)))
	r.before(r.swapOffsets(), func() error {
		_, err := g.Reset(deadline(r.T), group.ToOffset(30))
		return err
	})
	p := open(r.T, r.path, nil)
	require.NoError(r, p.Trim(80))
	requireBounds(r.T, p, 30, 100)

	r.before(r.swapOffsets(), func() error {
		late, err := group.Open(r.p.Path(), "late", &group.Options{Start: group.ToOffset(35)})
		if err != nil {
			return err
		}
		return late.Register(deadline(r.T))
	})
	_, err := g.Reset(deadline(r.T), group.ToEnd())
	require.NoError(r, err)
	require.NoError(r, p.Trim(80))
	requireBounds(r.T, p, 35, 100)
}

func testAnnouncementBeforeReset(r *trimRig) {
	fill(r.T, r.p, 0, 100)
	g := openGroup(r.T, r.path, nil)
	r.before(r.swapOffsets(), func() error { return r.p.Trim(10) })
	require.NoError(r, g.Register(deadline(r.T)))
	require.EqualValues(r, 10, lag(r.T, g).Committed)

	_, err := g.Reset(deadline(r.T), group.ToEnd())
	require.NoError(r, err)
	r.before(r.swapOffsets(), func() error { return r.p.Trim(30) })
	_, err = g.Reset(deadline(r.T), group.ToOffset(20))
	require.ErrorContains(r, err, "offset 20 is being trimmed")
	require.EqualValues(r, 100, lag(r.T, g).Committed)

	r.before(r.swapOffsets(), func() error { return r.p.Trim(50) })
	moved, err := g.Reset(deadline(r.T), group.ToStart())
	require.NoError(r, err)
	require.Equal(r, []group.Moved{{From: 100, To: 50}}, moved)
	require.Equal(r, span(50, 53), take(r.T, join(r.T, g), 3))
}

// An announcement alone hides no record from a group.
func testKilledTrim(r *trimRig) {
	fill(r.T, r.p, 0, 100)
	golden, err := os.ReadFile("testdata/offsets-trims.golden")
	require.NoError(r, err)
	loc := store.Resolve(nil, r.path)
	place, err := offsets.Locate(loc)
	require.NoError(r, err)
	require.NoError(r, offsets.Announce(place, 40, 100, nil))
	stored, err := loc.Join("offsets.json").Read(1 << 10)
	require.NoError(r, err)
	require.Equal(r, string(golden), string(stored))
	require.Equal(r, span(0, 3), take(r.T, join(r.T, openGroup(r.T, r.path, nil)), 3))
}

func testNewGroupFloats(r *trimRig) {
	fill(r.T, r.p, 0, 100)
	r.before(r.swapOffsets(), func() error { return r.expire(10) })
	m := join(r.T, openGroup(r.T, r.path, nil))
	require.NoError(r, r.expire(20))
	require.Equal(r, span(20, 23), take(r.T, m, 3))
	require.NoError(r, m.Close())

	// Records are lost if the group has begun, or if they were appended after it was created.
	first := func(m *group.Member) error {
		for _, err := range m.Messages(deadline(r.T)) {
			return err
		}
		return nil
	}
	require.NoError(r, r.expire(30))
	require.EqualValues(r, 23, as[*group.LostError](r.T, first(join(r.T, openGroup(r.T, r.path, nil)))).From)
	g, err := group.Open(r.path, "late", nil)
	require.NoError(r, err)
	m = join(r.T, g)
	fill(r.T, r.p, 100, 110)
	require.NoError(r, r.expire(105))
	require.EqualValues(r, 105, as[*group.LostError](r.T, first(m)).To)
}

// The start moves between the request for the bounds and that for the first block. A reverse
// read learns of that only at its end, and cannot tell it from a trim that has overtaken it.
func testReadersFloat(r *trimRig) {
	fill(r.T, r.p, 0, 100)
	s, start := openSource(r.T, r.path), 0
	everything := query.Query{}
	everything.Times.Since = at(-1)
	for _, q := range []query.Query{{}, {Follow: true}, {Take: query.Last(1000)}, {Take: query.Last(1000), Follow: true}, {Reverse: true}, everything} {
		start += 10
		before := uint64(start)
		r.before("PUB $JS.API.DIRECT.GET", func() error { return r.expire(before) })
		q.Notify = func(e query.Event) { require.NotEqual(r, query.Trimmed, e.Kind) }
		var got []int
		var failure error
		for rec, err := range s.Records(deadline(r.T), &q) {
			if err != nil {
				failure = err
				break
			}
			got = append(got, int(rec.ID.Offset))
			if q.Follow && rec.ID.Offset == 99 {
				break
			}
		}
		if q.Reverse {
			require.ErrorAs(r, failure, new(*partition.RangeError))
		} else {
			require.NoError(r, failure)
		}
		slices.Sort(got)
		require.Equal(r, span(start, 100), got)
	}
}

// Producers that trim all the time lose nothing that a group needs.
func testBusyRetention(r *trimRig) {
	const producers, batches, size = 3, 10, 20
	require.NoError(r, partition.WriteConfig(r.path, nil, partition.Config{MaxRecords: 5, MaxBytes: 200}))
	m := join(r.T, openGroup(r.T, r.path, nil))
	var running sync.WaitGroup
	defer running.Wait()
	for range producers {
		running.Go(func() {
			for range batches {
				p, err := partition.Open(r.p.Path(), nil)
				if err != nil {
					r.Error(err)
					return
				}
				_, err = p.AppendBatch(records(0, size))
				if err = errors.Join(err, p.Close()); err != nil || p.Stats().Retention.Error != "" {
					r.Error(err, p.Stats().Retention.Error)
				}
			}
		})
	}
	for from := 0; from < producers*batches*size; from += size {
		require.Equal(r, span(from, from+size), take(r.T, m, size))
		require.NoError(r, m.CommitSync())
	}
	running.Wait()
	start, _ := r.p.Bounds()
	require.LessOrEqual(r, start, uint64(producers*batches*size-4))
	trimTo(r.T, r.p, keeping(partition.Retention{MaxRecords: 1}), producers*batches*size-1)
}

func TestTrimFreesFullStorage(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	servers := natstest.Start(t, 1, "jetstream {max_file_store: 1MB}")
	p := open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil)
	var all [][]byte
	for _, data := range [][]byte{large(0, 1)[0], record(0)} {
		for {
			if _, err := p.Append(data); err != nil {
				break
			}
			all = append(all, data)
		}
	}
	kept := all[len(all)/4:]
	trimTo(t, p, keeping(partition.Retention{MaxBytes: int64(len(lines(kept)))}), uint64(len(all)/4))
	fill(t, p, len(all), len(all)+1)
}
