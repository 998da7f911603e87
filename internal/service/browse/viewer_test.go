package browse

import (
	"cmp"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// viewer drives a model as a terminal of 80x24 does.
type viewer struct {
	*Model
	t         *testing.T
	clipboard string
	edited    []string // the calls of Config.Edit
}

func (v *viewer) Copy(text []byte) error {
	v.clipboard = string(text)
	return nil
}

func (v *viewer) Release(run func() error) error { return run() }

// startViewer returns a viewer that has applied no update yet. The log "-" reads stdin.
func startViewer(t *testing.T, c Config, stdin io.Reader) *viewer {
	v := &viewer{t: t}
	c.Zone, c.SpoolLimit, c.Console = time.UTC, cmp.Or(c.SpoolLimit, 1<<30), ui.New(io.Discard, io.Discard)
	c.Open = func(path string, counting func(int64, int64)) (*query.Source, func() error, error) {
		s, err := query.FromReader("stdin", stdin, nil)
		if path != "-" {
			s, err = query.Open(path, &query.Options{Counting: counting})
		}
		return s, s.Close, err
	}
	c.Edit = func(_ context.Context, in query.Input, offset uint64, _ int64) error {
		v.edited = append(v.edited, fmt.Sprint(filepath.Base(in.Path), " ", offset))
		return nil
	}
	var err error
	v.Model, err = New(context.Background(), c)
	require.NoError(t, err)
	v.Host = v
	t.Cleanup(func() { require.NoError(t, v.Close()) })
	return v
}

func view(t *testing.T, logs ...string) *viewer { return viewWith(t, Config{Logs: logs}) }

func viewWith(t *testing.T, c Config) *viewer {
	v := startViewer(t, c, nil)
	v.until(func() bool { return v.idle() && !v.snap.copying })
	return v
}

func (v *viewer) idle() bool {
	return len(v.updates) == 0 && !slices.ContainsFunc(v.tasks[:jobWatch], func(t *task) bool { return t != nil })
}

// until applies updates until a condition holds.
func (v *viewer) until(holds func() bool) {
	v.t.Helper()
	for hung := time.After(3 * time.Minute); !holds(); {
		select {
		case u := <-v.Updates():
			v.Apply(u)
		case <-hung:
			require.FailNow(v.t, "the viewer did not reach the expected state", v.screen())
		}
	}
}

// await waits for text that a change of the logs brings to the screen.
func (v *viewer) await(text string) {
	v.t.Helper()
	v.until(func() bool { return !v.Busy() && strings.Contains(v.screen(), text) })
}

// press presses keys, and lets the work of each finish.
func (v *viewer) press(keys ...string) *viewer {
	v.t.Helper()
	for _, key := range keys {
		v.Press(key)
		v.until(v.idle)
		v.screen()
	}
	return v
}

func (v *viewer) typed(text string) *viewer {
	for _, r := range text {
		v.Press(string(r))
	}
	return v
}

func (v *viewer) enter(text string) *viewer { return v.typed(text).press("Enter") }

// screen returns the text of the frame, and checks what must hold for every frame.
func (v *viewer) screen() string {
	var lines []string
	for _, line := range v.Frame().Lines {
		text := line.String()
		require.Equal(v.t, ui.Visible(text), text)
		require.Equal(v.t, v.width, plain(text).Width(), "%q", text)
		lines = append(lines, strings.TrimRight(text, " "))
	}
	require.Len(v.t, lines, v.height)
	return strings.Join(lines, "\n")
}

// shows requires that the screen matches each pattern.
func (v *viewer) shows(patterns ...string) *viewer {
	v.t.Helper()
	screen := v.screen()
	for _, pattern := range patterns {
		require.Regexp(v.t, "(?m)"+pattern, screen)
	}
	return v
}

// selects requires that the selected row is record n of logLines.
func (v *viewer) selects(n int) *viewer {
	v.t.Helper()
	r, _ := v.window.selected()
	require.NotNil(v.t, r, v.screen())
	require.Equal(v.t, logLine(n), string(r.Data), v.screen())
	return v
}

// logLine returns the record of second n. Every fiftieth is an error.
func logLine(n int) string {
	level := "info"
	if n%50 == 7 {
		level = "error"
	}
	at := time.Date(2026, 3, 2, 8, 0, n, 0, time.UTC).Format(time.RFC3339)
	return fmt.Sprintf(`{"ts":%q,"level":%q,"msg":"event %d.","user":{"id":%d},"tags":["k%d"]}`, at, level, n, n%10, n%3)
}

func logLines(from, to int) string {
	var b strings.Builder
	for n := from; n < to; n++ {
		b.WriteString(logLine(n) + "\n")
	}
	return b.String()
}

// newPath returns a relative path in a new directory, so that messages wrap alike on all machines.
func newPath(t *testing.T, name string) string {
	parent, dir := filepath.Split(t.TempDir())
	t.Chdir(parent)
	return filepath.Join(dir, name)
}

func newFile(t *testing.T, text string) string {
	path := newPath(t, "app.jsonl")
	appendTo(t, path, text)
	return path
}

func appendTo(t *testing.T, path, text string) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(t, err)
	_, err = file.WriteString(text)
	require.NoError(t, cmp.Or(err, file.Close()))
}

// storeLines appends lines to a partition with segments of 200 records.
func storeLines(t *testing.T, path, lines string) {
	p, err := partition.Open(path, &partition.Options{SegmentRecords: 200, FS: nosync.FS})
	require.NoError(t, err)
	_, err = p.ReadFrom(strings.NewReader(lines))
	require.NoError(t, cmp.Or(err, p.Close()))
}

func newPartition(t *testing.T, lines string) string {
	path := newPath(t, "log")
	storeLines(t, path, lines)
	return path
}

func packed(t *testing.T, text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	_, err := io.WriteString(w, text)
	require.NoError(t, cmp.Or(err, w.Close()))
	return b.String()
}

// eachKind runs a test on the records [0, n) in each kind of source.
func eachKind(t *testing.T, n int, test func(*testing.T, *viewer)) {
	var thirds [3]string
	for i := range n {
		thirds[i%3] += logLine(i) + "\n"
	}
	orders := newPath(t, "orders")
	require.NoError(t, topic.Create(orders, len(thirds), nil))
	for i, lines := range thirds {
		storeLines(t, topic.PartitionPath(orders, i), lines)
	}
	for name, logs := range map[string][]string{
		"file":      {newFile(t, logLines(0, n))},
		"partition": {newPartition(t, logLines(0, n))},
		"topic":     {orders},
		"rotated":   {newFile(t, logLines(n/2, n)), newFile(t, packed(t, logLines(0, n/2)))},
	} {
		t.Run(name, func(t *testing.T) { test(t, view(t, logs...)) })
	}
}
