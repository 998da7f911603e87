package timesearch_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// A trim by time cannot be undone, so it stops with a warning at a record whose time is missing or doubtful. It passes
// such a record only if the segment's last append or a later record shows that it is old.
func TestTrimOffsetNeedsCertainty(t *testing.T) {
	cutoff := time.Date(2021, 6, 1, 12, 0, 0, 0, time.UTC)
	lines := map[string]string{
		"old":      `{"ts":"2020-01-01T00:00:00Z"}`,
		"new":      `{"ts":"2022-01-01T00:00:00Z"}`,
		"renamed":  `{"when":"2022-01-01T00:00:00Z"}`,
		"layout":   `{"ts":"01/02/2022 10:00"}`,
		"duration": `{"time":12}`,
		"huge":     `{"time":5000000000}`,
		"unset":    `{"ts":"1970-01-01T00:00:05Z"}`,
		"day":      `{"ts":"2021-06-01"}`,
		"rivals":   `{"lvl":"info","msg":"m","t":"2022-01-01T00:00:00Z","timestamp":1577836800}`,
		"created":  `{"created_at":"2020-01-01T00:00:00Z","expires_at":"2098-01-01T00:00:00Z"}`,
		"both":     `{"when":"2022-01-01T00:00:00Z","created_at":"2020-01-01T00:00:00Z"}`,
		"unix":     `{"when":1640995200,"created_at":"2020-01-01T00:00:00Z"}`,
		"logged":   `{"ts":"2020-01-01T00:00:00Z","when":"2022-01-01T00:00:00Z"}`,
		"earlier":  `{"when":"2020-01-01T00:00:00Z"}`,
		"text":     `"stray"`,
	}
	for _, c := range []struct {
		records string // one for each segment
		aged    int    // the number of segments whose last append is before the cutoff
		want    uint64
		warns   bool
	}{
		{"old old new", 0, 2, false},
		{"old renamed renamed", 0, 1, true},
		{"old layout new", 0, 1, true},
		{"old unset", 0, 1, true},
		{"old day", 0, 1, true},
		{"old rivals", 0, 1, true},
		{"duration duration", 0, 0, true},
		{"text earlier duration huge old new", 0, 5, false},
		{"old renamed old", 0, 1, true},
		{"old renamed old", 3, 3, false},
		{"created logged both", 0, 2, true},
		{"old unix", 0, 1, true},
		{"both both", 1, 1, true},
		{"old renamed renamed", 2, 2, true},
		{"renamed renamed", 1, 1, true},
		{"old text new", 3, 2, false},
	} {
		t.Run(fmt.Sprint(c.records, c.aged), func(t *testing.T) {
			d := newDisk(t)
			for i, name := range strings.Fields(c.records) {
				d.pair(t, uint64(i), text(lines[name]))
				if i < c.aged {
					require.NoError(t, os.Chtimes(segment.PairAt(d.dir, uint64(i)).Records, time.Time{}, cutoff.Add(-time.Hour)))
				}
			}
			warned := false
			log := d.open(t, "", reader.Options{Notify: func(n *reader.Notice) { warned = warned || n.Code == notice.TimeUncertain }})
			offset, err := log.TrimOffset(t.Context(), reader.TimeRange{Since: cutoff, Format: jsonl.DetectedInUTC.Format})
			require.NoError(t, err)
			require.Equal(t, c.want, offset)
			require.Equal(t, c.warns, warned)

			_, err = log.TrimOffset(t.Context(), reader.TimeRange{Since: cutoff, Field: "misspelled"})
			require.ErrorIs(t, err, reader.ErrNoTime)
		})
	}
}
