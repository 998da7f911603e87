package reader

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

// sized returns a record of each size, which must be at least 4. Their text has no period that divides the size of a read.
func sized(sizes ...int) (records []string) {
	for i, size := range sizes {
		word := fmt.Sprintf("%06d ", i)
		records = append(records, `["`+strings.Repeat(word, size/len(word)+1)[:size-4]+`"]`)
	}
	return records
}

// Every way of reading joins long lines correctly, wherever they end in a read.
func TestLongLines(t *testing.T) {
	rng := testplan.Rand(t)
	edges := []int{20, minCarried, followBytes, blockBytes / 2, blockBytes, 2 * blockBytes}
	for range testplan.Count(1, 6, 60) {
		sizes := make([]int, 10)
		for i := range sizes {
			sizes[i] = edges[rng.IntN(len(edges))] + rng.IntN(5) - 3
		}
		d, f := osDisk(t), fixture{want: sized(sizes...)}
		d.write(t, "app.jsonl", text(f.want...))
		log := d.open(t, "app.jsonl", Options{})
		for _, w := range ways() {
			checkRecords(t, &f, fmt.Sprint(w.name, sizes), w.read(t, log, &f))
		}
	}
}

func TestLongLinesAreReadOnce(t *testing.T) {
	for name, sizes := range map[string][]int{
		"over half a block": slices.Repeat([]int{blockBytes * 6 / 10}, 16),
		"over a block":      slices.Repeat([]int{blockBytes * 11 / 10}, 8),
		"among short ones":  slices.Repeat([]int{100, 5000, 100, 5 * blockBytes}, 3),
	} {
		t.Run(name, func(t *testing.T) {
			d, data := osDisk(t), text(sized(sizes...)...)
			d.write(t, "app.jsonl", data)
			log := d.open(t, "app.jsonl", Options{})
			readsOnce := func(read func()) {
				t.Helper()
				before := log.Stats().Disk.Bytes
				read()
				require.InDelta(t, 1, float64(log.Stats().Disk.Bytes-before)/float64(len(data)), 0.03)
			}
			readsOnce(func() { require.Len(t, collect(t, log.Records(0)), len(sizes)) })
			readsOnce(func() {
				for piece := range log.Pieces(t.Context(), 0, UnknownOffset) {
					linesOf(t, piece)
				}
			})
		})
	}
}

func TestLongLineIsReadOnceBackwards(t *testing.T) {
	d, records := osDisk(t), sized(9*blockBytes)
	d.write(t, "app.jsonl", text(records...))
	log := d.open(t, "app.jsonl", Options{})
	got := collect(t, log.BackwardAt(Stretch{To: int64(len(records[0]) + 1)}))
	require.True(t, len(got) == 1 && got[0].data == records[0])
	require.Less(t, log.Stats().Disk.Bytes, uint64(11*blockBytes), "one more block is read to find the end of the last line")
}

// A cursor has a large buffer only while it is at a long line, and that buffer is in proportion to the line.
func TestLongLineMemory(t *testing.T) {
	const size = 5 * blockBytes
	d := osDisk(t)
	d.write(t, "app.jsonl", text(sized(size, 100)...))
	r := d.open(t, "app.jsonl", Options{}).Reader(0)
	for range 2 {
		_, err := r.Next()
		require.NoError(t, err)
	}
	require.LessOrEqual(t, r.longBytes, int64(2*(size+blockBytes)))
	_, err := r.Next()
	require.Equal(t, io.EOF, err)
	require.Nil(t, r.long)
	require.Less(t, cap(r.buf), 2*blockBytes)
}

func TestLongLinesAtTheLimit(t *testing.T) {
	const limit = 2*blockBytes + 100
	d, records := osDisk(t), sized(100, limit, limit+1, 100, 2*limit, limit)
	d.write(t, "app.jsonl", bytes.TrimSuffix(text(records...), newline))
	var skipped []uint64
	log := d.open(t, "app.jsonl", Options{MaxRecordBytes: limit, Skip: func(d Damage) error {
		require.ErrorIs(t, d.Err, jsonl.ErrTooLarge)
		skipped = append(skipped, d.Offset)
		return nil
	}})
	got := collect(t, log.Records(0))
	require.Equal(t, []uint64{2, 4}, skipped)
	require.Len(t, got, 4)
	for _, rec := range got {
		require.True(t, rec.data == records[rec.offset], "offset %d", rec.offset)
	}
}

// A line that is rewritten between two of its reads is never a mixture of both versions.
func TestLongLineRewrittenBetweenReads(t *testing.T) {
	first := `{"n":0}` + "\n"
	line := func(head, fill, tail string) string {
		return `["` + head + strings.Repeat(fill, 3*blockBytes/len(fill)) + tail + `"]`
	}
	for name, versions := range map[string][2]string{
		"the ends differ":   {line("a", "x", "a"), line("b", "x", "b")},
		"the text is moved": {line(strings.Repeat("a", 999), "1234567", ""), line(strings.Repeat("a", 1000), "1234567", "")[:3*blockBytes] + strings.Repeat("b", 999) + `"]`},
	} {
		for rewriteAt := 2; rewriteAt <= 4; rewriteAt++ {
			t.Run(fmt.Sprint(name, " at read ", rewriteAt), func(t *testing.T) {
				d, reads := osDisk(t), 0
				d.write(t, "app.jsonl", []byte(first+versions[0]+"\n"))
				watched := disk{dir: d.dir, fs: vfstest.NewFault(d.fs, func(op vfstest.Op) error {
					if op.Kind == vfstest.OpReadAt {
						reads++
						if reads == rewriteAt {
							d.write(t, "app.jsonl", []byte(first+versions[1]+"\n"))
						}
					}
					return nil
				})}
				r := watched.open(t, "app.jsonl", Options{}).Reader(0)
				_, err := r.Next()
				require.NoError(t, err)
				rec, err := r.Next()
				require.NoError(t, err)
				require.True(t, string(rec.Data) == versions[1])
			})
		}
	}
}
