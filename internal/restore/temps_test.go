package restore_test

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/partition"
)

// tempExts are the extensions of the temporary files that a segment can have.
var tempExts = []string{"crc.tmp", "hashes.tmp", "index.recount.tmp", "index.tmp", "index.tmp-1", "jsonl.tmp", "jsonl.tmp-12", "tmp"}

// leaveTemps gives each segment all temporary files.
func (w world) leaveTemps(bases ...int) {
	for _, base := range bases {
		for _, ext := range tempExts {
			w.write(file(base, ext), record(base))
		}
	}
}

// withTemps returns the bases among 0, 100 and 200 that have temporary files. Each must have all of them or none.
func (w world) withTemps() (bases []int) {
	files := w.files()
	for base := 0; base < total; base += 100 {
		n := 0
		for _, ext := range tempExts {
			if _, ok := files[path.Base(file(base, ext))]; ok {
				n++
			}
		}
		require.Contains(w, []int{0, len(tempExts)}, n, "segment %d", base)
		if n > 0 {
			bases = append(bases, base)
		}
	}
	return bases
}

func (w world) requireNoTemps() {
	for name := range w.files() {
		require.False(w, strings.HasSuffix(name, ".tmp") && !strings.HasPrefix(name, "partition"), name)
	}
}

func erasureOf(offset uint64) (e erasure.Entry) {
	e.Add(offset)
	return e
}

func (w world) trim(before uint64) {
	p, err := partition.Open("/log", options(w.fs))
	require.NoError(w, err)
	require.NoError(w, p.Trim(before))
	require.NoError(w, p.Close())
}

func TestTempsAreRemoved(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(w world)
		kept []int
	}{
		"dry run":                  {func(w world) { w.repair(partition.RepairOptions{}) }, []int{0, 100, 200}},
		"dry run of a restore":     {func(w world) { w.repair(partition.RepairOptions{From: "/copy"}) }, []int{0, 100, 200}},
		"repair":                   {func(w world) { w.repair(acceptLoss) }, nil},
		"repair beside a loss":     {func(w world) { w.remove(100, "jsonl", "index", "crc"); w.repair(acceptLoss) }, []int{0, 100}},
		"restore":                  {func(w world) { w.remove(100, "jsonl", "index", "crc"); w.repair(restore) }, nil},
		"restore that leaves some": {func(w world) { w.overwrite(295, 0, "x"); w.repair(restore) }, []int{200}},
		"erasure":                  {func(w world) { w.erase("/log", erasureOf(150)) }, []int{0, 200}},
		"repeated erasure":         {func(w world) { w.erase("/log", erasureOf(150)); w.leaveTemps(100); w.erase("/log", erasureOf(150)) }, []int{0, 200}},
		"trim":                     {func(w world) { w.trim(100) }, []int{100, 200}},
		"trim after a trim":        {func(w world) { w.trim(100); w.leaveTemps(0); w.trim(200) }, []int{200}},
		"repair after a trim":      {func(w world) { w.trim(100); w.leaveTemps(0); w.repair(acceptLoss) }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.leaveTemps(0, 100, 200)
			others := []string{file(0, "jsonl.tmp.mine"), file(0, "jsonl.tmp-x"), file(0, "notes.tmp"), "/log/notes.tmp", "/log/jlq-config.json.tmp"}
			for _, name := range others {
				w.write(name, nil)
			}
			c.do(w)
			w.fs = w.fs.Crash(vfstest.CrashConfig{Names: vfstest.NamesLost})
			require.Equal(t, c.kept, w.withTemps())
			for _, name := range others {
				require.Contains(t, slices.Collect(maps.Keys(w.files())), path.Base(name))
			}
		})
	}
}

func TestTempsOfPartlyRestoredSegmentStay(t *testing.T) {
	w := newWorld(t)
	w.leaveTemps(200)
	w.overwrite(205, 0, "x")
	w.overwrite(295, 0, "x")
	report := w.repair(restore)
	require.NotEmpty(t, report.Actions)
	require.NotEmpty(t, report.Left)
	for _, ext := range tempExts {
		if ext != "tmp" { // Any rewrite of the segment needs that name.
			require.Equal(t, record(200), w.read(file(200, ext)), ext)
		}
	}
}

// A restore does not examine a segment that is both compressed and plain, so it leaves the decision to the ordinary repair.
func TestTempsOfSegmentInTwoForms(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		w := newWorld(t)
		plain := w.read(file(100, "jsonl"))
		w.compress()
		w.write(file(100, "jsonl"), plain[:1000])
		var kept []int
		if damaged {
			w.cut(file(100, "jsonl.zst"), 10)
			kept = []int{100}
		}
		w.leaveTemps(0, 100, 200)
		require.Equal(t, damaged, len(w.repair(restore).Left) > 0)
		require.Equal(t, kept, w.withTemps())
	}
}

// A compression holds the lock of its segment while it writes BASE.tmp.
func TestTempsOfLockedSegmentStay(t *testing.T) {
	w := newWorld(t)
	w.leaveTemps(0, 100, 200)
	lock, err := w.fs.Lock(file(100, "jsonl"))
	require.NoError(t, err)
	defer lock.Close()
	require.Empty(t, w.repair(acceptLoss).Left)
	require.Equal(t, []int{100}, w.withTemps())
	require.Empty(t, w.repair(restore).Left)
	require.Equal(t, []int{100}, w.withTemps())
}

func TestTempsBesidePlainFileStay(t *testing.T) {
	w := world{t, vfstest.NewMem()}
	require.NoError(t, w.fs.Mkdir("/log", 0o700))
	names := []string{"/log/app.jsonl.tmp", "/log/app.jsonl.index.tmp", file(0, "index.tmp")}
	for _, name := range names {
		w.write(name, nil)
	}
	w.write("/log/app.jsonl", []byte("1\n{"))
	report, err := partition.Repair(t.Context(), "/log/app.jsonl", options(w.fs), acceptLoss)
	require.NoError(t, err)
	require.NotEmpty(t, report.Actions)
	for _, name := range names {
		require.Empty(t, w.read(name))
	}
}
