package restore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/segment"
)

func TestMeasure(t *testing.T) {
	for name, c := range map[string]struct {
		clues
		want extent
	}{
		"intact":                      {clues{size: 80, summed: 10, indexed: 10, indexEnd: 80, nextFile: 110}, extent{records: 10, indexed: 10, nextBase: 110}},
		"short index":                 {clues{size: 80, lines: 10, indexed: 4, indexEnd: 32, nextFile: 110}, extent{records: 10, indexed: 4, nextBase: 110}},
		"index shows a lost segment":  {clues{size: 80, indexed: 10, indexEnd: 80, nextFile: 130}, extent{records: 10, indexed: 10, nextBase: 110}},
		"wrong last entry":            {clues{size: 70, indexed: 9, indexEnd: 72, nextFile: 110}, extent{records: 10, indexed: 9, nextBase: 110}},
		"truncated before a lost one": {clues{size: 70, summed: 9, indexed: 9, indexEnd: 72, nextFile: 110}, extent{records: 9, indexed: 9, nextBase: 109}},
		"name shows a lost segment":   {clues{size: 80, lines: 10, nextFile: 130, namedBases: []uint64{100, 120}}, extent{records: 20, nextBase: 120}},
		"stale name":                  {clues{size: 80, lines: 10, nextFile: 110, namedBases: []uint64{100, 105}}, extent{records: 10, nextBase: 110}},
		"checksums overlap":           {clues{size: 80, summed: 10, nextFile: 105}, extent{records: 10, nextBase: 105, overlaps: true}},
		"index overlaps":              {clues{size: 80, indexed: 10, indexEnd: 80, nextFile: 105}, extent{records: 10, indexed: 10, nextBase: 105, overlaps: true}},
		"last": {
			clues{summed: 10, nextFile: noNext, watermark: segment.Boundary{Base: 100, Position: 88}, signedNext: 112},
			extent{records: 12, durable: 88, nextBase: noNext},
		},
	} {
		c.base = 100
		require.Equal(t, c.want, measure(c.clues), name)
	}
}
