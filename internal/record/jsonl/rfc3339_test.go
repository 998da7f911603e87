package jsonl

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"example.com/jlq/internal/dev/testplan"
)

// checkTimeShortcuts compares the fast paths for times with the general parsers.
func checkTimeShortcuts(t *testing.T, text []byte) {
	if got, ok := parseRFC3339(text); ok {
		if want, ok := parseClockIn(text, time.UTC); !ok || got != want {
			t.Fatalf("%q is %v (%t), not %v", text, want, ok, got)
		}
	}
	if got, ok := new(lastDate).parseWall(text); ok {
		if want, ok := parseClockIn(text, someZone); !ok || got != want.Add(time.Hour) {
			t.Fatalf("%q is %v (%t) an hour east of UTC, but %v in UTC", text, want, ok, got)
		}
	}
	if !bytes.ContainsAny(text, "eE") {
		want, wantOK := parseUnix(fmt.Appendf(nil, "%se0", text)) // an exponent rules out the fast path
		if got, ok := parseUnix(text); got != want || ok != wantOK {
			t.Fatalf("%q is %v (%t), not %v", text, want, wantOK, got)
		}
	}
}

func TestTimeShortcuts(t *testing.T) {
	r := testplan.Rand(t)
	var last lastDate
	for range 30_000 {
		zone := time.FixedZone("", r.IntN(2)*(r.IntN(2800)-1400)*60)
		year, day := r.IntN(100)*100+r.IntN(2)*r.IntN(100), []int{59, 60, 1 + r.IntN(365)}[r.IntN(3)]
		want := time.Date(year, 1, day, 0, 0, r.IntN(86400), r.IntN(1e9), zone).Truncate(time.Duration(nanosPerUnit[r.IntN(10)]))
		stamp := want.AppendFormat(nil, time.RFC3339Nano)
		if got, ok := last.parseRFC3339(stamp); !ok || got != want.UTC() {
			t.Fatalf("%s was read as %v (%t)", stamp, got, ok)
		}
		number := fmt.Appendf(nil, "%d%s", r.Uint64()>>r.IntN(64), ".01234567891"[:r.IntN(2)*r.IntN(13)])
		checkTimeShortcuts(t, number)
		wall := want.UTC().AddDate(1, 0, 0).AppendFormat(nil, []string{"2006-01-02 15:04:05,000", "2006-01-02T15:04:05.999999999"}[r.IntN(2)])
		checkTimeShortcuts(t, wall)
		for _, text := range [][]byte{stamp, number, wall} {
			text[r.IntN(len(text))] = byte([]int{r.IntN(256), '+' + r.IntN(16)}[r.IntN(2)])
			checkTimeShortcuts(t, text)
		}
		want, wantOK := parseRFC3339(stamp)
		if got, ok := last.parseRFC3339(stamp); got != want || ok != wantOK {
			t.Fatalf("the previous date changes %q to %v (%t)", stamp, got, ok)
		}
	}
}

func FuzzTimeShortcuts(f *testing.F) {
	for _, seed := range []string{"2024-02-29T23:59:59.5-01:30", "1900-02-29T00:00:00Z", "2026-03-02 08:00:00,701", "1772438400.123456", "9772438400123456789"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(checkTimeShortcuts)
}
