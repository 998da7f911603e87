package reader

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// TestBlockProof checks that a block is valid only if its bytes match its positions. Each case has one fault.
func TestBlockProof(t *testing.T) {
	for name, c := range map[string]struct {
		at        int64
		buf       string
		positions []int64
		good      bool
	}{
		"at the beginning":        {0, "ab\ncd\n", []int64{0, 3, 6}, true},
		"in the middle":           {9, "\nab\ncd\n", []int64{10, 13, 16}, true},
		"no newline before":       {9, "xab\ncd\n", []int64{10, 13, 16}, false},
		"starts within a line":    {0, "ab\ncd\n", []int64{1, 3, 6}, false},
		"no newline at an end":    {0, "abxcd\n", []int64{0, 3, 6}, false},
		"a line split in two":     {0, "a\n\ncd\n", []int64{0, 3, 6}, false},
		"an entry twice":          {0, "ab\ncd\n\n", []int64{0, 3, 3, 7}, false},
		"entries that go back":    {0, "ab\ncd\nef\n", []int64{0, 6, 3, 9}, false},
		"shorter than its posts":  {0, "ab\ncd", []int64{0, 3, 6}, false},
		"a hole of NUL bytes":     {0, "\x00\x00\ncd\n", []int64{0, 3, 6}, false},
		"nothing but NUL bytes":   {0, "\x00\x00\x00\x00\x00\x00", []int64{0, 3, 6}, false},
		"one line too few posts":  {0, "ab\ncd\n", []int64{0, 6}, false},
		"a blank line is no hole": {0, "  \ncd\n", []int64{0, 3, 6}, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := block{n: len(c.positions) - 1, positions: c.positions, buf: []byte(c.buf), at: c.at, noNUL: true}
			require.Equal(t, c.good, b.valid())
			require.Equal(t, c.good, b.validPrefix() == b.n, "flaw finds what proven finds")
			b.noNUL = false
			require.Equal(t, b.validPrefix() == b.n, b.valid(), "with NUL bytes allowed")
		})
	}
}

// TestFirstEntry checks that a segment must begin at position 0. Otherwise a later line could pass validation as
// its first record.
func TestFirstEntry(t *testing.T) {
	records := text(`{"n":0}`, `{"n":1}`, `{"n":2}`)
	d := osDisk(t)
	d.pair(t, 0, records)
	d.write(t, segment.PairAt(".", 0).Index, entries(records)[8:])
	log := d.open(t, "", Options{})
	_, err := log.Get(0)
	require.ErrorIs(t, err, segment.ErrIndexMismatch)
}

// TestScanAllocations reads sequences with a number of allocations that does
// not depend on their length.
func TestScanAllocations(t *testing.T) {
	testplan.From(t, testplan.CI)
	if invariants {
		t.Skip("memory is not used again in this build")
	}
	d := osDisk(t)
	d.pair(t, 0, text(numbered(0, 50_000)...))
	d.write(t, "app.jsonl", text(numbered(0, 50_000)...))
	for _, name := range []string{"", "app.jsonl"} {
		log := d.open(t, name, Options{})
		scan := func() {
			n := 0
			for _, err := range log.Records(0) {
				if err == nil {
					n++
				}
			}
			require.Equal(t, 50_000, n)
		}
		scan()
		require.Less(t, testing.AllocsPerRun(5, scan), 60.0)
	}
}
