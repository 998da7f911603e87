package mirror

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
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
	"example.com/jlq/topic"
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
	_, err := mirrorfile.Confirm(store.Resolve(nosync.FS, path), s, settings.Values(before), settings.Values(after))
	require.NoError(t, err)
}

// history runs steps on the logs of one directory.
type history struct {
	*testing.T
	dir     string
	topic   bool
	options partition.Options // for appends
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
		case "mirror", "groups", "records": // The source first gets records, because a writer without any drops none.
			opts := h.options
			opts.FS = nosync.FS
			if w[1] != "b" || opts.SigningKey == nil { // Nothing may sign in the backup b.
				add(h.T, h.records(w[1]), &opts, 30, 0)
			}
			_, err := Copy(h.Context(), h.path(w[1]), h.path(w[2]), &Options{Groups: w[0] == "groups", NoGroups: w[0] == "records", fs: nosync.FS, Logger: slog.New(slog.NewTextHandler(&h.logged, nil))})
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
		case "cp":
			require.NoError(h, os.CopyFS(h.path(w[2]), os.DirFS(h.path(w[1]))))
		case "create":
			if h.topic {
				// A mirror refuses a topic of another name than its source.
				require.NoError(h, topic.Create(h.path(w[1]), 1, &topic.Options{Name: "a", Partition: *unsynced(nil)}))
			}
		case "edit": // The settings are stored by another program than 'jlq config'.
			require.NoError(h, partition.WriteConfig(h.path(w[1]), &partition.Options{FS: nosync.FS}, partition.Config{SegmentRecords: 10, MaxRecords: 20}))
		default:
			h.Fatalf("unknown step %q", step)
		}
	}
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
		"mirror a b":                         kept,
		"records a b":                        kept,
		"groups a b":                         kept,
		"mirror a b; config b compress true": kept,
		"mirror a b; config b max-age 3650d": kept,
		"mirror a b; config b compress true; config a keep-records 20":                     kept,
		"mirror a b; config b compress true; config a keep-records 0":                      kept,
		"mirror a b; config a keep-records 20; mirror a b; config b compress true":         kept,
		"mirror a b; config b segment-records 5; config a segment-records 20":              kept,
		"mirror a b; config b keep-records 20; config b keep-records 0":                    kept,
		"mirror a b; config b keep-records 20":                                             trimmed,
		"mirror a b; config b keep-records 10":                                             trimmed,
		"mirror a b; config b keep-records 10; config a keep-records 500":                  trimmed,
		"mirror a b; config b keep-records 20; mirror a b; config a keep-records 20":       trimmed,
		"mirror a b; config b keep-records 500; mirror a b; config b keep-records 10":      trimmed,
		"records a b; config b keep-records 10":                                            trimmed,
		"create b; config b keep-records 20":                                               trimmed,
		"mirror a b; edit b":                                                               warned,
		"mirror a b; config b compress true; rm b/jlq-mirror.json; config a keep-bytes 1G": warned,
		"mirror a b; rm b/jlq-mirror.json; config a keep-records 20":                       warned,

		// Copies of the files.
		"cp a b":                                                                          warned,
		"cp a b; config a keep-records 20":                                                warned,
		"cp a b; rm a/jlq-config.json":                                                    warned,
		"cp a b; config b keep-records 20":                                                warned,
		"cp a b; records a b; config a keep-records 20":                                   warned,
		"cp a b; mirror a b; config b keep-records 20":                                    trimmed,
		"rm a; create a; config a keep-records 10; cp a b":                                warned,
		"mirror a c; config c keep-records 20; mirror a c; cp c b":                        warned,
		"mirror a c; config c keep-records 20; mirror a c; mv c b":                        trimmed,
		"mv a c; records c a; config a keep-records 10; cp a b; config a keep-records 20": warned,

		// Backups of release 0.7.0.
		"groups a b; old b":                                         kept,
		"groups a b; old b; config b compress true":                 warned,
		"groups a b; old b; config b keep-records 20":               trimmed,
		"records a b; config b keep-records 20; records a b; old b": warned,

		// Backups of release 0.8.0.
		"groups a b; 0.8.0 b": kept,
		"groups a b; config b keep-records 20; groups a b; 0.8.0 b": trimmed,
		"cp a b; records a b; config a keep-records 20; 0.8.0 b":    warned,

		// Restores.
		"mirror a b; config b compress true; rm a; mirror b a; config a keep-records 20":              kept,
		"mirror a b; rm a; records b a; config b compress true":                                       kept,
		"mirror a b; config b keep-records 20; mirror a b; rm a; mirror b a":                          trimmed,
		"mirror a b; config b keep-records 20; mirror a b; rm a; mirror b a; config a keep-records 5": trimmed,
		"cp a b; rm a; records b a": warned,
	} {
		for _, kind := range []string{"mirror", "groups", "records", "topic", "audit"} {
			t.Run(steps+"/"+kind, func(t *testing.T) {
				if kind != "mirror" {
					testplan.From(t, testplan.Full)
				}
				if strings.Contains(steps, "mv ") {
					testplan.NeedUnix(t, "it needs inodes")
				}
				h := &history{T: t, dir: t.TempDir(), topic: kind == "topic"}
				h.options.Override = partition.RetentionLimits
				if h.topic {
					createTopic(t, h.path("a"), 1)
				} else if kind == "audit" {
					h.options.SigningKey = newKey(t)
				}
				h.run("append a; config a segment-records 10; config a keep-records 10; append a; " + steps)
				h.logged.Reset()
				verb := "mirror"
				if kind == "groups" || kind == "records" {
					verb = kind
				}
				require.Equal(t, want == trimmed, h.trims(verb))
				const warning = "mirror does not apply keep-records"
				c, _, err := partition.ReadConfig(h.path("b"), nil)
				require.NoError(t, err)
				marked := mirrorfile.Unapplied(store.Resolve(nil, h.path("b")), settings.Values(c))&partition.SettingMaxRecords != 0
				require.Equal(t, want != trimmed && c.MaxRecords > 0, marked)
				if want != warned {
					require.NotContains(t, h.logged.String(), warning)
					return
				}
				h.logged.Reset()
				h.run(verb + " a b; " + verb + " a b")
				if warnings := strings.Count(h.logged.String(), warning); verb == "records" || warnings > 0 { // With groups, the settings may be replaced instead.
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
		"applied":     "records a b; config b keep-records 20; records a b",
		"not applied": "groups a b; config b keep-records 20",
	} {
		t.Run(name, func(t *testing.T) {
			h := &history{T: t, dir: t.TempDir()}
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
		"mirror a c; config c keep-records 20; mirror a c; cp c b": partition.SettingMaxRecords,
		"groups a b; config b keep-records 20":                     0,
		"cp a b":                                                   0,
		"mirror a b; append b":                                     0,
	} {
		h := &history{T: t, dir: t.TempDir()}
		h.run("config a keep-records 1000; " + steps)
		c, _, err := partition.ReadConfig(h.path("b"), nil)
		require.NoError(t, err)
		require.Equal(t, want, mirrorfile.Unapplied(store.Resolve(nil, h.path("b")), settings.Values(c)), steps)
	}
}

func TestOwnSettingsWarnOnce(t *testing.T) {
	h := &history{T: t, dir: t.TempDir()}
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
	h := &history{T: t, dir: t.TempDir()}
	h.run("config a segment-records 10; config a max-held-bytes 1; append a")
	require.NoError(t, openGroup(t, nil, h.path("a"), "g").Register(t.Context()))
	h.run("groups a b; config b keep-records 10")
	require.False(t, h.trims("groups"))
	h.run("config b max-held-bytes 1")
	require.True(t, h.trims("groups"))
}

// A group that has stopped in the source must not let the backup grow, but one that consumes the backup is waited for.
func TestCopiedGroupsHoldNoRecords(t *testing.T) {
	for _, verb := range []string{"mirror", "records"} {
		h := &history{T: t, dir: t.TempDir()}
		h.run("config a segment-records 10; append a")
		consume(t, openGroup(t, nil, h.path("a"), "g"), 1)
		h.run("mirror a b; config b keep-records 10")
		require.False(t, h.trims("groups"))
		require.True(t, h.trims(verb))
		_, err := openGroup(t, nil, h.path("b"), "g").Reset(t.Context(), group.ToStart())
		require.NoError(t, err)
		require.False(t, h.trims(verb))
	}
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
	h := &history{T: t, dir: t.TempDir()}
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
		var logged strings.Builder
		_, err = Copy(t.Context(), "/from", "/to", &Options{fs: mem, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		require.NotContains(t, logged.String(), "does not apply", "step %d", step)
		require.NoError(t, err, "step %d", step)
		requireSame(t, mem, "/from", "/to")
	}
}
