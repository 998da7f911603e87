package reader

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// warm repeats a Get until the segment is mapped into memory, if the log can be mapped.
func warm(t testing.TB, log *Log, offset uint64) {
	t.Helper()
	for range missesBeforeMap + 1 {
		_, err := log.Get(offset)
		require.NoError(t, err)
	}
	if mappable(log) {
		require.Positive(t, log.Stats().Maps)
	}
}

// mappable reports whether log can be mapped into memory. A file that another program may rewrite is never mapped.
func mappable(log *Log) bool {
	_, can := log.opts.FS.(vfs.Mapper)
	return can && !log.source.files().foreign
}

// Get returns the same records from a mapping as from the files.
func TestGetMapped(t *testing.T) {
	records := numbered(0, 1000)
	for _, name := range []string{"", "app.jsonl"} {
		disks(t, func(t *testing.T, d disk) {
			d.pair(t, 0, text(records...))
			d.write(t, "app.jsonl", text(records...))
			d.write(t, "app.jsonl.index", entries(text(records...)))
			log := d.open(t, name, Options{})
			warm(t, log, 0)
			before := log.Stats()
			for i, want := range records {
				data, err := log.Get(uint64(i))
				require.NoError(t, err)
				require.Equal(t, want, string(data))
			}
			after := log.Stats()
			require.EqualValues(t, len(records), after.Gets-before.Gets)
			if mappable(log) {
				require.EqualValues(t, len(records), after.Mapping.Reads-before.Mapping.Reads)
			} else {
				require.Zero(t, after.Mapping)
			}
			_, err := log.Get(1000)
			requireRange(t, err, 1000, 0, 1000)
		})
	}
}

// GetInto uses the caller's buffer if it is large enough.
func TestGetInto(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text("short", "a longer record", "", "x"))
	for _, fsys := range []vfs.FS{vfs.OS, unmapped{vfs.OS}} {
		log := disk{fsys, d.dir}.open(t, "", Options{})
		for range 2 {
			buf := make([]byte, 7, 64)
			for i, want := range []string{"short", "a longer record", "", "x"} {
				data, err := log.GetInto(buf, uint64(i))
				require.NoError(t, err)
				require.Equal(t, want, string(data))
				require.Same(t, &buf[:1][0], &data[:1][0])
			}
			data, err := log.GetInto(nil, 1)
			require.NoError(t, err)
			require.Equal(t, "a longer record", string(data))
			warm(t, log, 0)
		}
	}
}

// A growing log is mapped again from time to time, but not for each new record.
func TestGetGrowing(t *testing.T) {
	d := osDisk(t)
	if _, can := d.fs.(vfs.Mapper); !can {
		t.Skip("this system cannot map files")
	}
	w := newFakeWriter(t, d, 0, 100)
	w.live.SetCacheSize(0)
	log := w.attach(Options{})
	warm(t, log, 0)
	for range 2000 {
		w.add(1, published)
		data, err := log.Get(w.next - 1)
		require.NoError(t, err)
		require.Equal(t, numbered(int(w.next-1), 1)[0], string(data))
	}
	maps := log.Stats().Maps
	require.Greater(t, maps, uint64(2))
	require.Less(t, maps, uint64(2000/missesBeforeMap+2))
}

// If a mapped file is truncated, a Get of a lost record returns an error and does not crash the process.
func TestGetCut(t *testing.T) {
	records := numbered(0, 20_000)
	for _, file := range []string{recordsName, indexName} {
		t.Run(file, func(t *testing.T) {
			d := osDisk(t)
			d.pair(t, 0, text(records...))
			log := d.open(t, "", Options{})
			warm(t, log, 19_999)
			d.cut(t, file, 4096)
			_, err := log.Get(19_999)
			e := requireCorrupt(t, err, segment.ErrIndexMismatch, 19_999)
			require.Equal(t, d.path(file), e.Path)
			data, err := log.Get(10)
			require.NoError(t, err)
			require.Equal(t, records[10], string(data))
		})
	}
}

// After a plain file and its index are replaced, Get returns only records of the new file.
func TestGetReplaced(t *testing.T) {
	d := osDisk(t)
	d.write(t, "app.jsonl", text(numbered(0, 100)...))
	d.write(t, "app.jsonl.index", entries(text(numbered(0, 100)...)))
	log := d.open(t, "app.jsonl", Options{})
	d.rename(t, "app.jsonl", text(numbered(500, 100)...))
	d.rename(t, "app.jsonl.index", entries(text(numbered(500, 100)...)))
	for range 3 * missesBeforeMap {
		data, err := log.Get(7)
		require.NoError(t, err)
		require.Equal(t, numbered(507, 1)[0], string(data))
	}
}

// Get detects a line that an edit has split in two, even in a mapped file.
func TestGetEdited(t *testing.T) {
	d := osDisk(t)
	records := numbered(0, 100)
	d.pair(t, 0, text(records...))
	log := d.open(t, "", Options{})
	warm(t, log, 50)
	data := bytes.Replace(text(records...), []byte(`{"n":50,`), []byte("{\"n\"\n50,"), 1)
	d.write(t, recordsName, data)
	_, err := log.Get(50)
	requireCorrupt(t, err, segment.ErrIndexMismatch, 50)
	_, err = log.Get(51)
	require.NoError(t, err)
}

// Concurrent calls of GetInto return the right records while the segments are being mapped.
func TestGetMany(t *testing.T) {
	d := osDisk(t)
	records := numbered(0, 2000)
	d.pair(t, 0, text(records[:700]...))
	d.pair(t, 700, text(records[700:]...))
	log := d.open(t, "", Options{})
	var wg sync.WaitGroup
	for g := range 8 {
		wg.Go(func() {
			var buf []byte
			for i := range 1000 {
				offset := (g*131 + i*37) % len(records)
				var err error
				if buf, err = log.GetInto(buf, uint64(offset)); err != nil || string(buf) != records[offset] {
					t.Errorf("record %d: %q, %v", offset, buf, err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// Once a log is warm, GetInto does not allocate, with or without a mapping.
func TestGetAllocations(t *testing.T) {
	if invariants {
		t.Skip("memory is not used again in this build")
	}
	d := osDisk(t)
	d.pair(t, 0, text(numbered(0, 1000)...))
	buf := make([]byte, 0, 256)
	for _, fsys := range []vfs.FS{vfs.OS, unmapped{vfs.OS}} {
		log := disk{fsys, d.dir}.open(t, "", Options{})
		warm(t, log, 0)
		i := uint64(0)
		allocs := testing.AllocsPerRun(200, func() {
			buf, _ = log.GetInto(buf, i%1000)
			i += 13
		})
		require.Zero(t, allocs, fmt.Sprintf("%T", fsys))
	}
}

func TestPlainGetMakesThreeCalls(t *testing.T) {
	testplan.NeedUnix(t, "it counts Unix system calls")
	defer func(tick time.Duration) { vfs.TimestampTick = tick }(vfs.TimestampTick)
	vfs.TimestampTick = -1 << 62 // No file counts as recently changed, although the simulated clock is decades behind.
	for name, change := range map[string]func(disk){
		"rotated":   func(d disk) { d.rename(t, "app.log", text("1", "2", "333", "444")) },
		"rewritten": func(d disk) { d.write(t, "app.log", text("1", "2", "333")) },
	} {
		synctest.Test(t, func(t *testing.T) {
			calls, data := 0, text("111", "222", "333")
			d := disk{vfstest.NewFault(vfs.OS, func(vfstest.Op) error {
				calls++
				return nil
			}), t.TempDir()}
			d.write(t, "app.log", data)
			d.write(t, "app.log.index", entries(data))
			log := d.open(t, "app.log", Options{})
			get := func() string {
				calls = 0
				got, err := log.Get(1)
				require.NoError(t, err, name)
				return string(got)
			}
			require.Equal(t, "222", get())
			require.Equal(t, "222", get())
			require.Equal(t, 3, calls)
			change(d)
			require.Equal(t, "2", get(), name)
		})
	}
}
