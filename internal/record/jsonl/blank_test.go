package jsonl

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCountBlankAtEveryAlignment(t *testing.T) {
	for line, want := range map[string]int{"": 2, "\r": 2, " \t": 2, BOM: 2, " 1": 0, "\f": 0, "\u00a0": 0, "\x00": 0} {
		for before := 1; before < 140; before++ {
			for _, after := range []int{0, 1, 31, 100} {
				block := line + "\n1\n" + strings.Repeat("x", before) + "\n" + line + "\n" + strings.Repeat("1\n", after) + " "
				require.Equal(t, want, CountBlank([]byte(block)), "%q", block)
			}
		}
	}
}

func TestSurveyInBlocks(t *testing.T) {
	text := strings.Repeat("\n{}\n \r\n"+strings.Repeat("x", 70)+" \n"+strings.Repeat(" ", 70)+"\n 1 \n", 3)
	for size := 1; size < len(text); size++ {
		var s Survey
		for block := range slices.Chunk([]byte(text), size) {
			s.Add(block)
		}
		require.Equal(t, Survey{Blank: 9}, s, "blocks of %d", size)
	}
}

func TestSurveyFindsMisencodedLines(t *testing.T) {
	ordinary := strings.Repeat("{}\n", 50)
	for line, want := range map[string]bool{
		"{\x00}\x00\n\x00": true, "\xfe\xff\x00{\x00}\x00\r\x00\n": true, "\x00\x00\x00\x00\n": false, "\x00\n": false, "\xff\xfe{}\n": false,
	} {
		var s Survey
		s.Add([]byte(ordinary + line + ordinary))
		require.Equal(t, want, s.Misencoded, "%q", line)
	}
}
