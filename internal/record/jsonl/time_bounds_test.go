package jsonl

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// checkTimeBounds compares the shortcut for a leading time with the walk through all members, which a layout that fits nothing selects.
func checkTimeBounds(t *testing.T, lines string) {
	var earliest, latest time.Time
	certain := true
	for line := range strings.Lines(lines) {
		at, raw, rival := findTime([]byte(line), layoutField("", "\x01%Y\x01"))
		certain = certain && raw != nil && rival == nil
		if raw != nil && (earliest.IsZero() || at.Before(earliest)) {
			earliest = at
		}
		if raw != nil && (latest.IsZero() || at.After(latest)) {
			latest = at
		}
		if raw != nil && !at.After(time.Time{}) {
			return // The zero time also means that there is none.
		}
	}
	gotEarliest, gotLatest, gotCertain := TimeBounds([]byte(lines), TimeField{})
	require.Equal(t, []any{earliest, latest, certain}, []any{gotEarliest, gotLatest, gotCertain}, lines)
}

func TestTimeBounds(t *testing.T) {
	rng := testplan.Rand(t)
	pick := func(words string) string {
		all := strings.Fields(words)
		return all[rng.IntN(len(all))]
	}
	for range testplan.Count(3000, 20_000, 500_000) {
		var lines string
		for range rng.IntN(4) {
			lines += pick(`{ { {"level":"info", {"level":30, {"level":"a,\"b", {"level":[1,2], [`)
			for range 1 + rng.IntN(3) {
				lines += pick(`"ts": "ts": "time": "time": "timestamp": "@timestamp": "level": "pid": "msg":`)
				lines += pick(`"2026-03-02T10:00:00Z", "2026-03-03T10:00:00.5+02:00", "2026-02-30T10:00:00Z", "2026-03-02T10:00:00,5Z",
					1772438400, 1572438400.123, 1672438400123, 20260302100000, 1.7724384e9, 9972438400123, 7, null, "1772438400",`)
			}
			lines += pick(`"n":1} "n":1} "level":"x"} "n":`) + "\n"
		}
		checkTimeBounds(t, lines)
	}
}

func FuzzTimeBounds(f *testing.F) {
	f.Add(`{"level":30,"time":1772438400123,"pid":1}` + "\n" + `{"ts":"2026-03-02T10:00:00Z","level":"x"}`)
	f.Fuzz(checkTimeBounds)
}
