package rotation_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// news has the texts of the lines that a run is the first to meet. Each occurs as often as it was written.
type news struct {
	due      []string // must be printed, by this run or a later one
	optional []string // may be printed, by this run or a later one
	unasked  []string // are in rotated files that the first run need not read; no later run may print them
	arriving []string // are in the temporary file of a transfer, and may be printed before they are due
}

// ledger compares what the runs of one job print with what is due. Equal lines cannot be told apart, so it counts them.
type ledger struct {
	runs     []ledgerRun
	owed     map[string][]int // for each text, the runs at which its unprinted occurrences became due
	optional map[string]int
	early    map[string]int  // the lines that were printed before they were due
	ignored  map[string]bool // the texts that may be skipped or repeated from now on
}

// ledgerRun is a run of cat, or what a follower did about one set of changes.
type ledgerRun struct {
	code    int
	stderr  string
	repeats int
	// late means that stderr may also concern the earlier runs, because a follower has ended its wait for a file.
	late bool
}

func newLedger() *ledger {
	return &ledger{owed: map[string][]int{}, optional: map[string]int{}, early: map[string]int{}, ignored: map[string]bool{}}
}

// enter adds a run, and returns a description of it.
func (l *ledger) enter(n news, r result) string {
	for _, text := range n.due {
		if l.early[text] > 0 {
			l.early[text]--
		} else {
			l.owed[text] = append(l.owed[text], len(l.runs))
		}
	}
	for _, text := range n.optional {
		l.optional[text]++
	}
	unasked, arriving := map[string]int{}, map[string]int{}
	for _, text := range n.unasked {
		unasked[text]++
	}
	for _, text := range n.arriving {
		arriving[text]++
	}
	run := ledgerRun{code: r.code, stderr: r.stderr}
	for text := range strings.Lines(r.stdout) {
		switch owed := l.owed[text]; {
		case len(owed) > 0:
			l.owed[text] = owed[:len(owed)-1]
		case l.optional[text] > 0:
			l.optional[text]--
		case unasked[text] > 0:
			unasked[text]--
		case arriving[text] > 0:
			arriving[text]--
			l.early[text]++
		case !l.ignored[text]:
			run.repeats++
		}
	}
	l.runs = append(l.runs, run)
	skipped, _ := l.skipped()
	return fmt.Sprintf("exit code %d, %d printed, %d repeated, %d owed, stderr %q", r.code, strings.Count(r.stdout, "\n"), run.repeats, skipped, r.stderr)
}

// skipped counts the lines that are still owed, and those of them that became due at a run without a warning.
func (l *ledger) skipped() (all, silently int) {
	warnsLate := func(r ledgerRun) bool { return r.late && r.stderr != "" }
	for text, runs := range l.owed {
		if l.ignored[text] {
			continue
		}
		for _, run := range runs {
			all++
			if l.runs[run].stderr == "" && !slices.ContainsFunc(l.runs[run:], warnsLate) {
				silently++
			}
		}
	}
	return all, silently
}

// stuck reports whether the last run has failed. No rotation precedes that run, so later ones would fail too.
func (l *ledger) stuck() bool { return l.runs[len(l.runs)-1].code != 0 }

// flaw says why the job has not printed each line exactly once and ended well. It returns "" if it has.
func (l *ledger) flaw() string {
	skipped, _ := l.skipped()
	repeating := slices.IndexFunc(l.runs, func(r ledgerRun) bool { return r.repeats > 0 })
	switch {
	case l.stuck():
		return "ends stuck"
	case skipped > 0:
		return fmt.Sprintf("skips %d lines", skipped)
	case repeating >= 0:
		return fmt.Sprintf("repeats lines in run %d", repeating+1)
	}
	return ""
}

func TestLedgerCountsEqualLines(t *testing.T) {
	const a = "a\n"
	for _, c := range []struct {
		news     news
		result   result
		flaw     string
		silently int
	}{
		{news{due: []string{a, a}}, result{stdout: a + a}, "", 0},
		{news{due: []string{a, a}}, result{stdout: a}, "skips 1 lines", 1},
		{news{due: []string{a, a}}, result{stderr: "warning"}, "skips 2 lines", 0},
		{news{due: []string{a}}, result{stdout: a + a}, "repeats lines in run 1", 0},
		{news{optional: []string{a, a}, arriving: []string{"b\n"}}, result{stdout: a + "b\n"}, "", 0},
		{news{}, result{code: 4}, "ends stuck", 0},
	} {
		l := newLedger()
		l.enter(c.news, c.result)
		_, silently := l.skipped()
		require.Equal(t, c.flaw, l.flaw(), c)
		require.Equal(t, c.silently, silently, c)
	}
}
