package jsonl

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestRefusalsNameTheCause(t *testing.T) {
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	for text, cause := range map[string]string{
		"9.30": "a time of day", "9.30pm": "write 9:30pm", "2026-03-02 9.30": "write 9:30",
		"02/03/2026": "write 2026-03-02 or 2026-02-03", "3-13-2026 10:00": "write 2026-03-13", "02/03/26": "day, month and year",
		"Mar 2": "no year", "Monday, 2nd March at 10:00": "no year", "03-02": "no year", "3/2 10:00": "no year", "2.3.": "no year",
		"Mar 2 noon": "is not a time", "40/40/2026": "is not a time",
	} {
		_, err := ParseMoment(text, now)
		require.ErrorContains(t, err, cause, text)
	}
	_, _, err := SplitMoments("2026-03-01:Mar 2", now)
	require.ErrorContains(t, err, `"Mar 2" has no year`)
}

func TestEndsOfRandomDays(t *testing.T) {
	random := testplan.Rand(t)
	zones := []string{"UTC", "Asia/Kolkata", "America/Los_Angeles", "America/Havana", "+14:00"}
	layouts := []string{time.DateOnly, "20060102", "2.1.2006", "Jan 2, 2006", "2006/01/02"}
	for range testplan.Count(200, 2000, 20000) {
		now := time.Unix(1.7e9+random.Int64N(2e8), 0).In(loadZone(zones[random.IntN(len(zones))]))
		back := random.IntN(5) - 1
		day := time.Date(now.Year(), now.Month(), now.Day()-back, 12, 0, 0, 0, time.UTC)
		spell := func(day time.Time) string { return day.Format(layouts[random.IntN(len(layouts))]) }
		next := day.AddDate(0, 0, 1)
		require.ErrorContains(t, CheckEnds(spell(day), spell(day), now), "end it at "+next.Format(time.DateOnly))
		require.NoError(t, CheckEnds(spell(day), spell(next), now))
		require.Equal(t, back != 0, CheckEnds(spell(day), "17:00", now) != nil)
		require.NoError(t, CheckEnds("-3d", "17:00", now))
		require.NoError(t, CheckEnds(day.Format(time.DateTime), day.Format(time.DateTime), now))
		require.True(t, NeedsZone(spell(day), now))
		require.False(t, NeedsZone(day.Format(time.RFC3339), now))
		_, err := ParseMoment(day.Format("Jan 2 15:04"), now)
		require.ErrorContains(t, err, "no year")
	}
}

func FuzzSplitMoments(f *testing.F) {
	for _, text := range []string{"2026-03-02:2026-03-02", "yesterday:17:00", "Mar 2:02/03/2026", "9.30:@10.30", "-1w:end"} {
		f.Add(text)
	}
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, someZone)
	f.Fuzz(func(t *testing.T, text string) {
		from, to, err := SplitMoments(text, now)
		if err != nil {
			return
		}
		for _, side := range []string{from, to} {
			_, err := ParseMoment(side, now)
			require.Equal(t, side == "", err != nil, side)
		}
		if CheckEnds(from, to, now) != nil {
			require.NotEmpty(t, from)
			require.NotEmpty(t, to)
		}
	})
}
