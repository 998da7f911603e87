package reader

import (
	"bytes"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// inMemory presents a byte slice as a mapped file.
type inMemory struct{ *bytes.Reader }

func (m inMemory) Copy(p []byte, off int64) (int, error) { return m.ReadAt(p, off) }

func (m inMemory) At(off int64) byte {
	var b [1]byte
	m.ReadAt(b[:], off)
	return b[0]
}

func (m inMemory) Len() int64 { return m.Size() }

func (m inMemory) Info() vfs.Info { return vfs.Info{} }

// TestMappedProof checks that a record from a mapping is returned only if its bytes match its index entries.
func TestMappedProof(t *testing.T) {
	for name, c := range map[string]struct {
		recs  string
		idx   []int64
		limit int64
		good  bool
	}{
		"first record":        {"ab\ncd\n", []int64{0, 3}, 10, true},
		"second record":       {"ab\ncd\n", []int64{3, 6}, 10, true},
		"no newline before":   {"abxcd\n", []int64{3, 6}, 10, false},
		"no newline at end":   {"ab\ncdx", []int64{3, 6}, 10, false},
		"a newline within":    {"ab\nc\n\n", []int64{3, 6}, 10, false},
		"entries that equal":  {"ab\ncd\n", []int64{3, 3}, 10, false},
		"beyond the file":     {"ab\ncd\n", []int64{3, 9}, 10, false},
		"larger than allowed": {"ab\ncdefgh\n", []int64{3, 10}, 5, false},
	} {
		t.Run(name, func(t *testing.T) {
			var idx []byte
			for _, post := range c.idx {
				idx = append(idx, 0, 0, 0, 0, 0, 0, 0, byte(post))
			}
			m := &mapping{idx: inMemory{bytes.NewReader(idx)}, rec: inMemory{bytes.NewReader([]byte(c.recs))}, count: 1, limit: c.limit}
			_, ok := m.get(nil, 0, false)
			require.Equal(t, c.good, ok)
		})
	}
}

// TestMapReplaced checks that a mapping, which is made by path, is used only if it maps the files that are open.
func TestMapReplaced(t *testing.T) {
	records := text(numbered(0, 100)...)
	for _, which := range []string{"index", "records"} {
		d := osDisk(t)
		d.pair(t, 0, records)
		log := d.open(t, "", Options{})
		if _, ok := d.fs.(vfs.Mapper); !ok {
			t.Skip("this system does not map files")
		}
		seg := log.source.files().layout.Load().last().seg.Load()
		_, _, ok := log.source.files().store.Map(seg.Handle)
		require.True(t, ok)
		if pair := segment.PairAt(".", 0); which == "index" {
			d.rename(t, pair.Index, entries(records))
		} else {
			d.rename(t, pair.Records, records)
		}
		_, _, ok = log.source.files().store.Map(seg.Handle)
		require.False(t, ok, which)
	}
}

// mappedSegments returns a log of one record in each segment, all of which are mapped.
func mappedSegments(t *testing.T) (d disk, log *Log, segments int) {
	if _, maps := vfs.OS.(vfs.Mapper); !maps || !keepMappings {
		t.Skip("this system keeps no mappings")
	}
	d, segments = osDisk(t), 4*maxOpen
	for base := range segments {
		d.pair(t, uint64(base), text(numbered(base, 1)...))
	}
	log = d.open(t, "", Options{})
	for range missesBeforeMap {
		getAll(t, log, segments)
	}
	require.Equal(t, segments, log.Stats().Mappings)
	return d, log, segments
}

func getAll(t *testing.T, log *Log, records int) {
	t.Helper()
	for offset, want := range numbered(0, records) {
		data, err := log.Get(uint64(offset))
		require.NoError(t, err)
		require.Equal(t, want, string(data))
	}
}

func TestMappingsOutlastOpenFiles(t *testing.T) {
	_, log, segments := mappedSegments(t)
	before := log.Stats()
	require.LessOrEqual(t, before.OpenSegments, maxOpen+1)
	getAll(t, log, segments)
	require.Equal(t, before.Opens, log.Stats().Opens)
	require.Equal(t, before.Disk, log.Stats().Disk)

	files := log.source.files()
	files.releaseIdle()
	files.releaseStale()
	require.Equal(t, segments, log.Stats().Mappings, "all were read since the last sweep")
	openFiles.evictIdle()
	files.releaseIdle()
	require.Zero(t, log.Stats().Mappings)
	getAll(t, log, segments)
}

func TestMappingOfAReplacedSegment(t *testing.T) {
	const edited = `{"n":"edited"}`
	for name, notice := range map[string]func(*testing.T, *Log){
		"sweep": func(_ *testing.T, log *Log) { log.source.files().releaseStale() },
		"scan":  func(t *testing.T, log *Log) { collect(t, log.Records(0)) },
		"time":  func(*testing.T, *Log) { time.Sleep(recheckAfter + 1) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, log, _ := mappedSegments(t)
				openFiles.evictIdle()
				pair := segment.PairAt("", 3)
				d.rename(t, pair.Records, text(edited))
				d.rename(t, pair.Index, entries(text(edited)))
				notice(t, log)
				data, err := log.Get(3)
				require.NoError(t, err)
				require.Equal(t, edited, string(data))
			})
		})
	}
}

func TestMappingsAreLimited(t *testing.T) {
	d, _, segments := mappedSegments(t)
	liveMappings.Add(maxMappings)
	defer liveMappings.Add(-maxMappings)
	log := d.open(t, "", Options{})
	for range missesBeforeMap {
		getAll(t, log, segments)
	}
	require.Zero(t, log.Stats().Maps)
}

// scannedLog writes one segment that is large enough for repeated scans to map it.
func scannedLog(t *testing.T, d disk) (records []string) {
	t.Helper()
	records = numbered(0, 60_000)
	require.Greater(t, len(text(records...)), bytesPerMiss)
	d.pair(t, 0, text(records...))
	return records
}

func requireScan(t *testing.T, log *Log, records []string) {
	t.Helper()
	n := 0
	for rec, err := range log.Records(0) {
		require.NoError(t, err)
		if records[n] != string(rec.Data) {
			require.Equal(t, records[n], string(rec.Data))
		}
		n++
	}
	require.Len(t, records, n)
}

// rescan scans the log twice, and checks that only the second scan maps it, if it can be mapped.
func rescan(t *testing.T, log *Log, records []string) {
	t.Helper()
	requireScan(t, log, records)
	require.Zero(t, log.Stats().Maps, "what is read once is not mapped")
	requireScan(t, log, records)
	if mappable(log) {
		require.EqualValues(t, 1, log.Stats().Maps)
	}
}

// After repeated scans, a log that can be mapped is read without system calls.
func TestScanAgain(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, name := range []string{"", "app.jsonl"} {
		disks(t, func(t *testing.T, d disk) {
			records := scannedLog(t, d)
			d.write(t, "app.jsonl", text(records...))
			d.write(t, "app.jsonl.index", entries(text(records...)))
			log := d.open(t, name, Options{})
			rescan(t, log, records)
			before := log.Stats()
			requireScan(t, log, records)
			after := log.Stats()
			size := uint64(len(text(records...)))
			if mappable(log) {
				require.Equal(t, before.Disk, after.Disk)
				require.GreaterOrEqual(t, after.Mapping.Bytes-before.Mapping.Bytes, size)
			} else {
				require.Zero(t, after.Mapping)
				require.GreaterOrEqual(t, after.Disk.Bytes-before.Disk.Bytes, size)
			}
			require.Equal(t, size, after.Bytes-before.Bytes)
		})
	}
}

// mappedScan returns a log whose scans read from a mapping.
func mappedScan(t *testing.T, opts Options) (disk, *Log, []string) {
	t.Helper()
	d := osDisk(t)
	if _, can := d.fs.(vfs.Mapper); !can {
		t.Skip("this system cannot map files")
	}
	records := scannedLog(t, d)
	log := d.open(t, "", opts)
	rescan(t, log, records)
	return d, log, records
}

// If a mapped file is truncated, a scan returns the remaining records and then an error. The process does not crash.
func TestScanCut(t *testing.T) {
	testplan.From(t, testplan.CI)
	d, log, records := mappedScan(t, Options{})
	cut := len(text(records[:50_000]...))
	d.cut(t, recordsName, int64(cut)+3)
	n := 0
	for rec, err := range log.Records(0) {
		if err != nil {
			requireCorrupt(t, err, segment.ErrIndexMismatch, 50_000)
			break
		}
		require.Less(t, n, 50_000)
		if records[n] != string(rec.Data) {
			require.Equal(t, records[n], string(rec.Data))
		}
		n++
	}
	require.Equal(t, 50_000, n)
}

// A scan of a mapped file detects a line that an edit has split in two. It returns that record again once the edit is
// undone.
func TestScanEdited(t *testing.T) {
	testplan.From(t, testplan.CI)
	var damage []Damage
	d, log, records := mappedScan(t, Options{Skip: func(d Damage) error {
		damage = append(damage, d)
		return nil
	}})
	whole := text(records...)
	d.write(t, recordsName, bytes.Replace(whole, []byte(`{"n":5000,`), []byte("{\"n\"\n5000,"), 1))
	n := 0
	for rec, err := range log.Records(0) {
		require.NoError(t, err)
		require.NotEqual(t, uint64(5000), rec.Offset)
		n++
	}
	require.Equal(t, len(records)-1, n)
	require.Len(t, damage, 1)
	require.Equal(t, uint64(5000), damage[0].Offset)
	d.write(t, recordsName, whole)
	requireScan(t, log, records)
}

// If the mapped records no longer match the index, a scan reads the file that has replaced them.
func TestScanReplaced(t *testing.T) {
	d, log, records := mappedScan(t, Options{})
	d.write(t, recordsName, nil) // This empties the mapped file.
	d.rename(t, recordsName, text(records...))
	requireScan(t, log, records)
}

// Concurrent scans return the right records while the segment is being mapped.
func TestScanMany(t *testing.T) {
	d := osDisk(t)
	records := scannedLog(t, d)
	log := d.open(t, "", Options{})
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			for range 3 {
				n := 0
				for rec, err := range log.Records(0) {
					if err != nil || string(rec.Data) != records[n] {
						t.Errorf("record %d: %q, %v", n, rec.Data, err)
						return
					}
					n++
				}
			}
		})
	}
	wg.Wait()
}

// Records that are appended after a segment was mapped are read from the file.
func TestScanGrowing(t *testing.T) {
	d, log, records := mappedScan(t, Options{})
	more := append(records, numbered(len(records), 1000)...)
	d.append(t, recordsName, text(more[len(records):]...))
	all := entries(text(more...))
	d.append(t, indexName, all[8*(len(records)+1):])
	requireScan(t, log, more)
}

// strayFS is a file system whose mappings hold only zeros. It imitates mappings that lag behind their files.
type strayFS struct{ vfs.FS }

type strayMapping struct{ vfs.Mapping }

func (strayFS) Map(name string) (vfs.Mapping, error) {
	m, err := vfs.OS.(vfs.Mapper).Map(name)
	return strayMapping{m}, err
}

func (m strayMapping) ReadAt(p []byte, off int64) (int, error) {
	n, err := m.Mapping.ReadAt(p, off)
	clear(p)
	return n, err
}

// If mapped bytes do not match the index, a scan reads the file instead of reporting damage.
func TestScanStray(t *testing.T) {
	d, _, records := mappedScan(t, Options{})
	log := disk{strayFS{vfs.OS}, d.dir}.open(t, "", Options{})
	rescan(t, log, records)
	requireScan(t, log, records)
	require.Positive(t, log.Stats().Retries)
}
