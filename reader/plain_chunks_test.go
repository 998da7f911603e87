package reader

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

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

// The loop over Pieces reads only the first block and the last, and leaves the lines counted.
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
