package logsink

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
)

// sink is a Writer and what it has reported.
type sink struct {
	*Writer
	t                 *testing.T
	errs              error
	failed, uncertain []string
}

func openSink(t *testing.T, path string, opts partition.Options) *sink {
	s := &sink{t: t}
	var err error
	s.Writer, err = Open(path, &Options{Log: opts, OnError: func(err error, lines []byte) {
		s.errs = errors.Join(s.errs, err)
		if errors.Is(err, ErrUncertain) {
			s.uncertain = append(s.uncertain, strings.Fields(string(lines))...)
		} else {
			s.failed = append(s.failed, strings.Fields(string(lines))...)
		}
	}})
	require.NoError(t, err)
	return s
}

func (s *sink) write(text string) {
	p := []byte(text)
	n, err := s.Write(p)
	require.NoError(s.t, err)
	require.Equal(s.t, len(p), n)
	clear(p) // loggers reuse their buffers
}

// finish closes the Writer and returns the records of the recovered log.
func (s *sink) finish() (records []string) {
	if err := s.Close(); err != nil {
		require.ErrorIs(s.t, s.errs, err, "OnError did not receive this failure")
	}
	p, err := partition.Open(s.path, &s.opts.Log)
	require.NoError(s.t, err)
	for rec, err := range p.Records(0) {
		require.NoError(s.t, err)
		records = append(records, string(rec.Data))
	}
	require.NoError(s.t, p.Close())
	return records
}

// checkChunks requires every line to be stored or reported, however it is split.
func checkChunks(t *testing.T, text string, size uint8) {
	const limit = 12
	var valid, invalid []string
	for line := range strings.SplitSeq(text, "\n") {
		if line = strings.TrimSuffix(line, "\r"); jsonl.CheckStrict([]byte(line), limit) == nil {
			valid = append(valid, line)
		} else {
			invalid = append(invalid, line)
		}
	}
	s := openSink(t, "p", partition.Options{FS: vfstest.NewMem(), MaxRecordBytes: limit})
	for chunk := range slices.Chunk([]byte(text), int(size)+1) {
		s.write(string(chunk))
		require.LessOrEqual(t, len(s.partial), limit+1)
	}
	require.Equal(t, valid, s.finish())
	printable := func(lines []string) []byte {
		all := slices.DeleteFunc([]byte(strings.Join(lines, "")), func(b byte) bool { return b <= ' ' || b > '~' })
		slices.Sort(all)
		return all
	}
	require.Equal(t, printable(invalid), printable(s.failed))
}

func TestChunkedWrites(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	parts := []string{"\n", "\n", "\n", "\r\n", " ", `{"a":"é"}`, "1", "123456789012", "text", "\x00", "\xff"}
	for range 300 {
		var text strings.Builder
		for range 30 {
			text.WriteString(parts[rng.IntN(len(parts))])
		}
		checkChunks(t, text.String(), uint8(rng.IntN(40)))
	}
}

func FuzzWrite(f *testing.F) {
	f.Add("1\r\n\nx\n12345678901234567\n2", uint8(2))
	f.Fuzz(checkChunks)
}

func TestConcurrentWrites(t *testing.T) {
	s := openSink(t, "p", partition.Options{FS: vfstest.NewMem()})
	var want []string
	var wg sync.WaitGroup
	for i := range 100 {
		want = append(want, fmt.Sprint(i))
		wg.Go(func() {
			s.write(fmt.Sprintln(i))
			require.NoError(t, s.Sync())
		})
	}
	wg.Wait()
	require.ElementsMatch(t, want, s.finish())
}

func TestDefaultReportsToStderr(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	require.NoError(t, err)
	defer func(old *os.File) { os.Stderr = old }(os.Stderr)
	os.Stderr = f
	w, err := Open(t.TempDir(), nil)
	require.NoError(t, err)
	_, err = fmt.Fprintln(w, "plain text")
	require.NoError(t, err)
	require.ErrorContains(t, w.Sync(), "not stored")
	require.NoError(t, w.Close(), "Sync has returned the failure")
	_, err = fmt.Fprintln(w, `"late"`)
	require.ErrorIs(t, err, fs.ErrClosed)
	require.ErrorIs(t, w.Sync(), fs.ErrClosed)
	require.ErrorIs(t, w.Close(), fs.ErrClosed)
	require.NoError(t, f.Close())
	out, err := os.ReadFile(f.Name())
	require.NoError(t, err)
	require.Regexp(t, `^jlq: .*not stored.*\nplain text\njlq: .*closed\n"late"\n$`, string(out))
}

func TestClusterIsRefused(t *testing.T) {
	_, err := Open("nats://user:secret@host/app", nil)
	require.ErrorContains(t, err, "nats://host/app: a logger must not wait for a cluster")
}

func TestOpenCreatesParents(t *testing.T) {
	for _, path := range []string{"var/log/app", "var/log/app.jsonl"} {
		fsys := vfstest.NewMem()
		_, err := Open(path, &Options{Log: partition.Options{FS: fsys, NoCreate: true}})
		require.ErrorIs(t, err, fs.ErrNotExist)
		// A process was killed after it created the first directory.
		require.NoError(t, fsys.Mkdir("var", 0o700))

		s := openSink(t, path, partition.Options{FS: fsys, Mode: 0o640})
		s.write("1\n")
		s.opts.Log.FS = fsys.Crash(vfstest.CrashConfig{})
		require.Equal(t, []string{"1"}, s.finish())
		info, err := s.opts.Log.FS.Stat("var/log")
		require.NoError(t, err)
		require.EqualValues(t, 0o750, info.Mode.Perm())
	}
}

// The lines that arrive during an fsync share the next one, although one of them is invalid, and Close stores them.
func TestWritesShareFsync(t *testing.T) {
	for _, closing := range []bool{false, true} {
		var armed atomic.Bool
		syncing, resume := make(chan struct{}), make(chan struct{})
		s := openSink(t, "p", partition.Options{FS: vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && armed.Swap(false) {
				close(syncing)
				<-resume
			}
			return nil
		})})
		log := s.log
		armed.Store(true)
		var writers sync.WaitGroup
		writers.Go(func() { s.write("0\n") })
		<-syncing
		if closing {
			writers.Go(func() { require.ErrorContains(t, s.Close(), "not stored") })
		}
		want := []string{"0"}
		for i := 1; i <= 20; i++ {
			line := "invalid"
			if i < 20 {
				line = fmt.Sprint(i)
				want = append(want, line)
			}
			writers.Go(func() { s.write(line + "\n") })
			for joined := false; !joined; runtime.Gosched() {
				s.mu.Lock()
				joined = s.forming != nil && len(s.forming.lines) == i
				s.mu.Unlock()
			}
		}
		close(resume)
		writers.Wait()
		require.EqualValues(t, 2, log.Writer().Stats().Batches)
		require.Equal(t, []string{"invalid"}, s.failed)
		if closing {
			s = openSink(t, "p", s.opts.Log)
		}
		require.Equal(t, want, s.finish())
	}
}

// Each line of a race with Close is stored in the order of its goroutine, or is reported.
func TestWritesRaceWithClose(t *testing.T) {
	testplan.Concurrent(t)
	s := openSink(t, "p", partition.Options{FS: vfstest.NewMem()})
	var writers, started sync.WaitGroup
	written := make([]int, 8)
	started.Add(len(written))
	for g := range written {
		writers.Go(func() {
			for ; ; written[g]++ {
				if written[g] == 100 {
					started.Done()
				}
				if _, err := fmt.Fprintf(s, "[%d,%d]\n", g, written[g]); err != nil {
					return
				}
			}
		})
	}
	started.Wait()
	require.NoError(t, s.Close())
	writers.Wait()
	require.Len(t, s.failed, len(written))
	stored := make([]int, len(written))
	for _, record := range openSink(t, "p", s.opts.Log).finish() {
		g := int(record[1] - '0')
		require.Equal(t, fmt.Sprintf("[%d,%d]", g, stored[g]), record)
		stored[g]++
	}
	require.Equal(t, written, stored)
}
