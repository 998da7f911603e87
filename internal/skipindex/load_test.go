package skipindex

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

func check(t testing.TB, path string) Status {
	status, err := Check(t.Context(), openLog(t, path))
	require.NoError(t, err)
	return status
}

func TestStale(t *testing.T) {
	edited := bytes.Replace(lines(0, 30), []byte("r0003"), []byte("x0003"), 1)
	for name, c := range map[string]struct {
		data   []byte
		rename bool
		want   error // nil if only Check notices
	}{
		"truncated":                 {lines(0, 20), false, errShorter},
		"truncated and refilled":    {lines(100, 140), false, errModified},
		"tail lost and rewritten":   {append(lines(0, 25), lines(100, 110)...), false, errModified},
		"line inserted":             {append(lines(99, 100), lines(0, 30)...), false, errModified},
		"edited":                    {edited, false, errModified},
		"saved by an editor":        {edited, true, errModified},
		"saved and then appended":   {append(bytes.Clone(edited), lines(30, 31)...), true, errReplaced},
		"patched and then appended": {append(bytes.Clone(edited), lines(30, 31)...), false, nil},
	} {
		t.Run(name, func(t *testing.T) {
			path := indexedFile(t, 30)
			if c.rename {
				require.NoError(t, os.WriteFile(path+".new", c.data, 0o644))
				require.NoError(t, vfs.OS.Rename(path+".new", path))
			} else {
				require.NoError(t, os.WriteFile(path, c.data, 0o644))
			}
			require.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(time.Hour))) // the clock of files is coarse
			if x := lookUp(t, path, "x0003"); c.want != nil {
				require.Equal(t, &Index{Uncovered: int64(len(c.data)), Ignored: []*Problem{{path + filename.SearchExt, c.want}}}, x)
			}
			require.Len(t, check(t, path).Wrong, 1)
			require.NotEmpty(t, update(t, path, Options{Verify: c.want == nil}).Rebuilt)
			status := check(t, path)
			require.Equal(t, Status{Report: status.Report}, status)
		})
	}
}

func TestDamageNeverHidesAWord(t *testing.T) {
	path := indexedFile(t, 20)
	sound, err := os.ReadFile(path + filename.SearchExt)
	require.NoError(t, err)
	for i := len(segment.SearchMagic); i < len(sound); i += 7 {
		flipped := bytes.Clone(sound)
		flipped[i] ^= 0xff
		for _, damaged := range [][]byte{flipped, sound[:i]} {
			require.NoError(t, os.WriteFile(path+filename.SearchExt, damaged, 0o644))
			x := lookUp(t, path, "r0013")
			require.Empty(t, x.Blocks, "byte %d", i)
			require.ErrorIs(t, x.Ignored[0], errDamaged)
		}
	}
	require.Equal(t, errDamaged.Error(), update(t, path, Options{}).Rebuilt)
}

var updateGolden = flag.Bool("update", false, "write the golden sidecars that are missing")

// TestGolden fails if the same records give another sidecar. Such a change needs a new
// version, because old sidecars would hide records.
func TestGolden(t *testing.T) {
	const golden = "../../testdata/search-v2-zones/app.jsonl"
	records, err := os.ReadFile(golden)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, records, 0o644))
	update(t, path, Options{})
	requireGolden(t, golden+filename.SearchExt, path+filename.SearchExt)
}

// requireGolden compares the sidecar at path with a golden one.
func requireGolden(t *testing.T, golden, path string) {
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	clear(got[12:16]) // the version of Unicode
	clear(got[32:48]) // the time and inode of the copy
	seal(got[:headerBytes], 0)
	if _, err := os.Stat(golden); err != nil && *updateGolden {
		require.NoError(t, os.WriteFile(golden, got, 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// copyGolden copies the records and the sidecar of a directory in testdata, and returns the path of the records.
func copyGolden(t *testing.T, dir string) string {
	golden := filepath.Join("../../testdata", dir, "app.jsonl")
	records, err := os.ReadFile(golden)
	require.NoError(t, err)
	old, err := os.ReadFile(golden + filename.SearchExt)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, records, 0o644))
	update(t, path, Options{})
	current, err := os.ReadFile(path + filename.SearchExt)
	require.NoError(t, err)
	copy(old[12:16], current[12:16]) // the parts that TestGolden clears
	copy(old[32:48], current[32:48])
	seal(old[:headerBytes], 0)
	require.NoError(t, os.WriteFile(path+filename.SearchExt, old, 0o644))
	return path
}

// The golden sidecar is that of release 0.11.0. It lacks the word Müller, which a record has escaped twice.
func TestSidecarWithoutForms(t *testing.T) {
	path := copyGolden(t, "search-v2-nested")
	lacks := func(need *words.Need) bool {
		x, err := Load(t.Context(), openLog(t, path), Lookup{Within: reader.Span{To: noNext}, Need: need})
		require.NoError(t, err)
		require.NotEmpty(t, x.Blocks)
		return len(candidates(x)) == 0
	}
	name, absent := words.Template("Müller"), words.Template("absentword")
	require.True(t, lacks(name))
	require.False(t, lacks(words.InAnyForm(name)))
	require.False(t, lacks(words.Any(absent, words.InAnyForm(name))))
	require.True(t, lacks(words.All(absent, words.InAnyForm(name))))
	require.Empty(t, check(t, path).Wrong)

	require.Contains(t, update(t, path, Options{}).Rebuilt, "escaped twice")
	require.False(t, lacks(name))
	require.True(t, lacks(words.InAnyForm(absent)))
	require.Empty(t, update(t, path, Options{}).Rebuilt)
}

// The golden sidecar does not say whether its timestamps have a zone, so its bounds must cover both readings.
func TestSidecarWithoutZoneFlags(t *testing.T) {
	log := openLog(t, copyGolden(t, "search-v2-forms"))
	first := func(zone *time.Location) Block {
		x, err := Load(t.Context(), log, Lookup{Within: reader.Span{To: noNext}, Times: reader.TimeRange{Format: jsonl.WithZone(jsonl.TimeField{}, zone).Format}})
		require.NoError(t, err)
		require.False(t, x.OtherTimeField)
		return x.Blocks[0]
	}
	want := first(time.UTC)
	require.Equal(t, Timed, want.Flags&(Timed|zoneFlags))
	want.Min, want.Margin = want.Min.Add(-time.Hour), time.Hour
	require.Equal(t, want, first(time.FixedZone("", 3600)))
}

func TestOldTimes(t *testing.T) {
	path := copyGolden(t, "search-v1")
	x := lookUp(t, path, "absentword")
	require.True(t, x.Blocks[0].Lacks && x.OldTimes && x.OtherTimeField)
	status := check(t, path)
	require.Equal(t, Status{Report: status.Report, OldTimes: true}, status)
	require.Contains(t, update(t, path, Options{WholeBlocks: true}).Rebuilt, "earlier release")
	update(t, path, Options{})
	x = lookUp(t, path, "absentword")
	require.True(t, x.Blocks[0].Lacks && !x.OldTimes && !x.OtherTimeField)
}

func FuzzSidecar(f *testing.F) {
	data, err := os.ReadFile(indexedFile(f, 25) + filename.SearchExt)
	require.NoError(f, err)
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) >= headerBytes+entryBytes { // lets mutations get past the checksums
			seal(data[:headerBytes], 0)
			seal(data[headerBytes:][:entryBytes], 0)
		}
		file := bytes.NewReader(data)
		head, err := readHeader(file)
		if err != nil {
			return
		}
		blocks, _ := readBlocks(file, head, 0)
		for i := range blocks {
			p := prober{file: file}
			lacks, err := p.lacks(&blocks[i], words.Template("a b c d e f g h"))
			require.False(t, lacks && err != nil)
			require.Less(t, blocks[i].From, blocks[i].To)
		}
	})
}

// Two runs of sed -i often give a file its first inode number again.
func TestStaleAfterInodeIsReused(t *testing.T) {
	path := indexedFile(t, 30)
	first, err := vfs.OS.Stat(path)
	require.NoError(t, err)
	born := vfs.BirthTime(vfs.OS, path, first.Ino)
	if born == 0 {
		t.Skip("the file system has no creation times")
	}
	second := first
	for vfs.BirthTime(vfs.OS, path, second.Ino) == born { // the clock of files is coarse
		require.NoError(t, os.WriteFile(path+".new", bytes.Replace(lines(0, 31), []byte("r0003"), []byte("x0003"), 1), 0o644))
		require.NoError(t, vfs.OS.Rename(path+".new", path))
		second, err = vfs.OS.Stat(path)
		require.NoError(t, err)
	}

	// A test cannot choose an inode number, so it changes the one in the header.
	sidecar, err := os.ReadFile(path + filename.SearchExt)
	require.NoError(t, err)
	head, err := readHeader(bytes.NewReader(sidecar))
	require.NoError(t, err)
	head.stamp.identity ^= first.Ino ^ second.Ino
	copy(sidecar, head.encode())
	require.NoError(t, os.WriteFile(path+filename.SearchExt, sidecar, 0o644))
	require.Equal(t, []*Problem{{path + filename.SearchExt, errReplaced}}, lookUp(t, path, "x0003").Ignored)
}
