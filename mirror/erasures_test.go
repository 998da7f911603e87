package mirror

import (
	"bytes"
	"cmp"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// copyLogged returns the warnings of a copy that must succeed.
func copyLogged(t *testing.T, from, to string, opts Options) string {
	t.Helper()
	logged, err := tryCopy(t, from, to, opts)
	require.NoError(t, err)
	return logged
}

// tryCopy returns the warnings and the error of a copy.
func tryCopy(t *testing.T, from, to string, opts Options) (string, error) {
	var logged bytes.Buffer
	opts.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
	opts.fs = cmp.Or(opts.fs, nosync.BelowCI())
	_, err := Copy(t.Context(), from, to, &opts)
	return strings.ReplaceAll(logged.String(), `\\`, `\`), err // The logger escapes the separators of Windows.
}

// copyKeeping returns the warnings of a copy that must succeed, except that the destination keeps erased records.
func copyKeeping(t *testing.T, from, to string, opts Options) string {
	t.Helper()
	logged, err := tryCopy(t, from, to, opts)
	require.ErrorIs(t, err, ErrErasedKept)
	return logged
}

// blanked describes the erasure of the records [from, to).
func blanked(from, to uint64) erasure.Entry {
	return erasure.Entry{Time: time.Unix(1e9+int64(from), 0).UTC(), Reason: "leak", Records: []erasure.Range{{From: from, To: to}}}
}

// masked describes the masking of the name in a record that add has stored.
func masked(offset uint64) erasure.Entry {
	return erasure.Entry{Time: time.Unix(1e9+int64(offset), 0).UTC(), Masks: []erasure.Mask{{Offset: offset, Start: 2, End: 3}}}
}

func eraseIn(t *testing.T, path string, opts partition.Options, entries ...erasure.Entry) {
	t.Helper()
	_, err := private.Of(unsynced(&opts)).Erase(t.Context(), path, entries...)
	require.NoError(t, err)
}

func erasuresOf(t *testing.T, fsys vfs.FS, path string) []erasure.Entry {
	t.Helper()
	list, err := erasure.Load(store.Resolve(fsys, path))
	require.NoError(t, err)
	return list.Entries()
}

func TestErasedBeforeCopy(t *testing.T) {
	_, url := archivetest.New(t)
	testErasedBeforeCopy(t, url+"/log")
}

func testErasedBeforeCopy(t *testing.T, remote string) {
	from, to := paths(t)
	add(t, from, nil, 30, 0)
	want := []erasure.Entry{blanked(8, 23), masked(29)}
	eraseIn(t, from, partition.Options{}, want...)
	for _, route := range [][2]string{{from, to}, {from, remote}, {remote, to + "-restored"}} {
		for range 2 {
			require.Empty(t, copyLogged(t, route[0], route[1], Options{batch: 10}))
		}
		requireSame(t, nil, from, route[1])
		require.Equal(t, want, erasuresOf(t, nil, route[1]))
		log, err := reader.Open(route[1], nil)
		require.NoError(t, err)
		_, err = log.Get(8)
		require.ErrorIs(t, err, partition.ErrErased)
		require.NoError(t, log.Close())
	}
	eraseIn(t, from, partition.Options{}, blanked(0, 1))
	require.Contains(t, copyKeeping(t, from, remote, Options{}), "erased at offset 0; nothing can be erased there")
}

func TestErasedAfterCopy(t *testing.T) {
	from, to := paths(t)
	_, url := archivetest.New(t)
	opts := &partition.Options{SegmentRecords: 10}
	add(t, from, opts, 30, 0)
	mustCopy(t, from, to)
	mustCopy(t, from, url+"/log")
	before, err := load(nil, to)
	require.NoError(t, err)
	want := []erasure.Entry{blanked(3, 5), blanked(17, 18), masked(29)}
	eraseIn(t, from, partition.Options{}, want...)
	add(t, from, opts, 5, 10)

	const held = "still holds what the source has erased at offsets 3 to 4, 17, 29; "
	for range 2 {
		require.Contains(t, copyKeeping(t, from, to, Options{}), held+"to erase that too, run: jlq mirror --erasures "+human.ShellPath(from)+" "+human.ShellPath(to))
		require.Contains(t, copyKeeping(t, from, url+"/log", Options{}), held+"nothing can be erased there")
	}
	for _, dest := range []string{to, url + "/log"} {
		requireVerdict(t, from, dest, Behind, trimmedSource, "3 to 4: erased only in the source", "17: erased", "29: erased")
	}
	after, err := load(nil, to)
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(after.Lines, before.Lines))

	_, err = Copy(t.Context(), from, url+"/log", &Options{Erasures: true})
	require.ErrorContains(t, err, "mirror to a new destination")
	for _, erased := range []uint64{4, 0} {
		r, err := Copy(t.Context(), from, to, &Options{Erasures: true})
		require.NoError(t, err)
		require.Equal(t, Result{Erased: erased, Group: r.Group}, r)
	}
	require.Equal(t, want, erasuresOf(t, nil, to))
	require.Empty(t, copyLogged(t, from, to, Options{}))
	after, err = load(nil, to)
	require.NoError(t, err)
	require.NotRegexp(t, `"n":(3|4|17|29)}`, after.Lines)
}

func TestErasedOnlyInCopy(t *testing.T) {
	for _, e := range []erasure.Entry{blanked(8, 10), masked(9)} {
		from, to := paths(t)
		add(t, from, nil, 10, 0)
		mustCopy(t, from, to)
		eraseIn(t, to, partition.Options{}, e)
		add(t, from, nil, 5, 0)
		require.Contains(t, copyLogged(t, from, to, Options{Erasures: true}), "the source still holds")
		requireVerdict(t, from, to, Identical, "erased only in the copy")
		got, err := load(nil, to)
		require.NoError(t, err)
		require.EqualValues(t, 15, got.Next)
		require.NotContains(t, got.Lines, `"n":9}`)
	}
}

func TestErasureNotCarriedOut(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 10, 0)
	mustCopy(t, from, to)
	require.NoError(t, erasure.NewList(blanked(2, 3), masked(5)).Save(store.Resolve(nil, from), 0))
	_, err := Copy(t.Context(), from, to, &Options{Erasures: true})
	require.ErrorContains(t, err, "lists an erasure at offsets 2, 5")
	require.Empty(t, rememberedBy(t, nil, to))
	requireSame(t, nil, from, to)
	copyKeeping(t, from, to+"-new", Options{})
	require.Empty(t, erasuresOf(t, nil, to+"-new"))
}

func TestErasedPastEndOfCopy(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 5, 0)
	mustCopy(t, from, to)
	add(t, from, nil, 5, 0)
	require.NoError(t, erasure.NewList(blanked(7, 8)).Save(store.Resolve(nil, to), 0))
	_, err := Copy(t.Context(), from, to, nil)
	requireDiverged(t, err, "it lists an erasure at offset 7")
}

func TestErasedWhileFollowing(t *testing.T) {
	for _, apply := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			opts := partition.Options{FS: mem}
			add(t, "/from", &opts, 10, 0)
			var logged bytes.Buffer
			wait := follow(t, "/from", "/to", Options{fs: mem, Erasures: apply, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
			synctest.Wait()
			eraseIn(t, "/from", opts, masked(9))
			for range 3 {
				add(t, "/from", &opts, 1, 0)
				time.Sleep(3 * poll)
				synctest.Wait()
			}
			r, _ := wait(true)
			require.EqualValues(t, 13, r.Records)
			if apply {
				requireSame(t, mem, "/from", "/to")
			} else {
				require.Equal(t, 1, strings.Count(logged.String(), "still holds"), logged.String())
				require.Equal(t, []erasure.Entry{masked(9)}, rememberedBy(t, mem, "/to"))
			}
		})
	}
}

func TestErasedAuditLog(t *testing.T) {
	from, to := paths(t)
	key := newKey(t)
	opts := partition.Options{SigningKey: key}
	add(t, from, &opts, 10, 0)
	mustCopy(t, from, to)
	add(t, from, &opts, 5, 0)
	eraseIn(t, from, opts, blanked(9, 12))
	require.Contains(t, copyKeeping(t, from, to, Options{}), "erased at offset 9;")
	requireSigned(t, from, to, key)
	require.Empty(t, copyLogged(t, from, to, Options{Erasures: true}))
	requireSame(t, nil, from, to)
	requireSigned(t, from, to, key)
}

func TestErasuresReachQuarantine(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 10, 0)
	mustCopy(t, from, to)
	saved := filepath.Join(to, "00000000000000000000.torn-500")
	require.NoError(t, os.WriteFile(saved, []byte(`{"n":3}`+"\n"+`{"n":4}`+"\n"+`{"n":5}`), 0o600))
	eraseIn(t, from, partition.Options{}, blanked(3, 4), masked(5))
	copyLogged(t, from, to, Options{Erasures: true})
	data, err := os.ReadFile(saved)
	require.NoError(t, err)
	require.Equal(t, `{"n":4}`, string(bytes.TrimSpace(data)))
}

func TestErasuresCrash(t *testing.T) {
	base := vfstest.NewMem()
	opts := partition.Options{FS: base}
	add(t, "/from", &opts, 10, 0)
	_, err := Copy(t.Context(), "/from", "/to", &Options{fs: base})
	require.NoError(t, err)
	add(t, "/from", &opts, 10, 0)
	eraseIn(t, "/from", opts, blanked(8, 12))
	eachCrash(t, base, Options{Erasures: true}, func(mem *vfstest.Mem) {
		got, _ := load(mem, "/to") // it may need recovery
		list := erasure.NewList(erasuresOf(t, mem, "/to")...)
		for offset, line := range strings.Split(got.Lines, "\n") {
			require.True(t, !erasure.IsBlank([]byte(line)) || list.Erased(uint64(offset)), "the blank line %d is not listed", offset)
		}
		_, err := Copy(t.Context(), "/from", "/to", &Options{fs: mem, Erasures: true})
		require.NoError(t, err)
		requireSame(t, mem, "/from", "/to")
		require.Nil(t, erasure.NewList(erasuresOf(t, mem, "/to")...).Pending())
	})
}

func TestErasedBeforeAuditInit(t *testing.T) {
	from, to := paths(t)
	key := newKey(t)
	add(t, from, nil, 10, 0)
	mustCopy(t, from, to)
	eraseIn(t, from, partition.Options{}, blanked(3, 4), masked(9))
	require.NoError(t, audit.Init(t.Context(), from, &partition.Options{SigningKey: key}))
	_, err := Copy(t.Context(), from, to, nil)
	requireDiverged(t, err, "to erase that too, run: jlq mirror --erasures")
	require.Empty(t, copyLogged(t, from, to, Options{Erasures: true}))
	requireSame(t, nil, from, to)
	requireSigned(t, from, to, key)
}

func TestErasuresOfAnotherLog(t *testing.T) {
	for erased, want := range map[uint64]string{10: "no records show", 1: "nothing was erased"} {
		from, other := paths(t)
		add(t, from, nil, 10, 0)
		add(t, other, nil, 10, 0)
		eraseIn(t, from, partition.Options{}, blanked(0, erased))
		_, err := Copy(t.Context(), from, other, &Options{Erasures: true})
		requireDiverged(t, err, want)
		require.NotContains(t, linesOf(t, other), " ")
	}
}

func TestErasuresOfEditedRecord(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, overlap+10, 0)
	mustCopy(t, from, to)
	edited := strings.Replace(linesOf(t, from), `{"n":3}`, `{"x":4}`, 1)
	require.NoError(t, os.WriteFile(segment.PairAt(from, 0).Records, []byte(edited), 0o600))
	_, err := partition.Repair(t.Context(), from, nil, partition.RepairOptions{Execute: true, AcceptEdits: true})
	require.NoError(t, err)
	eraseIn(t, from, partition.Options{}, masked(3), masked(4))
	_, err = Copy(t.Context(), from, to, &Options{Erasures: true})
	requireDiverged(t, err, "at offset 3 is not what the source has erased")
	require.Contains(t, linesOf(t, to), `{"n":3}`+"\n"+`{"*":4}`)
	require.Empty(t, rememberedBy(t, nil, to))
}

func TestErasuresOfMovedRecord(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, overlap+10, 0)
	mustCopy(t, from, to)
	swapped := strings.NewReplacer(":0}", ":1}", ":1}", ":0}").Replace(linesOf(t, from))
	require.NoError(t, os.WriteFile(segment.PairAt(from, 0).Records, []byte(swapped), 0o600))
	_, err := partition.Repair(t.Context(), from, nil, partition.RepairOptions{Execute: true, AcceptEdits: true})
	require.NoError(t, err)
	eraseIn(t, from, partition.Options{}, blanked(0, 1), blanked(2, 3))
	for range 2 {
		require.Contains(t, copyKeeping(t, from, to, Options{}), "erased at offsets 0, 2")
		require.Equal(t, []erasure.Entry{blanked(2, 3)}, rememberedBy(t, nil, to))
	}
	_, err = Copy(t.Context(), from, to, &Options{Erasures: true})
	requireDiverged(t, err, "at offset 0 is not what the source has erased")
	require.Contains(t, linesOf(t, to), `{"n":0}`+"\n"+`{"n":1}`+"\n       \n")
}

func TestErasuresNameLaterCopies(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 10, 0)
	old := linesOf(t, from)
	eraseIn(t, from, partition.Options{}, blanked(0, 1))
	mustCopy(t, from, to)
	edit(t, to, nil, func(p *partition.Partition) { require.NoError(t, p.Roll()) })
	for name, want := range map[string]string{".torn-0": ".torn-0", ".jsonl~": ".jsonl~", ".jsonl": "again holds what it had erased at offset 0"} {
		require.NoError(t, os.WriteFile(filepath.Join(to, "00000000000000000000"+name), []byte(old), 0o600))
		require.Contains(t, copyLogged(t, from, to, Options{Erasures: true}), want)
	}
}
