package skipindex

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// timedLines returns lines of which ten fill a block.
func timedLines(from, to int) (data []byte) {
	for i := from; i < to; i++ {
		data = fmt.Appendf(data, `{"ts":%d      }`+"\n", 1767225600+i)
	}
	return data
}

// appendRecords appends lines to the only segment of the partition dir, and creates that if necessary.
func appendRecords(t *testing.T, fsys vfs.FS, dir string, lines []byte) segment.Pair {
	pair := segment.PairAt(dir, 0)
	if _, err := fsys.Stat(dir); err != nil {
		require.NoError(t, errors.Join(fsys.Mkdir(dir, 0o700), fsys.SyncDir(filepath.Dir(dir))))
	}
	write := func(path string, data func(size int64) []byte) (size int64) {
		f, err := fsys.Open(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
		require.NoError(t, err)
		info, err := f.Stat()
		require.NoError(t, err)
		_, err = f.Write(data(info.Size))
		require.NoError(t, errors.Join(err, f.Sync(), f.Close(), fsys.SyncDir(dir)))
		return info.Size
	}
	end := write(pair.Records, func(int64) []byte { return lines })
	write(pair.Index, func(size int64) (entries []byte) {
		if size == 0 {
			entries = make([]byte, index.EntrySize)
		}
		for line := range bytes.Lines(lines) {
			end += int64(len(line))
			entries = be.AppendUint64(entries, uint64(end))
		}
		return entries
	})
	return pair
}

func updateTimes(t *testing.T, dir string, opts TimesOptions) {
	opts.BlockBytes = testBlockBytes
	require.NoError(t, UpdateTimes(t.Context(), openLog(t, dir), opts))
}

// kinds returns a letter for each block: w if it has words, and t if it has only times.
func kinds(x *Index) (letters string) {
	for _, b := range x.Blocks {
		letters += map[bool]string{false: "w", true: "t"}[b.TimesOnly()]
	}
	return letters
}

func TestTimesAndWords(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p")
	pair := appendRecords(t, vfs.OS, dir, timedLines(0, 155))
	updateTimes(t, dir, TimesOptions{})
	require.NoFileExists(t, pair.Search(), "a small partition needs no times")

	appendRecords(t, vfs.OS, dir, timedLines(155, 165))
	updateTimes(t, dir, TimesOptions{Budget: 15 * testBlockBytes})
	require.Len(t, lookUp(t, dir, "absent").Blocks, 15)
	updateTimes(t, dir, TimesOptions{Budget: 15 * testBlockBytes})
	x := lookUp(t, dir, "absent")
	require.Equal(t, strings.Repeat("t", 16), kinds(x))
	require.Len(t, candidates(x), 16)
	require.Equal(t, time.Unix(1767225600+159, 0).UTC(), x.Blocks[15].Max)
	require.False(t, x.Words)
	require.Zero(t, RequestedBytes(vfs.OS, openLog(t, dir)))
	require.Equal(t, Status{Behind: 165 * 24}, check(t, dir))

	report := update(t, dir, Options{})
	require.True(t, report.Added == 165 && report.Rebuilt == "", "%+v", report)

	// Times follow the words, and a later update replaces only those times.
	appendRecords(t, vfs.OS, dir, timedLines(165, 195))
	updateTimes(t, dir, TimesOptions{Budget: 2 * testBlockBytes})
	require.Equal(t, strings.Repeat("w", 17)+"tt", kinds(lookUp(t, dir, "absent")))
	updateTimes(t, dir, TimesOptions{})
	require.Equal(t, strings.Repeat("w", 17)+"ttt", kinds(lookUp(t, dir, "absent")))
	require.EqualValues(t, 30*24, check(t, dir).Behind)
	report = update(t, dir, Options{})
	require.True(t, report.Added == 30 && report.Rebuilt == "", "%+v", report)
	require.Equal(t, []uint64{10}, candidates(lookUp(t, dir, "1767225611")))
	require.Equal(t, []uint64{185}, candidates(lookUp(t, dir, "1767225790")))
	require.Equal(t, Status{Report: Report{Blocks: 20, Records: 195, Bytes: report.Bytes, Covered: 195 * 24}}, check(t, dir))

	// Stale words are the user's to rebuild.
	require.NoError(t, os.Chtimes(pair.Records, time.Time{}, time.Now().Add(time.Hour)))
	updateTimes(t, dir, TimesOptions{})
	require.Len(t, lookUp(t, dir, "absent").Ignored, 1)
}

func TestFaultyTimesAreMissing(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p")
	pair := appendRecords(t, vfs.OS, dir, timedLines(0, 160))
	updateTimes(t, dir, TimesOptions{})
	sound, err := os.ReadFile(pair.Search())
	require.NoError(t, err)
	requireRebuilt := func() {
		require.Equal(t, &Index{Uncovered: 160 * 24}, lookUp(t, dir, "absent"))
		require.Empty(t, check(t, dir).Wrong)
		updateTimes(t, dir, TimesOptions{})
		require.Len(t, lookUp(t, dir, "absent").Blocks, 16)
	}
	for _, at := range []int{0, 20, headerBytes + probesAt, len(sound) - bucketBytes - 30} {
		flipped := bytes.Clone(sound)
		flipped[at] ^= 0xff
		for _, damaged := range [][]byte{flipped, sound[:at]} {
			require.NoError(t, os.WriteFile(pair.Search(), damaged, 0o600))
			requireRebuilt()
		}
	}
	require.NoError(t, os.Chtimes(pair.Records, time.Time{}, time.Now().Add(time.Hour)))
	requireRebuilt()
}

func TestTimesOfOddBlocks(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p")
	untimed := bytes.Repeat([]byte("1\n"), testBlockBytes/2)
	damaged := bytes.Replace(timedLines(0, 10), []byte("  "), []byte("\x00\x00"), 1)
	appendRecords(t, vfs.OS, dir, bytes.Join([][]byte{untimed, damaged, timedLines(10, 160)}, nil))
	updateTimes(t, dir, TimesOptions{})
	for i, b := range lookUp(t, dir, "absent").Blocks {
		require.Equal(t, i < 2, b.Flags&Opaque != 0, "block %d", i)
	}
}

func TestPlainFileGetsNoTimes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, timedLines(0, 200), 0o600))
	updateTimes(t, path, TimesOptions{})
	require.False(t, Exists(openLog(t, path)))
}

// TestTimesCrash covers the crash table in the package comment for blocks that have only times.
func TestTimesCrash(t *testing.T) {
	const dir = "/p"
	run := func(logFS, fsys vfs.FS, words bool) (err error) {
		log, err := reader.Open(dir, &reader.Options{FS: logFS})
		require.NoError(t, err)
		if words {
			_, err = Update(t.Context(), log, &Options{FS: fsys, BlockBytes: testBlockBytes, Workers: 1})
		} else {
			err = UpdateTimes(t.Context(), log, TimesOptions{FS: fsys, BlockBytes: testBlockBytes, Workers: 1})
		}
		return errors.Join(err, log.Close())
	}
	// Each case lists whether the successive updates add words. The last one crashes.
	for _, updates := range [][]bool{{false}, {false, false}, {true, false}, {false, true}, {true, false, true}} {
		t.Run(fmt.Sprint(updates), func(t *testing.T) {
			last := len(updates) - 1
			for step, done := 1, false; !done; step++ {
				mem := vfstest.NewMem()
				pair := appendRecords(t, mem, dir, timedLines(0, 160))
				for i, words := range updates[:last] {
					require.NoError(t, errors.Join(run(mem, mem, words), mem.SyncDir(dir)))
					appendRecords(t, mem, dir, timedLines(160+20*i, 180+20*i))
				}
				crash := vfstest.CrashAt(step)
				var crashed atomic.Bool // An update reads in several goroutines.
				err := run(mem, vfstest.NewFault(mem, func(op vfstest.Op) error {
					err := crash(op)
					if err != nil {
						crashed.Store(true)
					}
					return err
				}), updates[last])
				done = !crashed.Load()
				require.True(t, err == nil || !done, "%v", err)
				for loss := vfstest.DataLost; loss <= vfstest.DataSubset; loss++ {
					after := mem.Crash(vfstest.CrashConfig{Data: loss, Names: vfstest.NamesSubset, Seed: uint64(step)})
					r := recordsFile{pair, segment.LocalLog{Path: dir}.Segments(after), noNext}
					var covered int64
					verify := func(s *opened) error {
						require.NoError(t, s.verify(t.Context(), true), "step %d, loss %d", step, loss)
						covered = s.covered()
						return nil
					}
					_, reported := errors.AsType[*Problem](r.read(verify))
					if !updates[last] && loss != vfstest.DataGarbage {
						require.False(t, reported, "step %d, loss %d", step, loss)
					}
					require.NoError(t, run(after, after, reported || updates[last]))
					require.NoError(t, r.read(verify))
					require.EqualValues(t, 24*(160+20*last), covered, "step %d, loss %d", step, loss)
				}
			}
		})
	}
}

// TestGoldenTimes fails if the same records give other times.
func TestGoldenTimes(t *testing.T) {
	golden := segment.PairAt("../../testdata/search-v2-times", 0)
	records, err := os.ReadFile(golden.Records)
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "p")
	pair := appendRecords(t, vfs.OS, dir, records)
	updateTimes(t, dir, TimesOptions{})
	requireGolden(t, golden.Search(), pair.Search())
}
