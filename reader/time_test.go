package reader

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// This file tests the arguments and errors of the searches by time. Package timesearch tests their rules.

var epoch = time.Date(2024, 5, 1, 0, 0, 0, 0, time.UTC)

// A search by time fails if the index does not match the records, or if its context is canceled.
func TestOffsetAtErrors(t *testing.T) {
	records := make([]string, 1000)
	for i := range records {
		records[i] = fmt.Sprintf(`{"n":%d,"ts":%q}`, i, epoch.Add(time.Duration(i)*time.Second).Format(time.RFC3339))
	}
	d := osDisk(t)
	d.write(t, recordsName, text(records...))
	d.write(t, indexName, setEntry(entries(text(records...)), 501, 3))
	log := d.open(t, "", Options{})
	_, err := log.OffsetAt(t.Context(), epoch.Add(500*time.Second), "")
	require.ErrorIs(t, err, segment.ErrIndexMismatch)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = log.OffsetAt(ctx, epoch, "")
	require.ErrorIs(t, err, context.Canceled)
}

// The last line may lack its newline, and lines may be longer than any block.
func TestBetweenPositionsLines(t *testing.T) {
	d := osDisk(t)
	long := strings.Repeat("x", 3*blockBytes)
	records := []string{`{"ts":1}`, `{"ts":2,"x":"` + long + `"}`, `{"ts":3,"x":"` + long + `"}`, ``, `{"ts":4}`}
	d.write(t, "app.jsonl", []byte(strings.Join(records, "\n")))
	log := d.open(t, "app.jsonl", Options{})
	for since := range 6 {
		r := &TimeRange{Since: time.Unix(int64(since), 0)}
		parts, err := log.BetweenPositions(t.Context(), r)
		require.NoError(t, err)
		n := 0
		for _, s := range parts {
			for rec, err := range log.RecordsAt(s) {
				require.NoError(t, err)
				n++
				if len(rec.Data) > 0 {
					at, _ := jsonl.Time(rec.Data, jsonl.TimeField{})
					require.True(t, r.Holds(at))
				}
			}
		}
		require.Equal(t, []int{5, 5, 4, 3, 1, 0}[since], n, since)
	}
}

// A search for a range fails with ErrNoTime if no record has a timestamp, unless the log is empty.
func TestBetweenErrors(t *testing.T) {
	d := osDisk(t)
	d.write(t, "none.jsonl", text(`{"n":1}`, `{"n":2}`))
	d.write(t, "empty.jsonl", nil)
	_, err := d.open(t, "none.jsonl", Options{}).Between(t.Context(), &TimeRange{Since: epoch})
	require.ErrorIs(t, err, ErrNoTime)
	_, err = d.open(t, "none.jsonl", Options{}).Between(t.Context(), &TimeRange{Since: epoch, Field: "n"})
	require.NoError(t, err)
	got, err := d.open(t, "empty.jsonl", Options{}).Between(t.Context(), &TimeRange{Since: epoch})
	require.NoError(t, err)
	require.Empty(t, got)
	for _, r := range []TimeRange{{Since: epoch}, {Until: epoch}} {
		_, err = d.open(t, "none.jsonl", Options{}).BetweenPositions(t.Context(), &r)
		require.ErrorIs(t, err, ErrNoTime)
		parts, err := d.open(t, "empty.jsonl", Options{}).BetweenPositions(t.Context(), &r)
		require.NoError(t, err)
		require.Empty(t, parts)
	}
}

func TestBetweenUnusualArguments(t *testing.T) {
	d := osDisk(t)
	lines := text(`{"ts":3}`, `{"ts":1}`, `{"ts":4}`)
	d.write(t, "app.jsonl", lines)
	log := d.open(t, "app.jsonl", Options{})
	spans, err := log.Between(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, []Span{{0, 3}}, spans)
	parts, err := log.BetweenPositions(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, []Stretch{{0, 27}}, parts)

	spans, err = log.Between(t.Context(), &TimeRange{Since: time.Unix(2, 0), Slack: math.MaxUint64})
	require.NoError(t, err)
	require.Equal(t, []Span{{0, 1}, {2, 3}}, spans)

	d.pair(t, 0, lines)
	_, err = d.open(t, "", Options{}).BetweenPositions(t.Context(), nil)
	require.ErrorContains(t, err, "cannot read a partition by byte range")
}

func TestCheckOrderErrors(t *testing.T) {
	d := osDisk(t)
	d.write(t, "none.jsonl", text(`{"n":1}`, `{"n":2}`))
	d.write(t, "empty.jsonl", nil)
	_, err := d.open(t, "none.jsonl", Options{}).CheckOrder(t.Context(), TimeRange{}, nil)
	require.ErrorIs(t, err, ErrNoTime)
	o, err := d.open(t, "empty.jsonl", Options{}).CheckOrder(t.Context(), TimeRange{}, nil)
	require.NoError(t, err)
	require.Zero(t, o.Records)
}
