package mirror

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// TestCrash stops a first copy and an update before each change to the files.
func TestCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	oldKey, key := newKey(t), newKey(t)
	crashes := []*vfstest.CrashConfig{
		nil, // a kill
		{Data: vfstest.DataLost, Names: vfstest.NamesLost},
		{Data: vfstest.DataLost, Names: vfstest.NamesKept},
		{Data: vfstest.DataTorn, Names: vfstest.NamesSubset},
		{Data: vfstest.DataZeroed, Names: vfstest.NamesSubset},
	}
	var at string
	defer func() { t.Log("last case:", at) }()
	// A run tries some kinds of crash at each step, and the seed rotates them.
	stride, turn := testplan.Count(len(crashes), len(crashes), 2), int(testplan.Seed(t)%10)
	for _, update := range []bool{false, true} {
		base := vfstest.NewMem()
		opts := partition.Options{FS: base, SigningKey: oldKey}
		require.NoError(t, topic.Create("/from", 1, &topic.Options{Partition: opts}))
		add(t, "/from/0", &opts, 300, 300)
		add(t, "/from/0", &opts, 10, 0)
		if update {
			_, err := Copy(t.Context(), "/from", "/to", &Options{fs: base})
			require.NoError(t, err)
			require.NoError(t, vfs.ReplaceFile(base, "/to/jlq-config.json", []byte(`{"segment_records":150}`), 0o600))
		}
		edit(t, "/from/0", &opts, func(p *partition.Partition) { require.NoError(t, p.RotateKey(key)) })
		opts.SigningKey = key
		_, err := topic.AddPartitions("/from", 1, &topic.Options{Partition: opts})
		require.NoError(t, err)
		add(t, "/from/0", &opts, 250, 0)
		source, err := load(base, "/from/0")
		require.NoError(t, err)

		for step, done := 1, false; !done; step++ {
			for i := (step + turn) % stride; i < len(crashes); i += stride {
				at = fmt.Sprintf("update %t, step %d, crash %d", update, step, i)
				mem := base.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
				var changes atomic.Int64
				fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
					if op.Kind.Changes() && changes.Add(1) >= int64(step) {
						return vfstest.ErrCrashed
					}
					return nil
				})
				_, err := Copy(t.Context(), "/from", "/to", &Options{fs: fault, batch: 100})
				if done = changes.Load() < int64(step); done {
					require.NoError(t, err)
				}
				if crashes[i] == nil {
					mem = mem.Kill()
				} else {
					config := *crashes[i]
					config.Seed = uint64(step)
					mem = mem.Crash(config)
				}

				got, _ := load(mem, "/to/0") // it may need recovery
				require.True(t, strings.HasPrefix(source.Lines, got.Lines))
				if c, err := merkle.ReadCheckpoint(mem, "/to/0"); err == nil {
					require.LessOrEqual(t, c.Next(), got.Next)
				} else {
					require.False(t, errors.Is(err, merkle.ErrMismatch), err)
				}
				if !done {
					_, err = Copy(t.Context(), "/from", "/to", &Options{fs: mem})
					require.NoError(t, err)
					mem = mem.Crash(vfstest.CrashConfig{})
				}
				requireSame(t, mem, "/from", "/to")
				_, err = verify(mem, "/to", key)
				require.NoError(t, err)
			}
		}
	}
}

// TestUnsyncedSource checks that a power loss cannot take copied records from the source.
func TestUnsyncedSource(t *testing.T) {
	for _, from := range []string{"/from", "/from.jsonl"} {
		mem := vfstest.NewMem()
		p, err := partition.Open(from, &partition.Options{FS: mem, Sync: partition.SyncOS})
		require.NoError(t, err)
		defer p.Close()
		require.NoError(t, p.AppendAt(0, []byte("{}"), []byte("[]")))
		eventually(t, func() bool { c, _ := load(mem, from); return c.Next == 2 })
		_, err = Copy(t.Context(), from, "/to", &Options{fs: mem})
		require.NoError(t, err)

		after := mem.Crash(vfstest.CrashConfig{})
		_, err = Copy(t.Context(), from, "/to", &Options{fs: after})
		require.NoError(t, err)
		edit(t, from, &partition.Options{FS: after}, func(*partition.Partition) {})
		requireSame(t, after, from, "/to")
	}
}
