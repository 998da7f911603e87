package query

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func emptySpool(t *testing.T, r io.Reader, opts *Options) *spoolFile {
	f := must(newSpoolFile(must(FromReader("pipe", r, opts))))
	t.Cleanup(func() {
		require.NoError(t, f.Close())
		require.NoDirExists(t, filepath.Dir(f.file.Name()))
	})
	return f
}

func TestSpoolIsReadableWhileItFills(t *testing.T) {
	r, w := io.Pipe()
	defer w.Close()
	f := emptySpool(t, r, &Options{Framing: Prefixed})
	s, done := f.Source(), make(chan error, 1) // the source is older than the first prefix
	go func() { done <- f.Fill(t.Context(), false, nil, nil) }()
	for sent := 0; sent < 100; {
		for range 20 {
			must(fmt.Fprintf(w, "web-%d  | {\"n\":%d}\n", sent%3, sent))
			sent++
		}
		for seen := 0; seen < sent; { // the records must appear while the pipe is open
			require.Empty(t, done)
			seen = 0
			page := &Query{Filter: validRecords, Spans: must(s.Spans(t.Context(), nil))}
			for rec, err := range s.Records(t.Context(), page) {
				require.NoError(t, err)
				require.Equal(t, fmt.Sprintf(`web-%d {"n":%d}`, seen%3, seen), rec.Origin.Name+" "+string(rec.Data))
				seen++
			}
		}
	}
	require.NoError(t, w.Close())
	require.NoError(t, <-done)
}

func TestSpoolLimitEndsAnIdlePipe(t *testing.T) {
	r, w := io.Pipe()
	defer w.Close()
	f, full := emptySpool(t, io.MultiReader(strings.NewReader("{\"n\":1}\n"), r), nil), errors.New("full")
	require.ErrorIs(t, f.Fill(t.Context(), false, nil, func(int) error { return full }), full)
	require.Equal(t, "{\"n\":1}\n", must(copyText(t, f.Source(), nil)))
}

func TestSpoolKeepsOffsetsAfterAnOversizedRecord(t *testing.T) {
	large := `{"pad":"` + strings.Repeat("x", 100) + "\"}\n"
	f := emptySpool(t, strings.NewReader("{}\n"+large+"{}\n"+large), &Options{MaxRecordBytes: 50})
	var skipped []uint64
	require.NoError(t, f.Fill(t.Context(), false, func(e Event) {
		if e.Kind == TooLarge {
			skipped = append(skipped, e.ID.Offset)
		}
	}, nil))
	require.Equal(t, []uint64{1, 3}, skipped)
	require.Equal(t, "{}\n\n{}\n", must(copyText(t, f.Source(), nil)))
}
