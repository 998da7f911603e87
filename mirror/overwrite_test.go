package mirror

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// beforeFirst returns a file system that calls do before the first operation that matches.
func beforeFirst(mem *vfstest.Mem, matches func(vfstest.Op) bool, do func()) vfs.FS {
	var done atomic.Bool
	return vfstest.NewFault(mem, func(op vfstest.Op) error {
		if matches(op) && !done.Swap(true) {
			do()
		}
		return nil
	})
}

// The mirror writes its ledger after it has decided what to replace, and before it replaces anything.
func TestChangesDuringCopyAreKept(t *testing.T) {
	const redrives = `{"format":1,"changed":true}`
	for name, c := range map[string]struct {
		file, want string
		change     func(t *testing.T, mem *vfstest.Mem)
	}{
		"offsets": {filename.Offsets, "was used or changed during the copy", func(t *testing.T, mem *vfstest.Mem) {
			place, err := offsets.Locate(store.Resolve(mem, "/to"))
			require.NoError(t, err)
			_, err = offsets.Update(place, 0, func(f *offsets.File) error {
				f.Set("g", "0", offsets.Entry{Next: 3})
				return nil
			})
			require.NoError(t, err)
		}},
		"redrives": {"dead/g/0/" + filename.Redrive, "redriven or dropped during the copy", func(t *testing.T, mem *vfstest.Mem) {
			require.NoError(t, vfs.ReplaceFile(mem, "/to/dead/g/0/"+filename.Redrive, []byte(redrives), 0o600))
		}},
		"settings": {filename.Config, "they were changed during the copy", func(t *testing.T, mem *vfstest.Mem) {
			setSegmentRecords(t, mem, "/to", 77)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfstest.NewMem()
			add(t, "/from", &partition.Options{FS: mem}, 4, 0)
			g := openGroup(t, mem, "/from", "g")
			consume(t, g, 2, 0)
			_, err := Copy(t.Context(), "/from", "/to", &Options{Groups: true, fs: mem})
			require.NoError(t, err)
			consume(t, g, 2, 2)
			setSegmentRecords(t, mem, "/from", 100)

			file := store.Resolve(mem, "/to").Join(c.file)
			var changed []byte
			fault := beforeFirst(mem, func(op vfstest.Op) bool {
				return op.Kind == vfstest.OpRename && strings.Contains(op.Path, filename.Mirror)
			}, func() {
				c.change(t, mem)
				changed, err = file.Read(1 << 20)
				require.NoError(t, err)
			})
			_, err = Copy(t.Context(), "/from", "/to", &Options{Groups: true, fs: fault})
			require.ErrorContains(t, err, c.want)
			after, err := file.Read(1 << 20)
			require.NoError(t, err)
			require.Equal(t, string(changed), string(after))
		})
	}
}

func setSegmentRecords(t *testing.T, fsys vfs.FS, path string, n uint64) {
	t.Helper()
	require.NoError(t, partition.UpdateConfig(path, &partition.Options{FS: fsys}, func(c *partition.Config) error {
		c.SegmentRecords = n
		return nil
	}))
}

func TestGroupsOutliveOffsetsOfSource(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 3, 0)
	consume(t, openGroup(t, nil, from, "g"), 2)
	copyGroups(t, from, to)
	for _, name := range []string{filename.Offsets, filename.Offsets + filename.PrevExt, filename.Groups} {
		require.NoError(t, os.RemoveAll(filepath.Join(from, name)))
	}
	_, err := Copy(t.Context(), from, to, nil)
	requireDiverged(t, err, "lost its offsets")
	_, err = Copy(t.Context(), from, to, withGroups)
	requireDiverged(t, err, "the source has lost its offsets")
	require.EqualValues(t, 2, readOffsets(t, nil, to).Groups["g"]["0"].Next)
}

// A consumer that starts again creates the lost offsets file, as after the loss of a cluster's key-value bucket.
func TestGroupsOutliveNewOffsetsOfSource(t *testing.T) {
	eachStore(t, func(t *testing.T, path func(string) string) {
		from, _ := paths(t)
		to := path("backup")
		add(t, from, nil, 3, 0)
		consume(t, openGroup(t, nil, from, "restarted"), 3)
		consume(t, openGroup(t, nil, from, "idle"), 2)
		backUp(t, from, to)
		for _, name := range []string{filename.Offsets, filename.Offsets + filename.PrevExt, filename.Groups} {
			require.NoError(t, os.RemoveAll(filepath.Join(from, name)))
		}
		consume(t, openGroup(t, nil, from, "restarted"), 1)

		requireKept := func() {
			_, err := Copy(t.Context(), from, to, nil)
			requireDiverged(t, err, "the source has lost its offsets")
			kept := readOffsets(t, nil, to).Groups
			require.EqualValues(t, 3, kept["restarted"]["0"].Next)
			require.EqualValues(t, 2, kept["idle"]["0"].Next)
		}
		requireKept()
		add(t, from, nil, 1, 0)
		wait := follow(t, from, to, Options{})
		awaitNext(t, to, 4)
		_, _ = wait(true) // It ends with the error of its context.
		requireKept()

		require.NoError(t, openGroup(t, nil, from, "restarted").Unregister(t.Context()))
		mustCopy(t, to, from)
		require.NotEmpty(t, mustCopy(t, from, to).Group)
		require.NoError(t, openGroup(t, nil, from, "idle").Unregister(t.Context()))
		mustCopy(t, from, to)
		require.NotContains(t, readOffsets(t, nil, to).Groups, "idle")
	})
}

// Moving the start renames the records file, which would give another writer's record a wrong offset.
func TestMoveStartKeepsOtherRecords(t *testing.T) {
	mem := vfstest.NewMem()
	opts := &partition.Options{FS: mem}
	add(t, "/to", opts, 1, 0)
	j := newJob(&Options{fs: mem})
	l := &link{job: j, from: newEndpoint(store.Resolve(mem, "/from")), to: newEndpoint(store.Resolve(mem, "/to"))}
	requireDiverged(t, l.skipTo(t.Context(), 10), "it has records besides those that were copied")
	got, err := load(mem, "/to")
	require.NoError(t, err)
	require.Equal(t, numbered(0, 1), got)
}

func TestEmptyArchiveMovesItsStart(t *testing.T) {
	from, _ := paths(t)
	_, url := archivetest.New(t)
	createEmpty(t, from)
	mustCopy(t, from, url+"/log")
	add(t, from, nil, 5, 0)
	drop(t, from, 5)
	add(t, from, nil, 5, 0)
	require.Contains(t, warnings(t, from, url+"/log"), "the copy starts after them")
	requireSame(t, nil, from, url+"/log")
}

func TestTopicReplacesNothing(t *testing.T) {
	from, file := paths(t)
	log, _ := paths(t)
	_, url := archivetest.New(t)
	createTopic(t, from, 2)
	require.NoError(t, os.WriteFile(file, []byte("{}\n"), 0o600))
	add(t, log, nil, 1, 0)
	mustCopy(t, log, url+"/log")
	for _, to := range []string{file, url + "/log"} {
		before := linesOf(t, to)
		_, err := Copy(t.Context(), from, to, nil)
		requireDiverged(t, err, "it exists and is not a topic")
		require.Equal(t, before, linesOf(t, to))
	}
}

func TestDeletedPartitionStaysDeleted(t *testing.T) {
	from, to := paths(t)
	createTopic(t, from, 2)
	mustCopy(t, from, to)
	_, err := topic.Delete(to, topic.Deletion{Partitions: []int{1}, Force: true}, nil)
	require.NoError(t, err)
	_, err = Copy(t.Context(), from, to, nil)
	requireDiverged(t, err, "its partition 1 was deleted")
	require.NoDirExists(t, topic.PartitionPath(to, 1))
}

func TestCheckpointIsNotRolledBack(t *testing.T) {
	from, to := paths(t)
	old, _ := paths(t)
	opts := &partition.Options{SigningKey: newKey(t)}
	add(t, from, opts, 3, 0)
	mustCopy(t, from, old)
	add(t, from, opts, 1, 0)
	mustCopy(t, from, to)
	_, err := Copy(t.Context(), old, to, nil)
	requireDiverged(t, err, "its checkpoint ends at offset 4, but that of the source ends at 3")

	edit(t, old, opts, func(p *partition.Partition) {
		_, err := p.Append([]byte(`{"other":3}`))
		require.NoError(t, err)
	})
	_, err = Copy(t.Context(), old, to, nil)
	requireDiverged(t, err, "the checkpoints sign different records below offset 4")
	requireSigned(t, from, to, opts.SigningKey)
}

func TestAllReplacesNothing(t *testing.T) {
	from, to := paths(t)
	for _, dir := range []string{from, to} {
		require.NoError(t, os.Mkdir(dir, 0o700))
	}
	add(t, filepath.Join(from, "app"), nil, 2, 0)
	add(t, filepath.Join(from, "web"), nil, 2, 0)
	require.NoError(t, os.WriteFile(filepath.Join(from, "app.jsonl"), []byte("{}\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(to, "web.jsonl"), []byte("{}\n"), 0o600))
	_, err := Copy(t.Context(), from, to, &Options{All: true})
	require.ErrorContains(t, err, "another log is also copied to")
	require.ErrorContains(t, err, "mirror cannot update a plain file")
	requireSame(t, nil, filepath.Join(from, "app"), filepath.Join(to, "app"))
	require.NoDirExists(t, filepath.Join(to, "web"))
}

func TestErasuresOfDeadLetters(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 3, 0)
	consume(t, openGroup(t, nil, from, "g"), 3, 0, 1)
	copyGroups(t, from, to)
	source, copied := filepath.Join(from, "dead", "g", "0"), filepath.Join(to, "dead", "g", "0")
	eraseIn(t, source, partition.Options{}, blanked(0, 1))

	require.Contains(t, copyKeeping(t, from, to, Options{Erasures: true, NoGroups: true}), "jlq mirror --erasures "+human.ShellPath(from))
	require.Contains(t, linesOf(t, copied), `{"n":0}`)
	require.Empty(t, copyLogged(t, from, to, Options{Erasures: true, Groups: true}))
	require.Equal(t, linesOf(t, source), linesOf(t, copied))
	require.Contains(t, linesOf(t, copied), `{"n":1}`)

	// A mirror deletes no dead letter.
	require.NoError(t, os.RemoveAll(filepath.Join(from, "dead")))
	require.Contains(t, copyLogged(t, from, to, Options{Erasures: true, Groups: true}), "the copy keeps 2 dead letters")
	require.Contains(t, linesOf(t, copied), `{"n":1}`)
}

func TestErasuresSkipDeletedPartition(t *testing.T) {
	from, to := paths(t)
	createTopic(t, from, 2)
	add(t, topic.PartitionPath(from, 1), nil, 1, 0)
	mustCopy(t, from, to)
	_, err := topic.Delete(from, topic.Deletion{Partitions: []int{1}, Force: true}, nil)
	require.NoError(t, err)
	require.Contains(t, copyLogged(t, from, to, Options{Erasures: true}), "a partition that the source has deleted")
	require.DirExists(t, topic.PartitionPath(to, 1))
}

func TestFollowerKeepsUnconfirmedErasure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		add(t, "/from", &partition.Options{FS: mem}, 10, 0)
		_, err := Copy(t.Context(), "/from", "/to", &Options{fs: mem})
		require.NoError(t, err)
		require.NoError(t, erasure.NewList(blanked(2, 3)).Save(store.Resolve(mem, "/from"), 0))

		var logged strings.Builder
		ctx, cancel := context.WithTimeout(t.Context(), 3*poll)
		defer cancel()
		_, err = Copy(ctx, "/from", "/to", &Options{Follow: true, Erasures: true, fs: mem, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Contains(t, logged.String(), "that it has not carried out")
		got, err := load(mem, "/to")
		require.NoError(t, err)
		require.Equal(t, numbered(0, 10), got)
	})
}
