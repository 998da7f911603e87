package erase

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/query"
)

func TestDoubtfulSelectionChangesNothing(t *testing.T) {
	future := query.Bound{Kind: query.AtTime, Time: time.Now().AddDate(1, 0, 0)}
	for name, what := range map[string]Selection{
		"zero range":    {Ranges: []query.Range{{}}},
		"future range":  {Ranges: []query.Range{{To: future}}},
		"empty text":    where(t, `contains(.user, "")`),
		"zero age":      where(t, `exists(.ts) && .ts < @-0d`),
		"future cutoff": where(t, `exists(.ts) && .ts < @2999-01-01`),
		"absent field":  where(t, `.user == "ann" && !exists(.absent)`),
	} {
		t.Run(name, func(t *testing.T) {
			mem := newLog(t)
			_, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: mem})
			require.ErrorIs(t, err, ErrWarned)
			require.Len(t, holders(t, mem, "log", secret), 3)

			_, err = Run(t.Context(), "log", what, &Options{IgnoreWarnings: true, fs: mem})
			require.NotErrorIs(t, err, ErrWarned)
		})
	}
}

func TestPossibleOmissionErasesTheRest(t *testing.T) {
	mem := newLog(t)
	_, err := Run(t.Context(), "log", where(t, `.user == "ann" || .absent == 1`), &Options{Execute: true, fs: mem})
	require.ErrorIs(t, err, ErrIncomplete)
	require.NotErrorIs(t, err, ErrWarned)
	require.Empty(t, holders(t, mem, "log", secret))
}

func TestIgnoreWarningsErases(t *testing.T) {
	mem := newLog(t)
	_, err := Run(t.Context(), "log", where(t, `.user == "ann" && !exists(.absent)`), &Options{Execute: true, IgnoreWarnings: true, fs: mem})
	require.NoError(t, err)
	require.Empty(t, holders(t, mem, "log", secret))
}
