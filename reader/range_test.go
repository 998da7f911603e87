package reader

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// Every way of reading returns the same records, for every kind of log.
func TestWays(t *testing.T) {
	testplan.SkipRace(t)
	for _, f := range testplan.Sample(t, fixtures(), 6, testplan.All) {
		t.Run(f.name, func(t *testing.T) {
			disks(t, func(t *testing.T, d disk) {
				name := f.build(t, d)
				for _, w := range testplan.Sample(t, ways(), 3, 3) {
					t.Run(w.name, func(t *testing.T) {
						log := d.open(t, name, Options{})
						checkRecords(t, &f, w.name, w.read(t, log, &f))
						// Once more: tables and mappings are warm now.
						checkRecords(t, &f, w.name, w.read(t, log, &f))
						require.NoError(t, log.Close())
					})
				}
			})
		})
	}
}

// checkRecords checks the data and offsets of the records against the fixture. Within a segment, each record must begin
// where the previous one ends.
func checkRecords(t testing.TB, f *fixture, way string, got []kept) {
	t.Helper()
	want := f.want
	if way == "follow" && f.open {
		want = want[:len(want)-1]
	}
	if way == "follow" && len(want) > 0 { // A follower skips the hole that copytruncate can leave at the start of a file.
		want = slices.Concat([]string{strings.TrimLeft(want[0], "\x00")}, want[1:])
	}
	require.Len(t, got, len(want))
	for i, k := range got {
		if k.data != want[i] {
			t.Fatalf("record %d: got %.60q, want %.60q", i, k.data, want[i])
		}
		if want := f.start + uint64(i); k.offset != want {
			t.Fatalf("record %d has offset %d", want, k.offset)
		}
		if i == 0 || k.position <= 0 || got[i-1].position < 0 {
			continue
		}
		if want := got[i-1].position + int64(len(got[i-1].data)) + 1; k.position != want {
			t.Fatalf("record %d is said to be at %d, not %d", k.offset, k.position, want)
		}
	}
}

// Every kind of log reports its bounds, and has no unpublished lines.
func TestWaysBounds(t *testing.T) {
	for _, f := range testplan.Sample(t, fixtures(), 6, testplan.All) {
		t.Run(f.name, func(t *testing.T) {
			disks(t, func(t *testing.T, d disk) {
				log := d.open(t, f.build(t, d), Options{})
				for range 2 {
					start, next, err := log.Bounds(t.Context())
					require.NoError(t, err)
					require.Equal(t, fmt.Sprint(f.start, f.next()), fmt.Sprint(start, next))
				}
				lines, size, err := log.Behind()
				require.NoError(t, err)
				require.Zero(t, lines)
				require.Zero(t, size)
			})
		})
	}
}

// With Options.WholeLines, no way of reading returns a last line that lacks its newline.
func TestWaysWhole(t *testing.T) {
	for _, f := range testplan.Sample(t, fixtures(), 6, testplan.All) {
		if !f.open {
			continue
		}
		t.Run(f.name, func(t *testing.T) {
			d := osDisk(t)
			name := f.build(t, d)
			f.want, f.open = f.want[:len(f.want)-1], false
			for _, w := range ways() {
				t.Run(w.name, func(t *testing.T) {
					log := d.open(t, name, Options{WholeLines: true})
					checkRecords(t, &f, w.name, w.read(t, log, &f))
				})
			}
			log := d.open(t, name, Options{WholeLines: true})
			_, next, err := log.Bounds(t.Context())
			require.NoError(t, err)
			require.Equal(t, f.next(), next)
		})
	}
}

// Range, Blocks and Pieces limit a range to the bounds of the log.
func TestRangeClamps(t *testing.T) {
	for _, f := range testplan.Sample(t, fixtures(), 6, testplan.All) {
		t.Run(f.name, func(t *testing.T) {
			d := osDisk(t)
			log := d.open(t, f.build(t, d), Options{})
			n := len(f.want)
			for _, c := range []struct{ from, to, first, last int }{
				{-1 << 30, 1 << 30, 0, n},
				{n, n + 5, n, n},
				{n + 1, n + 5, n, n},
				{n - 1, n + 5, n - 1, n},
				{2, 1, 2, 2},
				{0, 0, 0, 0},
				{n / 2, n/2 + 1, n / 2, n/2 + 1},
			} {
				first := min(max(c.first, 0), n)
				last := max(first, min(c.last, n))
				from := uint64(max(0, int64(f.start)+int64(c.from)))
				to := uint64(max(0, int64(f.start)+int64(c.to)))
				got := collect(t, log.Range(from, to))
				require.Len(t, got, last-first, "%d:%d", c.from, c.to)
				for i, k := range got {
					if k.data != f.want[first+i] {
						t.Fatalf("%d:%d: record %d: got %.60q", c.from, c.to, i, k.data)
					}
				}
				blocks := linesOf(t, log.Blocks(from, to))
				pieces := 0
				for piece := range log.Pieces(t.Context(), from, to) {
					pieces += len(linesOf(t, piece))
				}
				require.Equal(t, len(got), pieces, "%d:%d", c.from, c.to)
				require.Len(t, blocks, len(got), "%d:%d", c.from, c.to)
				for i := range got {
					require.Equal(t, got[i].offset, blocks[i].offset)
					require.Equal(t, got[i].data, blocks[i].data)
				}
			}
		})
	}
}

// A read of an offset outside the log fails with the log's bounds. A scan may start at the end.
func TestNotThere(t *testing.T) {
	for _, f := range testplan.Sample(t, fixtures(), 6, testplan.All) {
		t.Run(f.name, func(t *testing.T) {
			disks(t, func(t *testing.T, d disk) {
				log := d.open(t, f.build(t, d), Options{})
				require.Empty(t, collect(t, log.Records(f.next())))
				missing := []uint64{f.next(), f.next() + 1, f.next() + 1_000_000, UnknownOffset, UnknownOffset - 1}
				if f.start > 0 {
					missing = append(missing, 0, f.start-1)
				}
				for _, offset := range missing {
					_, err := log.Get(offset)
					requireRange(t, err, offset, f.start, f.next())
					if offset == f.next() {
						continue // A reader may start at the end of the log.
					}
					for rec, err := range log.Records(offset) {
						require.Zero(t, rec)
						requireRange(t, err, offset, f.start, f.next())
					}
					_, err = log.Reader(offset).Next()
					requireRange(t, err, offset, f.start, f.next())
				}
			})
		})
	}
}

// sampleFiles returns the paths of the sample data, or skips the test if there is none.
func sampleFiles(t *testing.T) []string {
	t.Helper()
	root := testplan.NeedData(t, "")
	var files []string
	err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && filepath.Ext(path) != ".index" {
			files = append(files, path)
		}
		return err
	})
	require.NoError(t, err)
	return files
}

// Every way of reading returns the lines of a sample file, whatever they contain, with and without an index.
func TestSampleData(t *testing.T) {
	testplan.SkipRace(t)
	d := osDisk(t)
	for _, path := range testplan.Sample(t, sampleFiles(t), 4, 4) {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		lines := bytes.Split(data, newline)
		last := lines[len(lines)-1]
		lines = lines[:len(lines)-1]
		whole := data[:len(data)-len(last)]
		written := bytes.TrimRight(last, "\x00")
		f := fixture{open: !jsonl.IsBlank(written) && !jsonl.Unfinished(written)}
		if f.open {
			lines = append(lines, last)
		}
		for _, l := range lines {
			f.want = append(f.want, string(l))
		}
		d.write(t, "plain.jsonl", data)
		d.write(t, "indexed.jsonl", data)
		d.write(t, "indexed.jsonl.index", entries(whole))
		for _, name := range []string{"plain.jsonl", "indexed.jsonl"} {
			log := d.open(t, name, Options{})
			for _, w := range ways() {
				checkRecords(t, &f, w.name, w.read(t, log, &f))
			}
			require.NoError(t, log.Close(), path)
		}
	}
}

// A Pull stops at the end of its range, or at the end that the log had at its first read. After Close, it fails with
// ErrClosed.
func TestPullEnds(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text(numbered(0, 3)...))
	log := d.open(t, "", Options{})
	for want, p := range map[int]*Pull{0: log.Pull(2, 2), 2: log.Pull(1, 9), 1: log.Pull(1, 2), 3: log.PullBackward(9)} {
		require.Len(t, pulled(t, p), want)
		_, err := p.Next()
		require.ErrorIs(t, err, ErrClosed)
		p.Close()
	}
	p := log.Pull(0, UnknownOffset)
	_, err := p.Next()
	require.NoError(t, err)
	d.pair(t, 0, text(numbered(0, 5)...))
	require.Len(t, pulled(t, p), 2)
}

// A Pull skips damaged records if Options.Skip allows it. Otherwise every further call returns the error of Skip.
func TestPullSkips(t *testing.T) {
	refused := errors.New("no more")
	for _, back := range []bool{false, true} {
		var told []uint64
		d := osDisk(t)
		recs := text(numbered(0, 3)...)
		d.pair(t, 0, recs)
		recs[len(recs)/2] = '\n' // record 1 becomes two lines
		d.write(t, recordsName, recs)

		log := d.open(t, "", Options{Skip: func(d Damage) error { told = append(told, d.Offset, d.Records); return nil }})
		require.Len(t, pulled(t, pullAll(log, back)), 2)
		require.Equal(t, []uint64{1, 1}, told)

		log = d.open(t, "", Options{Skip: func(Damage) error { return refused }})
		p := pullAll(log, back)
		_, err := p.Next()
		require.NoError(t, err)
		for range 2 {
			_, err = p.Next()
			require.Equal(t, refused, err)
		}
		p.Close()
	}
}

func pullAll(log *Log, back bool) *Pull {
	if back {
		return log.PullBackward(UnknownOffset)
	}
	return log.Pull(0, UnknownOffset)
}

func TestPagesSeeChanges(t *testing.T) {
	const size, changeAt = 100, 500
	records := numbered(0, 9000)
	// pages reads the records [from, to), and overwrites each, as a caller may.
	pages := func(t *testing.T, log *Log, from, to uint64) {
		for from < to {
			end := min(from+size, to)
			for rec, err := range log.Range(from, end) {
				require.NoError(t, err)
				require.Equal(t, from, rec.Offset)
				require.Equal(t, records[from], string(rec.Data))
				clear(rec.Data)
				from++
			}
			require.Equal(t, end, from)
		}
	}
	firstError := func(log *Log, from uint64) error {
		for _, err := range log.Range(from, from+size) {
			return err
		}
		return nil
	}
	for name, check := range map[string]func(*testing.T, disk, *Log, checksum.Block){
		"next segment":  func(t *testing.T, _ disk, log *Log, _ checksum.Block) { pages(t, log, changeAt, 9000) },
		"repeated page": func(t *testing.T, _ disk, log *Log, _ checksum.Block) { pages(t, log, changeAt-size, 1000) },
		"abandoned page": func(t *testing.T, _ disk, log *Log, _ checksum.Block) {
			require.NoError(t, firstError(log, changeAt))
			pages(t, log, changeAt+size, 1000)
		},
		"other reads": func(t *testing.T, _ disk, log *Log, _ checksum.Block) {
			require.Len(t, collect(t, log.Backward(7000)), 7000)
			pages(t, log, changeAt, 1000)
		},
		"later edit": func(t *testing.T, d disk, log *Log, sum checksum.Block) {
			d.rename(t, firstPair.Records, text(flipped(records, sum.Next-1)[:8050]...))
			pages(t, log, changeAt, sum.First)
			require.ErrorIs(t, firstError(log, sum.First), segment.ErrChecksum)
		},
		"trim": func(t *testing.T, d disk, log *Log, _ checksum.Block) {
			require.NoError(t, d.fs.Remove(d.path(firstPair.Records)))
			require.Empty(t, collect(t, log.Range(changeAt, changeAt+size)))
		},
		"close": func(t *testing.T, _ disk, log *Log, _ checksum.Block) {
			require.NoError(t, log.Close())
			require.ErrorIs(t, firstError(log, changeAt), ErrClosed)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := osDisk(t)
			sums := d.checkedPair(t, 0, text(records[:8050]...))
			d.checkedPair(t, 8050, text(records[8050:]...))
			log := d.open(t, "", Options{OnMismatch: MismatchFail})
			pages(t, log, 0, changeAt)
			check(t, d, log, sums[2])
		})
	}
}
