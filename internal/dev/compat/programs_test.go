package compat

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/queue"
)

// hangLimit is how long a worker may run before it counts as hung. The slowest needs 14 seconds.
const hangLimit = 90 * time.Second

// lostCommit is the flaw of a worker that exits before Close has committed. It counts even if the release has it too,
// because Member.Handle of 0.7.0 and 0.8.0 did not wait for that commit.
const lostCommit = "repeats a job from before the stop"

// runningJobEnds matches the styles whose job is still running when the stop begins, and succeeds if it is left alone.
var runningJobEnds = regexp.MustCompile(` (short|short-after-request|slow|ignores-context)$`)

// workerStyles returns the arguments with which the program in the directory worker runs.
// It omits the styles that hang in every release, because their Handle waits for a job that never ends.
func workerStyles() []string {
	ending := []string{"quick", "slow", "ignores-context"}
	styles := slices.Concat(
		product([]string{"stop signal-cancels", "stop handler-cancels"}, append(ending, "awaits-service")),
		product([]string{"stop signal-closes"}, append(ending, "awaits-context")),
		product([]string{"stop only-signal-closes", "stop deferred-close-first"}, []string{"short", "short-after-request"}),
		product([]string{"stop handler-closes"}, []string{"quick", "awaits-context"}),
		product([]string{"stop deferred-cancel-first", "stop deferred-close-first"}, append(ending, "awaits-context", "awaits-service", "blocked")),
		product([]string{"panic handle", "panic handle-again"}, []string{"attempts", "retry-for"}),
	)
	return slices.Concat(
		product([]string{"queue", "member"}, styles),
		product([]string{"member panic to-end", "member panic to-end-again"}, []string{"attempts", "retry-for"}),
	)
}

// comparePrograms builds workers against the release in tree and against the working tree,
// and returns the flaws that only the latter show.
func comparePrograms(t *testing.T, tree string) (found []difference) {
	testplan.NeedUnix(t, "the workers send themselves a signal")
	worker, example := t.TempDir(), t.TempDir()
	require.NoError(t, os.CopyFS(worker, os.DirFS("worker")))
	writeQueueExample(t, tree, example)

	var mu sync.Mutex
	var running sync.WaitGroup
	defer running.Wait() // in case a build fails
	for _, p := range []struct {
		source string
		styles []string
	}{{worker, workerStyles()}, {example, []string{"example panic handle retry-for"}}} {
		old, current := buildProgram(t, tree, p.source), buildProgram(t, root, p.source)
		for _, style := range p.styles {
			// The workers mostly wait, so all run at once, which t.Parallel would not allow.
			running.Go(func() {
				t.Run(style, func(t *testing.T) {
					flaws, output := runWorker(t, current, style)
					if len(flaws) == 0 {
						return // The release cannot do better, and to see it hang would take long.
					}
					oldFlaws, _ := runWorker(t, old, style)
					mu.Lock()
					defer mu.Unlock()
					for _, flaw := range flaws {
						if flaw == lostCommit || !slices.Contains(oldFlaws, flaw) {
							detail := fmt.Sprintf("the release's flaws are %q; output: %.500s", oldFlaws, output)
							found = append(found, difference{"program " + style + ": " + flaw, detail})
						}
					}
				})
			})
		}
	}
	running.Wait()
	return found
}

// writeQueueExample writes to dir the queue example from the manual in tree, with a handler whose first job always panics.
func writeQueueExample(t *testing.T, tree, dir string) {
	pages, err := filepath.Glob(filepath.Join(tree, "docs", "*library.md"))
	require.NoError(t, err)
	require.Len(t, pages, 1)
	page, err := os.ReadFile(pages[0])
	require.NoError(t, err)
	block := regexp.MustCompile("(?s)\n## Queues\n.*?```go\n(.*?)```").FindSubmatch(page)
	require.NotNil(t, block, "%s has no queue example", pages[0])
	stop := regexp.MustCompile(`cancel\(\) +// a real worker keeps running`)
	require.Regexp(t, stop, string(block[1]))
	source := stop.ReplaceAllLiteral(block[1], []byte("poison(item.Offset, q.Len, cancel)"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), source, 0o600))

	poison, err := os.ReadFile("worker/poison.go")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "poison.go"), poison, 0o600))
}

// buildProgram compiles the files in dir against the module in tree. It reuses the packages of that module's command.
func buildProgram(t *testing.T, tree, dir string) string {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	binary := filepath.Join(t.TempDir(), "worker")
	tool(t, tree, "go", append([]string{"build", "-ldflags=-w", "-o", binary}, files...)...)
	return binary
}

// runWorker runs a worker on a new queue, and restarts it as a supervisor would.
// It returns what the worker's author would complain about, and the output of the last start.
func runWorker(t *testing.T, binary, style string) (flaws []string, output string) {
	const starts = 12 // more than twice the default of MaxAttempts
	dir := t.TempDir()
	jobs := filepath.Join(dir, "jobs")
	flaw := func(name string, present bool) {
		if present {
			flaws = append(flaws, name)
		}
	}

	var start int
	var err error
	for start = 1; start <= starts; start++ {
		enqueue(t, jobs, 3)
		output, err = startWorker(t, binary, dir, style)
		if errors.Is(err, context.DeadlineExceeded) {
			return []string{"hangs"}, output
		}
		if err == nil || strings.Contains(style, " stop ") {
			break
		}
	}
	flaw("exits with an error", err != nil || start > 1)
	flaw("keeps exiting", start > starts)

	left := remainingJobs(t, jobs)
	switch {
	case strings.Contains(style, " stop "):
		for offset := range uint64(3) {
			flaw(fmt.Sprint("gives up job ", offset), !left[offset] && !strings.Contains(output, fmt.Sprintln("finished", offset)))
		}
		flaw(lostCommit, left[0])
		flaw("does not complete the running job", left[1] && runningJobEnds.MatchString(style))
	case strings.HasSuffix(style, " retry-for") && !strings.Contains(style, " to-end"): // To reach the end, a worker must give up.
		flaw("gives up job 0", !left[0])
	}
	return flaws, output
}

// startWorker runs a worker once. The error is context.DeadlineExceeded if it hangs.
func startWorker(t *testing.T, binary, dir, style string) (output string, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), hangLimit)
	defer cancel()
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, strings.Fields(style)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &out
	require.NoError(t, cmd.Start())
	err = errors.Join(cmd.Wait(), ctx.Err())
	return out.String(), err
}

func enqueue(t *testing.T, path string, n int) {
	q, err := queue.Open[struct{}](path, nil)
	require.NoError(t, err)
	_, err = q.EnqueueBatch(make([]struct{}, n))
	require.NoError(t, errors.Join(err, q.Close()))
}

// remainingJobs returns the offsets that the next worker would receive.
func remainingJobs(t *testing.T, path string) map[uint64]bool {
	q, err := queue.Open[struct{}](path, nil)
	require.NoError(t, err)
	left := map[uint64]bool{}
	for {
		item, err := q.TryDequeue()
		if errors.Is(err, queue.ErrEmpty) {
			require.NoError(t, q.Close())
			return left
		}
		require.NoError(t, err)
		left[item.Offset] = true
		item.Ack()
	}
}
