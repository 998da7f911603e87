package grammar

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAmbiguousTimes(t *testing.T) {
	at := func(day, hour int) time.Time { return time.Date(2026, 3, day, hour, 0, 0, 0, time.UTC) }
	now, today, twoDays := at(10, 15), []time.Time{at(10, 9), at(10, 12)}, []time.Time{at(2, 9), at(3, 6)}
	for name, test := range map[string]struct {
		since, until string
		times        []time.Time
		want         string // a part of the remark, or "" for none
	}{
		"within the log":            {since: "10:00", until: "11:00", times: today},
		"the whole day":             {since: "00:00", until: "23:00", times: today},
		"an age on a quiet log":     {since: "-5m", times: twoDays},
		"a date after the log":      {since: "2026-03-09", times: twoDays},
		"today on a quiet log":      {since: "today", times: twoDays},
		"an end after an age":       {since: "-3d", until: "17:00", times: twoDays},
		"zero":                      {since: "0", times: twoDays},
		"an explicit second":        {since: "1500.0", times: twoDays},
		"a Unix time":               {since: "1772438400", times: twoDays},
		"a log that counts from 0":  {since: "1500", times: []time.Time{time.Unix(3, 0), time.Unix(9, 0)}},
		"a time in an unknown log":  {since: "08:40"},
		"a number in such a log":    {since: "1500", want: "Unix time (1970-01-01T00:25:00Z); for an age"},
		"after today's last record": {since: "14:00", times: today, want: "if the time is meant in another zone"},
		"before today's first one":  {until: "08:00", times: today, want: "if the time is meant in another zone"},
		"on the last day":           {since: "05:00", times: twoDays, want: "'2026-03-03 05:00'"},
		"on the day before":         {until: "20:00", times: twoDays, want: "'2026-03-02 20:00'"},
	} {
		remarks := ""
		for _, a := range AmbiguousTimes(now, test.since, test.until) {
			remarks += a.Remark(test.times)
		}
		if test.want == "" {
			require.Empty(t, remarks, name)
		}
		require.Contains(t, remarks, test.want, name)
	}
}
