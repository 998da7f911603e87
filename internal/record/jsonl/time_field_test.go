package jsonl

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Search indexes and catalogs hold these bytes, and a query uses their times only if its own field is equal.
func TestStoredTimeField(t *testing.T) {
	for stored, field := range map[string]TimeField{
		"":                        {},
		"at@CET":                  {Name: "at@CET"},
		"\x00%d/%m/%Y":            layoutField("", "%d/%m/%Y"),
		"event.at\x00%d/%m/%Y %R": layoutField("event.at", "%d/%m/%Y %R"),
	} {
		require.Equal(t, stored, field.Encode())
		require.Equal(t, stored, WithZone(field, someZone).Encode())
		require.Equal(t, field, DecodeTimeField(stored))
	}
}

// The server loads the zone of each request anew, and its caches are keyed by the time field.
func TestFieldsInOneZoneAreEqual(t *testing.T) {
	in := func(name string) TimeField {
		loc, err := time.LoadLocation(name)
		require.NoError(t, err)
		return WithZone(TimeField{Name: "at"}, loc)
	}
	first, other, second := in("Europe/Berlin"), in("Asia/Tokyo"), in("Europe/Berlin")
	require.True(t, first == second)
	require.False(t, first == other)
	require.True(t, WithZone(TimeField{}, time.UTC) == DetectedInUTC)
}

// A NUL in a name is part of that name.
func TestNameHoldsNoLayout(t *testing.T) {
	_, ok := Time([]byte(`{"at":"25/02/2026"}`), TimeField{Name: "at\x00%d/%m/%Y"})
	require.False(t, ok)
	got, _ := Time([]byte(`{"at\u0000b":"2026-03-02T08:00:00Z"}`), TimeField{Name: "at\x00b"})
	require.Equal(t, eventTime, got)
}
