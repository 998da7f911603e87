package mirror

import (
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// eachStore runs test with a local directory and with a cluster. path returns the path or URL of a new log there.
func eachStore(t *testing.T, test func(t *testing.T, path func(name string) string)) {
	t.Run("local", func(t *testing.T) {
		dir := t.TempDir()
		test(t, func(name string) string { return filepath.Join(dir, name) })
	})
	t.Run("cluster", func(t *testing.T) {
		testplan.From(t, testplan.CI)
		c, err := cluster.Connect(natstest.Start(t, 1).Address(), nil)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close()) })
		test(t, c.Path)
	})
}

func TestGroupsByDefault(t *testing.T) {
	eachStore(t, func(t *testing.T, path func(string) string) {
		from, restored := paths(t)
		backup, quick := path("backup"), &Options{patience: time.Millisecond}
		add(t, from, nil, 10, 0)
		config := partition.Config{MaxAge: time.Hour}
		require.NoError(t, partition.WriteConfig(from, nil, config))
		consume(t, openGroup(t, nil, from, "g"), 6, 2)

		copyLogged(t, from, backup, Options{NoGroups: true})
		require.Empty(t, readOffsets(t, nil, backup).Groups)
		checkWith(t, from, backup, &Options{NoGroups: true}, Identical)
		checkWith(t, from, backup, quick, Behind)
		mustCopy(t, from, backup)
		checkWith(t, from, backup, nil, Identical)

		mustCopy(t, backup, restored)
		g := openGroup(t, nil, restored, "g")
		require.Equal(t, []uint64{2}, pending(t, g))
		require.Equal(t, []uint64{6}, consume(t, g, 1))
		got, _, err := partition.ReadConfig(restored, nil)
		require.NoError(t, err)
		require.Equal(t, config, got)

		// A group that was used in the copy stays, with its own dead letters.
		consume(t, openGroup(t, nil, backup, "g"), 2, 6)
		require.Contains(t, copyLogged(t, from, backup, Options{}), "group g is not copied")
		require.EqualValues(t, 8, readOffsets(t, nil, backup).Groups["g"]["0"].Next)
		checkWith(t, from, backup, quick, Identical)
		_, err = Copy(t.Context(), from, backup, withGroups)
		requireDiverged(t, err, "used or changed in the copy")
	})
}

// The partitions of a topic share their groups, so the restore of one must leave them alone.
func TestRestoreOfPartitionKeepsGroups(t *testing.T) {
	from, to := paths(t)
	createTopic(t, from, 2)
	part := topic.PartitionPath(from, 1)
	add(t, part, nil, 5, 0)
	consume(t, openGroup(t, nil, part, "g"), 2)
	require.Equal(t, 1, mustCopy(t, part, to).Groups)
	before := readOffsets(t, nil, from)
	require.NoError(t, os.RemoveAll(part))
	for range 2 {
		require.Zero(t, mustCopy(t, to, part).Groups)
	}
	require.Equal(t, before, readOffsets(t, nil, from))
}

func TestContradictoryOptions(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 1, 0)
	for _, opts := range []*Options{{Groups: true, NoGroups: true}, {Erasures: true, NoErasures: true}} {
		_, err := Copy(t.Context(), from, to, opts)
		require.ErrorIs(t, err, fs.ErrInvalid)
		require.NoDirExists(t, to)
	}
}

func TestUpdateHolds(t *testing.T) {
	from, to := paths(t)
	require.NoError(t, partition.WriteConfig(from, nil, partition.Config{SegmentRecords: 10, MaxRecords: 20}))
	announced := func(opts Options) bool {
		var logged strings.Builder
		opts.Logger, opts.fs = slog.New(slog.NewTextHandler(&logged, nil)), nosync.FS
		_, err := Copy(t.Context(), from, to, &opts)
		require.NoError(t, err)
		return strings.Contains(logged.String(), "jlq group delete")
	}
	require.False(t, announced(Options{}), "a first copy")
	require.False(t, announced(Options{NoHold: true}))
	require.Empty(t, readOffsets(t, nil, from).Groups)
	require.True(t, announced(Options{}))
	for range 2 {
		add(t, from, nil, 100, 0)
		require.False(t, announced(Options{}))
	}
	require.True(t, announced(Options{NoHold: true}), "the group still exists")
	source, err := load(nil, from)
	require.NoError(t, err)
	require.EqualValues(t, 100, source.Start)
	require.Equal(t, 200, strings.Count(linesOf(t, to), "\n"))
}

func TestGapIsNoDivergence(t *testing.T) {
	from, to := paths(t)
	opts := &partition.Options{SegmentRecords: 10}
	add(t, from, opts, 5, 0)
	mustCopy(t, from, to)
	add(t, from, opts, 20, 20)
	_, err := Copy(t.Context(), from, to, nil)
	requireDiverged(t, err, "cannot have a gap")
	require.NotContains(t, err.Error(), "diverged")
	require.Empty(t, readOffsets(t, nil, from).Groups, "a copy that cannot continue holds nothing")
}

// A restore leaves no group in the backup, even if it is repeated. The restored log is an original again once it grows.
func TestCopyGetsNoHold(t *testing.T) {
	eachStore(t, func(t *testing.T, path func(string) string) {
		for name, opts := range map[string]*partition.Options{"strict": {}, "frame": {Validate: partition.Frame}} {
			from, _ := paths(t)
			backup, restored := path(name+"-backup"), path(name+"-restored")
			add(t, from, opts, 5, 0)
			mustCopy(t, from, backup)
			for range 2 {
				require.Empty(t, mustCopy(t, backup, restored).Group, name)
			}
			require.Empty(t, readOffsets(t, nil, backup).Groups, name)
			add(t, restored, opts, 1, 0)
			require.NotEmpty(t, mustCopy(t, restored, backup).Group, name)
		}
	})
}

func TestPlainFileGetsNoHold(t *testing.T) {
	from, to := paths(t)
	from += ".jsonl"
	require.NoError(t, os.WriteFile(from, []byte("{}\n"), 0o600))
	for range 2 {
		mustCopy(t, from, to)
	}
	require.NoFileExists(t, from+"."+filename.Offsets)
}

func TestHoldCannotBeRegistered(t *testing.T) {
	mem := vfstest.NewMem()
	opts := &partition.Options{FS: mem}
	readOnly := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if filepath.ToSlash(op.Path) == "/from/"+filename.Offsets+filename.LockExt {
			return fs.ErrPermission
		}
		return nil
	})
	for range 2 {
		add(t, "/from", opts, 5, 0)
		require.Empty(t, copyLogged(t, "/from", "/to", Options{fs: readOnly}), "the source has no limit")
	}
	require.NoError(t, partition.WriteConfig("/from", opts, partition.Config{MaxRecords: 1000}))
	add(t, "/from", opts, 5, 0)
	_, err := tryCopy(t, "/from", "/to", Options{fs: readOnly})
	require.ErrorIs(t, err, ErrNoHold)
	require.ErrorContains(t, err, "--no-hold")
	requireSame(t, mem, "/from", "/to")
	require.Empty(t, copyLogged(t, "/from", "/to", Options{fs: readOnly, NoHold: true}))
}

// A cluster cannot erase dead letters, so a restore to it depends on what the backup remembers of them.
func TestRestoreOfErasedLetters(t *testing.T) {
	eachStore(t, func(t *testing.T, path func(string) string) {
		from, backup := paths(t)
		add(t, from, nil, 4, 0)
		consume(t, openGroup(t, nil, from, "g"), 4, 0, 1)
		mustCopy(t, from, backup)
		eraseIn(t, from, partition.Options{}, blanked(1, 2))
		eraseIn(t, filepath.Join(from, "dead", "g", "0"), partition.Options{}, blanked(1, 2))

		copyKeeping(t, from, backup, Options{NoGroups: true})
		logged, err := tryCopy(t, backup, path("first"), Options{})
		if strings.HasPrefix(path("first"), "nats:") {
			require.ErrorIs(t, err, ErrErasedKept)
			require.Contains(t, logged, "1 dead letter")
		} else {
			require.NoError(t, err)
			require.Equal(t, []uint64{0}, pending(t, openGroup(t, nil, path("first"), "g")))
		}

		copyKeeping(t, from, backup, Options{})
		require.Empty(t, copyLogged(t, backup, path("second"), Options{}))
		require.Equal(t, []uint64{0}, pending(t, openGroup(t, nil, path("second"), "g")))
	})
}

func TestAllIncludesSubdirectories(t *testing.T) {
	from, local := paths(t)
	_, bucket := archivetest.New(t)
	require.NoError(t, os.MkdirAll(filepath.Join(from, "eu", "west"), 0o700))
	names := []string{"orders", "eu/orders", "eu/west/orders"}
	for i, name := range names {
		add(t, filepath.Join(from, name), nil, i+1, 0)
	}
	opts := &Options{All: true, patience: time.Millisecond, fs: nosync.FS}
	for _, to := range []string{local, bucket + "/all"} {
		_, restored := paths(t)
		for _, route := range [][2]string{{from, to}, {to, restored}} {
			r, err := Copy(t.Context(), route[0], route[1], opts)
			require.NoError(t, err)
			require.Equal(t, len(names), r.Logs)
			require.Empty(t, checkWith(t, route[0], route[1], opts, Identical).Findings)
		}
		for _, name := range names {
			requireSame(t, nil, filepath.Join(from, name), filepath.Join(restored, name))
		}
	}

	require.NoError(t, os.RemoveAll(filepath.Join(local, "eu", "west")))
	missing := Finding{Verdict: Behind, Path: filepath.Join(local, "eu", "west", "orders"), Reason: "the log is not copied yet"}
	require.Equal(t, []Finding{missing}, checkWith(t, from, local, opts, Behind).Findings)

	// A link back to a parent is not followed.
	testplan.Symlink(t, from, filepath.Join(from, "eu", "up"))
	r, err := Copy(t.Context(), from, local, opts)
	require.NoError(t, err)
	require.Equal(t, len(names), r.Logs)

	// The copy of a plain file must not get other logs inside it.
	require.NoError(t, os.WriteFile(filepath.Join(from, "eu.jsonl"), []byte("{}\n"), 0o600))
	_, err = Copy(t.Context(), from, local+"-new", opts)
	require.ErrorContains(t, err, "another log is also copied to "+filepath.Join(local+"-new", "eu"))
}

func TestAllSkipsBackupsAndLinks(t *testing.T) {
	from, outside := paths(t)
	require.NoError(t, os.MkdirAll(filepath.Join(from, "eu"), 0o700))
	require.NoError(t, os.Mkdir(outside, 0o700))
	for _, log := range []string{from + "/a", from + "/eu/a", outside + "/x"} {
		add(t, log, nil, 1, 0)
	}
	copies := func(from, to string) int {
		opts := &Options{All: true, fs: nosync.FS}
		r, err := Copy(t.Context(), from, to, opts)
		require.NoError(t, err)
		require.Empty(t, checkWith(t, from, to, opts, Identical).Findings)
		return r.Logs
	}
	for range 2 {
		require.Equal(t, 2, copies(from, from+"/b1"))
		require.Equal(t, 2, copies(from, from+"/eu/b2"))
	}

	// A restore into a subdirectory is no backup of its parent.
	require.Equal(t, 2, copies(from+"/b1", from+"/restored"))
	require.Equal(t, 4, copies(from, from+"/b1"))
	// Neither is a backup that was moved to another directory.
	require.NoError(t, os.Rename(from+"/eu/b2", outside+"/b2"))
	require.Equal(t, 3, copies(outside, outside+"-copy"))

	testplan.Symlink(t, outside, from+"/link")
	require.Equal(t, 4, copies(from, from+"/b1"))
}

func TestHoldFollowsDestination(t *testing.T) {
	testplan.NeedUnix(t, "it needs inodes")
	from, to := paths(t)
	add(t, from, nil, 1, 0)
	holds := func() []string { return slices.Collect(maps.Keys(readOffsets(t, nil, from).Groups)) }
	update := func(to string) string { return mustCopy(t, from, to).Group }
	update(to)
	update(to)
	testplan.Symlink(t, to, to+"-link")
	for _, spelling := range []string{to + "-link", to} {
		name := update(spelling)
		require.Equal(t, []string{name}, holds())
	}
	require.NoError(t, os.Rename(to, to+"-moved"))
	moved := update(to + "-moved")
	require.Equal(t, []string{moved}, holds())

	require.NoError(t, os.CopyFS(to+"-copy", os.DirFS(to+"-moved")))
	copied := update(to + "-copy")
	require.ElementsMatch(t, []string{moved, copied}, holds())

	// A new backup at the old path has taken over the group.
	require.NoError(t, os.Rename(to+"-moved", to+"-old"))
	require.Equal(t, moved, update(to+"-moved"))
	old := update(to + "-old")
	require.ElementsMatch(t, []string{moved, copied, old}, holds())
}

func TestErasureAdviceNamesHold(t *testing.T) {
	from, _ := paths(t)
	_, bucket := archivetest.New(t)
	add(t, from, nil, 2, 0)
	advice := "jlq group delete " + human.ShellPath(from) + " " + mustCopy(t, from, bucket+"/log").Group
	eraseIn(t, from, partition.Options{}, blanked(0, 1))
	require.Contains(t, copyKeeping(t, from, bucket+"/log", Options{}), advice)
	_, err := Copy(t.Context(), from, bucket+"/log", &Options{Erasures: true})
	require.ErrorContains(t, err, advice)
}

// The growth of a copy must not pass for the appends of a writer while a mirror causes it.
func TestGrowingCopyAppliesNoCopiedLimit(t *testing.T) {
	eachStore(t, func(t *testing.T, path func(string) string) {
		from, _ := paths(t)
		to, frames := path("backup"), &partition.Options{Validate: partition.Frame}
		config := partition.Config{MaxRecords: 1000}
		add(t, from, frames, 1, 0)
		require.NoError(t, partition.WriteConfig(from, nil, config))
		mustCopy(t, from, to)
		add(t, from, frames, 1, 0)
		var during settings.Mask
		_, err := Copy(t.Context(), from, to, &Options{Progress: func(Result) { during = mirrorfile.Unapplied(store.Resolve(nil, to), settings.Values(config)) }})
		require.NoError(t, err)
		require.Equal(t, partition.SettingMaxRecords, during)
		add(t, to, frames, 1, 0)
		require.Zero(t, mirrorfile.Unapplied(store.Resolve(nil, to), settings.Values(config)))
	})
}
