package rotation_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// knownHistories have traits that easily mislead a reader. A job must print each of their lines once.
var knownHistories = []struct {
	name    string
	traits  logTraits
	mayWarn bool
}{
	{name: "daily-export", traits: logTraits{content: cumulativeExport, naming: dated, keep: 3, wildcard: "*.log"}},
	{name: "skipped-archives", traits: logTraits{
		content: commonPrefix, naming: shifted, compression: compressedAtOnce, keep: 4, earlierFiles: 3, fromEnd: true, wildcard: "app*",
	}},
	{name: "stale-day", traits: logTraits{
		content: uniqueLines, fileBytes: 70000, naming: dated, compression: compressedAtOnce, keep: 4, transfer: rsync, wildcard: "app*",
	}},
	{name: "olddir", traits: logTraits{content: uniqueLines, naming: shifted, oldDir: nestedOldDir, compression: compressedAtOnce, keep: 3}},
	{name: "weekdays", traits: logTraits{content: uniqueLines, naming: weekday, keep: 7, earlierFiles: 6, wildcard: "*.log"}},
	{name: "current-arrives-first", traits: logTraits{
		content: uniqueLines, naming: shifted, keep: 20, transfer: rsync, interruption: afterFirstFile, wildcard: "app*", follows: true,
	}},
	{name: "current-arrives-first-cursorless", mayWarn: true, traits: logTraits{
		content: uniqueLines, naming: shifted, keep: 20, transfer: rsync, interruption: afterFirstFile, wildcard: "app*", follows: true, cursorless: true,
	}},
}

// TestCursorHistories is the model test of Places. It lets cron jobs and followers read logs that change at random.
// It runs the command, because a follower's waits and the saving of its cursor decide what it prints.
// A history depends only on the seed and its number, apart from the inodes and real times that its files get.
func TestCursorHistories(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	testplan.NeedUnix(t, "it sends signals, and deletes files that are open")
	t.Parallel()
	seed := testplan.Seed(t)
	var running sync.WaitGroup
	slots := make(chan struct{}, 8) // A history spends much of its time waiting.
	start := func(name string, number int, play func(*testing.T, *rand.Rand)) {
		running.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			t.Run(name, func(t *testing.T) { play(t, rand.New(rand.NewPCG(seed, uint64(number)))) })
		})
	}
	for i, known := range knownHistories {
		start(known.name, i, func(t *testing.T, r *rand.Rand) {
			h := newCursorHistory(t, r, known.traits)
			h.play()
			if flaw := h.job.flaw(); flaw != "" {
				t.Errorf("the job %s", flaw)
			}
			for i, run := range h.job.runs {
				mayHaveMissed := i > 0 && !h.follows && !h.overlaps[i]
				if run.stderr != "" && !known.mayWarn && !mayHaveMissed {
					t.Errorf("the job warns in run %d", i+1)
				}
			}
		})
	}
	for i := range testplan.Count(12, 12, 300) {
		start(fmt.Sprint("cron-", i), 2*i, func(t *testing.T, r *rand.Rand) { checkHistory(t, r, randomTraits(r)) })
	}
	for i := range testplan.Count(4, 4, 100) {
		start(fmt.Sprint("follower-", i), 2*i+1, func(t *testing.T, r *rand.Rand) { checkHistory(t, r, randomFollowerTraits(r)) })
	}
	running.Wait()
}

// In this history, retention deletes an edited file while a follower waits for its rotated file.
func TestHistoryWithLossDuringWait(t *testing.T) {
	testplan.From(t, testplan.Full)
	testplan.SkipRace(t)
	testplan.NeedUnix(t, "it sends signals, and deletes files that are open")
	t.Parallel()
	r := rand.New(rand.NewPCG(67185503, 81))
	traits := randomFollowerTraits(r)
	require.Equal(t, 2, traits.keep, "the generator has changed, so find this history again")
	require.NotEqual(t, unedited, traits.edit)
	checkHistory(t, r, traits)
}

// In this history, the first run meets app.log with only its banner, and that file is the oldest one at the second run.
// One more rotation would leave files that look the same, and would lose records. The job must therefore warn.
func TestHistoryWithBannerInOldestFile(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	testplan.NeedUnix(t, "it deletes files that are open")
	t.Parallel()
	r := rand.New(rand.NewPCG(50088049, 166))
	h := checkHistory(t, r, randomTraits(r))
	require.True(t, h.bannerOverlaps[1], "the generator has changed, so find this history again")
	require.Contains(t, h.job.runs[1].stderr, "begins like the later ones")
	require.Empty(t, h.job.flaw())
}

// These generated histories are rare, so few seeds would reach them.
func TestRareHistories(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	testplan.NeedUnix(t, "it deletes files that are open")
	t.Parallel()
	for _, c := range []struct {
		name         string
		seed, stream uint64
		naming       logNaming
		keep         int
	}{
		{"a transfer shifts a banner onto the oldest file", 147168406, 120, shiftedInfix, 5},
		{"the archive of a quiet day expires", 1007, 528, shifted, 3},
		{"the same in an old directory", 1010, 360, shifted, 3},
		{"the first runs find no logs", 1007, 584, dated, 2},
		{"two rotations shift a file past an expired archive", 214361479, 556, shiftedInfix, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(c.seed, c.stream))
			traits := randomTraits(r)
			require.True(t, traits.naming == c.naming && traits.keep == c.keep, "the generator has changed, so find this history again")
			checkHistory(t, r, traits)
		})
	}
}

// checkHistory plays one history, and returns it. The job must never skip a line in silence or end stuck.
// It must print each line once, unless the history gives it a reason.
func checkHistory(t *testing.T, r *rand.Rand, traits logTraits) *cursorHistory {
	h := newCursorHistory(t, r, traits)
	h.play()
	undisturbed := h.edit == unedited && h.interruption == uninterrupted && !h.overtaken()

	if skipped, silently := h.job.skipped(); silently > 0 {
		t.Errorf("the job skips %d lines without a warning", silently)
	} else if skipped > 0 && undisturbed {
		t.Errorf("the job skips %d lines", skipped)
	}
	if h.job.stuck() {
		t.Error("the job ends stuck")
	}
	// A follower, or a job whose log keeps only one rotated file, can see a file vanish without proof that it has read all of it.
	mayFearLoss := h.follows || h.keep == 2 || h.seemedStale
	for i, run := range h.job.runs {
		if run.repeats > 0 && !h.mayRepeat() {
			t.Errorf("the job repeats %d lines in run %d", run.repeats, i+1)
		}
		fearsLoss := (mayFearLoss || h.bannerOverlaps[i]) && strings.Contains(run.stderr, "were missed")
		switch {
		case !undisturbed:
		case run.code != 0:
			t.Errorf("run %d has exit code %d", i+1, run.code)
		case run.stderr != "" && !fearsLoss:
			t.Errorf("the job warns in run %d", i+1)
		}
	}
	return h
}

// overtaken reports whether retention has deleted a line that no run could reach, or all lines that the earlier runs could.
func (h *cursorHistory) overtaken() bool {
	return h.lostLine || slices.Contains(h.overlaps[1:], false)
}

// mayRepeat reports whether the history is one of those in which the manual's edge cases allow repeated lines.
func (traits logTraits) mayRepeat() bool {
	edited := traits.edit != unedited
	archiveHasNewTime := traits.dropsTimes && traits.compression != uncompressed
	replacedUnderFollower := traits.cursorless && traits.transfer != inPlace
	return edited || archiveHasNewTime || replacedUnderFollower
}
