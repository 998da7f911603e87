package rotation_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
)

// A follower does not say when it has caught up, and one that skips a line would let a test wait for that forever.
// A generated history therefore has a second log, whose lines are marks. A mark in a new file can be printed only
// after a listing, and a follower reads all that one listing has found before it makes the next.

var markLines = regexp.MustCompile(`(?m)^\{"mark":\d+\}\n`)

func markPath(n int) string { return fmt.Sprintf("%smarks/app-%d.log", jobRoot, n) }
func markLine(n int) string { return fmt.Sprintf(`{"mark":%d}`+"\n", n) }

// catchUpFollower lets the follower run until it has dealt with the files as those are now. It is paused
// otherwise, so that it meets the same states however fast it is.
func (h *cursorHistory) catchUpFollower(n news) {
	if h.runs == 1 {
		h.startFollower()
	}
	h.follower.signal("CONT")
	// The first mark may come from a listing that began before the pause. The second comes from a later one,
	// and the third follows all lines that this one has found.
	for range 3 {
		h.marks++
		// A follower watches an empty file, and so lists the files as soon as that gets its mark.
		h.tree.write(markPath(h.marks+1), os.O_APPEND, nil, time.Time{})
		h.tree.write(markPath(h.marks), os.O_APPEND, []byte(markLine(h.marks)), time.Time{})
		h.follower.await(markLine(h.marks))
	}
	h.follower.signal("STOP")
	r := withoutMarks(h.follower.take())
	h.enter(n, r)
	// A follower with a cursor holds back an edited file while it waits for a rotated one. If retention deletes that file
	// meanwhile, its lines are lost only then, and so the warning comes only then.
	if !h.cursorless && h.edit != unedited && strings.Contains(r.stderr, "the log is gone") {
		h.job.runs[len(h.job.runs)-1].late = true
	}
}

// startFollower returns once the follower has chosen where it starts.
func (h *cursorHistory) startFollower() {
	first := markPath(0)
	h.tree.write(first, os.O_APPEND, []byte(markLine(0)), time.Time{})
	args := []string{"tail", "-f", "-n", "+1"}
	if h.fromEnd {
		args[3] = "0"
	}
	if !h.cursorless {
		args = append(args, "--cursor-file", "cursor")
	}
	h.follower = startFollower(h.t, h.tree.dir, append(args, h.selection()...))
	// A follower that starts at the end skips an unknown number of marks, so they go on until it prints one.
	started := make(chan struct{})
	go func() {
		defer close(started)
		h.follower.await(markLine(0))
	}()
	for {
		select {
		case <-started:
			return
		case <-time.After(20 * time.Millisecond):
			h.tree.write(first, os.O_APPEND, []byte(markLine(0)), time.Time{})
		}
	}
}

// stopFollower interrupts the follower. If it has a cursor, cat then continues that.
func (h *cursorHistory) stopFollower() {
	h.note("stop")
	ended := h.follower.ended
	r := withoutMarks(h.follower.stop())
	if r.code == interrupted {
		r.code = 0
	}
	if ended {
		h.t.Errorf("the follower ended by itself, with exit code %d", r.code)
	}
	h.enter(news{}, r)
	h.job.runs[len(h.job.runs)-1].late = true
	if !h.cursorless {
		h.enter(news{}, withoutMarks(h.cat()))
	}
}

func withoutMarks(r result) result {
	r.stdout = markLines.ReplaceAllString(r.stdout, "")
	return r
}
