package jsonl

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOriginShowsThatTimeIsInUTC(t *testing.T) {
	const wall = `"2026-03-02 09:00:00,250"`
	for _, c := range []struct{ name, zone, field, value, origin, want string }{
		{"UTC in the west", "America/Los_Angeles", "", wall, "09:00:00", "09:00:00.25"},
		{"UTC in the east", "Europe/Berlin", "", wall, "09:00:01", "09:00:00.25"},
		{"buffered UTC", "Europe/Berlin", "", wall, "09:20:00", "09:00:00.25"},
		{"named field", "Europe/Berlin", "asctime", wall, "09:00:01", "09:00:00.25"},
		{"local in the west", "America/Los_Angeles", "", wall, "17:00:01", "17:00:00.25"},
		{"local in the east", "Europe/Berlin", "", wall, "08:00:01", "08:00:00.25"},
		{"buffered local", "Europe/Berlin", "", wall, "08:50:00", "08:00:00.25"},
		{"replayed", "Europe/Berlin", "", wall, "23:00:00", "08:00:00.25"},
		{"zone of the field", "Europe/Berlin", "asctime@+02:00", wall, "09:00:01", "07:00:00.25"},
		{"zone of the value", "Europe/Berlin", "", `"2026-03-02T09:00:00+01:00"`, "08:00:01", "08:00:00"},
		{"date", "America/Los_Angeles", "asctime", `"2026-03-02"`, "00:00:01", "08:00:00"},
	} {
		zone, err := time.LoadLocation(c.zone)
		require.NoError(t, err)
		var o Origin
		o.Time, err = time.Parse(time.DateTime, "2026-03-02 "+c.origin)
		require.NoError(t, err)
		got, ok := o.TimeOf([]byte(`{"asctime":`+c.value+`}`), WithZone(TimeField{Name: c.field}, zone))
		require.True(t, ok, c.name)
		require.Equal(t, "2026-03-02T"+c.want+"Z", got.Format(time.RFC3339Nano), c.name)
	}
}
