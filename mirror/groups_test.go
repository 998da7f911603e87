package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

var withGroups = &Options{Groups: true, patience: time.Millisecond, fs: nosync.BelowCI()}

func openGroup(t *testing.T, fsys vfs.FS, path, name string) *group.Group {
	t.Helper()
	g, err := group.Open(path, name, &group.Options{FS: cmp.Or(fsys, nosync.BelowCI()), MaxAttempts: 1, CreateOnReset: true})
	require.NoError(t, err)
	return g
}

// consume receives n messages and returns their offsets. Those in fail become dead letters.
func consume(t *testing.T, g *group.Group, n int, fail ...uint64) (got []uint64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	m, err := g.Join(ctx)
	require.NoError(t, err)
	for msg, err := range m.Messages(ctx) {
		require.NoError(t, err)
		if slices.Contains(fail, msg.Offset) {
			msg.Nack(errors.New("failed"))
		} else {
			msg.Ack()
		}
		if got = append(got, msg.Offset); len(got) == n {
			break
		}
	}
	require.NoError(t, m.Close())
	return got
}

func pending(t *testing.T, g *group.Group) (got []uint64) {
	t.Helper()
	for l, err := range g.DeadLetters(t.Context()) {
		require.NoError(t, err)
		got = append(got, l.Offset)
	}
	return got
}

func readOffsets(t *testing.T, fsys vfs.FS, path string) offsets.File {
	t.Helper()
	place, err := offsets.Locate(store.Resolve(fsys, path))
	if err != nil {
		return offsets.File{}
	}
	f, _, err := offsets.Read(place)
	require.NoError(t, err)
	return f
}

func setEntry(t *testing.T, path, name, key string, e offsets.Entry) {
	t.Helper()
	place, err := offsets.Locate(store.Resolve(nil, path))
	require.NoError(t, err)
	_, err = offsets.Update(place, 0, func(f *offsets.File) error { f.Set(name, key, e); return nil })
	require.NoError(t, err)
}

func copyGroups(t *testing.T, from, to string) Result {
	t.Helper()
	r, err := Copy(t.Context(), from, to, withGroups)
	require.NoError(t, err)
	checkWith(t, from, to, withGroups, Identical)
	return r
}

func checkWith(t *testing.T, from, to string, opts *Options, want Verdict) Report {
	t.Helper()
	r, err := Check(t.Context(), from, to, opts)
	require.NoError(t, err)
	require.Equal(t, want, r.Verdict, "%v", r.Findings)
	return r
}

func atOffset(offset uint64) func(group.DeadLetter) bool {
	return func(l group.DeadLetter) bool { return l.Offset == offset }
}

// TestGroups runs each case with a local destination and with one on a cluster.
func TestGroups(t *testing.T) {
	cases := map[string]func(t *testing.T, from, to string){
		"round trip": func(t *testing.T, from, to string) {
			createTopic(t, from, 1)
			add(t, from+"/0", nil, 10, 0)
			config := partition.Config{SegmentRecords: 3, MaxRecords: 2, MaxHeldAge: time.Hour}
			require.NoError(t, partition.WriteConfig(from, nil, config))
			g := openGroup(t, nil, from, "a.b")
			consume(t, g, 6, 1, 2, 3)
			_, err := g.DropDead(t.Context(), atOffset(1))
			require.NoError(t, err)
			_, err = g.Redrive(t.Context(), atOffset(2))
			require.NoError(t, err)
			busy := offsets.Entry{Next: 4, Gen: 9, Held: true, Attempts: 2, Progress: offsets.Progress{Acked: [][2]uint64{{6, 8}}}}
			setEntry(t, from, "busy", "from-0", busy)
			setEntry(t, from, "mirror-0123abcd", "from-0", offsets.Entry{})

			require.Equal(t, Result{Records: 10, Bytes: 80, Groups: 2, DeadLetters: 3}, copyGroups(t, from, to))
			_, back := paths(t)
			copyGroups(t, to, back)
			checkWith(t, from, back, withGroups, Identical)
			got, _, err := partition.ReadConfig(back, nil)
			require.NoError(t, err)
			require.Equal(t, config, got)
			segments, err := filepath.Glob(back + "/0/*" + filename.RecordsExt)
			require.NoError(t, err)
			require.Len(t, segments, 4)

			f := readOffsets(t, nil, back)
			require.Len(t, f.Groups, 2)
			busy.Gen, busy.Held = 1, false
			require.Equal(t, busy, f.Groups["busy"]["from-0"])
			g = openGroup(t, nil, back, "a.b")
			require.Equal(t, []uint64{2, 3}, pending(t, g))
			require.ElementsMatch(t, []uint64{2, 6, 7, 8, 9}, consume(t, g, 5))
		},
		"changes in the source": func(t *testing.T, from, to string) {
			add(t, from, nil, 10, 0)
			g := openGroup(t, nil, from, "g")
			consume(t, g, 2)
			copyGroups(t, from, to)
			consume(t, openGroup(t, nil, to, "own"), 1)
			for _, change := range []func() error{
				func() error { consume(t, g, 3, 3); return nil },
				func() error { _, err := g.DropDead(t.Context(), nil); return err },
				func() error { _, err := g.Reset(t.Context(), group.ToStart()); return err },
				func() error { return partition.WriteConfig(from, nil, partition.Config{MaxAge: time.Hour}) },
				func() error { return partition.WriteConfig(from, nil, partition.Config{}) },
				func() error { return g.Unregister(t.Context()) },
			} {
				require.NoError(t, change())
				checkWith(t, from, to, withGroups, Behind)
				copyGroups(t, from, to)
				require.Equal(t, portable(readOffsets(t, nil, from).Groups["g"]), portable(readOffsets(t, nil, to).Groups["g"]))
				require.Equal(t, pending(t, g), pending(t, openGroup(t, nil, to, "g")))
			}
			require.EqualValues(t, 1, readOffsets(t, nil, to).Groups["own"]["0"].Next)
		},
		"changes in the copy": func(t *testing.T, from, to string) {
			add(t, from, nil, 10, 0)
			require.NoError(t, partition.WriteConfig(from, nil, partition.Config{MaxAge: time.Hour}))
			for _, name := range []string{"ahead", "reset", "dropped", "joined", "idle"} {
				consume(t, openGroup(t, nil, from, name), 2, 0)
			}
			copyGroups(t, from, to)
			consume(t, openGroup(t, nil, to, "ahead"), 2)
			_, err := openGroup(t, nil, to, "reset").Reset(t.Context(), group.ToStart())
			require.NoError(t, err)
			_, err = openGroup(t, nil, to, "dropped").DropDead(t.Context(), nil)
			require.NoError(t, err)
			require.NoError(t, partition.WriteConfig(to, nil, partition.Config{}))
			m, err := openGroup(t, nil, to, "joined").Join(t.Context())
			require.NoError(t, err)
			consume(t, openGroup(t, nil, from, "joined"), 1)
			consume(t, openGroup(t, nil, from, "idle"), 1)

			_, err = Copy(t.Context(), from, to, withGroups)
			for name, next := range map[string]uint64{"ahead": 4, "reset": 0, "dropped": 2, "joined": 2} {
				requireDiverged(t, err, "group "+name+" is not copied")
				require.Equal(t, next, readOffsets(t, nil, to).Groups[name]["0"].Next, name)
			}
			require.NoError(t, m.Close())
			require.EqualValues(t, 3, readOffsets(t, nil, to).Groups["idle"]["0"].Next)
			require.Empty(t, pending(t, openGroup(t, nil, to, "dropped")))
			config, _, err := partition.ReadConfig(to, nil)
			require.NoError(t, err)
			require.Zero(t, config)
			checkWith(t, from, to, withGroups, Different)

			// Deleting a group gives up its work, and swapping the arguments moves it back.
			require.NoError(t, openGroup(t, nil, to, "reset").Unregister(t.Context()))
			_, err = Copy(t.Context(), from, to, withGroups)
			require.NotContains(t, err.Error(), "group reset")
			copyGroups(t, to, from)
			require.EqualValues(t, 4, readOffsets(t, nil, from).Groups["ahead"]["0"].Next)
			require.EqualValues(t, 2, readOffsets(t, nil, from).Groups["reset"]["0"].Next)
		},
		"one partition": func(t *testing.T, from, to string) {
			createTopic(t, from, 2)
			for i := range 2 {
				add(t, topic.PartitionPath(from, i), nil, 5, 0)
				consume(t, openGroup(t, nil, topic.PartitionPath(from, i), "g"), 2+i, uint64(i))
			}
			copyGroups(t, from+"/1", to)
			g := openGroup(t, nil, to, "g")
			require.Equal(t, []uint64{1}, pending(t, g))
			require.Equal(t, []uint64{3}, consume(t, g, 1))
			_, err := Copy(t.Context(), to, from+"/1", withGroups)
			require.ErrorContains(t, err, "mirror the whole topic")
		},
		"rotated file": func(t *testing.T, from, to string) {
			from += ".jsonl"
			require.NoError(t, os.WriteFile(from, []byte("{\"old\":0}\n{\"old\":1}\n"), 0o600))
			g := openGroup(t, nil, from, "g")
			consume(t, g, 2, 1)
			require.NoError(t, os.Rename(from, from+".1"))
			require.NoError(t, os.WriteFile(from, []byte("{\"new\":0}\n{\"new\":1}\n"), 0o600))
			_, err := Copy(t.Context(), from, to, withGroups)
			require.ErrorContains(t, err, "rotated file")
			require.Empty(t, readOffsets(t, nil, to).Groups)

			consume(t, g, 1)
			copyGroups(t, from, to)
			g = openGroup(t, nil, to, "g")
			require.Equal(t, []uint64{1}, consume(t, g, 1, 1))
			require.Equal(t, []uint64{1, 1}, pending(t, g), "one of each file")
		},
		"offset past the end": func(t *testing.T, from, to string) {
			add(t, from, nil, 3, 0)
			setEntry(t, from, "g", "0", offsets.Entry{Next: 4})
			r, err := Copy(t.Context(), from, to, withGroups)
			require.ErrorContains(t, err, "past the end")
			require.EqualValues(t, 3, r.Records)
			require.Empty(t, readOffsets(t, nil, to).Groups)
		},
		"follow": func(t *testing.T, from, to string) {
			createTopic(t, from, 1)
			wait := follow(t, from, to, *withGroups)
			add(t, from+"/0", nil, 5, 0)
			consume(t, openGroup(t, nil, from, "g"), 4, 2)
			eventually(t, func() bool { return readOffsets(t, nil, to).Groups["g"]["from-0"].Next == 4 })
			require.Equal(t, []uint64{2}, pending(t, openGroup(t, nil, to, "g")))
			_, err := wait(true)
			require.ErrorIs(t, err, context.Canceled)
			require.Len(t, readOffsets(t, nil, to).Groups, 1)
		},
	}
	testplan.From(t, testplan.CI)
	t.Run("local", func(t *testing.T) {
		for name, run := range cases {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				from, to := paths(t)
				run(t, from, to)
			})
		}
	})
	t.Run("cluster", func(t *testing.T) {
		c, err := cluster.Connect(natstest.Start(t, 1).Address(), nil)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close()) })
		var count atomic.Int32
		for name, run := range cases {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				from, _ := paths(t)
				run(t, from, c.Path(fmt.Sprint("log", count.Add(1))))
			})
		}
	})
}

// The source keeps more than its limit until its next writer runs.
func TestCopiedRetentionKeepsRecords(t *testing.T) {
	from, to := paths(t)
	keepAll := &partition.Options{Override: partition.AllSettings}
	require.NoError(t, partition.WriteConfig(from, nil, partition.Config{SegmentRecords: 2, MaxRecords: 2}))
	for _, opts := range []*Options{withGroups, withGroups, nil} {
		add(t, from, keepAll, 10, 0)
		_, err := Copy(t.Context(), from, to, opts)
		require.NoError(t, err)
		requireSame(t, nil, from, to)
	}

	configure(t, to, "keep-records", "4")
	add(t, from, keepAll, 2, 0)
	_, err := Copy(t.Context(), from, to, withGroups)
	require.NoError(t, err)
	got, err := load(nil, to)
	require.NoError(t, err)
	require.NotZero(t, got.Start, "its own settings apply")
}

// TestLedgerGolden fails if a digest changes, which would make every copy seem to be in use.
func TestLedgerGolden(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 10, 0)
	require.NoError(t, partition.WriteConfig(from, nil, partition.Config{MaxAge: time.Hour}))
	g := openGroup(t, nil, from, "g")
	consume(t, g, 1, 0)
	_, err := g.DropDead(t.Context(), nil)
	require.NoError(t, err)
	setEntry(t, from, "g", "0", offsets.Entry{Next: 4, Attempts: 1, Progress: offsets.Progress{Acked: [][2]uint64{{6, 9}}, Nacks: [][2]uint64{{4, 2}}}})
	copyGroups(t, from, to)
	forgetLimits(t, to)
	got, err := os.ReadFile(filepath.Join(to, filename.Mirror))
	require.NoError(t, err)
	want, err := os.ReadFile(testplan.Path("testdata/mirror-v1/" + filename.Mirror))
	require.NoError(t, err)
	require.Equal(t, string(want), string(got))
}

// A consumer commits while the records are copied.
func TestGroupsAreReadFirst(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 3, 0)
	g := openGroup(t, nil, from, "g")
	consume(t, g, 2)
	_, err := Copy(t.Context(), from, to, &Options{Groups: true, Progress: func(Result) {
		add(t, from, nil, 3, 0)
		consume(t, g, 4)
	}})
	require.NoError(t, err)
	require.EqualValues(t, 2, readOffsets(t, nil, to).Groups["g"]["0"].Next)
}

// A consumer has read its offset, and has not claimed the generation yet.
func TestGroupMovedWhileJoining(t *testing.T) {
	mem := vfstest.NewMem()
	add(t, "/log", &partition.Options{FS: mem}, 3, 0)
	require.NoError(t, openGroup(t, mem, "/log", "g").Register(t.Context()))
	place, err := offsets.Locate(store.Resolve(mem, "/log"))
	require.NoError(t, err)
	var moved atomic.Bool
	fault := vfstest.NewFault(mem, func(op vfstest.Op) (err error) {
		if op.Path == place.Lock && !moved.Swap(true) {
			_, err = offsets.Update(place, 0, func(f *offsets.File) error { f.Set("g", "0", offsets.Entry{Next: 2, Gen: 1}); return nil })
		}
		return err
	})
	m, err := openGroup(t, fault, "/log", "g").Join(t.Context())
	if err == nil {
		defer m.Close()
		for _, err = range m.Messages(t.Context()) {
			break
		}
	}
	require.ErrorIs(t, err, group.ErrFenced)
}

// A power loss took the index entry of a dead letter, but not the commit after it.
func TestUnpublishedDeadLetter(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 3, 0)
	g := openGroup(t, nil, from, "g")
	consume(t, g, 1, 0)
	files, err := filepath.Glob(private.Of(g).DeadPath(0) + "/*" + filename.RecordsExt)
	require.NoError(t, err)
	letter, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(files[0], append(letter, letter...), 0o600))
	_, err = Copy(t.Context(), from, to, &Options{Groups: true, patience: time.Nanosecond, fs: failingSyncs(private.Of(g).DeadPath(0))})
	require.ErrorAs(t, err, new(*partition.CorruptError))
	require.Empty(t, readOffsets(t, nil, to).Groups)
	r, err := Copy(t.Context(), from, to, &Options{Groups: true, patience: time.Nanosecond})
	require.NoError(t, err)
	require.EqualValues(t, 1, r.DeadLetters)
	require.Equal(t, 1, r.Groups)
}

// TestGroupsCrash stops a first copy and an update before each change to the files.
func TestGroupsCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, update := range []bool{false, true} {
		base := vfstest.NewMem()
		opts := &partition.Options{FS: base}
		add(t, "/from", opts, 3, 0)
		require.NoError(t, partition.WriteConfig("/from", opts, partition.Config{MaxAge: time.Hour}))
		g := openGroup(t, base, "/from", "g")
		consume(t, g, 2, 0)
		if update {
			_, err := Copy(t.Context(), "/from", "/to", &Options{Groups: true, fs: base})
			require.NoError(t, err)
		}
		add(t, "/from", opts, 3, 0)
		consume(t, g, 3, 3)
		_, err := g.DropDead(t.Context(), atOffset(0))
		require.NoError(t, err)
		require.NoError(t, partition.WriteConfig("/from", opts, partition.Config{MaxAge: 2 * time.Hour}))

		stride := int64(testplan.Count(3, 3, 1))
		for step, done := 1+int64(testplan.Seed(t)%10)%stride, false; !done; step += stride {
			mem := base.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
			var changes atomic.Int64
			fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.Kind.Changes() && changes.Add(1) >= step {
					return vfstest.ErrCrashed
				}
				return nil
			})
			_, err := Copy(t.Context(), "/from", "/to", &Options{Groups: true, fs: fault})
			if done = changes.Load() < step; done {
				require.NoError(t, err)
			}
			mem = mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesLost})
			if next := readOffsets(t, mem, "/to").Groups["g"]["0"].Next; next > 2 || done {
				require.EqualValues(t, 5, next)
				requireSame(t, mem, "/from", "/to")
				require.Equal(t, []uint64{3}, pending(t, openGroup(t, mem, "/to", "g")), "step %d", step)
			}
			// The interrupted versions must stay replaceable.
			_, err = openGroup(t, mem, "/from", "g").Reset(t.Context(), group.ToEnd())
			require.NoError(t, err)
			again := &Options{Groups: true, fs: mem}
			_, err = Copy(t.Context(), "/from", "/to", again)
			require.NoError(t, err, "step %d", step)
			require.Empty(t, checkWith(t, "/from", "/to", again, Identical).Findings, "step %d", step)
		}
	}
}
