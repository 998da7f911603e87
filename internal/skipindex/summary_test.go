package skipindex

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

func summarize(field jsonl.TimeField, lines ...string) (s Summary) {
	times := jsonl.NewTimeReader(field)
	for i, line := range lines {
		s.addLine(times, []byte(line), i == 0)
	}
	return s
}

// Stored times must bound those that a reader in any zone sees, also around a clock change and without the zone flags.
func TestSummaryInZone(t *testing.T) {
	rng := testplan.Rand(t)
	for _, name := range []string{"America/Los_Angeles", "Asia/Kolkata", "Australia/Lord_Howe", "Pacific/Apia"} {
		zone, err := time.LoadLocation(name)
		require.NoError(t, err)
		field, exact := jsonl.WithZone(jsonl.TimeField{}, zone), 0
		for day := range 3 * 366 {
			at := time.Date([]int{2011, 2026, 2040}[day%3], 1, 1+day/3, 0, rng.IntN(24*60), 0, 0, time.UTC)
			layouts := [][]string{{time.DateTime}, {time.RFC3339}, {time.DateTime, time.RFC3339}}[rng.IntN(3)]
			var lines []string
			var seen Summary
			for range 6 {
				at = at.Add(time.Duration(rng.IntN(500)-100) * time.Minute)
				line := fmt.Sprintf(`{"ts":%q}`, at.Format(layouts[rng.IntN(len(layouts))]))
				instant, _ := jsonl.Time([]byte(line), field)
				seen.Add(Summary{Flags: Timed, Min: instant, Max: instant, Last: instant})
				lines = append(lines, line)
			}
			stored := summarize(field, lines[:3]...)
			stored.Add(summarize(field, lines[3:]...))
			require.Equal(t, summarize(jsonl.WithZone(jsonl.TimeField{}, time.UTC), lines...), stored)
			older := stored
			older.Flags &^= zoneFlags
			for _, s := range []Summary{stored.In(zone), older.In(zone)} {
				for _, slack := range []time.Duration{seen.Min.Sub(s.Min), s.Max.Sub(seen.Max), s.Last.Sub(seen.Last)} {
					require.True(t, slack >= 0 && slack <= s.Margin, "%s in %s: %+v", lines, name, s)
				}
			}
			if stored.In(zone).Margin == 0 {
				exact++
			}
		}
		require.Greater(t, exact, 600, "only a mixed block, or one near a clock change, is widened")
	}
}

func TestFieldWithZoneIsNotConverted(t *testing.T) {
	const field, line = "ts@Asia/Shanghai", `{"ts":"2026-03-02 08:00:00"}`
	query := jsonl.WithZone(jsonl.TimeField{Name: field}, time.FixedZone("", 3600))
	require.Equal(t, field, StoredField(query).Encode())
	require.Equal(t, time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC), summarize(jsonl.TimeField{Name: field}, line).In(ZoneFor(query)).Min)
}

// Releases up to 0.11.0 combine the flags of summaries with OR, so the zone flags must not be among them.
func TestStoredSummary(t *testing.T) {
	const golden = `{"longest":0,"flags":20,"times":[[1772438400,0],[1772438400,0],[1772438400,0]],"zones":128}`
	want := summarize(jsonl.TimeField{}, `{"ts":"2026-03-02 08:00:00"}`)
	data, err := json.Marshal(want)
	require.NoError(t, err)
	require.Equal(t, golden, string(data))
	var got Summary
	require.NoError(t, json.Unmarshal(data, &got))
	require.Equal(t, want, got)
}
