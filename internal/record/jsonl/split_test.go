package jsonl

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The records do not depend on how the input is divided into reads.
func FuzzSplitter(f *testing.F) {
	f.Add([]byte("{\"a\":[1,2]}\n\"x\\\"\" 1 true"), 3)
	f.Add([]byte("}{\"\n"), 1)
	f.Add([]byte(BOM+"1\n\n2"), 1)
	f.Add([]byte(BOM+BOM+"1\n"+BOM+"{}"+BOM+" 2\n\xef\xbb\n"+BOM), 1)
	f.Add([]byte(` {"a":"\\"} `), 2)
	f.Fuzz(func(t *testing.T, data []byte, size int) {
		size = max(1, min(size, 1<<10))
		lines := slices.Collect(strings.Lines(strings.TrimPrefix(string(data), BOM)))
		require.Equal(t, lines, splitAll(Splitter{KeepLaterBOM: true}, data, size))
		var unmarked []string
		for line := range bytes.Lines(data) {
			if line = SkipBOM(line); len(line) > 0 {
				unmarked = append(unmarked, string(line))
			}
		}
		require.Equal(t, unmarked, splitAll(Splitter{}, data, size))

		values := splitAll(Splitter{Values: true}, data, len(data))
		require.Equal(t, values, splitAll(Splitter{Values: true}, data, size))
		if text := bytes.Trim(data, " \t\r\n"); CheckStrict(text, 0) == nil {
			require.Equal(t, []string{string(text)}, values)
		}
	})
}

func splitAll(s Splitter, data []byte, size int) (records []string) {
	for at, read := 0, 0; ; {
		start, end, ok := s.Next(data[at:read], read == len(data))
		switch {
		case ok:
			records = append(records, string(data[at+start:at+end]))
		case read == len(data):
			return records
		default:
			read = min(len(data), read+size)
		}
		at += end
	}
}
