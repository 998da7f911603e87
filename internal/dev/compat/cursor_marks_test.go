package compat

import (
	"fmt"
	"os"
	"regexp"
	"time"
)

// A follower does not say when it has caught up, and one that skips a line would let a test wait for that forever.
// A generated history therefore has a second log, whose lines are marks. A mark in a new file can be printed only
// after a listing, and a follower reads all that one listing has found before it makes the next.

var markLines = regexp.MustCompile(`(?m)^\{"mark":\d+\}\n`)

func markPath(n int) string { return fmt.Sprintf("%smarks/app-%d.log", jobRoot, n) }
func markLine(n int) string { return fmt.Sprintf(`{"mark":%d}`+"\n", n) }

// catchUpFollowers lets the followers run until they have dealt with the files as those are now. They are paused
// otherwise, so that all of them meet the same states, however fast each one is.
func (h *cursorHistory) catchUpFollowers(n news) {
	if h.runs == 1 {
		h.startFollowers()
	}
	for _, job := range h.jobs {
		job.follower.signal("CONT")
	}
	// The first mark may come from a listing that began before the pause. The second comes from a later one,
	// and the third follows all lines that this one has found.
	for range 3 {
		h.marks++
		// A follower watches an empty file, and so lists the files as soon as that gets its mark.
		h.tree.write(markPath(h.marks+1), os.O_APPEND, nil, time.Time{})
		h.tree.write(markPath(h.marks), os.O_APPEND, []byte(markLine(h.marks)), time.Time{})
		for _, job := range h.jobs {
			job.follower.await(markLine(h.marks))
		}
	}
	for _, job := range h.jobs {
		job.follower.signal("STOP")
		h.enter(job, n, withoutMarks(job.follower.take()))
	}
}

// startFollowers returns once each follower has chosen where it starts.
func (h *cursorHistory) startFollowers() {
	first := markPath(0)
	h.tree.write(first, os.O_APPEND, []byte(markLine(0)), time.Time{})
	for _, job := range h.jobs {
		args := []string{"tail", "-f", "-n", "+1"}
		if h.fromEnd {
			args[3] = "0"
		}
		if !h.cursorless {
			args = append(args, "--cursor-file", job.name+".cursor")
		}
		job.follower = startFollower(h.t, job.binary(), h.tree.dir, append(args, h.selection()...))
		// A follower that starts at the end skips an unknown number of marks, so they go on until it prints one.
		started := make(chan struct{})
		go func() {
			defer close(started)
			job.follower.await(markLine(0))
		}()
		for waiting := true; waiting; {
			select {
			case <-started:
				waiting = false
			case <-time.After(20 * time.Millisecond):
				h.tree.write(first, os.O_APPEND, []byte(markLine(0)), time.Time{})
			}
		}
	}
}

// stopFollowers interrupts the followers. If they have cursors, cat then continues those.
func (h *cursorHistory) stopFollowers() {
	h.note("stop")
	for _, job := range h.jobs {
		ended := job.follower.ended
		r := withoutMarks(job.follower.stop())
		if r.code == interrupted {
			r.code = 0
		}
		if ended && job.name == currentJob {
			h.t.Errorf("the follower ended by itself, with exit code %d", r.code)
		}
		h.enter(job, news{}, r)
		job.runs[len(job.runs)-1].late = true
		if !h.cursorless {
			h.enter(job, news{}, withoutMarks(h.cat(job)))
		}
	}
}

func withoutMarks(r result) result {
	r.stdout = markLines.ReplaceAllString(r.stdout, "")
	return r
}
