package filter

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

func TestStrictDoesNotAssumeZone(t *testing.T) {
	testplan.InZone(t, "Asia/Kolkata")
	record := []byte(`{"ts":"2026-03-02 09:30:00"}`)
	for expr, want := range map[string]bool{".ts < @2026-03-02T04:10Z": true, ".ts > @2026-03-02T04:10Z": false} {
		for _, zone := range []*time.Location{time.Local, time.FixedZone("", 5*3600+1800)} {
			f, err := CompileAt(expr, time.Now().In(zone))
			require.NoError(t, err)
			got, err := f.Match(record)
			require.NoError(t, err)
			require.Equal(t, want, got, expr)

			strict, err := f.Strict(nil)
			require.NoError(t, err)
			strict.Scan(append(record, '\n'), true, func(_, _ int, rejected error) bool {
				err = rejected
				return true
			})
			if zone == time.Local {
				require.ErrorIs(t, err, jsonl.ErrNoZone, expr)
			} else {
				require.NoError(t, err, expr)
			}
		}
	}
}

func TestTextOrderOfTimesIsJudgedInTheZone(t *testing.T) {
	record := []byte(`{"ts":"2026-03-02T09:30:00","due":"2026-03-02T04:10:00Z"}` + "\n")
	for _, expr := range []string{`.ts > "2026-03-02T04:10:00Z"`, `.ts > .due`} {
		for zone, misread := range map[*time.Location]bool{time.UTC: false, time.FixedZone("", 5*3600+1800): true} {
			f, err := CompileAt(expr, time.Now().In(zone))
			require.NoError(t, err)
			strict, err := f.Strict(nil)
			require.NoError(t, err)
			strict.Scan(record, true, func(_, _ int, rejected error) bool {
				err = rejected
				return true
			})
			require.Equal(t, misread, err != nil, "%s in %s: %v", expr, zone, err)
		}
	}
}
