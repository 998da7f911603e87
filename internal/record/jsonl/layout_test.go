package jsonl

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/dev/testplan"
)

func stamped(text string) []byte { return []byte(`{"time":` + strconv.Quote(text) + `}`) }

func TestTimeSpellings(t *testing.T) {
	testplan.InZone(t, "UTC")
	want := time.Date(2026, 3, 2, 20, 5, 9, 0, time.UTC)
	for _, text := range []string{
		"2026-03-02 08:05:09.000 PM", "2026-3-2 20:5:9", "2026/3/2 8:05:09pm", "2026.03.02 20:05:09", "2026-03-02, 8:05:09 p.m.",
		"2026-Mar-02 20:05:09", "2026-03-02-20.05.09.000000", "2026-03-02_20:05:09", "2026-03-02 20:05:09:000", "2026-03-02 20:05:09:59",
		"2026-03-02 20:05:09 PM", "2026-03-02 21:05:09 +01:00", "02.03.2026 20:05:09", "2.3.2026, 20:05:09", "2. 3. 2026 20:05:09",
		"Mar 2, 2026 8:05:09 PM", "Mar 02, 2026, 8:05:09\u202fPM", "March 2nd 2026, 8:05:09 pm", "2 March 2026 at 20:05:09",
		"Monday, March 2, 2026 8:05:09\u00a0PM", "Monday, March 2, 2026 at 9:05:09 PM GMT+1", "02-MAR-2026 08.05.09.000000 PM +00:00",
		"Mon Mar 02 2026 21:05:09 GMT+0100 (Central European Standard Time)", "Mon, 2 Mar 2026 15:05:09 -0500 (EST)",
		"Mon Mar  2 20:05:09 2026", "Mon Mar  2 09:05:09 PM CET 2026", "Mon Mar 02 21:05:09 +0100 2026", "Mon Mar 2 21:05:09 2026 +0100",
		"Mon Mar 02 20:05:09.000000 2026", "Mon 02 Mar 2026 08:05:09 PM UTC", "Mar 3 2026 1:35:09 AM UTC+05:30",
	} {
		got, _ := Time(stamped(text), TimeField{})
		require.Equal(t, want, got, text)
	}
	for text, hour := range map[string]int{"2026-03-02 12:00 AM": 0, "2026-03-02 12:00 PM": 12, "2 March 2026": 0} {
		got, _ := Time(stamped(text), TimeField{})
		require.Equal(t, time.Date(2026, 3, 2, hour, 0, 0, 0, time.UTC), got, text)
	}
}

// A spelling with two readings is refused on every day, and the explanation has a layout for it.
func TestTimeIsNotGuessed(t *testing.T) {
	for _, text := range []string{
		"03/02/2026 08:00:00", "25/02/2026 08:00:00", "2/25/2026, 8:00:00\u202fAM", "02/02/2026", "25-02-2026 08:00", "02.03.26 08:00",
		"26/03/02 08:00:00", "02-MAR-26 08.00.00.000000 AM +01:00", "Mar  2 08:00:00", "Mon Mar 2 08:00:00.123", "02 Mar 26 08:00 UTC",
		"Monday, 02-Mar-26 08:00:00 GMT", "0302 08:00:00.123456", "03-02 08:00:00.123", "3/2/26, 8:00 AM", "03/02/2026 08:00:00 +01:00",
	} {
		_, ok := Time(stamped(text), TimeField{})
		require.False(t, ok, text)
		require.True(t, HasUnusedTime(stamped(text), TimeField{}), text)
		require.Regexp(t, `; try --time-layout \S*%`, ExplainNoTime(stamped(text), TimeField{}).Err().Error())
	}
}

func TestLayout(t *testing.T) {
	testplan.InZone(t, "UTC")
	for _, c := range []struct{ field, layout, text string }{
		{"", "%d/%m/%Y %H:%M:%S", "2/3/2026 8:00:00.000"},
		{"", "%-m/%-d/%y %l:%M %p", "3/2/26  8:00\u202fam"},
		{"", "%m.%d.%Y %R", "03.02.2026 08:00"},
		{"", "%y%m%d%H%M%S%3N", "260302080000000"},
		{"", "%Y-%j %T,%f %:z 100%%", "2026-061 09:00:00,0 +01:00 100%"},
		{"", "%Z %D %T", "CET 03/02/26 09:00:00"},
		{"", "t=%s", "t=1772438400.0"},
		{"", "%Y年%m月%d日 %H時", "2026年3月2日 8時"},
		{"", "%d/%m/%Y", "2026-03-02T08:00:00Z"},
		{"time@Asia/Tokyo", "02/01/2006 15:04", "02/03/2026 17:00"},
		{"time@America/Chicago", "%D %T %Z", "03/02/26 02:00:00 CST"},
	} {
		field, err := WithLayout(TimeField{Name: c.field}, c.layout)
		require.NoError(t, err)
		got, _ := Time(stamped(c.text), field)
		require.Equal(t, eventTime, got, c)
	}
	for _, text := range []string{"31/04/2026", "02/13/2026", "02/03/26", "02/03/2026 8", ""} {
		_, ok := Time(stamped(text), layoutField("", "%d/%m/%Y"))
		require.False(t, ok, text)
	}
	got, _ := (&Origin{Time: eventTime}).TimeOf([]byte(`{}`), layoutField("", "%F"))
	require.Equal(t, eventTime, got)
}

func TestLayoutWithoutYear(t *testing.T) {
	testplan.InZone(t, "UTC")
	field, err := WithLayout(TimeField{}, time.Stamp)
	require.NoError(t, err)
	require.True(t, GuessesYear(field))
	for _, days := range []int{-300, -1, 0, 1} {
		want := time.Now().UTC().AddDate(0, 0, days).Truncate(time.Second)
		got, _ := Time(stamped(want.Format(time.Stamp)), field)
		require.Equal(t, want, got)
	}
	got, _ := Time(stamped("Feb 29 08:00:00"), field)
	require.Equal(t, 29, got.Day())
}

func TestBadLayout(t *testing.T) {
	for layout, want := range map[string]string{
		"%d/%m/%Q": `"%Q" at column 7`, "%F %": `"%" at column 4`, "%F %H:%m": `"%m" at column 7 of "%F %H:%m" gives the month a second time`,
		"dd/MM/yyyy": "needs a month and a day", "%T": "needs a month and a day", "%F %I:%M": "without AM or PM", "%F %M": "without an hour",
		"2026-03-02": "a second time",
	} {
		_, err := WithLayout(TimeField{}, layout)
		require.ErrorContains(t, err, want)
	}
}

// What time.Format writes is read as time.Parse reads it: with its layout, and without one if it has one meaning.
func TestLayoutProperty(t *testing.T) {
	testplan.InZone(t, "UTC")
	plain := []string{time.ANSIC, time.RubyDate, time.RFC1123Z, time.RFC3339Nano, time.DateTime, "January 2, 2006 3:04:05.000 PM", "2.1.2006 15:4:5"}
	all := append([]string{time.RFC822Z, time.Layout, "1/2/06 3:04pm Z0700", "2006 002 15h04"}, plain...)
	rapid.Check(t, func(t *rapid.T) {
		zone := time.FixedZone("", 900*rapid.IntRange(-48, 56).Draw(t, "zone"))
		at := time.Unix(0, rapid.Int64Range(0, 3e18).Draw(t, "at")).In(zone)
		for i, layout := range all {
			text := at.Format(layout)
			want, err := time.Parse(layout, text)
			require.NoError(t, err)
			field, err := WithLayout(TimeField{}, layout)
			require.NoError(t, err)
			got, _ := parseLayout([]byte(text), field.Layout(), time.UTC)
			require.Equal(t, want.UTC(), got, text)
			if i >= len(all)-len(plain) {
				got, _ = Time(stamped(text), TimeField{})
				require.Equal(t, want.UTC(), got, text)
			}
		}
	})
}

func FuzzLayout(f *testing.F) {
	f.Add("%d/%m/%Y %I:%M:%S.%f %p %z", "2/3/2026 8:00:00.5 PM GMT+1")
	f.Add("Jan _2 15:04:05", "Mon Mar  2 08:00:00 CET 2026")
	f.Fuzz(func(t *testing.T, layout, text string) {
		rec := stamped(text)
		for _, field := range []TimeField{{}, layoutField("", layout), layoutField("time", layout)} {
			if at, ok := Time(rec, field); ok {
				require.Equal(t, time.UTC, at.Location())
			} else if HasUnusedTime(rec, field) {
				require.Contains(t, ExplainNoTime(rec, field).Err().Error(), "--time-")
			}
		}
	})
}
