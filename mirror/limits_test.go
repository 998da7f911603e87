package mirror

import (
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// forgetLimits leaves the ledger of a log as release 0.7.0 would have written it, which without --groups is not at all.
// That release also left no mark in partition.json.
func forgetLimits(t *testing.T, path string) {
	for _, dir := range []string{path, filepath.Join(path, "0")} {
		if meta, ok, err := segment.ReadMeta(nosync.FS, dir); ok && err == nil && meta.Mirror {
			meta.Mirror, meta.Validate = false, "frame"
			require.NoError(t, segment.WriteMeta(nosync.FS, dir, meta, 0o600))
		}
	}
	paths, err := offsets.Locate(store.Resolve(nosync.FS, path))
	require.NoError(t, err)
	empty := false
	require.NoError(t, mirrorfile.Update(paths, func(l *mirrorfile.Ledger) {
		l.Limits = mirrorfile.Limits{}
		empty = len(l.Copied) == 0
	}))
	require.NoError(t, os.Remove(filepath.Join(path, filename.Mirror+filename.LockExt)))
	if empty {
		require.NoError(t, os.Remove(filepath.Join(path, filename.Mirror)))
	}
}

// configure does what 'jlq config' does with one flag.
func configure(t *testing.T, path, flag, value string) {
	s := settings.Mask(1)
	for s.String() != flag {
		require.Less(t, s, partition.SettingSearchIndex)
		s <<= 1
	}
	var before, after partition.Config
	require.NoError(t, partition.UpdateConfig(path, &partition.Options{FS: nosync.FS}, func(c *partition.Config) error {
		before = *c
		err := (*settings.Values)(c).Set(s, value)
		after = *c
		return err
	}))
	_, err := mirrorfile.Confirm(store.Resolve(nosync.FS, path), s, before, after)
	require.NoError(t, err)
}

// history runs steps on the logs of one directory, and gives the files of each step a later time than all before.
type history struct {
	*testing.T
	dir     string
	topic   bool
	options partition.Options // for appends
	now     time.Time
	logged  strings.Builder
}

func (h *history) path(log string) string { return filepath.Join(h.dir, log) }

// records returns the partition that holds the records of a log.
func (h *history) records(log string) string {
	if h.topic {
		return filepath.Join(h.dir, log, "0")
	}
	return h.path(log)
}

func (h *history) run(steps string) {
	for step := range strings.SplitSeq(steps, "; ") {
		switch w := strings.Fields(step); w[0] {
		case "mirror", "groups": // The source first gets records, because a writer without any drops none.
			opts := h.options
			opts.FS = nosync.FS
			add(h.T, h.records(w[1]), &opts, 30, 0)
			_, err := Copy(h.Context(), h.path(w[1]), h.path(w[2]), &Options{Groups: w[0] == "groups", fs: nosync.FS, Logger: slog.New(slog.NewTextHandler(&h.logged, nil))})
			require.NoError(h, err, step)
		case "append":
			opts := h.options
			opts.FS = nosync.FS
			add(h.T, h.records(w[1]), &opts, 30, 0)
		case "config":
			configure(h.T, h.path(w[1]), w[2], w[3])
		case "old":
			forgetLimits(h.T, h.path(w[1]))
			h.logged.Reset()
		case "0.8.0": // That release did not record which inert limits are doubtful.
			paths, err := offsets.Locate(store.Resolve(nosync.FS, h.path(w[1])))
			require.NoError(h, err)
			require.NoError(h, mirrorfile.Update(paths, func(l *mirrorfile.Ledger) { l.Limits.Doubtful = nil }))
		case "rm":
			require.NoError(h, os.RemoveAll(h.path(w[1])))
		case "mv":
			require.NoError(h, os.Rename(h.path(w[1]), h.path(w[2])))
		case "cp-r":
			require.NoError(h, os.CopyFS(h.path(w[2]), os.DirFS(h.path(w[1]))))
		case "cp-a":
			require.NoError(h, os.CopyFS(h.path(w[2]), os.DirFS(h.path(w[1]))))
			h.eachFile(h.path(w[1]), func(name string, at time.Time) {
				require.NoError(h, os.Chtimes(filepath.Join(h.path(w[2]), name), at, at))
			})
		default:
			h.Fatalf("unknown step %q", step)
		}
		h.now = h.now.Add(time.Minute)
		h.eachFile(h.dir, func(name string, at time.Time) {
			if at.After(h.now) {
				require.NoError(h, os.Chtimes(filepath.Join(h.dir, name), h.now, h.now))
			}
		})
	}
}

func (h *history) eachFile(dir string, do func(name string, modified time.Time)) {
	require.NoError(h, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			do(name, info.ModTime())
		}
		return err
	}))
}

// trims mirrors a to b until any limit of the test is exceeded, and reports whether that dropped records.
func (h *history) trims(verb string) bool {
	h.run(verb + " a b")
	before, err := load(nil, h.records("b"))
	require.NoError(h, err)
	h.run(verb + " a b; " + verb + " a b")
	after, err := load(nil, h.records("b"))
	require.NoError(h, err)
	if after.Start == before.Start {
		return false
	}
	require.Regexp(h, `retention dropped \d+ segments? with \d+ records \(\d+ B\)`, h.logged.String())
	return true
}

// TestLimits begins each history with a log a that has records and stores a limit of 10 records. It then mirrors a to b.
func TestLimits(t *testing.T) {
	testplan.From(t, testplan.CI)
	const (
		kept    = "kept"    // b keeps its records
		warned  = "warned"  // the same, with a warning at each run
		trimmed = "trimmed" // b applies a limit
	)
	for steps, want := range map[string]string{
		"groups a b":                                                                       kept,
		"groups a b; config b compress true":                                               kept,
		"groups a b; config b max-age 3650d":                                               kept,
		"groups a b; config b compress true; config a keep-records 20":                     kept,
		"groups a b; config b compress true; config a keep-records 5":                      kept,
		"groups a b; config b compress true; config a keep-records 0":                      kept,
		"groups a b; config a keep-records 20; groups a b; config b compress true":         kept,
		"groups a b; config b segment-records 5; config a segment-records 20":              kept,
		"groups a b; config b keep-records 20":                                             trimmed,
		"groups a b; config b keep-records 10":                                             trimmed,
		"groups a b; config b keep-records 10; config a keep-records 500":                  trimmed,
		"groups a b; config b keep-records 20; groups a b; config a keep-records 20":       trimmed,
		"groups a b; config b keep-records 500; groups a b; config b keep-records 10":      warned,
		"groups a b; config b compress true; rm b/jlq-mirror.json; config a keep-bytes 1G": warned,
		"groups a b; rm b/jlq-mirror.json; config a keep-records 20":                       warned,
		"mirror a b; config b keep-records 20":                                             trimmed,
		"mirror a b; config b keep-records 20; config a max-age 9d":                        trimmed,
		"mirror a b; config b keep-records 10":                                             warned,
		"mirror a b; config b keep-records 10; mirror a b; config a keep-records 20":       warned,
		"rm a/jlq-config.json; mirror a b; config b keep-records 20":                       trimmed,

		// Copies of the files.
		"cp-a a b":                                                                                       warned,
		"cp-a a b; config a keep-records 20":                                                             warned,
		"cp-r a b; config a keep-records 20":                                                             warned,
		"cp-a a b; config a keep-records 0":                                                              warned,
		"cp-a a b; rm a/jlq-config.json":                                                                 warned,
		"cp-a a b; config a keep-records 20; config b compress true":                                     warned,
		"cp-a a b; mirror a b; config a keep-records 20":                                                 warned,
		"cp-a a b; config b keep-records 20":                                                             trimmed,
		"cp-a a b; append a; config b keep-records 20":                                                   trimmed,
		"mirror a c; config c keep-records 20; mirror a c; cp-a c b":                                     warned,
		"mirror a c; config c keep-records 20; mirror a c; mv c b":                                       trimmed,
		"mv a c; groups c a; config a keep-records 10; cp-a a b; config a keep-records 20":               warned,
		"mv a c; groups c a; old a; config a keep-records 15; cp-a a b; config a keep-records 10; old a": warned,

		// Backups of release 0.7.0.
		"groups a b; old b":                                                                kept,
		"groups a b; old b; config b compress true":                                        warned,
		"groups a b; old b; config b compress true; config a keep-records 20":              warned,
		"groups a b; old b; config b compress true; config a max-age 1000d":                warned,
		"groups a b; old b; config b keep-records 20":                                      trimmed,
		"groups a b; old b; config b keep-records 20; config a max-age 1000d":              trimmed,
		"groups a b; config b keep-records 20; groups a b; old b":                          trimmed,
		"mirror a b; config b keep-records 20; mirror a b; old b":                          trimmed,
		"mirror a b; config b keep-records 20; mirror a b; old b; config a max-age 9d":     warned,
		"cp-r a b; mirror a b; old b; config a keep-records 20":                            warned,
		"cp-a a b; mirror a b; old b; config a keep-records 20":                            warned,
		"cp-a a b; mirror a b; old b; rm a; mirror b a":                                    warned,
		"cp-a a b; config b keep-records 500; mirror a b; old b; config b keep-records 20": trimmed,

		// Backups of release 0.8.0.
		"groups a b; 0.8.0 b": kept,
		"groups a b; config b compress true; config a keep-records 20; groups a b; 0.8.0 b":     kept,
		"groups a b; config b keep-records 20; groups a b; 0.8.0 b":                             trimmed,
		"mirror a b; config b keep-records 10; mirror a b; 0.8.0 b":                             warned,
		"mirror a b; config b keep-records 20; old b; config a max-age 9d; mirror a b; 0.8.0 b": warned,
		"cp-a a b; mirror a b; config a keep-records 20; 0.8.0 b":                               warned,

		// Restores.
		"groups a b; config b compress true; rm a; groups b a; config a keep-records 20":                         kept,
		"groups a b; rm a; mirror b a; config b compress true":                                                   kept,
		"groups a b; config b keep-records 20; groups a b; rm a; groups b a":                                     trimmed,
		"groups a b; config b keep-records 20; groups a b; rm a; groups b a; config a keep-records 5":            trimmed,
		"groups a b; config b keep-records 20; groups a b; rm a; groups b a; groups a b; config a compress true": trimmed,
		"cp-a a b; rm a; mirror b a": warned,
	} {
		for _, kind := range []string{"mirror", "groups", "topic", "audit"} {
			t.Run(steps+"/"+kind, func(t *testing.T) {
				if kind != "mirror" {
					testplan.From(t, testplan.Full)
				}
				if strings.Contains(steps, "cp-a") || strings.Contains(steps, "mv ") {
					testplan.NeedUnix(t, "it needs inodes and change times")
				}
				h := &history{T: t, dir: t.TempDir(), topic: kind == "topic", now: time.Now().Add(-24 * time.Hour).Truncate(time.Hour)}
				h.options.Override = partition.RetentionLimits
				if h.topic {
					createTopic(t, h.path("a"), 1)
				} else if kind == "audit" {
					h.options.SigningKey = newKey(t)
				}
				h.run("append a; config a segment-records 10; config a keep-records 10; append a; " + steps)
				verb := "mirror"
				if kind == "groups" {
					verb = kind
				}
				require.Equal(t, want == trimmed, h.trims(verb))
				const warning = "mirror does not apply keep-records"
				c, _, err := partition.ReadConfig(h.path("b"), nil)
				require.NoError(t, err)
				marked := mirrorfile.Unapplied(store.Resolve(nil, h.path("b")), c)&partition.SettingMaxRecords != 0
				require.Equal(t, want != trimmed && c.MaxRecords > 0, marked)
				if want != warned {
					require.NotContains(t, h.logged.String(), warning)
					return
				}
				h.logged.Reset()
				h.run(verb + " a b; " + verb + " a b")
				if warnings := strings.Count(h.logged.String(), warning); verb == "mirror" || warnings > 0 { // With groups, the settings may be replaced instead.
					require.Equal(t, 2, warnings, h.logged.String())
				}
				got, err := load(nil, h.records("b"))
				require.NoError(t, err)
				if got.Start == 0 && c.MaxRecords > 0 {
					h.run("config b keep-records " + settings.Values(c).Get(partition.SettingMaxRecords))
					h.logged.Reset()
					require.True(t, h.trims(verb), "a confirmed limit applies")
					require.NotContains(t, h.logged.String(), warning)
				}
			})
		}
	}
}

// A restore can look like a migration, whose reversal replaces the settings of the backup b.
func TestLimitReplacedAfterRestore(t *testing.T) {
	for name, steps := range map[string]string{
		"applied":     "mirror a b; config b keep-records 20; mirror a b",
		"not applied": "groups a b; config b keep-records 20",
	} {
		t.Run(name, func(t *testing.T) {
			h := &history{T: t, dir: t.TempDir(), now: time.Now().Add(-time.Hour)}
			h.run("append a; " + steps + "; config b segment-records 10; rm a; groups b a")
			require.Contains(t, h.logged.String(), "copied the settings: --segment-records 10 --keep-records 20; ")
			h.run("config a keep-records 500")
			require.False(t, h.trims("groups"))
			require.Equal(t, 1, strings.Count(h.logged.String(), "the limit --keep-records 20 no longer applies"), h.logged.String())
			h.run("config b keep-records 20")
			require.True(t, h.trims("groups"), "the advice works")
		})
	}
}

// Some limits are known not to apply before the next mirror has listed them.
func TestUnappliedBeforeTheNextMirror(t *testing.T) {
	testplan.NeedUnix(t, "it needs inodes")
	for steps, want := range map[string]settings.Mask{
		"groups a b; old b": partition.SettingMaxRecords,
		"mirror a c; config c keep-records 20; mirror a c; cp-a c b": partition.SettingMaxRecords,
		"groups a b; config b keep-records 20":                       0,
		"cp-a a b":                                                   0,
	} {
		h := &history{T: t, dir: t.TempDir(), now: time.Now().Add(-time.Hour)}
		h.run("config a keep-records 1000; " + steps)
		c, _, err := partition.ReadConfig(h.path("b"), nil)
		require.NoError(t, err)
		require.Equal(t, want, mirrorfile.Unapplied(store.Resolve(nil, h.path("b")), c), steps)
	}
}

func TestOwnSettingsWarnOnce(t *testing.T) {
	h := &history{T: t, dir: t.TempDir(), now: time.Now().Add(-time.Hour)}
	warnings := func(steps string) int {
		h.logged.Reset()
		h.run(steps)
		return strings.Count(h.logged.String(), "the copy has its own")
	}
	require.Equal(t, 1, warnings("append a; config a max-age 7d; groups a b; config b max-age 365d; groups a b; groups a b"))
	require.Zero(t, warnings("config b compress true; groups a b"))
	require.Equal(t, 1, warnings("config a max-age 8d; groups a b; groups a b"))
}

// A copied max-held limit must not let a backup's own limit drop records that its groups need.
func TestCopiedHoldLimit(t *testing.T) {
	h := &history{T: t, dir: t.TempDir(), now: time.Now().Add(-time.Hour)}
	h.run("config a segment-records 10; config a max-held-bytes 1; append a")
	require.NoError(t, openGroup(t, nil, h.path("a"), "g").Register(t.Context()))
	h.run("groups a b; config b keep-records 10")
	require.False(t, h.trims("groups"))
	h.run("config b max-held-bytes 1")
	require.True(t, h.trims("groups"))
}

// dropSignal is the output of a logger. It notes when a drop is reported.
type dropSignal struct{ atomic.Bool }

func (d *dropSignal) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "retention dropped") {
		d.Store(true)
	}
	return len(line), nil
}

func TestFollowerReportsDrops(t *testing.T) {
	testplan.From(t, testplan.CI)
	h := &history{T: t, dir: t.TempDir(), now: time.Now().Add(-time.Hour)}
	h.run("config a keep-records 1000; groups a b; config b keep-records 10; append a")
	var dropped dropSignal
	wait := follow(t, h.path("a"), h.path("b"), Options{Groups: true, Logger: slog.New(slog.NewTextHandler(&dropped, nil))})
	eventually(t, dropped.Load)
	_, err := wait(true)
	require.ErrorIs(t, err, context.Canceled)
}

// TestLimitsCrash stops a mirror before each change to the files, while it replaces a limit. Both logs then change their
// settings, so that only the ledger shows who set the limit.
func TestLimitsCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	base := vfstest.NewMem()
	keepAll := func(mem *vfstest.Mem) *partition.Options {
		return &partition.Options{FS: mem, Override: partition.AllSettings}
	}
	add(t, "/from", keepAll(base), 10, 0)
	require.NoError(t, partition.WriteConfig("/from", keepAll(base), partition.Config{SegmentRecords: 5, MaxRecords: 2}))
	_, err := Copy(t.Context(), "/from", "/to", &Options{Groups: true, fs: base})
	require.NoError(t, err)
	require.NoError(t, partition.WriteConfig("/from", keepAll(base), partition.Config{SegmentRecords: 5, MaxRecords: 3}))
	for step, done := int64(1), false; !done; step++ {
		mem := base.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
		var changes atomic.Int64
		_, err := Copy(t.Context(), "/from", "/to", &Options{Groups: true, fs: vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind.Changes() && changes.Add(1) >= step {
				return vfstest.ErrCrashed
			}
			return nil
		})})
		done = changes.Load() < step
		if done {
			require.NoError(t, err)
		}
		mem = mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesLost})
		require.NoError(t, partition.WriteConfig("/from", keepAll(mem), partition.Config{}))
		require.NoError(t, partition.UpdateConfig("/to", keepAll(mem), func(c *partition.Config) error {
			c.SegmentRecords = 4
			return nil
		}))
		add(t, "/from", keepAll(mem), 10, 0)
		_, err = Copy(t.Context(), "/from", "/to", &Options{fs: mem})
		require.NoError(t, err, "step %d", step)
		requireSame(t, mem, "/from", "/to")
	}
}
