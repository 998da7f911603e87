package reader

import (
	"bytes"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

var firstPair = segment.PairAt("", 0)

// heard collects the notices of a log.
type heard struct {
	mu  sync.Mutex
	all []string
}

func (h *heard) add(n *Notice) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = append(h.all, fmt.Sprint(n.Code, " ", n.From, n.To))
}

// take returns the distinct notices since its last call.
func (h *heard) take() []string {
	all := slices.Compact(slices.Sorted(slices.Values(h.all)))
	h.all = nil
	return all
}

func mismatchOf(from, to uint64) []string {
	return []string{fmt.Sprint(notice.ChecksumMismatch, " ", from, to)}
}

// flipped returns records with one bit of record k changed.
func flipped(records []string, k uint64) []string {
	data := []byte(records[k])
	data[len(data)/2] ^= 1
	return slices.Replace(slices.Clone(records), int(k), int(k)+1, string(data))
}

func TestEveryWayChecks(t *testing.T) {
	testplan.SkipRace(t)
	long := func(n int) string { return `"` + strings.Repeat("y", n) + `"` }
	for name, records := range map[string][]string{
		"usual":    numbered(0, 9000),
		"tiny":     slices.Repeat([]string{"1234567"}, 20_000),
		"large":    {"1", long(3 * blockBytes), "2", "3", long(blockBytes - 10), long(70_000), "4"},
		"not JSON": slices.Repeat([]string{strings.Repeat("text ", 100)}, 700),
	} {
		t.Run(name, func(t *testing.T) {
			d := osDisk(t)
			sums := d.checkedPair(t, 0, text(records...))
			for _, w := range testplan.Sample(t, ways(), 4, testplan.All) {
				var h heard
				log := d.open(t, "", Options{OnMismatch: MismatchWarn, Notify: h.add})
				f := &fixture{want: records}
				checkRecords(t, f, w.name, w.read(t, log, f))
				require.Empty(t, h.take(), w.name)
			}
			for _, sum := range testplan.Sample(t, sums, 2, testplan.All) {
				f := &fixture{want: flipped(records, (sum.First+sum.Next)/2)}
				d.write(t, firstPair.Records, text(f.want...))
				for _, w := range testplan.Sample(t, ways(), 4, testplan.All) {
					var h heard
					log := d.open(t, "", Options{OnMismatch: MismatchWarn, Notify: h.add})
					checkRecords(t, f, w.name, w.read(t, log, f))
					require.Equal(t, mismatchOf(sum.First, sum.Next), h.take(), w.name)
				}
			}
		})
	}
}

func TestMismatchPolicies(t *testing.T) {
	d, records := osDisk(t), numbered(0, 9000)
	sum := d.checkedPair(t, 0, text(records...))[2]
	d.write(t, firstPair.Records, text(flipped(records, sum.First+5)...))
	var h heard
	log := d.open(t, "", Options{OnMismatch: MismatchFail, Notify: h.add})

	require.Len(t, collect(t, log.Range(0, sum.First)), int(sum.First))
	require.Len(t, collect(t, log.Records(sum.Next)), len(records)-int(sum.Next))
	for range 2 * missesBeforeMap {
		_, err := log.View(t.Context(), ViewOptions{}).Get(sum.Next - 1)
		require.ErrorIs(t, err, segment.ErrChecksum)
	}
	_, _, _, err := log.Locate(sum.First + 5)
	require.NoError(t, err, "an editor must find the record")

	var skipped []Span
	skipping := log.View(t.Context(), ViewOptions{Skip: func(d Damage) error {
		skipped = append(skipped, Span{d.Offset, d.Offset + d.Records})
		return nil
	}})
	intact := len(records) - int(sum.Next-sum.First)
	require.Len(t, collect(t, skipping.Records(0)), intact)
	require.Len(t, collect(t, skipping.Backward(UnknownOffset)), intact)
	require.Equal(t, []Span{{sum.First, sum.Next}, {sum.First, sum.Next}}, skipped)

	require.Len(t, collect(t, log.View(t.Context(), ViewOptions{OnMismatch: MismatchIgnore}).Records(0)), len(records))
	require.Empty(t, h.take())

	for lines, err := range log.View(t.Context(), ViewOptions{OnMismatch: MismatchWarn}).Blocks(7, UnknownOffset) {
		require.NoError(t, err)
		require.Equal(t, lines.First == sum.First, lines.Changed)
		require.Equal(t, lines.First != sum.First, lines.Valid)
	}
}

func TestMismatchFailsByDefault(t *testing.T) {
	d, records := osDisk(t), numbered(0, 10)
	d.checkedPair(t, 0, text(records...))
	d.write(t, firstPair.Records, text(flipped(records, 5)...))
	log := d.open(t, "", Options{})
	_, err := log.Get(0)
	require.ErrorIs(t, err, segment.ErrChecksum)
	n, err := upTo(t, log, 0)
	require.ErrorIs(t, err, segment.ErrChecksum)
	require.Zero(t, n)
}

func TestMismatchReachesDefaultLogger(t *testing.T) {
	var logged bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))
	d, records := osDisk(t), numbered(0, 10)
	d.checkedPair(t, 0, text(records...))
	d.write(t, firstPair.Records, text(flipped(records, 5)...))
	log := d.open(t, "", Options{OnMismatch: MismatchWarn})
	collect(t, log.Records(0))
	collect(t, log.Records(0))
	require.Equal(t, 1, strings.Count(logged.String(), "checksum mismatch"))
}

func TestSalvageReturnsTheNeighborsOfAHole(t *testing.T) {
	d, records := osDisk(t), numbered(0, 10)
	d.checkedPair(t, 0, text(records...))
	records[4] = strings.Repeat("\x00", len(records[4]))
	d.write(t, firstPair.Records, text(records...))
	var h heard
	log := d.open(t, "", Options{OnMismatch: MismatchFail, Notify: h.add})
	_, err := log.Reader(0).Next()
	require.ErrorIs(t, err, segment.ErrChecksum)
	skip := func(Damage) error { return nil }
	require.Empty(t, collect(t, log.View(t.Context(), ViewOptions{Skip: skip}).Records(0)))
	require.Len(t, collect(t, log.View(t.Context(), ViewOptions{Skip: skip, OnMismatch: MismatchSalvage}).Records(0)), 9)
	require.Equal(t, mismatchOf(0, 10), h.take())
}

func TestSalvageOmitsShiftedLines(t *testing.T) {
	d := osDisk(t)
	d.checkedPair(t, 0, text("0", "1", "2", "3"))
	d.write(t, firstPair.Records, text("0", "2", "3"))
	_, err := d.open(t, "", Options{OnMismatch: MismatchSalvage}).Get(1)
	require.ErrorIs(t, err, segment.ErrChecksum)
}

func TestEverySearchByTimeMeetsAChange(t *testing.T) {
	const epoch = 1767225600
	var records []string
	for i := range 2000 {
		records = append(records, fmt.Sprintf(`{"ts":%d,"pad":"%500s"}`, epoch+i, ""))
	}
	d := osDisk(t)
	sum := d.checkedPair(t, 0, text(records...))[1]
	d.write(t, firstPair.Records, text(flipped(records, sum.First)...))
	var h heard
	log := d.open(t, "", Options{OnMismatch: MismatchWarn, Notify: h.add})
	for range 2 {
		_, err := log.Between(t.Context(), &TimeRange{Since: time.Unix(epoch+1900, 0)})
		require.NoError(t, err)
		require.Equal(t, mismatchOf(sum.First, sum.Next), h.take())
	}
	_, err := d.open(t, "", Options{}).TrimOffset(t.Context(), TimeRange{Since: time.Unix(epoch+int64(sum.Next), 0)})
	require.ErrorIs(t, err, segment.ErrChecksum)
}

func TestOpenLogSeesASavedSegment(t *testing.T) {
	d, records := osDisk(t), numbered(0, 10)
	d.checkedPair(t, 0, text(records...))
	d.checkedPair(t, 10, text("10"))
	var h heard
	log := d.open(t, "", Options{OnMismatch: MismatchWarn, Notify: h.add})
	collect(t, log.Records(0))
	d.rename(t, firstPair.Records, text(flipped(records, 5)...))
	collect(t, log.Records(0))
	require.Equal(t, mismatchOf(0, 10), h.take())

	d.open(t, firstPair.Records, Options{Notify: h.add})
	require.Equal(t, []string{"checksums_unreadable 0 0"}, h.take(), "by its own name, a segment is a plain file")
}

func TestScanChecksATrimmedSegment(t *testing.T) {
	for _, n := range []uint64{6, 200} { // fewer and more checksums than are read at once
		d, records := osDisk(t), slices.Repeat([]string{strings.Repeat("1", checksum.BlockBytes)}, int(n))
		d.checkedPair(t, 0, text(records...))
		d.checkedPair(t, n, text("1"))
		d.write(t, firstPair.Records, text(flipped(records, n-1)...))
		var h heard
		r := d.open(t, "", Options{OnMismatch: MismatchWarn, Notify: h.add}).Reader(0)
		_, err := r.Next()
		require.NoError(t, err)
		d.write(t, filename.Partition, meta(n, n))
		for _, name := range []string{firstPair.Checksums(), firstPair.Records, firstPair.Index} {
			require.NoError(t, os.Remove(d.path(name)))
		}
		require.Len(t, collect(t, r.Records()), int(n))
		require.Equal(t, mismatchOf(n-1, n), h.take())
	}
}

func TestShiftedLinesWithoutChecksums(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text("0", "1", "2"))
	d.pair(t, 3, text("3"))
	d.write(t, firstPair.Records, text("1", "2"))
	var h heard
	r := d.open(t, "", Options{OnMismatch: MismatchFail, Notify: h.add}).Reader(0)
	_, err := r.Next()
	require.ErrorIs(t, err, segment.ErrIndexMismatch)
	require.Equal(t, []string{"index_mismatch 0 3"}, h.take())
	d.write(t, firstPair.Records, text("0", "1", "2"))
	require.Len(t, collect(t, r.Records()), 4)
}

func TestNULWithoutChecksum(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text("1", "2\x002", "3"))
	var h heard
	log := d.open(t, "", Options{OnMismatch: MismatchWarn, Notify: h.add})
	warm(t, log, 0)
	for _, w := range ways() {
		w.read(t, log, &fixture{want: make([]string, 3)})
		require.Equal(t, []string{"nul_byte 1 2"}, h.take(), w.name)
	}
	_, err := log.View(t.Context(), ViewOptions{OnMismatch: MismatchFail}).Get(1)
	require.ErrorIs(t, err, jsonl.ErrNUL)
}

// If an index entry is deleted, the later entries describe whole lines, but the wrong ones. The checksums reveal that.
func TestShiftedIndex(t *testing.T) {
	d, data := osDisk(t), text(numbered(0, 3000)...)
	d.checkedPair(t, 0, data)
	d.write(t, firstPair.Index, slices.Delete(entries(data), 50*index.EntrySize, 51*index.EntrySize))
	log := d.open(t, "", Options{OnMismatch: MismatchFail})
	warm(t, log, 10)
	for _, offset := range []uint64{60, 2000} {
		_, err := log.Get(offset)
		require.ErrorIs(t, err, segment.ErrIndexMismatch)
	}
}

func TestLongerLineSpoilsOnlyItsBlock(t *testing.T) {
	d, records := osDisk(t), numbered(0, 4000)
	sum := d.checkedPair(t, 0, text(records...))[0]
	records[3] += " "
	d.pair(t, 0, text(records...))
	var h heard
	log := d.open(t, "", Options{OnMismatch: MismatchWarn, Notify: h.add})
	for _, w := range ways() {
		w.read(t, log, &fixture{want: records})
		require.Equal(t, mismatchOf(0, sum.Next), h.take(), w.name)
	}
}

func TestOpenReaderFollowsRepairAndRestore(t *testing.T) {
	records := numbered(0, 100)
	edited := flipped(records, 5)
	for name, fix := range map[string]func(d disk) []string{
		"repair":  func(d disk) []string { d.checkedPair(t, 0, text(edited...)); return edited },
		"restore": func(d disk) []string { d.rename(t, firstPair.Records, text(records...)); return records },
	} {
		d := osDisk(t)
		d.checkedPair(t, 0, text(records...))
		d.write(t, firstPair.Records, text(edited...))
		r := d.open(t, "", Options{OnMismatch: MismatchFail}).Reader(0)
		_, err := r.Next()
		require.ErrorIs(t, err, segment.ErrChecksum)
		want := fix(d)
		checkRecords(t, &fixture{want: want}, name, collect(t, r.Records()))
	}
}

func TestNoWarningAfterARestore(t *testing.T) {
	d, records := osDisk(t), numbered(0, 100)
	d.checkedPair(t, 0, text(records...))
	d.checkedPair(t, 100, text("100"))
	d.write(t, firstPair.Records, text(flipped(records, 5)...))
	var h heard
	log := d.open(t, "", Options{OnMismatch: MismatchWarn, Notify: h.add})
	collect(t, log.Backward(100))
	require.Equal(t, mismatchOf(0, 100), h.take())

	require.NoError(t, os.Rename(d.path(firstPair.Records), d.path("aside")))
	d.write(t, firstPair.Records, text(records...))
	require.Equal(t, records[5], collect(t, log.Backward(100))[94].data)
	require.Empty(t, h.take())
}

func TestChecksumsOfAnotherLog(t *testing.T) {
	testplan.NeedUnix(t, "Windows cannot rename a directory that holds an open file")
	d, records := osDisk(t), numbered(0, 10)
	d.checkedPair(t, 0, text(records...))
	log := d.open(t, "", Options{})
	require.NoError(t, os.Rename(d.dir, d.dir+".old"))
	require.NoError(t, os.Mkdir(d.dir, 0o700))
	d.checkedPair(t, 0, text(flipped(records, 5)...))
	_, err := log.Reader(0).Next()
	require.ErrorIs(t, err, segment.ErrReplaced)
}

func TestChecksumsSavedAfterARead(t *testing.T) {
	d, records := osDisk(t), numbered(0, 10)
	d.pair(t, 0, text(records...))
	var h heard
	log := d.open(t, "", Options{OnMismatch: MismatchWarn, Notify: h.add})
	collect(t, log.Records(0))
	d.checkedPair(t, 0, text(records...))
	d.write(t, firstPair.Records, text(flipped(records, 5)...))
	collect(t, log.Records(0))
	require.Equal(t, mismatchOf(0, 10), h.take())
}

func TestChecksumsCopiedAfterTheRecords(t *testing.T) {
	d, records := osDisk(t), numbered(0, 10)
	d.checkedPair(t, 0, text(records...))
	d.pair(t, 0, text(records[:7]...))
	d.write(t, filename.Partition, meta(0, 0))
	require.Len(t, collect(t, d.open(t, "", Options{OnMismatch: MismatchFail}).Records(0)), 7)
}

func TestUnreadableChecksums(t *testing.T) {
	d := osDisk(t)
	d.checkedPair(t, 0, text(numbered(0, 10)...))
	d.fs = vfstest.NewFault(d.fs, func(op vfstest.Op) error {
		if strings.HasSuffix(op.Path, filename.ChecksumsExt) {
			return fs.ErrPermission
		}
		return nil
	})
	var h heard
	require.Len(t, collect(t, d.open(t, "", Options{OnMismatch: MismatchFail, Notify: h.add}).Records(0)), 10)
	require.Equal(t, []string{"checksums_unreadable 0 0"}, h.take())
}

func TestDamagedChecksums(t *testing.T) {
	for fill, notices := range map[byte][]string{0: nil, 'x': {"checksums_unreadable 0 0"}} {
		d := osDisk(t)
		d.pair(t, 0, text(numbered(0, 10)...))
		d.write(t, firstPair.Checksums(), bytes.Repeat([]byte{fill}, 70))
		var h heard
		require.Len(t, collect(t, d.open(t, "", Options{OnMismatch: MismatchFail, Notify: h.add}).Records(0)), 10)
		require.Equal(t, notices, h.take())
	}
}

// FuzzOverwrite overwrites a part of one file of a segment. No read may return a wrong record, and damage to the
// checksum file alone must not fail any read.
func FuzzOverwrite(f *testing.F) {
	records := numbered(0, 3000)
	data := text(records...)
	for file := range uint8(3) {
		f.Add(file, uint32(40), []byte("9"), uint16(0))
		f.Add(file, uint32(70_007), []byte("\n\x00"), uint16(1500))
		f.Add(file, uint32(80), entries(data)[88:120], uint16(11))
	}
	f.Fuzz(func(t *testing.T, file uint8, at uint32, patch []byte, from uint16) {
		d := disk{vfstest.NewMem(), "/log"}
		require.NoError(t, d.fs.Mkdir(d.dir, 0o700))
		sums := d.checkedPair(t, 0, data)
		name := []string{firstPair.Records, firstPair.Index, firstPair.Checksums()}[file%3]
		content := [][]byte{bytes.Clone(data), entries(data), sums.Encode()}[file%3]
		copy(content[at%uint32(len(content)):], patch)
		d.write(t, name, content)

		log, start := d.open(t, "", Options{OnMismatch: MismatchFail}), uint64(int(from)%len(records))
		check := func(rec Record, err error) bool {
			if err == nil && string(rec.Data) != records[rec.Offset] {
				t.Fatalf("offset %d has %q", rec.Offset, rec.Data)
			}
			if err != nil && name == firstPair.Checksums() {
				t.Fatal(err)
			}
			return true
		}
		log.Records(start)(check)
		log.Backward(start)(check)
		for offset := uint64(len(records)); offset > 0; offset-- {
			if offset%50 == 0 || offset-start < 5 {
				got, err := log.Get(offset - 1)
				check(Record{Offset: offset - 1, Data: got}, err)
			}
		}
	})
}

// afterRead is a file system that calls a function after each read of the first records file.
type afterRead struct {
	vfs.FS
	call func()
}

func (a *afterRead) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := a.FS.Open(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, firstPair.Records) {
		return f, err
	}
	return afterReadFile{f, a}, nil
}

type afterReadFile struct {
	vfs.File
	fsys *afterRead
}

func (f afterReadFile) ReadAt(p []byte, at int64) (int, error) {
	defer f.fsys.call()
	return f.File.ReadAt(p, at)
}

// A segment that is deleted during a Get takes its checksums with it. The record must still be compared.
func TestGetChecksSegmentDeletedDuringRead(t *testing.T) {
	fsys := &afterRead{FS: vfs.OS, call: func() {}}
	d, records := disk{fsys, t.TempDir()}, numbered(0, 3)
	d.checkedPair(t, 0, text(records...))
	d.checkedPair(t, 3, text("4"))
	d.write(t, firstPair.Records, text(flipped(records, 1)...))
	log := d.open(t, "", Options{OnMismatch: MismatchFail})
	_, _, _, err := log.Locate(0) // This opens the segment, and reads no checksum.
	require.NoError(t, err)

	fsys.call = sync.OnceFunc(func() {
		for _, name := range []string{firstPair.Records, firstPair.Index, firstPair.Checksums()} {
			require.NoError(t, os.Remove(d.path(name)))
		}
	})
	_, err = log.Get(1)
	require.NoFileExists(t, d.path(firstPair.Checksums()))
	require.ErrorIs(t, err, segment.ErrChecksum)
}

// checksumOpens counts how often a checksum file is opened.
type checksumOpens struct {
	vfs.FS
	n int
}

func (c *checksumOpens) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if strings.HasSuffix(name, filename.ChecksumsExt) {
		c.n++
	}
	return c.FS.Open(name, flag, perm)
}

func TestReadersKeepTheirChecksums(t *testing.T) {
	const readers, apart, each = 3, 5000, 1000 // A page of checksums covers about 4,000 of these records.
	opens := &checksumOpens{FS: vfs.OS}
	d := disk{opens, t.TempDir()}
	d.checkedPair(t, 0, text(slices.Repeat([]string{strings.Repeat("1", 1023)}, (readers-1)*apart+each)...))
	log := d.open(t, "", Options{})
	var pulls []func() (Record, error, bool)
	for i := range uint64(readers) {
		next, stop := iter.Pull2(log.Range(i*apart, i*apart+each))
		defer stop()
		pulls = append(pulls, next)
	}
	opens.n = 0
	for k := range each {
		for i, next := range pulls {
			rec, err, _ := next()
			require.NoError(t, err)
			require.EqualValues(t, i*apart+k, rec.Offset)
		}
	}
	require.Equal(t, readers, opens.n)
}

func TestFollowerReopensChecksumsOnlyAfterChange(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		opens := &checksumOpens{FS: d.fs}
		d.fs = opens
		records := numbered(0, 9000)
		d.checkedPair(t, 0, text(records[0]))
		next, stop := iter.Pull2(d.open(t, "", Options{OnMismatch: MismatchFail}).Follow(t.Context(), 0))
		defer stop()
		opens.n = 0
		for n := 1; n <= 20; n++ {
			d.pair(t, 0, text(records[:n]...))
			_, err, _ := next()
			require.NoError(t, err)
		}
		require.LessOrEqual(t, opens.n, 3)
		d.checkedPair(t, 0, text(records...))
		d.write(t, firstPair.Records, text(flipped(records, 20)...))
		_, err, _ := next()
		require.ErrorIs(t, err, segment.ErrChecksum)
	})
}

func TestPointReadsRememberUntilAnEdit(t *testing.T) {
	for _, fsys := range []vfs.FS{vfs.OS, unmapped{vfs.OS}} {
		synctest.Test(t, func(t *testing.T) {
			d, records := disk{fsys, t.TempDir()}, numbered(0, 4000)
			d.checkedPair(t, 0, text(records...))
			log := d.open(t, "", Options{OnMismatch: MismatchFail})
			warm(t, log, 0)
			before := log.Stats().Disk.Bytes
			warm(t, log, 5)
			require.Less(t, log.Stats().Disk.Bytes-before, uint64(4000), "the block is not read again")

			d.write(t, firstPair.Records, text(flipped(records, 5)...))
			time.Sleep(2 * recheckAfter)
			_, err := log.Get(5)
			require.ErrorIs(t, err, segment.ErrChecksum)

			warm(t, log, 3000)
			d.write(t, firstPair.Records, text(flipped(records, 3000)...))
			_, err = log.View(t.Context(), ViewOptions{}).Get(3000)
			require.ErrorIs(t, err, segment.ErrChecksum, "a new view does not wait")
			_, err = log.Get(3000)
			require.ErrorIs(t, err, segment.ErrChecksum)
		})
	}
}

func TestVerifiedSetHasOnlyWhatWasAdded(t *testing.T) {
	const records = 5000
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		// The set is sized for fewer records, so ranges share cells.
		v := newVerifiedSet(vfs.Info{Size: 1 << (10 + seed)}, vfs.Info{Size: 1000 * index.EntrySize})
		var added [records]bool
		for range 40 {
			from := rng.Uint64N(records - 200)
			to := from + 1 + rng.Uint64N(200)
			v.add(from, to)
			for k := range uint64(records) {
				added[k] = added[k] || from <= k && k < to
				if v.has(k) && !added[k] || k == to-1 && !v.has(k) {
					t.Fatalf("seed %d: has(%d) is %v", seed, k, v.has(k))
				}
			}
		}
	}
}

func TestVerifiedSetIsBounded(t *testing.T) {
	liveCells.Add(maxCells - 1000)
	defer liveCells.Add(1000 - maxCells)
	require.Less(t, len(newVerifiedSet(vfs.Info{Size: 1 << 50}, vfs.Info{Size: 1 << 45}).cells), 1000)
}

func TestVerifiedSetLifetime(t *testing.T) {
	for name, c := range map[string]struct {
		settled, wait time.Duration
		written       bool
		growth        int64
		kept          bool
	}{
		"unchanged":          {settled: time.Hour, wait: forgetAfter / 2, kept: true},
		"old":                {settled: time.Hour, wait: forgetAfter},
		"too recent to tell": {wait: time.Second},
		"edited":             {settled: time.Hour, wait: time.Second, written: true},
		"growing":            {wait: 3 * time.Second, written: true, growth: 8, kept: true},
		"growing for long":   {wait: 4 * time.Second, written: true, growth: 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			info := vfs.Info{Size: 4 * recheckBytes, ChangeTime: time.Now().Add(-c.settled)}
			v := newVerifiedSet(info, info)
			time.Sleep(c.wait)
			info.Size += c.growth
			if c.written {
				info.ChangeTime = time.Now()
			}
			require.Equal(t, c.kept, v.renewed(info, info) == v, name)
		})
	}
}
