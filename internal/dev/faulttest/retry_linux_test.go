package faulttest

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// watchChanges starts to count the changes of the files in dirs. await waits for n more writes to
// names with a suffix, and is false if done is closed first. A kill that follows a write lands
// within the work on any machine.
func watchChanges(t *testing.T, dirs []string, done <-chan struct{}) (await func(n int, suffix string) bool, stop func()) {
	w, err := fsnotify.NewWatcher()
	require.NoError(t, err)
	for _, dir := range dirs {
		require.NoError(t, w.Add(dir))
	}
	await = func(n int, suffix string) bool {
		for n > 0 {
			select {
			case e := <-w.Events:
				if e.Has(fsnotify.Write) && strings.HasSuffix(e.Name, suffix) {
					n--
				}
			case err := <-w.Errors:
				require.NoError(t, err)
			case <-done:
				return false
			}
		}
		return true
	}
	return await, func() { require.NoError(t, w.Close()) }
}

// retriedProducer is a way to run jlq append.
type retriedProducer struct {
	name                                 string
	topic, pipe, shared, atomic, keyless bool
	flags                                []string
}

func TestRetriesOfKilledProducers(t *testing.T) {
	jlq(t)
	t.Parallel()
	for _, p := range []retriedProducer{
		{name: "file"},
		{name: "pipe", pipe: true},
		{name: "shared", shared: true},
		{name: "topic", topic: true, pipe: true},
		{name: "topic by field", topic: true, flags: []string{"--key", "n"}},
		{name: "shared topic", topic: true, shared: true, pipe: true},
		{name: "atomic", atomic: true, keyless: true},
		{name: "shared atomic", atomic: true, shared: true, pipe: true},
	} {
		t.Run(p.name, func(t *testing.T) {
			rng := testplan.Rand(t)
			l := newRetriedLog(t, filepath.Join(t.TempDir(), "log"), p.topic)
			want := testplan.Count(1, 1, 25)
			kills, written := 0, 0
			for kills < want {
				in := l.newInput(600, p.atomic)
				for {
					changes := math.MaxInt
					if kills < want {
						changes = rng.IntN(8 << rng.IntN(4))
					}
					if p.attempt(t, l, in, changes) {
						break
					}
					kills++
					in.optional = p.keyless && len(in.acks[0]) == 0
					if l.hasLinesOf(t, in) {
						written++
					}
					if p.keyless {
						break
					}
				}
			}
			l.check(t)
			t.Logf("%d kills, of which %d left lines of their input in the log", kills, written)
		})
	}
}

// attempt appends in, and kills the producer after a number of changes. It reports whether all
// records were acknowledged, so a kill that comes too late does not count.
func (p retriedProducer) attempt(t *testing.T, l *retriedLog, in *retriedInput, changes int) bool {
	var text, stdout, stderr bytes.Buffer
	for i, record := range in.records {
		if i%100 == 1 {
			text.WriteString("not JSON\n")
		}
		text.WriteString(record + "\n")
	}
	ctx, kill := context.WithTimeout(t.Context(), runLimit)
	defer kill()
	cmd := exec.CommandContext(ctx, jlq(t), "append", l.path, "--ack", "--on-bad=skip", fmt.Sprint("--shared=", p.shared), fmt.Sprint("--atomic=", p.atomic))
	cmd.Args = append(cmd.Args, p.flags...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if !p.keyless {
		cmd.Args = append(cmd.Args, "--idempotency-key", in.key)
	}
	if p.pipe {
		cmd.Stdin = &text
	} else {
		require.NoError(t, os.WriteFile(l.path+".input", text.Bytes(), 0o600))
		cmd.Args = append(cmd.Args, l.path+".input")
	}

	begun, exited := make(chan struct{}), make(chan struct{})
	if p.shared {
		wait := appendBeside(t, l, begun)
		defer wait()
	}
	await, stop := watchChanges(t, l.dirs, exited)
	defer stop()
	require.NoError(t, cmd.Start())
	var result error
	go func() {
		defer close(exited)
		result = cmd.Wait()
	}()
	await(1, "")
	close(begun)
	suffix := ""
	if p.atomic && changes != math.MaxInt && changes%2 == 0 { // a random kill would rarely follow the only write of records
		changes, suffix = 1, ".jsonl"
	}
	if await(changes, suffix) {
		kill()
	}
	<-exited
	require.NotErrorIs(t, ctx.Err(), context.DeadlineExceeded, "the producer hangs: %s", &stderr)
	require.LessOrEqual(t, cmd.ProcessState.ExitCode(), 0, "%v: %s", result, &stderr)

	var acks []topic.ID
	for line := range strings.Lines(stdout.String()) {
		line, whole := strings.CutSuffix(line, "\n")
		if !whole || line == "-" {
			continue
		}
		if !p.topic {
			line = "log-0@" + line
		}
		id, err := topic.ParseID(line)
		require.NoError(t, err)
		acks = append(acks, topic.ID{Partition: id.Partition, Offset: id.Offset})
	}
	in.acks = append(in.acks, acks)
	complete := len(acks) == len(in.records)
	require.True(t, complete || ctx.Err() != nil && cmd.ProcessState.ExitCode() < 0, "%d acknowledgments: %v: %s", len(acks), result, &stderr)
	return complete
}

// appendBeside opens an ordinary shared writer, which appends a few records once begun is closed.
func appendBeside(t *testing.T, l *retriedLog, begun <-chan struct{}) (wait func()) {
	p, err := partition.Open(l.dirs[0], &partition.Options{Shared: true, LockWait: runLimit})
	require.NoError(t, err)
	in := l.newInput(5, false)
	var writer sync.WaitGroup
	writer.Go(func() {
		select {
		case <-begun:
		case <-time.After(runLimit): // the test has failed
		}
		for _, record := range in.records {
			if _, err := p.Append([]byte(record)); err != nil {
				t.Errorf("the other writer: %v", err)
			}
		}
	})
	return func() {
		writer.Wait()
		require.NoError(t, p.Close())
	}
}

// hasLinesOf reports whether the files have any line of in, published or not.
func (l *retriedLog) hasLinesOf(t *testing.T, in *retriedInput) bool {
	for _, dir := range l.dirs {
		paths, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
		require.NoError(t, err)
		for _, path := range slices.Backward(paths) {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			if bytes.Contains(text, []byte(strconv.Quote(in.key))) {
				return true
			}
		}
	}
	return false
}
