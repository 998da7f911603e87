package jsonl

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"example.com/jlq/internal/dev/testplan"
)

// checkTimeReader compares a TimeReader with Time, in UTC and in another zone.
func checkTimeReader(t *testing.T, lines []byte) {
	for _, field := range []string{"", "ts"} {
		r := NewTimeReader(WithZone(TimeField{Name: field}, someZone))
		for line := range bytes.SplitSeq(lines, []byte("\n")) {
			want, raw, rival := findTime(line, WithZone(TimeField{Name: field}, time.UTC))
			east, _ := Time(line, WithZone(TimeField{Name: field}, someZone))
			got, ok, rivaled, local := r.Read(line)
			if !got.Equal(want) || ok != (raw != nil) || rivaled != (rival != nil) || local == east.Equal(want) {
				t.Fatalf("%s with field %q gives %v, %t, %t, %t; its time is %v in UTC and %v further east", line, field, got, ok, rivaled, local, want, east)
			}
		}
	}
}

func TestTimeReader(t *testing.T) {
	rng := testplan.Rand(t)
	keys := strings.Fields(`ts time timestamp asctime created date level msg pid end_time record n`)
	values := []string{
		`"2026-03-02T10:00:00Z"`, `"2026-03-03T10:00:00.5+02:00"`, `"2026-03-02 10:00:00,701"`, `"2026-03-02T10:00:00"`, `"2026-02-30 10:00:00"`,
		`"2026-03-02 10:00:00 CST"`, `"2026-03-02 10:00:00+01"`, `"0001-01-01 00:00:00"`, `"Mar 2, 2026 9:30 AM"`, `"2026-03-02"`,
		`1772445600`, `1772445600123`, `20260302`, `20260302100000`, `7`, `null`, `"info"`, `{"time":{"timestamp":1772438401}}`,
	}
	for range testplan.Count(1000, 10_000, 200_000) {
		members := make([]string, 1+rng.IntN(4))
		var lines []byte
		for line := range 8 {
			for i := range members {
				key, _, _ := strings.Cut(members[i], ":")
				if line%4 == 0 {
					key = `"` + keys[rng.IntN(len(keys))] + `"`
				}
				members[i] = key + ":" + values[rng.IntN(len(values))]
			}
			lines = append(lines, "{"+strings.Join(members, ",")+"}\n"...)
		}
		checkTimeReader(t, lines)
	}
}

func FuzzTimeReader(f *testing.F) {
	f.Add([]byte(`{"asctime":"2026-03-02 10:00:00,701","n":1}` + "\n" + `{"a":1,"b":2,"time":"2026-03-02T10:00:00Z"}`))
	f.Fuzz(checkTimeReader)
}
