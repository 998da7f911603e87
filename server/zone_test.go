package server

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestZoneOfRequest(t *testing.T) {
	f := start(t)
	appendLines(t, f.path("local"), nil, `{"ts":"2026-03-02 09:30:00"}`+"\n")
	const page = "/v1/logs/local/page?"
	berlin := time.FixedZone("", 3600)
	for params, zone := range map[string]*time.Location{
		"since=2026-03-02T09:00&until=2026-03-02T10:00":                    time.Local,
		"since=2026-03-02T09:00&until=2026-03-02T10:00&zone=Europe/Berlin": berlin,
		"where=.ts==@2026-03-02T08:30Z&time_field=ts@Europe/Berlin":        berlin,
		"where=.ts==@2026-03-02T08:30Z&zone=Europe/Berlin":                 berlin,
		"since=2026-03-02T10:15&time_field=ts@UTC&zone=Europe/Berlin":      time.UTC,

		"since=2026-03-02T17:00&until=2026-03-02T18:00&zone=Asia/Tokyo&record_zone=Europe/Berlin": berlin,
		"where=.ts==@2026-03-02T17:30&zone=Asia/Tokyo&record_zone=Europe/Berlin":                  berlin,
		"zone=Asia/Tokyo&record_zone=local":                                                       time.Local,
	} {
		records := decode[struct{ Records []entry }](t, f.get(page+params)).Records
		require.Len(t, records, 1, params)
		require.WithinDuration(t, time.Date(2026, 3, 2, 9, 30, 0, 0, zone), records[0].Time, 0, params)
	}
	for params, cause := range map[string]string{
		"since=2026-03-02&until=2026-03-02": "both ends", "offset=@2026-03-02:2026-03-02": "both ends",
		"since=2026-03-02&until=17:00": "has no date", "since=02/03/2026": "day and month", "cursor=@Mar-2": "has no year",
	} {
		require.Contains(t, f.expect(http.StatusBadRequest, "GET "+page+params, ""), cause)
	}
}

func TestLogWithoutTimesHasAReason(t *testing.T) {
	f := start(t)
	appendLines(t, f.path("untimed"), nil, `{"n":1}`+"\n")
	require.Contains(t, f.expect(http.StatusUnprocessableEntity, "GET untimed/count?every=1m", ""), `"reason":"no_time"`)
}

func TestUnknownZoneOfFieldNamesAParameter(t *testing.T) {
	f := start(t)
	appendLines(t, f.path("local"), nil, `{"ts":"2026-03-02 09:30:00"}`+"\n")
	refusal := f.expect(http.StatusUnprocessableEntity, "GET local/count?every=1m&time_field=ts@Europe/Pariss", "")
	require.Contains(t, refusal, "as in time_field=ts@+01:00")
}
