package render

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

func TestSkippedRecordsAreSummarized(t *testing.T) {
	var stderr bytes.Buffer
	events := NewEvents(ui.New(io.Discard, &stderr), "log", func() int64 {
		t.Error("the size is needed only for a progress bar")
		return 0
	}, true)
	events.Notify(query.Event{Kind: query.Scanned, Bytes: 4 << 20})
	for _, offset := range []uint64{31, 30, 28, 26, 24, 22, 10} {
		events.Notify(query.Event{Kind: query.Damaged, Path: "log", ID: topic.ID{Offset: offset}, Records: 1, Bytes: 3})
	}
	events.Notify(query.Event{Kind: query.Blank, Path: "log", ID: topic.ID{Offset: reader.UnknownOffset}, Records: 1})
	require.Empty(t, stderr.String())
	events.Finish()
	require.Equal(t, `jlq: log: skipped 7 records (offsets 22, 24, 26, 28, 30 to 31, and 1 more range, 21 bytes) that are damaged
jlq: log: skipped 1 record that is blank
`, stderr.String())
}
