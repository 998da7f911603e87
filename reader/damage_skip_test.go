package reader

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// hole is a partition in which one run of records is damaged.
type hole struct {
	records  []string
	from, to uint64 // the range of damaged records
	log      *Log
	told     []Damage // the calls of Options.Skip
}

// openHole writes the records, lets do damage them and opens the log.
func openHole(t *testing.T, h *hole, do func(recs, idx []byte)) {
	d := osDisk(t)
	recs := text(h.records...)
	idx := entries(recs)
	do(recs, idx)
	d.write(t, recordsName, recs)
	d.write(t, indexName, idx)
	h.log = d.open(t, "", Options{RejectNUL: true, Skip: func(bad Damage) error {
		h.told = append(h.told, bad)
		return nil
	}})
}

// at is where record n begins.
func (h *hole) at(n uint64) int { return len(text(h.records[:n]...)) }

// sound checks that every way to read the log returns all undamaged records, and reports the damage once, as want.
func (h *hole) sound(t *testing.T, want error) {
	t.Helper()
	var good []kept
	position := int64(0)
	for i, rec := range h.records {
		if uint64(i) < h.from || uint64(i) >= h.to {
			good = append(good, kept{uint64(i), position, rec})
		}
		position += int64(len(rec)) + 1
	}
	requireKept(t, good, collect(t, h.log.Records(0)))
	requireKept(t, good, collect(t, h.log.Range(0, UnknownOffset)))
	requireKept(t, good, collect(t, h.log.Reader(0).Records()))
	back := collect(t, h.log.Backward(UnknownOffset))
	slices.Reverse(back)
	requireKept(t, good, back)
	var out bytes.Buffer
	_, err := h.log.Reader(0).WriteTo(&out)
	require.NoError(t, err)
	for _, rec := range good {
		if line, _ := out.ReadString('\n'); line != rec.data+"\n" {
			t.Fatalf("%q, not %q", line, rec.data)
		}
	}
	require.Zero(t, out.Len())
	require.Len(t, h.told, 5)
	for _, bad := range h.told {
		require.Equal(t, h.from, bad.Offset)
		require.Equal(t, h.to-h.from, bad.Records)
		require.EqualValues(t, h.at(h.from), bad.Position)
		require.EqualValues(t, h.at(h.to), bad.End)
		require.ErrorIs(t, bad.Err, want)
	}
}

// requireKept compares two lists of records, and reports only the first difference.
func requireKept(t *testing.T, want, got []kept) {
	t.Helper()
	for i := range min(len(want), len(got)) {
		if want[i] != got[i] {
			t.Fatalf("%d: %v, not %v", i, got[i], want[i])
		}
	}
	if len(want) != len(got) {
		t.Fatalf("%d records, not %d", len(got), len(want))
	}
}

// A run of damaged records, such as a power loss leaves, is one error with exact bounds. Reads in both directions
// continue after it.
func TestHoleInTheMiddle(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	noise := rand.NewChaCha8([32]byte{7})
	records := numbered(0, 20_000)
	for _, c := range testplan.Sample(t, []struct {
		name     string
		from, to uint64
		want     error
		do       func(h *hole, recs, idx []byte)
	}{
		{"NUL over many lines", 5000, 15_000, jsonl.ErrNUL, func(h *hole, recs, _ []byte) {
			clear(recs[h.at(5000) : h.at(15_000)-1])
		}},
		{"NUL up to where a line begins", 5000, 15_000, jsonl.ErrNUL, func(h *hole, recs, _ []byte) {
			clear(recs[h.at(5000):h.at(15_000)])
		}},
		{"NUL over many lines and parts of two", 4999, 15_001, jsonl.ErrNUL, func(h *hole, recs, _ []byte) {
			clear(recs[h.at(5000)-3 : h.at(15_000)+3])
		}},
		{"NUL within one line", 5000, 5001, jsonl.ErrNUL, func(h *hole, recs, _ []byte) {
			clear(recs[h.at(5000)+1 : h.at(5001)-1])
		}},
		{"one NUL", 5000, 5001, jsonl.ErrNUL, func(h *hole, recs, _ []byte) {
			recs[h.at(5000)+1] = 0
		}},
		{"NUL from the beginning", 0, 15_000, jsonl.ErrNUL, func(h *hole, recs, _ []byte) {
			clear(recs[:h.at(15_000)-1])
		}},
		{"noise over many lines", 5000, 15_000, segment.ErrIndexMismatch, func(h *hole, recs, _ []byte) {
			noise.Read(recs[h.at(5000):h.at(15_000)])
			bad := recs[h.at(5000):h.at(15_000)]
			copy(bad, bytes.ReplaceAll(bad, []byte{0}, []byte{1}))
			bad[len(bad)-1] = '\n' // Otherwise the next record would be damaged too.
		}},
		{"noise in the index", 4999, 15_000, segment.ErrIndexMismatch, func(_ *hole, _, idx []byte) {
			noise.Read(idx[8*5000 : 8*15_000])
		}},
		{"zeros in the index", 4999, 15_000, segment.ErrIndexMismatch, func(_ *hole, _, idx []byte) {
			clear(idx[8*5000 : 8*15_000])
		}},
	}, 2, 2) {
		t.Run(c.name, func(t *testing.T) {
			h := &hole{records: records, from: c.from, to: c.to}
			openHole(t, h, func(recs, idx []byte) { c.do(h, recs, idx) })
			h.sound(t, c.want)
			_, err := h.log.Get(c.from)
			requireCorrupt(t, err, c.want, c.from)
			warm(t, h.log, 19_999)
			_, err = h.log.Get(c.from)
			requireCorrupt(t, err, c.want, c.from)
		})
	}
}

// Index entries that were copied from earlier records each describe a whole line. A scan still treats them as damage,
// because they point before the records that it has read.
func TestStaleEntries(t *testing.T) {
	h := &hole{records: numbered(0, 3000), from: 999, to: 2000}
	openHole(t, h, func(_, idx []byte) { copy(idx[8*1000:8*2000], idx[:8*1000]) })
	got := collect(t, h.log.Records(0))
	require.Len(t, got, 1999)
	for i, rec := range got {
		if offset := uint64(i); offset >= h.from {
			require.Equal(t, offset+h.to-h.from, rec.offset)
		}
		require.Equal(t, h.records[rec.offset], rec.data)
	}
}

// A line that contains NUL bytes is returned unless RejectNUL is set. In a plain file it is always returned, because
// every line there is a record.
func TestNULStays(t *testing.T) {
	d := osDisk(t)
	records := []string{`{"n":0}`, "{\x00\x00\x00\x00\x00}", `{"n":2}`}
	d.pair(t, 0, text(records...))
	d.write(t, "app.jsonl", text(records...))
	for _, log := range []*Log{d.open(t, "", Options{OnMismatch: MismatchWarn}), d.open(t, "app.jsonl", Options{RejectNUL: true})} {
		data, err := log.Get(1)
		require.NoError(t, err)
		require.Equal(t, records[1], string(data))
		require.Len(t, collect(t, log.Records(0)), 3)
	}
}

// A power loss can leave 100 MB of NUL bytes under 800,000 valid index entries. That is a single error, which a reader
// finds in one pass and with little memory.
func TestHugeHole(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n, size = 800_000, 125
	line := strings.Repeat("x", size-1) + "\n"
	d := osDisk(t)
	d.write(t, recordsName, []byte(strings.Repeat(line, 10)))
	d.cut(t, recordsName, (10+n)*size-1)
	d.append(t, recordsName, []byte("\n"+strings.Repeat(line, 10)))
	d.write(t, indexName, entries(bytes.Repeat([]byte(line), n+20)))
	log := d.open(t, "", Options{})
	r := log.Reader(0)
	for range 10 {
		_, err := r.Next()
		require.NoError(t, err)
	}
	_, err := r.Next()
	e := requireCorrupt(t, err, jsonl.ErrNUL, 10)
	require.Equal(t, fmt.Sprintf("%s: corrupt at offsets 10 to 800009 (800000 records), bytes 1250 to 100001250: NUL byte in a record",
		d.path(recordsName)), e.Error())
	require.NoError(t, r.Skip())
	for i := range uint64(10) {
		rec, err := r.Next()
		require.NoError(t, err)
		require.Equal(t, n+10+i, rec.Offset)
		require.Equal(t, line[:size-1], string(rec.Data))
	}
	_, err = r.Next()
	require.Equal(t, io.EOF, err)
	read := log.Stats().Disk
	require.Less(t, read.Bytes, uint64(2*n*size), "the hole is read only once")
	require.Less(t, read.Reads, uint64(n/1000), "the hole is read in large blocks")
	require.Less(t, cap(r.buf), 4<<20)
}

// If every third record is damaged, each is reported separately, and all records between them are read.
func TestManyHoles(t *testing.T) {
	records := numbered(0, 300)
	recs := text(records...)
	idx := entries(recs)
	var want []kept
	for i := range records {
		at := len(text(records[:i]...))
		if i%3 == 1 {
			recs[at+2] = '\n'
			continue
		}
		want = append(want, kept{uint64(i), int64(at), records[i]})
	}
	d := osDisk(t)
	d.write(t, recordsName, recs)
	d.write(t, indexName, idx)
	told := 0
	log := d.open(t, "", Options{Skip: func(bad Damage) error {
		require.Equal(t, uint64(1), bad.Records)
		told++
		return nil
	}})
	requireKept(t, want, collect(t, log.Records(0)))
	require.Equal(t, 100, told)
	require.Len(t, collect(t, log.Backward(UnknownOffset)), 200)
}

// An error from Options.Skip ends the read.
func TestSkipRefused(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		recs := text(numbered(0, 10)...)
		recs[3] = '\n'
		d.write(t, recordsName, recs)
		d.write(t, indexName, entries(text(numbered(0, 10)...)))
		log := d.open(t, "", Options{Skip: func(bad Damage) error { return fmt.Errorf("no: %w", io.ErrNoProgress) }})
		for rec, err := range log.Records(0) {
			require.Zero(t, rec)
			require.ErrorIs(t, err, io.ErrNoProgress)
		}
		for rec, err := range log.Backward(1) {
			require.Zero(t, rec)
			require.ErrorIs(t, err, io.ErrNoProgress)
		}
		for rec, err := range log.Follow(t.Context(), 0) {
			require.Zero(t, rec)
			require.ErrorIs(t, err, io.ErrNoProgress)
		}
	})
}

// Options.Skip receives a record that exceeds MaxRecordBytes, and the read continues after it.
func TestSkipTooLarge(t *testing.T) {
	d := osDisk(t)
	records := []string{"a", strings.Repeat("b", 1000), "c"}
	d.pair(t, 0, text(records...))
	d.write(t, "app.jsonl", text(records...))
	for _, name := range []string{"", "app.jsonl"} {
		var told []Damage
		log := d.open(t, name, Options{MaxRecordBytes: 10, Skip: func(bad Damage) error {
			told = append(told, bad)
			return nil
		}})
		require.Equal(t, []kept{{0, 0, "a"}, {2, 1003, "c"}}, collect(t, log.Records(0)))
		require.Len(t, told, 1)
		require.ErrorIs(t, told[0].Err, jsonl.ErrTooLarge)
		require.Equal(t, uint64(1), told[0].Offset)
		require.Equal(t, int64(2), told[0].Position)
	}
}

// If the index of a sealed segment is too short or too long, a read with Options.Skip reports that once, and continues
// in the next segment.
func TestSkipLostIndex(t *testing.T) {
	for _, c := range []struct {
		name  string
		index []byte
		read  int
		lost  uint64
	}{
		{"lost its end", entries(text(numbered(0, 60)...)), 160, 40},
		{"goes on", entries(text(numbered(0, 101)...)), 200, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := osDisk(t)
			hundreds(t, d, 0, 100)
			d.write(t, indexName, c.index)
			var told []Damage
			log := d.open(t, "", Options{Skip: func(bad Damage) error {
				told = append(told, bad)
				return nil
			}})
			require.Len(t, collect(t, log.Records(0)), c.read)
			require.Len(t, told, 1)
			require.Equal(t, c.lost, told[0].Records)
		})
	}
}

// With ViewOptions.SkipLarge, reads in both directions skip records that exceed MaxRecordBytes, with or without an index.
// Pieces yields such a record in its place instead of calling SkipLarge.
func TestSkipLarge(t *testing.T) {
	records := []string{`{"n":0}`, `"` + strings.Repeat("x", 99) + `"`, `{"n":2}`, `"` + strings.Repeat("y", 99) + `"`, `{"n":4}`}
	for _, indexed := range []bool{true, false} {
		d, name := osDisk(t), ""
		if indexed {
			d.write(t, recordsName, text(records...))
			d.write(t, indexName, entries(text(records...)))
		} else {
			name = "plain.jsonl"
			d.write(t, name, text(records...))
		}
		var told []uint64
		log := d.open(t, name, Options{MaxRecordBytes: 50, skipLarge: func(d Damage) error {
			told = append(told, d.Offset)
			return nil
		}})
		var got []uint64
		for rec, err := range log.Records(0) {
			require.NoError(t, err)
			got = append(got, rec.Offset)
		}
		require.Equal(t, []uint64{0, 2, 4}, got)
		require.Equal(t, []uint64{1, 3}, told)
		got, told = nil, nil
		for rec, err := range log.Backward(UnknownOffset) {
			require.NoError(t, err)
			got = append(got, rec.Offset)
		}
		require.Equal(t, []uint64{4, 2, 0}, got)
		require.Equal(t, []uint64{3, 1}, told)
		told = nil
		require.Equal(t, "0 !1 2 !3 4", placesOf(t, log))
		require.Empty(t, told)
	}
}

// ViewOptions.SkipLarge does not skip damaged records.
func TestSkipLargeOnly(t *testing.T) {
	d := osDisk(t)
	d.write(t, recordsName, text("0", "1", "2"))
	d.write(t, indexName, entries(text("0", "11", "2")))
	log := d.open(t, "", Options{skipLarge: func(Damage) error { return nil }})
	for _, err := range log.Records(0) {
		if err != nil {
			require.ErrorIs(t, err, segment.ErrIndexMismatch)
			return
		}
	}
	t.Fatal("it was passed over")
}

// placesOf lists the offsets that Pieces yields, with "!" before those of oversized records. It also checks that a loop
// over Blocks can stop at either kind of record.
func placesOf(t *testing.T, log *Log) string {
	t.Helper()
	var places []string
	for piece := range log.Pieces(t.Context(), 0, 5) {
		for lines, err := range piece {
			require.NoError(t, err)
			if lines.Large != nil {
				require.ErrorIs(t, lines.Large.Err, jsonl.ErrTooLarge)
				require.Empty(t, lines.Data)
				places = append(places, fmt.Sprintf("!%d", lines.First))
			}
			for i := range lines.Count {
				places = append(places, fmt.Sprint(lines.First+uint64(i)))
			}
		}
	}
	for _, err := range log.Blocks(0, 5) {
		require.NoError(t, err)
		break
	}
	for lines, err := range log.Blocks(0, 5) {
		require.NoError(t, err)
		if lines.Large != nil {
			break
		}
	}
	return strings.Join(places, " ")
}

// skipping reads a whole log in one direction. It returns the records, and the damage that Options.Skip received.
func skipping(t *testing.T, d disk, name string, opts Options, back bool) (got []kept, skipped []Damage) {
	t.Helper()
	opts.Skip = func(d Damage) error {
		skipped = append(skipped, d)
		return nil
	}
	log := d.open(t, name, opts)
	if back {
		return collect(t, log.Backward(UnknownOffset)), skipped
	}
	return collect(t, log.Records(0)), skipped
}

// A backward read reports each record that exceeds MaxRecordBytes, and returns every other one once, with its offset.
func TestBackwardTooLarge(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, c := range []struct {
		name  string
		limit int
		large int
	}{
		{"smaller than a block", 100, 101},
		{"larger than a block", blockBytes + 100, 5 * blockBytes},
	} {
		records := numbered(0, 40_000) // several blocks
		large := []uint64{39_999, 20_000, 19_999, 300, 0}
		for _, i := range large {
			records[i] = strings.Repeat("x", c.large)
		}
		for _, name := range []string{"", "app.jsonl"} {
			t.Run(c.name+" "+name, func(t *testing.T) {
				d := osDisk(t)
				d.pair(t, 0, text(records...))
				d.write(t, "app.jsonl", text(records...))
				got, skipped := skipping(t, d, name, Options{MaxRecordBytes: c.limit}, true)
				require.Len(t, skipped, len(large))
				end := int64(len(text(records...)))
				offset := uint64(len(records))
				for offset > 0 {
					offset--
					start := end - int64(len(records[offset])) - 1
					if len(skipped) > 0 && skipped[0].Offset == offset {
						require.ErrorIs(t, skipped[0].Err, jsonl.ErrTooLarge)
						require.ErrorContains(t, skipped[0].Err, "offset")
						skipped[0].Err = nil
						require.Equal(t, Damage{Offset: offset, Records: 1, Position: start, End: end}, skipped[0])
						skipped = skipped[1:]
					} else {
						require.NotEmpty(t, got)
						require.Equal(t, kept{offset, start, records[offset]}, got[0])
						got = got[1:]
					}
					end = start
				}
				require.Empty(t, got)
			})
		}
	}
}

// A line that is too long to hold in memory is reported before its end is found, so Damage.End is zero.
func TestSkipLineEnd(t *testing.T) {
	d := osDisk(t)
	d.write(t, "app.jsonl", text("a", strings.Repeat("x", 5*blockBytes), "b"))
	got, skipped := skipping(t, d, "app.jsonl", Options{MaxRecordBytes: blockBytes + 100}, false)
	require.Equal(t, []kept{{0, 0, "a"}, {2, 5*blockBytes + 3, "b"}}, got)
	require.Len(t, skipped, 1)
	skipped[0].Err = nil
	require.Equal(t, Damage{Offset: 1, Records: 1, Position: 2}, skipped[0])
}

// A backward read skips an oversized record even in a plain file that is too large to count its offsets.
func TestBackwardTooLargeUnknown(t *testing.T) {
	testplan.From(t, testplan.CI)
	d := osDisk(t)
	large := strings.Repeat("x", maxCounted)
	d.write(t, "app.jsonl", text("a", large, "b"))
	got, skipped := skipping(t, d, "app.jsonl", Options{MaxRecordBytes: blockBytes}, true)
	require.Equal(t, []kept{{UnknownOffset, maxCounted + 3, "b"}, {UnknownOffset, 0, "a"}}, got)
	require.Len(t, skipped, 1)
	skipped[0].Err = nil
	require.Equal(t, Damage{Offset: UnknownOffset, Records: 1, Position: 2, End: maxCounted + 3}, skipped[0])
}

// Records that are missing from the index of a sealed segment are skipped and reported, in both directions.
func TestSkipShortIndex(t *testing.T) {
	for _, back := range []bool{false, true} {
		d := osDisk(t)
		d.pair(t, 0, text("0", "1", "2", "3", "4"))
		d.pair(t, 5, text("5", "6"))
		d.cut(t, indexName, 4*index.EntrySize)
		got, skipped := skipping(t, d, "", Options{}, back)
		require.Len(t, got, 5)
		require.Len(t, skipped, 1)
		require.Equal(t, uint64(3), skipped[0].Offset)
		require.Equal(t, uint64(2), skipped[0].Records)
		e := requireCorrupt(t, skipped[0].Err, segment.ErrIndexMismatch, 3)
		require.EqualValues(t, 3*index.EntrySize, e.Position)
	}
}
