package erase

import (
	"bytes"
	"compress/gzip"
	"errors"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Only a file that keeps selected bytes makes an erasure fail, and so it does when the erasure is repeated.
func TestFileThatKeepsErasedBytes(t *testing.T) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(record(4) + "\n"))
	require.NoError(t, errors.Join(err, w.Close()))

	for form, what := range map[string]Selection{"offset": at(t, "4"), "filter": where(t, ".n == 4"), "text": {Text: secret}} {
		for name, c := range map[string]struct {
			content string
			keeps   bool
		}{
			seg3 + ".jsonl~":   {record(3) + "\n" + record(4) + "\n", true},
			seg3 + ".jsonl.gz": {packed.String(), true},
			"log/saved/lines":  {"2:" + record(4) + "\n", true},
			seg6 + ".jsonl~":   {record(6) + "\n", false},
			"log/README":       {"The orders of the shop.\n", false},
		} {
			t.Run(form+"/"+filepath.Base(name), func(t *testing.T) {
				mem := newLog(t)
				require.NoError(t, mem.Mkdir("log/saved", 0o700))
				put(t, mem, name, c.content)
				// Without the record, a repeat by offset can recognize a copy only by its name.
				runs := 2
				if form == "offset" && name == "log/saved/lines" {
					runs = 1
				}
				for range runs {
					_, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: mem})
					if c.keeps {
						require.ErrorIs(t, err, ErrIncomplete)
					} else {
						require.NoError(t, err)
					}
				}
				require.NoError(t, mem.Remove(name))
				require.Empty(t, holders(t, mem, "log", record(4)))
				_, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: mem})
				require.NoError(t, err)
			})
		}
	}
}
