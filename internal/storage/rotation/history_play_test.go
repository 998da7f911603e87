package rotation_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// cursorHistory lets a cron job or a follower read files while those change at random.
type cursorHistory struct {
	logTraits
	t    *testing.T
	r    *rand.Rand
	tree *logTree
	log  *logger

	job      *ledger
	follower *jobFollower // nil for a cron job

	runs  int
	marks int              // the number of marks that the follower was given
	seen  map[logLine]bool // the lines that a run could reach
	trace []string

	// overlaps says for each run whether a file still had a line that an earlier run could reach. If none had, the lines
	// do not show whether retention has deleted others between them.
	overlaps []bool
	// bannerOverlaps says by the index of a run whether all such lines were banners. Every file begins with those, so a
	// reader cannot tell this history from one in which retention has deleted a further file.
	bannerOverlaps map[int]bool
	// lostLine says that retention has deleted a line that no run could reach.
	lostLine bool
	// seemedStale says that a run has met app.log with only its banner, after a transfer without times. That file passes for
	// a stale beginning of app.log.1, so nothing shows that the program has left the rotated file that arrived last.
	seemedStale bool
	// started says that the job has found a log. Until then it saves no cursor, so each run is a first one.
	started bool
	// serialAtStart is the serial number of the last line that was written before the first run.
	serialAtStart int
}

func newCursorHistory(t *testing.T, r *rand.Rand, traits logTraits) *cursorHistory {
	h := &cursorHistory{logTraits: traits, t: t, r: r, job: newLedger(), seen: map[logLine]bool{}, bannerOverlaps: map[int]bool{}}
	h.tree = &logTree{t: t, dir: t.TempDir(), files: map[string][]logLine{}}
	h.log = newLogger(traits, r, h.tree)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%+v\nIn this history, app.log=3..7 has the lines with those serial numbers:\n%s", traits, strings.Join(h.trace, "\n"))
		}
	})
	return h
}

func (h *cursorHistory) note(format string, args ...any) {
	h.trace = append(h.trace, fmt.Sprintf(format, args...))
}

// play alternates changes and runs. The history calms down toward its end, so that a job has time to recover.
func (h *cursorHistory) play() {
	for range h.earlierFiles {
		h.log.rotate()
	}
	h.serialAtStart = h.log.serial
	c := &courier{logTraits: h.logTraits, r: h.r, tree: h.tree, sent: map[string]os.FileInfo{}}
	transferAndRun := func(midway func([]logLine)) {
		if h.transfer != inPlace {
			c.deliver(midway)
		}
		h.run(nil)
	}
	transferAndRun(nil)

	busyRounds := 2 + h.r.IntN(4)
	editAt := h.r.IntN(busyRounds)
	for round := range busyRounds {
		h.maybeWrite()
		if h.edit != unedited && round == editAt {
			h.note("edit %q", h.log.editRecord(h.seen))
		}
		for range oneOf(h.r, 0, 1, 1, 1, 2) {
			h.log.rotate()
		}
		transferAndRun(h.run)
	}
	// A job rightly refuses an edited current file until that has been rotated.
	for _, midway := range []func([]logLine){h.run, nil} {
		h.maybeWrite()
		h.log.rotate()
		transferAndRun(midway)
	}
	h.maybeWrite()
	transferAndRun(nil)
	if h.follows {
		h.stopFollower()
	}
}

func (h *cursorHistory) maybeWrite() {
	if percent(h.r, 80) {
		h.log.writeRecords(0)
	}
}

// run lets the job read what is new. In the middle of a transfer, arriving has the lines of its temporary file.
func (h *cursorHistory) run(arriving []logLine) {
	overlaps := h.hasLine(func(line logLine) bool { return h.seen[line] })
	recordOverlaps := h.hasLine(func(line logLine) bool { return h.seen[line] && !slices.Contains(h.log.banner, line.text) })
	h.overlaps = append(h.overlaps, overlaps)
	h.bannerOverlaps[h.runs] = overlaps && !recordOverlaps
	n := h.takeNews(arriving)
	h.runs++
	h.lostLine = h.lostLine || h.lacksUnseenLine()
	h.note("run %d, with %d lines due: %s", h.runs, len(n.due), h.describeFiles())
	h.ignoreLoneBanner()
	h.seemedStale = h.seemedStale || h.dropsTimes && h.hasOnlyBanner(jobRoot+logDir+"app.log")
	if h.follows {
		h.catchUpFollower(n)
	} else {
		h.enter(n, h.cat())
	}
}

// hasLine reports whether one of the job's files has a line that matches.
func (h *cursorHistory) hasLine(matches func(logLine) bool) bool {
	return slices.ContainsFunc(h.tree.below(jobRoot), func(path string) bool { return slices.ContainsFunc(h.tree.files[path], matches) })
}

func (h *cursorHistory) enter(n news, r result) {
	h.started = h.started || !strings.Contains(r.stderr, "found no logs")
	h.note("\t%s", h.job.enter(n, r))
}

func (h *cursorHistory) cat() result {
	args := strings.Fields(cronJob)
	if h.fromEnd {
		args = append(args, "-o", "end")
	}
	return run(h.t, h.tree.dir, append(args, h.selection()...))
}

// selection returns the arguments that name the logs.
func (h *cursorHistory) selection() []string {
	inNestedDir := len(h.tree.below(jobRoot+nestedOldDir)) > 0 // A wildcard must match something.
	switch {
	case h.wildcard == "":
		return []string{"--recursive", jobRoot}
	case h.follows, h.oldDir == siblingOldDir:
		return []string{jobRoot + "*/" + h.wildcard}
	case inNestedDir:
		return []string{jobRoot + logDir + h.wildcard, jobRoot + nestedOldDir + h.wildcard}
	}
	return []string{jobRoot + logDir + h.wildcard}
}

// takeNews returns the lines that no run could reach so far, and counts those in the job's files as seen.
func (h *cursorHistory) takeNews(arriving []logLine) (n news) {
	first := !h.started
	paths := h.tree.below(jobRoot)
	// A first run need not read the rotated files that its wildcard misses.
	asked := func(path string) bool { return !first || h.wildcard != "*.log" || filepath.Ext(path) == ".log" }
	for _, path := range paths {
		// An editor's backup is no rotated file, so a wildcard that misses it need never reach its lines.
		if h.wildcard == "*.log" && strings.HasSuffix(path, string(plainBackup)) {
			continue
		}
		for _, line := range h.tree.files[path] {
			switch {
			case h.seen[line], first && h.fromEnd:
			case !asked(path):
				n.unasked = append(n.unasked, line.text)
			case line.edited:
				n.optional = append(n.optional, line.text)
			default:
				n.due = append(n.due, line.text)
			}
			h.seen[line] = true
		}
	}
	for _, line := range h.tree.removed {
		if h.follows && !h.seen[line] { // A follower may still have the file open.
			n.optional = append(n.optional, line.text)
			h.seen[line] = true
		}
	}
	h.tree.removed = nil
	for _, line := range arriving {
		if !h.seen[line] {
			n.arriving = append(n.arriving, line.text)
		}
	}
	return n
}

// lacksUnseenLine reports whether a line that was written after the first run has not been seen, and is in no file.
func (h *cursorHistory) lacksUnseenLine() bool {
	reachable := map[int]bool{}
	for line := range h.seen {
		reachable[line.serial] = true
	}
	for _, lines := range h.tree.files {
		for _, line := range lines {
			reachable[line.serial] = true
		}
	}
	for serial := h.serialAtStart + 1; serial <= h.log.serial; serial++ {
		if !reachable[serial] {
			return true
		}
	}
	return false
}

// ignoreLoneBanner stops counting banners once a run meets a file that has nothing else, under a name that is used again.
// No reader can tell whether the next file of that name is the same one.
func (h *cursorHistory) ignoreLoneBanner() {
	if !h.naming.reusesNames() || !slices.ContainsFunc(h.tree.below(jobRoot), h.hasOnlyBanner) {
		return
	}
	for _, text := range h.log.banner {
		h.job.ignored[text] = true
	}
}

func (h *cursorHistory) hasOnlyBanner(path string) bool {
	lines := h.tree.files[path]
	return len(lines) > 0 && slices.EqualFunc(lines, h.log.banner, func(line logLine, text string) bool { return line.text == text })
}

func (h *cursorHistory) describeFiles() string {
	var files []string
	for _, path := range h.tree.below(jobRoot) {
		serials := "empty"
		if lines := h.tree.files[path]; len(lines) > 0 {
			serials = fmt.Sprintf("%d..%d", lines[0].serial, lines[len(lines)-1].serial)
		}
		files = append(files, strings.TrimPrefix(strings.TrimPrefix(path, jobRoot), logDir)+"="+serials)
	}
	return strings.Join(files, " ")
}
