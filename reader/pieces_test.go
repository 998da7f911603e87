package reader

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// drop imitates a trim. It saves the new start in partition.json, and then deletes the segments at bases.
func drop(t *testing.T, d disk, start, last uint64, bases ...uint64) {
	t.Helper()
	d.write(t, filename.Partition, meta(start, last))
	for _, base := range bases {
		pair := segment.PairAt(d.dir, base)
		require.NoError(t, d.fs.Remove(pair.Records))
		require.NoError(t, d.fs.Remove(pair.Index))
	}
}

// If records are trimmed after an earlier piece was read, their pieces fail, so that the scan has no silent gap.
func TestPiecesDropped(t *testing.T) {
	for _, start := range []uint64{300, 500} {
		d := osDisk(t)
		hundreds(t, d, 0, 100, 200, 300, 400, 500)
		d.write(t, filename.Partition, meta(0, 500))
		log := d.open(t, "", Options{})
		var pieces []Piece
		for piece := range log.Pieces(t.Context(), 50, 600) {
			pieces = append(pieces, piece)
		}
		require.Greater(t, len(pieces), 5, "a piece lies in one segment, so that its size is known")
		require.NotEmpty(t, linesOf(t, pieces[0]))
		drop(t, d, start, 500, 0, 100, 200)
		if start == 500 {
			drop(t, d, start, 500, 300, 400)
		}
		var failed, read int
		for _, piece := range pieces[1:] {
			for lines, err := range piece {
				if out, ok := errors.AsType[*segment.RangeError](err); ok {
					require.Equal(t, start, out.Start)
					require.Equal(t, uint64(600), out.Next)
					require.Less(t, out.Offset, start)
					failed++
					continue
				}
				require.NoError(t, err)
				require.GreaterOrEqual(t, lines.First, start)
				read += lines.Count
			}
		}
		require.Positive(t, failed)
		require.Equal(t, int(600-start), read)
	}
}

// Pieces yields the records before a missing segment, and an error for that segment.
func TestPiecesAway(t *testing.T) {
	d := osDisk(t)
	hundreds(t, d, 0, 100, 200)
	d.write(t, filename.Partition, meta(0, 200))
	pair := segment.PairAt(d.dir, 100)
	require.NoError(t, d.fs.Remove(pair.Records))
	log := d.open(t, "", Options{})
	read := 0
	var failed []error
	for piece := range log.Pieces(t.Context(), 0, UnknownOffset) {
		for lines, err := range piece {
			if err != nil {
				failed = append(failed, err)
			}
			read += lines.Count
		}
	}
	require.NotEmpty(t, failed)
	requireAway(t, failed[0], 100)
	require.GreaterOrEqual(t, read, 100)
}

// The size of a piece is limited in bytes, so large records make more pieces.
func TestPiecesSmall(t *testing.T) {
	d := osDisk(t)
	var records []string
	for range 30 {
		records = append(records, `"`+strings.Repeat("x", 300<<10)+`"`)
	}
	d.pair(t, 0, text(records...))
	log := d.open(t, "", Options{})
	pieces := 0
	for piece := range log.Pieces(t.Context(), 0, UnknownOffset) {
		pieces++
		size := 0
		for lines, err := range piece {
			require.NoError(t, err)
			size += len(lines.Data)
		}
		require.LessOrEqual(t, size, pieceBytes+1)
	}
	require.Greater(t, pieces, 3)
}

// Dividing a log of many small segments into pieces opens each segment only once.
func TestPiecesOpens(t *testing.T) {
	const segments = 5 * maxOpen
	d := osDisk(t)
	for i := range segments {
		d.pair(t, uint64(2*i), text(numbered(2*i, 2)...))
	}
	log := d.open(t, "", Options{})
	read := 0
	for piece := range log.Pieces(t.Context(), 0, UnknownOffset) {
		for lines, err := range piece {
			require.NoError(t, err)
			read += lines.Count
		}
	}
	require.Equal(t, 2*segments, read)
	require.LessOrEqual(t, log.Stats().Opens, uint64(segments+1), "the last one is open twice: at the beginning and the end")
}

func TestColdPiecesAreSmall(t *testing.T) {
	var cache cacheWatch
	require.False(t, cache.cold(1<<30), "earlier reads of the process do not count")
	require.False(t, cache.cold(1<<30+4096))
	small := 0
	for cache.cold(2 << 30) {
		small++
	}
	require.Equal(t, 64, small)

	d := disk{vfs.OS, t.TempDir()}
	d.checkedPair(t, 0, []byte(strings.Repeat(strings.Repeat("1", 1023)+"\n", 1024)))
	source := d.open(t, "", Options{}).source.(*partitionSource)
	require.EqualValues(t, 1024, source.pieceEnd(0, 1024, false))
	require.EqualValues(t, blockBytes/1024, source.pieceEnd(0, 1024, true))
}

// transcript describes the lines of blocks and their errors, regardless of where blocks end.
func transcript(blocks iter.Seq2[Lines, error]) (out []string) {
	for lines, err := range blocks {
		if err != nil || lines.Large != nil {
			out = append(out, fmt.Sprint(lines.First, err))
		}
		n := 0
		for line := range bytes.Lines(lines.Data) {
			offset := lines.First
			if offset != UnknownOffset {
				offset += uint64(n)
			}
			out, n = append(out, fmt.Sprint(offset, " ", string(line))), n+1
		}
		if n != lines.Count || n > maxLines {
			out = append(out, fmt.Sprint("a block of ", n, " lines counts ", lines.Count))
		}
	}
	return out
}

// piecesTranscript starts every third piece at once, and the others afterwards in reverse.
func piecesTranscript(pieces iter.Seq[Piece]) []string {
	var parts []*[]string
	var later []func()
	var running sync.WaitGroup
	for piece := range pieces {
		part := new([]string)
		parts = append(parts, part)
		if read := func() { *part = transcript(piece) }; len(parts)%3 == 0 {
			running.Go(read)
		} else {
			later = append(later, read)
		}
	}
	for _, read := range slices.Backward(later) {
		read()
	}
	running.Wait()
	var out []string
	for _, part := range parts {
		out = append(out, *part...)
	}
	return out
}

// wide returns n records of about size bytes.
func wide(n, size int) (data []byte) {
	for i := range n {
		data = fmt.Appendf(data, `{"n":%d,"pad":"%s"}`+"\n", i, strings.Repeat("x", size+i%50))
	}
	return data
}

func TestChunksAgreeWithBlocks(t *testing.T) {
	testplan.From(t, testplan.CI)
	ordinary := wide(1000, 1000)
	for name, middle := range map[string][]byte{
		"ordinary":  nil,
		"long":      wide(3, chunkBytes-100),
		"longer":    wide(1, 2*chunkBytes+100),
		"oversized": wide(1, 5*chunkBytes),
		"blank":     bytes.Repeat(newline, maxLines+1),
	} {
		t.Run(name, func(t *testing.T) {
			d, data := osDisk(t), slices.Concat(ordinary, middle, ordinary, []byte(`{"open":1}`))
			d.write(t, "app.jsonl", data)
			log := d.open(t, "app.jsonl", Options{MaxRecordBytes: 4 * chunkBytes})
			for _, s := range []Span{{To: UnknownOffset}, {From: 7, To: 900}} {
				got := piecesTranscript(log.Pieces(t.Context(), s.From, s.To))
				require.True(t, slices.Equal(transcript(log.Blocks(s.From, s.To)), got), "%v", s)
			}
			s := Stretch{From: int64(len(ordinary)), To: int64(len(data))}
			require.True(t, slices.Equal(transcript(log.BlocksAt(s)), piecesTranscript(log.PiecesAt(s))))
		})
	}
}

// In a plain file, the loop over Pieces reads only the first and the last block, and each other piece reads its own. A
// later Get reuses their counts of lines.
func TestChunksReadForThemselves(t *testing.T) {
	d := osDisk(t)
	d.write(t, "app.jsonl", wide(2000, 1000))
	log := d.open(t, "app.jsonl", Options{})
	pieces, inPieces := 0, uint64(0)
	for piece := range log.Pieces(t.Context(), 0, UnknownOffset) {
		before := log.Stats().Blocks
		linesOf(t, piece)
		pieces, inPieces = pieces+1, inPieces+log.Stats().Blocks-before
	}
	require.EqualValues(t, pieces-2, inPieces)
	_, err := log.Get(1000)
	require.NoError(t, err)
	require.LessOrEqual(t, log.Stats().ScanBytes, uint64(2*blockBytes))
}

func TestChunksOfChangedFile(t *testing.T) {
	testplan.From(t, testplan.CI)
	short, long := wide(2000, 1000), wide(100, 5*usualLine)
	ends := strings.NewReplacer(`{"n"`, `{"m"`, `x"}`, `y"}`)
	renamed := func(data []byte) []byte { return []byte(ends.Replace(string(data))) }
	for name, c := range map[string]struct{ data, now []byte }{
		"cut":       {short, short[:len(short)/2]},
		"rewritten": {short, bytes.ToUpper(short)},
		// The bytes just before the end of a chunk stay the same.
		"ends of lines":      {short, renamed(short)},
		"ends of long lines": {long, renamed(long)},
	} {
		t.Run(name, func(t *testing.T) {
			d, data, now := osDisk(t), c.data, c.now
			d.write(t, "app.jsonl", data)
			var got []byte
			var last error
			for piece := range d.open(t, "app.jsonl", Options{}).Pieces(t.Context(), 0, UnknownOffset) {
				for lines, err := range piece {
					got, last = append(got, lines.Data...), err
					if lines.First > 0 {
						d.write(t, "app.jsonl", now)
					}
				}
			}
			requireCorrupt(t, last, ErrChanged, uint64(bytes.Count(got, newline)))
			require.True(t, bytes.HasPrefix(data, got))
		})
	}
}
