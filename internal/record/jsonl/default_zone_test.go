package jsonl

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDefaultZone(t *testing.T) {
	berlin := loadZone("Europe/Berlin")
	layout, err := WithLayout(WithZone(TimeField{}, berlin), "%d/%m/%Y %H:%M")
	require.NoError(t, err)
	for _, c := range []struct{ field, record, want string }{
		{"", `{"ts":"2026-03-02 09:30:00"}`, "2026-03-02T08:30:00Z"},
		{"", `{"asctime":"2026-07-02 09:30:00,000"}`, "2026-07-02T07:30:00Z"},
		{"", `{"ts":"2026-03-02T09:30:00Z"}`, "2026-03-02T09:30:00Z"},
		{"", `{"ts":"2026-03-02 09:30:00+05:30"}`, "2026-03-02T04:00:00Z"},
		{"", `{"date":20260302}`, "2026-03-01T23:00:00Z"},
		{"", `{"ts":1772443800}`, "2026-03-02T09:30:00Z"},
		{"", `{"ts":"2026-10-25 02:30:00"}`, "2026-10-25T00:30:00Z"}, // the first of two occurrences
		{"at", `{"at":"Mar 2, 2026 9:30 AM"}`, "2026-03-02T08:30:00Z"},
		{"at@UTC", `{"at":"2026-03-02 09:30:00"}`, "2026-03-02T09:30:00Z"},
	} {
		field, record := WithZone(TimeField{Name: c.field}, berlin), []byte(c.record)
		got, _ := Time(record, field)
		require.Equal(t, c.want, got.Format(time.RFC3339), c.record)
		require.Equal(t, TimeFlags(TimeField{Name: c.field}), TimeFlags(field))
	}
	got, _ := Time([]byte(`{"ts":"02/03/2026 09:30"}`), layout)
	require.Equal(t, "2026-03-02T08:30:00Z", got.Format(time.RFC3339))
	require.Equal(t, "Europe/Berlin", ZoneOf(layout).String())
	require.Same(t, time.UTC, ZoneOf(WithZone(TimeField{Name: "at@+00:00"}, berlin)))
	require.Same(t, time.UTC, ZoneOf(WithZone(layout, time.UTC)))
	require.Empty(t, WithZone(WithZone(TimeField{}, berlin), time.Local))

	field, record := WithZone(TimeField{}, berlin), []byte(`{"asctime":"2026-07-02 09:30:00,000"}`)
	require.Zero(t, testing.AllocsPerRun(10, func() { Time(record, field) }))
}

func TestDefaultZoneNamedLikeAbbreviation(t *testing.T) {
	for _, name := range []string{"CET", "EET", "MET", "WET", "EST"} {
		zone, err := time.LoadLocation(name)
		require.NoError(t, err)
		got, _ := Time([]byte(`{"ts":"2026-07-01 12:00:00"}`), WithZone(TimeField{}, zone))
		require.Equal(t, time.Date(2026, 7, 1, 12, 0, 0, 0, zone).UTC(), got, name)
	}
}

func TestCachedOffsets(t *testing.T) {
	for _, name := range []string{"America/Los_Angeles", "Australia/Lord_Howe", "Pacific/Apia", "-03:30"} {
		z := defaultZone(WithZone(TimeField{}, loadZone(name)))
		for _, year := range []int{1969, 2011, 2040} {
			for wall := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC); wall.Before(time.Date(year+1, 2, 1, 0, 0, 0, 0, time.UTC)); wall = wall.Add(95 * time.Minute) {
				if got, want := z.instant(wall), wallTime(wall, loadZone(name)); !got.Equal(want) {
					t.Fatalf("%v in %s is %v, not %v", wall, name, want, got)
				}
			}
		}
	}
}
