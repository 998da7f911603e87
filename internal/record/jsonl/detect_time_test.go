package jsonl

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// requireLeadingTimeAgrees compares the shortcut with the walk, which a layout that fits nothing enforces.
func requireLeadingTimeAgrees(t *testing.T, rec []byte) {
	at, raw, rival := findTime(rec, TimeField{})
	wantAt, wantRaw, wantRival := findTime(rec, layoutField("", "\x01%Y\x01"))
	require.Equal(t, []any{wantAt, wantRaw, wantRival}, []any{at, raw, rival}, "%s", rec)
}

func TestLeadingTime(t *testing.T) {
	rng := testplan.Rand(t)
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	for range testplan.Count(5000, 50_000, 500_000) {
		rec := "{"
		for range 1 + rng.IntN(4) {
			rec += `"` + pick("ts", "ts", "time", "time", "timestamp", "@timestamp", "level", "msg", "created", "a") + `":` +
				pick(`"2026-01-01T00:00:00Z"`, `"2026-03-01T10:00:00.25+02:00"`, `"0001-01-01T00:00:00Z"`, `"2026-01-01T00:00:00Z\""`, `"info"`, `"`, `1772438400`) +
				pick(",", ",", ",", " ,", "")
		}
		requireLeadingTimeAgrees(t, []byte(rec+pick(`"z":1}`, "}", "")))
	}
}

func FuzzLeadingTime(f *testing.F) {
	f.Add([]byte(`{"ts":"2026-01-01T00:00:00Z","level":"info","time":"2020-01-01T00:00:00Z"}`))
	f.Fuzz(func(t *testing.T, rec []byte) {
		if !bytes.Contains(rec, []byte{1}) && !bytes.Contains(rec, []byte(`\u0001`)) {
			requireLeadingTimeAgrees(t, rec)
		}
	})
}
