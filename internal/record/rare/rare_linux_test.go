package rare_test

import (
	"bytes"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/rare"
)

// The data is long enough for vector instructions, and ends where memory does.
func TestIndexStaysInItsBuffer(t *testing.T) {
	page, random := testplan.Fenced(t), rand.New(rand.NewPCG(1, 2))
	for i := range page {
		page[i] = "abcdefgh"[random.IntN(8)]
	}
	for size := 8; size < 400; size++ {
		for _, data := range [][]byte{page[:size], page[len(page)-size:]} {
			n, from := 1+random.IntN(8), random.IntN(size/4)
			for _, text := range []string{string(data[size-n:]), string(data[random.IntN(size-n+1):][:n]), "absent"} {
				want := size
				if i := bytes.Index(data[from:], []byte(text)); i >= 0 {
					want = from + i
				}
				require.Equal(t, want, rare.Index(data, text, random.IntN(len(text)), from), "%q in %q from %d", text, data, from)
			}
		}
	}
}

func TestVectorsStayInTheirBuffers(t *testing.T) {
	page, random := testplan.Fenced(t), rand.New(rand.NewPCG(1, 2))
	for i := range page {
		page[i] = "aAbBcdefghijklmn\x00\n\x0b\x8a"[random.IntN(20)]
	}
	for size := 1; size < 400; size++ {
		for _, data := range [][]byte{page[:size], page[len(page)-size:]} {
			lines, hasNUL := rare.CountLines(data)
			require.Equal(t, bytes.Count(data, []byte{'\n'}), lines)
			require.Equal(t, bytes.IndexByte(data, 0) >= 0, hasNUL)

			from, distance := random.IntN(size), 2+random.IntN(8)
			require.Equal(t, from+bytes.LastIndexByte(data[from:], '\n')+1, rare.LineStart(data, from, size))

			probes := rare.Probes{{At: 1, Value: 'c'}, {At: distance, Value: 'a', Ignored: 'a' - 'A'}, {Value: 'g', Ignored: 7}}
			if size%2 == 0 {
				probes[0], probes[1] = probes[1], probes[0]
			}
			to := size - distance
			want := min(from, to)
			for want < to && slices.ContainsFunc(probes[:], func(p rare.Probe) bool { return !p.Passes(data[want+p.At]) }) {
				want++
			}
			require.Equal(t, want, probes.Find(data, from, to), "%v in %q from %d", probes, data, from)
		}
	}
}

func TestEscapesStayInTheirBuffers(t *testing.T) {
	page, random := testplan.Fenced(t), rand.New(rand.NewPCG(1, 2))
	others := []string{`\u003c`, `\u00e9`, `\u0430`, `\u3061`, `u0061`, `\u006`, `\n`, " ", "0", "\xff"}
	for at := 0; at < len(page); {
		text := others[random.IntN(len(others))]
		if random.IntN(40) == 0 {
			text = []string{`\u0061`, `\u006c`, `\u006C`, `\u0033`}[random.IntN(4)]
		}
		at += copy(page[at:], text)
	}
	escapes := rare.NewEscapes(func(r rune) bool { return r == 'a' || r == 'l' || r == '3' })
	oracle := regexp.MustCompile(`\\u00(6[1cC]|33)`)
	for size := range 600 {
		for _, data := range [][]byte{page[:size], page[size : 2*size], page[len(page)-size:]} {
			from, want := random.IntN(size+1), size
			if found := oracle.FindIndex(data[from:]); found != nil {
				want = from + found[0]
			}
			require.Equal(t, want, escapes.Index(data, from), "%q from %d", data, from)
		}
	}
}

func TestNULAtEveryPosition(t *testing.T) {
	for at := range 601 {
		data := append(bytes.Repeat([]byte{'\n'}, at), make([]byte, min(1, 600-at))...)
		data = append(data, bytes.Repeat([]byte{0xff}, 600-len(data))...)
		require.Equal(t, at, rare.FindNUL(data))
		lines, hasNUL := rare.CountLines(data)
		require.Equal(t, at, lines)
		require.Equal(t, at < 600, hasNUL)
	}
}
