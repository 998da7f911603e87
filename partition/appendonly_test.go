package partition

import (
	"errors"
	"io/fs"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// TestAppendOnlyStopsBeforeAnyChange runs each step that cuts, rewrites or deletes records on an append-only file. The step
// must leave all files as they are, and work once the attribute is removed.
func TestAppendOnlyStopsBeforeAnyChange(t *testing.T) {
	sealed, active := segment.PairAt("p", 0).Records, segment.PairAt("p", 3).Records
	replace := func(name, old, with string) func(*testing.T, vfs.FS) {
		return func(t *testing.T, fsys vfs.FS) {
			saveInPlace(t, fsys, name, strings.Replace(fileText(t, fsys, name), old, with, 1))
		}
	}
	compress := func(undo bool) func(*Options) error {
		return func(o *Options) error {
			_, err := Compress(t.Context(), "p", o, CompressOptions{Undo: undo})
			return err
		}
	}
	compressed := func(t *testing.T, fsys vfs.FS) { require.NoError(t, compress(false)(&Options{FS: fsys})) }
	repair := func(from string) func(*Options) error {
		return func(o *Options) error {
			_, err := Repair(t.Context(), "p", o, RepairOptions{From: from, Execute: true})
			return err
		}
	}
	trim := func(before uint64) func(*Options) error {
		return func(o *Options) error {
			p, err := Open("p", o)
			if err != nil {
				return err
			}
			return errors.Join(p.Trim(before), p.Close())
		}
	}
	erase := func(o *Options) error {
		_, err := private.Of(o).Erase(t.Context(), "p", erasure.Entry{Records: []erasure.Range{{From: 1, To: 2}}})
		return err
	}
	interrupted := func(t *testing.T, fsys vfs.FS) {
		pending := erasure.NewList(erasure.Entry{Records: []erasure.Range{{From: 1, To: 2}}, Pending: true})
		require.NoError(t, pending.Save(store.Local(fsys, "p"), 0o600))
	}
	for name, c := range map[string]struct {
		file    string
		prepare func(*testing.T, vfs.FS)
		step    func(*Options) error
	}{
		"torn tail":        {active, replace(active, "5}\n", "5}\n{\"n"), trim(0)},
		"trim":             {sealed, nil, trim(3)},
		"trim everything":  {active, nil, trim(math.MaxUint64)},
		"trim compressed":  {sealed + ".zst", compressed, trim(3)},
		"compress":         {sealed, nil, compress(false)},
		"decompress":       {sealed + ".zst", compressed, compress(true)},
		"erase":            {sealed, nil, erase},
		"erase compressed": {sealed + ".zst", compressed, erase},
		"finish erasure":   {sealed, interrupted, erase},
		"repair":           {sealed, replace(sealed, `{"n":1}`, "garbage"), repair("")},
		"restore":          {sealed, replace(sealed, `{"n":1}`, "garbage"), repair("c")},
	} {
		t.Run(name, func(t *testing.T) {
			mem := newTwoSegments(t)
			if c.prepare != nil {
				c.prepare(t, mem)
			}
			require.NoError(t, mem.SetAppendOnly(c.file, true))
			before := taken(t, mem)
			err := c.step(&Options{FS: mem})
			require.ErrorIs(t, err, fs.ErrPermission)
			require.ErrorContains(t, err, "chattr -a "+human.ShellPath(c.file))
			after := taken(t, mem)
			delete(after, "partition.json.erasures.lock")
			require.Equal(t, before, after)

			require.NoError(t, mem.SetAppendOnly(c.file, false))
			require.NoError(t, c.step(&Options{FS: mem}))
			require.Empty(t, findings(t, mem, false))
		})
	}
}

// A protected segment must also keep the earlier ones from being converted. The error names the partition, because a
// command goes on with the other partitions of a topic.
func TestAppendOnlyLaterSegment(t *testing.T) {
	mem := newTwoSegments(t)
	o, later := &Options{FS: mem}, segment.PairAt("p", 3)
	p := mustOpen(t, "p", o)
	require.NoError(t, p.Roll())
	require.NoError(t, mem.SetAppendOnly(later.Records, true))
	require.ErrorContains(t, p.Trim(6), "nothing was dropped from p: ")
	require.NoError(t, p.Close())
	for i, file := range []string{later.Records, later.Compressed()} {
		how := CompressOptions{Undo: i == 1}
		require.NoError(t, mem.SetAppendOnly(file, true))
		before := taken(t, mem)
		_, err := Compress(t.Context(), "p", o, how)
		require.ErrorContains(t, err, "nothing was converted in p: ")
		require.Equal(t, before, taken(t, mem))

		require.NoError(t, mem.SetAppendOnly(file, false))
		report, err := Compress(t.Context(), "p", o, how)
		require.NoError(t, err)
		require.Equal(t, 2, report.Segments)
	}
}

// One command must be enough to allow a trim, and must not remove the protection of the records that stay.
func TestAppendOnlyNamesAllFiles(t *testing.T) {
	mem := newTwoSegments(t)
	p := mustOpen(t, "p", &Options{FS: mem})
	require.NoError(t, p.Roll())
	appendLines(t, p, 6, 9)
	var files []string
	for _, pair := range segmentsOf(t, mem) {
		require.NoError(t, mem.SetAppendOnly(pair.Records, true))
		files = append(files, human.ShellPath(pair.Records))
	}
	require.ErrorContains(t, p.Trim(6), "'chattr -a "+files[0]+" "+files[1]+"' as root")
	require.NoError(t, p.Close())
}

// Background compression does not check its segments first, so the conversion itself must refuse.
func TestAppendOnlyBackgroundCompression(t *testing.T) {
	mem, sealed := newTwoSegments(t), segment.PairAt("p", 0)
	require.NoError(t, mem.SetAppendOnly(sealed.Records, true))
	require.NoError(t, mustOpen(t, "p", &Options{FS: mem, Compress: true}).Close())
	_, err := mem.Lstat(sealed.Compressed())
	require.ErrorIs(t, err, fs.ErrNotExist)
}

// A repair of the derived files only syncs the records, which the attribute allows.
func TestAppendOnlyAllowsNewIndex(t *testing.T) {
	for _, from := range []string{"", "c"} {
		mem := newTwoSegments(t)
		for _, pair := range segmentsOf(t, mem) {
			require.NoError(t, errors.Join(mem.SetAppendOnly(pair.Records, true), mem.Remove(pair.Index)))
		}
		_, err := Repair(t.Context(), "p", &Options{FS: mem}, RepairOptions{From: from, Execute: true})
		require.NoError(t, err)
		require.Empty(t, findings(t, mem, false))
	}
}

// newTwoSegments returns a file system with the log "p", which has two segments of three records, and with its copy "c".
func newTwoSegments(t *testing.T) *vfstest.Mem {
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem})
	appendLines(t, p, 0, 3)
	require.NoError(t, p.Roll())
	appendLines(t, p, 3, 6)
	require.NoError(t, errors.Join(p.Close(), mem.Mkdir("c", 0o700)))
	for name, content := range taken(t, mem) {
		require.NoError(t, vfs.ReplaceFile(mem, "c/"+name, []byte(content), 0o600))
	}
	return mem
}
