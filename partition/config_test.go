package partition

import (
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/settings"
)

var goldenConfig = Config{
	SegmentBytes: 64 << 20, SegmentRecords: 1e6, SegmentAge: 90 * time.Minute,
	MaxBytes: 20 << 30, MaxRecords: 5e9, MaxSegments: 400, MaxAge: 365 * 24 * time.Hour,
	MaxHeldBytes: 1000, MaxHeldAge: 36 * time.Hour, Compress: true, SearchIndex: true,
}

func TestConfigApply(t *testing.T) {
	for s := SettingSegmentBytes; s <= SettingSearchIndex; s <<= 1 {
		var one Config
		require.NoError(t, (*settings.Values)(&one).Set(s, settings.Values(goldenConfig).Get(s)))
		require.Zero(t, one.apply(&Options{Override: s}), s)
		var o Options
		require.Equal(t, s, one.apply(&o))
		r := o.Retention
		require.Equal(t, one, Config{o.SegmentBytes, o.SegmentRecords, o.SegmentAge, r.MaxBytes, r.MaxRecords, r.MaxSegments, r.MaxAge, r.MaxHeldBytes, r.MaxHeldAge, o.Compress, o.SearchIndex})
		require.Equal(t, (^s).String(), goldenConfig.apply(&o).String(), "a nonzero option wins")
	}
}

func TestConfigRetentionAwaitsUse(t *testing.T) {
	for _, o := range []Options{{}, {Sync: SyncBuffered}, {Sync: SyncOS}, {Shared: true}} {
		synctest.Test(t, func(t *testing.T) {
			o.FS = vfstest.NewMem()
			// dropped stores the limit beside the writer, and returns what that writer dropped.
			dropped := func(limit uint64, appends int, idle time.Duration) uint64 {
				p := mustOpen(t, "/p", &o)
				require.NoError(t, WriteConfig("/p", &o, Config{SegmentRecords: 2, MaxRecords: limit}))
				_, err := p.Append([]byte(`{`))
				require.Error(t, err)
				for range appends {
					_, err := p.Append([]byte(`{}`))
					require.NoError(t, err)
				}
				time.Sleep(idle)
				require.NoError(t, p.Close())
				return p.Stats().Retention.Records
			}
			require.Zero(t, dropped(0, 0, 0))
			require.Zero(t, dropped(5, 9, 0), "a running writer keeps its settings")
			require.Zero(t, dropped(5, 0, idleStart-time.Second), "a refused append")
			require.EqualValues(t, 4, dropped(3, 1, 0), "one record")
			require.EqualValues(t, 2, dropped(3, 0, idleStart+time.Second), "an idle service")
		})
	}
}

// Stored retention also runs after an append has failed on a full disk. Short-lived producers could otherwise never
// free any space.
func TestConfigRetentionOnFullDisk(t *testing.T) {
	for _, o := range []Options{{}, {Sync: SyncOS}, {Shared: true}} {
		full := false
		o.FS = vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
			if full && op.Kind == vfstest.OpWrite {
				return syscall.ENOSPC
			}
			return nil
		})
		o.SegmentRecords = 2
		p := mustOpen(t, "/p", &o)
		appendLines(t, p, 0, 7)
		require.NoError(t, p.Close())
		require.NoError(t, WriteConfig("/p", &o, Config{MaxRecords: 3}))
		full = true
		p = mustOpen(t, "/p", &o)
		_, err := p.Append([]byte(`{}`))
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.NoError(t, p.Close())
		require.EqualValues(t, 4, p.Stats().Retention.Records)
	}
}

func TestConfigConcurrentUpdates(t *testing.T) {
	const updates = 8
	path := filepath.Join(t.TempDir(), "new")
	errs := make(chan error, updates)
	for range updates {
		go func() { errs <- UpdateConfig(path, nil, func(c *Config) error { c.MaxSegments++; return nil }) }()
	}
	for range updates {
		require.NoError(t, <-errs)
	}
	require.ErrorIs(t, WriteConfig(path, nil, Config{MaxAge: -time.Hour}), fs.ErrInvalid)
	require.ErrorIs(t, UpdateConfig(path, nil, func(c *Config) error { c.MaxSegments = 1; return fs.ErrExist }), fs.ErrExist)
	c, _, err := ReadConfig(path, nil)
	require.NoError(t, err)
	require.Equal(t, Config{MaxSegments: updates}, c)
}

// A power loss at any step leaves the old or the new settings, and a usable log.
func TestConfigCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, old := range []Config{{}, {SegmentRecords: 7}} {
		for data := range vfstest.DataSubset + 1 {
			for names := range vfstest.NamesSubset + 1 {
				for at, done := 1, false; !done; at++ {
					mem := vfstest.NewMem()
					if old != (Config{}) {
						require.NoError(t, WriteConfig("/p", &Options{FS: mem}, old))
					}
					point := &crashPoint{at: at}
					err := WriteConfig("/p", &Options{FS: vfstest.NewFault(mem, point.hook)}, goldenConfig)
					allowed := []Config{goldenConfig}
					if done = err == nil; !done {
						require.ErrorIs(t, err, vfstest.ErrCrashed)
						allowed = append(allowed, old)
					}
					after := &Options{FS: mem.Crash(vfstest.CrashConfig{Data: data, Names: names, Seed: uint64(at)})}
					require.NoError(t, mustOpen(t, "/p", after).Close())
					require.NoError(t, UpdateConfig("/p", after, func(c *Config) error {
						require.Contains(t, allowed, *c, "step %d, data %d, names %d", at, data, names)
						return nil
					}))
				}
			}
		}
	}
}
