package mirror

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

func rememberedBy(t *testing.T, fsys vfs.FS, path string) []erasure.Entry {
	t.Helper()
	list, err := erasure.LoadUnapplied(store.Resolve(fsys, path))
	require.NoError(t, err)
	return list.Entries()
}

func linesOf(t *testing.T, path string) string {
	t.Helper()
	c, err := load(nil, path)
	require.NoError(t, err)
	return c.Lines
}

func TestRemembered(t *testing.T) {
	for name, opts := range map[string]partition.Options{"unsigned": {}, "audit": {SigningKey: newKey(t)}} {
		t.Run(name, func(t *testing.T) {
			_, url := archivetest.New(t)
			testRemembered(t, url+"/log", opts)
			testRemembered(t, filepath.Join(t.TempDir(), "backup"), opts)
		})
	}
}

func testRemembered(t *testing.T, backup string, opts partition.Options) {
	from, second := paths(t)
	add(t, from, &opts, 10, 0)
	original := linesOf(t, from)
	mustCopy(t, from, backup)
	mustCopy(t, backup, second)
	want := []erasure.Entry{blanked(3, 4), masked(9)}
	if opts.SigningKey != nil {
		want[1] = blanked(9, 10)
	}
	eraseIn(t, from, opts, want...)
	copyKeeping(t, from, backup, Options{})
	require.Equal(t, want, rememberedBy(t, nil, backup))
	requireVerdict(t, from, backup, Behind, "3: erased only in the source", "9: erased only in the source")

	// A mirror of the mirror learns of the erasures.
	const named = "holds what was erased at offsets 3, 9"
	if opts.SigningKey == nil {
		requireVerdict(t, backup, second, Behind, "3: only the source remembers", "9: only the source remembers")
	}
	require.Contains(t, copyKeeping(t, backup, second, Options{}), named)
	requireVerdict(t, backup, second, Identical)

	// A restore from either applies them, wherever it goes.
	_, bucket := archivetest.New(t)
	for i, source := range []string{backup, second} {
		_, restored := paths(t)
		for _, to := range []string{restored, fmt.Sprint(bucket, "/", i)} {
			testRestore(t, from, source, to, want)
		}
		if opts.SigningKey != nil {
			requireSigned(t, from, restored, opts.SigningKey)
		}
	}
	if strings.HasPrefix(backup, "nats:") {
		testRestore(t, from, second, backup+"-restored", want)
	}

	// A restore can also undo them, and then each copy forgets them.
	require.NoError(t, os.RemoveAll(from))
	require.Contains(t, copyLogged(t, backup, from, Options{NoErasures: true}), named)
	require.NoError(t, os.Remove(filepath.Join(from, filename.Unapplied)))
	require.Contains(t, copyLogged(t, from, backup, Options{}), "forgets")
	require.Contains(t, copyLogged(t, backup, second, Options{Erasures: true}), "forgets")
	for _, path := range []string{from, backup, second} {
		require.Equal(t, original, linesOf(t, path))
		require.Empty(t, rememberedBy(t, nil, path))
	}
}

// testRestore restores the log original from backup, which remembers the erasures want. It interrupts the first attempt.
func testRestore(t *testing.T, original, backup, to string, want []erasure.Entry) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := Copy(ctx, backup, to, &Options{batch: 4, Progress: func(Result) { cancel() }})
	require.ErrorIs(t, err, context.Canceled)
	for range 2 {
		require.Empty(t, copyLogged(t, backup, to, Options{batch: 4}))
	}
	requireSame(t, nil, original, to)
	require.Equal(t, want, erasuresOf(t, nil, to))
	require.Empty(t, rememberedBy(t, nil, to))
	checkWith(t, backup, to, nil, Identical)
}

// No state of an interrupted restore has the erased bytes.
func TestRestoreCrash(t *testing.T) {
	base := vfstest.NewMem()
	opts := partition.Options{FS: base}
	add(t, "/log", &opts, 10, 0)
	copyLogged(t, "/log", "/from", Options{fs: base})
	eraseIn(t, "/log", opts, blanked(2, 3), masked(5))
	copyKeeping(t, "/log", "/from", Options{fs: base})
	eachCrash(t, base, Options{batch: 3}, func(mem *vfstest.Mem) {
		got, _ := load(mem, "/to") // It may need recovery.
		require.NotRegexp(t, `"n":[25]`, got.Lines)
		copyLogged(t, "/from", "/to", Options{fs: mem})
		requireSame(t, mem, "/log", "/to")
	})
}

// Whoever can write to the backup of an audit log must not be able to blank records in the restored log.
func TestUnsignedRememberedErasure(t *testing.T) {
	backup, restored := paths(t)
	key := newKey(t)
	add(t, backup, &partition.Options{SigningKey: key}, 5, 0)
	data, err := erasure.NewList(blanked(1, 2), masked(3)).Encode()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(backup, filename.Unapplied), data, 0o600))
	copyKeeping(t, backup, restored, Options{})
	requireSame(t, nil, backup, restored)
	requireSigned(t, backup, restored, key)
}

// TestRememberedGolden also shows that neither a repair nor a writer applies the remembered erasures.
func TestRememberedGolden(t *testing.T) {
	backup, restored := paths(t)
	require.NoError(t, os.CopyFS(backup, os.DirFS("testdata/unapplied-v1")))
	_, err := partition.Repair(t.Context(), backup, nil, partition.RepairOptions{Execute: true})
	require.NoError(t, err)
	add(t, backup, nil, 1, 0)
	require.Equal(t, `{"n":0}`+"\n"+`{"n":1}`+"\n"+`{"pw":"hunter2"}`+"\n"+`{"n":3}`+"\n", linesOf(t, backup))
	copyLogged(t, backup, restored, Options{})
	require.Equal(t, `{"n":0}`+"\n       \n"+`{"pw":"*******"}`+"\n"+`{"n":3}`+"\n", linesOf(t, restored))

	require.NoError(t, os.Truncate(filepath.Join(backup, filename.Unapplied), 30))
	_, err = Copy(t.Context(), backup, restored, nil)
	require.ErrorContains(t, err, "remove it to continue")
}

func TestRememberedReachLetters(t *testing.T) {
	for _, part := range []string{"", "0"} {
		from, backup := paths(t)
		if part != "" {
			createTopic(t, from, 1)
		}
		add(t, filepath.Join(from, part), nil, 4, 0)
		consume(t, openGroup(t, nil, from, "g"), 4, 0, 1, 2)
		copyGroups(t, from, backup)
		eraseIn(t, filepath.Join(from, part), partition.Options{}, blanked(1, 2), masked(2))
		copyKeeping(t, from, backup, Options{NoGroups: true})
		for _, opts := range []Options{{}, {Erasures: true}} {
			_, restored := paths(t)
			for range 2 {
				copyLogged(t, backup, restored, opts)
				letters := linesOf(t, filepath.Join(restored, "dead", "g", "0"))
				require.NotRegexp(t, `"n":[12]`, letters)
				require.Contains(t, letters, `{"n":0}`)
				require.Contains(t, letters, `{"*":2}`)
			}
		}
	}
}

func TestRememberedOutlivesList(t *testing.T) {
	from, to := paths(t)
	opts := &partition.Options{SegmentRecords: 10}
	add(t, from, opts, 30, 0)
	mustCopy(t, from, to)
	eraseIn(t, from, partition.Options{}, blanked(3, 4))
	copyKeeping(t, from, to, Options{})
	add(t, from, opts, 1, 10)
	require.NoError(t, os.Remove(filepath.Join(from, filename.Erasures)))
	require.Contains(t, copyKeeping(t, from, to, Options{}), "still holds")
	require.Empty(t, copyLogged(t, from, to, Options{Erasures: true}))
	require.NotContains(t, linesOf(t, to), `{"n":3}`)
}

func TestRememberedBeforeDamage(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 10, 0)
	mustCopy(t, from, to)
	eraseIn(t, from, partition.Options{}, blanked(3, 4))
	add(t, from, nil, 1, 0)
	require.NoError(t, os.WriteFile(segment.PairAt(from, 10).Records, []byte(`{"n":77}`+"\n"), 0o600))
	var logged bytes.Buffer
	_, err := Copy(t.Context(), from, to, &Options{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	require.True(t, isDamage(err), err)
	require.Contains(t, logged.String(), "erased at offset 3")
	require.Len(t, rememberedBy(t, nil, to), 1)
}

func TestRememberedCrash(t *testing.T) {
	base := vfstest.NewMem()
	opts := partition.Options{FS: base}
	add(t, "/from", &opts, 10, 0)
	want := []erasure.Entry{blanked(2, 3), masked(5)}
	for _, e := range want {
		copyLogged(t, "/from", "/to", Options{fs: base, NoErasures: true})
		eraseIn(t, "/from", opts, e)
	}
	for _, apply := range []bool{false, true} {
		eachCrash(t, base, Options{Erasures: apply, NoErasures: !apply}, func(mem *vfstest.Mem) {
			known := func() []erasure.Entry { return append(erasuresOf(t, mem, "/to"), rememberedBy(t, mem, "/to")...) }
			require.True(t, erasure.NewList(known()...).Erased(2))
			copyLogged(t, "/from", "/to", Options{fs: mem, Erasures: apply, NoErasures: !apply})
			mem = mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesLost})
			require.True(t, sameBytes(erasure.NewList(want...), erasure.NewList(known()...)))
		})
	}
}
