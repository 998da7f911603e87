package main

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"

	"github.com/stretchr/testify/require"
)

// follow runs a follower through some changes, and then kills it.
func (m *cursorModel) follow() {
	// The capacity exceeds the output of any history, so the follower never waits for the test.
	stdout := &queuedOutput{writes: make(chan string, 1<<14)}
	args := m.args("tail -f -n +1 --idle-timeout 1m")
	var stderr bytes.Buffer
	var code int
	go func() {
		code = run(args, nil, stdout, &stderr)
		close(stdout.writes)
	}()
	out := m.newOutput()
	unfinished := ""
	take := func(text string) {
		unfinished += text
		end := strings.LastIndex(unfinished, "\n") + 1
		out.add(unfinished[:end])
		unfinished = unfinished[end:]
	}
	await := func() {
		for len(out.missing(m.files)) > 0 {
			text, running := <-stdout.writes
			if !running {
				m.t.Fatalf("the follower ended with code %d without printing %v: %s", code, out.missing(m.files), &stderr)
			}
			take(text)
		}
		if !m.cursor { // With a cursor, nothing shows how much of this the follower has saved.
			m.caughtUp(m.files)
		}
	}
	// A new line in each log shows that the follower has started, and at the end brings out any repeats before it.
	writeAll := func() {
		for _, l := range m.logs {
			m.write(l.current())
			m.finishLine(l.current())
		}
	}
	kill := func() {
		if !stdout.broken.Swap(true) {
			m.note("break the follower's stdout")
			writeAll()
		}
	}
	defer func() {
		kill()
		for range stdout.writes {
			// The follower must end before its directory is removed.
		}
		m.note("\texit code %d, stderr %q", code, &stderr)
	}()

	writeAll()
	await()
	for range 3 {
		for range 1 + m.r.IntN(5) {
			m.change(await)
		}
		await()
	}
	writeAll()
	await()
	kill()
	for text := range stdout.writes {
		take(text)
	}
	out.killed()
}

// followUntilIdle runs a follower that ends by itself, and so must save all that it has printed.
func (m *cursorModel) followUntilIdle() {
	var stdout, stderr bytes.Buffer
	code := run(m.args("tail -f -n +1 --idle-timeout 50ms"), nil, &stdout, &stderr)
	m.note("\texit code %d, stderr %q", code, &stderr)
	require.Equal(m.t, exitOK, code)
	out := m.newOutput()
	out.add(stdout.String())
	out.save()
}

// queuedOutput is the stdout of a follower. It fails once it is broken.
type queuedOutput struct {
	writes chan string
	broken atomic.Bool
}

func (w *queuedOutput) Write(p []byte) (int, error) {
	if w.broken.Load() {
		return 0, io.ErrClosedPipe
	}
	w.writes <- string(p)
	return len(p), nil
}
