package compat

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"example.com/jlq/internal/dev/testplan"
)

// currentJob is the name of the job that always runs the working tree.
const currentJob = "current"

// knownHistories have traits with which release 0.9.0 went wrong. The working tree must print each of their lines once.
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

// compareGeneratedHistories plays untidy histories for cron jobs and followers. No entry in a release file excuses a failure.
// A history depends only on the seed and its number, apart from the inodes and real times that its files get.
func compareGeneratedHistories(t *testing.T, old, current string) {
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
			job := h.addJob(currentJob, func() string { return current })
			h.play()
			if flaw := job.flaw(); flaw != "" {
				t.Errorf("the working tree %s", flaw)
			}
			for i, run := range job.runs {
				mayHaveMissed := i > 0 && !h.follows && !h.overlaps[i]
				if run.stderr != "" && !known.mayWarn && !mayHaveMissed {
					t.Errorf("the working tree warns in run %d", i+1)
				}
			}
		})
	}
	for i := range testplan.Count(12, 12, 300) {
		start(fmt.Sprint("cron-", i), 2*i, func(t *testing.T, r *rand.Rand) { compareHistory(t, r, randomTraits(r), old, current) })
	}
	for i := range testplan.Count(4, 4, 100) {
		start(fmt.Sprint("follower-", i), 2*i+1, func(t *testing.T, r *rand.Rand) { compareHistory(t, r, randomFollowerTraits(r), old, current) })
	}
	running.Wait()
}

// compareHistory plays one history with both binaries. The current one must never skip in silence or end stuck.
// If the old one prints each line once, the current one must too, with no further failure.
// It may warn only if the old one does, or of lines that are really lost.
func compareHistory(t *testing.T, r *rand.Rand, traits logTraits, old, current string) {
	h := newCursorHistory(t, r, traits)
	was := h.addJob("release", func() string { return old })
	is := h.addJob(currentJob, func() string { return current })
	var inTurns *ledger
	if !traits.follows && percent(r, 50) {
		inTurns = h.addJob("turns", func() string {
			binary := oneOf(r, old, current)
			h.note("\tit is the turn of %s", binary)
			return binary
		})
	}
	h.play()

	if _, silently := is.skipped(); silently > 0 {
		t.Errorf("the working tree skips %d lines without a warning", silently)
	}
	if is.stuck() {
		t.Error("the working tree ends stuck")
	}
	if was.flaw() != "" {
		return
	}
	if skipped, _ := is.skipped(); skipped == 0 && is.flaw() != "" && h.mayRepeat(was, is) {
		return
	}
	if flaw := is.flaw(); flaw != "" {
		t.Errorf("unlike the release, the working tree %s", flaw)
	} else if inTurns != nil && inTurns.flaw() != "" {
		t.Errorf("each binary is right alone, but a job in which they take turns %s", inTurns.flaw())
	}
	if len(was.ignored) > 0 {
		return // The release may have been silent only because it took a new banner for that of a lost file.
	}
	for i, then := range was.runs {
		now := is.runs[i]
		reportsLoss := h.firstLoss > 0 && i+1 >= h.firstLoss && strings.Contains(now.stderr, "were missed")
		if needlessFailure := then.code == 4 && now.code == 0; now.code != then.code && !needlessFailure {
			t.Errorf("run %d has exit code %d, and had %d", i+1, now.code, then.code)
		} else if now.stderr != "" && !was.warned() && !reportsLoss {
			t.Errorf("unlike the release, the working tree warns in run %d", i+1)
		}
	}
}

// mayRepeat reports whether the working tree may repeat lines although the release has not. Its parameters are their ledgers.
// Each case says whether it is a regression, that is, whether a user of the release had the better result.
func (h *cursorHistory) mayRepeat(release, current *ledger) bool {
	// This is no regression. Release 0.9.0 repeats nothing only because it fails on an edited file until that has expired.
	refused := h.edit != unedited && release.refusedFile()

	// This is an accepted regression from 0.9.0, which takes a shortened file for an early copy and does not read it. That
	// guess loses lines in other histories. The working tree must warn of the repeat, except in a follower that has the old
	// file open under a backup's name, which its wildcard misses.
	hiddenBackup := h.follows && h.wildcard == "*.log" && h.edit == plainBackup
	shortened := h.log.shortened && (hiddenBackup || !current.repeatsSilently())

	return refused || shortened
}
