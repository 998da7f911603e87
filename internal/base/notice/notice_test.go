package notice

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func block(log string, n uint64) *Notice {
	return &Notice{Code: ChecksumMismatch, Log: log, From: n, To: n + 1, AffectsResult: true, Err: errors.New("changed")}
}

func TestOnlyRepeatsAreDropped(t *testing.T) {
	var c Collector
	distinct := []*Notice{block("a", 0), block("a", 1), block("b", 0), Newf(FieldAbsent, "a", "no x"), Newf(FieldAbsent, "a", "no y")}
	for _, isNew := range []bool{true, false} {
		for _, n := range distinct {
			require.Equal(t, isNew, c.Add(n), "%+v", *n)
		}
		require.True(t, c.Add(Newf(RecordsMissed, "a", "truncated")), "each loss is another one")
	}
	require.Empty(t, c.Omitted())
}

func TestFullCollectorHearsNewProblems(t *testing.T) {
	var c Collector
	c.Add(block("often", 0))
	for n := range uint64(5 * remembered) {
		require.True(t, c.Add(block("a", n)))
		require.False(t, c.Add(block("often", 0)))
	}
	require.LessOrEqual(t, len(c.recent)+len(c.older), 2*remembered)
}

func TestOldProblemIsShownAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Collector
		for _, isNew := range []bool{true, false, true} {
			require.Equal(t, isNew, c.Add(block("a", 0)))
			time.Sleep(repeatAfter / 2)
		}
	})
}

func TestLimitAppliesToEachKind(t *testing.T) {
	var c Collector
	for n := range 10 {
		require.Equal(t, n < 2, c.AddUpTo(Newf(BlankLine, "a", "line %d", n%5), 2))
	}
	require.False(t, c.Affected())
	require.True(t, c.AddUpTo(block("a", 0), 2))
	require.True(t, c.Affected())
	require.Equal(t, []Omission{{Code: BlankLine, Count: 3}}, c.Omitted())
}

func TestOnlyDamageReachesTheDefaultLogger(t *testing.T) {
	var out bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&out, nil)))
	Log(NoLogger, Newf(TimeUncertain, "a", "assumed"))
	Log(NoLogger, Newf(ChecksumsUnreadable, "a", "unreadable"))
	Log(slog.New(slog.DiscardHandler), block("a", 0))
	require.Empty(t, out.String())
	Log(NoLogger, block("a", 0))
	require.Contains(t, out.String(), "code=checksum_mismatch")
}

func TestHelpListsEveryCode(t *testing.T) {
	source, err := os.ReadFile("code.go")
	require.NoError(t, err)
	help, err := os.ReadFile("../../../cmd/jlq/internal/help/topics/warnings.txt")
	require.NoError(t, err)
	bad, rest, _ := strings.Cut(string(help), "These are gaps")
	gaps, rest, _ := strings.Cut(rest, "These are hints")
	hints, harmless, _ := strings.Cut(rest, "do not affect the result")
	for _, rest := range strings.Split(string(source), `Code = "`)[1:] {
		code, _, _ := strings.Cut(rest, `"`)
		section := bad + hints
		if IsGap(Code(code)) {
			section = gaps
		} else if Code(code).harmless() {
			section = harmless
		}
		require.Contains(t, section, "\n  "+code+" ")
	}
}
