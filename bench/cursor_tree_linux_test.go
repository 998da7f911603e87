package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
)

// BenchmarkCursorTree continues a cursor in a tree of 10,000 files, of which ten have grown.
// Its peer only asks for the size of each file.
func BenchmarkCursorTree(b *testing.B) {
	jlq := newFixtures(b).jlq(b)
	tree := newGrowingTree(b, 100)
	measure := func(b *testing.B, args []string) {
		var m Meter
		for b.Loop() {
			tree.grow(b)
			m.addCommand(runToStatus(b, 0, args))
		}
		m.Report(b)
	}
	b.Run("find", func(b *testing.B) { measure(b, []string{"find", tree.dir, "-printf", "%s"}) })
	b.Run("jlq-recursive", func(b *testing.B) { measure(b, tree.startCursor(b, jlq, "--recursive", tree.dir)) })
	b.Run("jlq-wildcard", func(b *testing.B) { measure(b, tree.startCursor(b, jlq, tree.wildcard())) })
}

// CI runs no benchmark, so this test notices a command line that has stopped working.
func TestCursorTreePrintsWhatGrew(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	tree := newGrowingTree(t, grownFiles)
	tree.startCursor(t, jlqtest.Binary(t), "--recursive", tree.dir)
	tree.startCursor(t, jlqtest.Binary(t), tree.wildcard())
}

const grownFiles = 10

// growingTree has a directory for each service, and in it a log for each worker.
type growingTree struct {
	dir     string
	width   int   // the number of services, and of the workers of each
	records int   // the number of records in all files
	size    int64 // the bytes in all files
}

func newGrowingTree(tb testing.TB, width int) *growingTree {
	tree := &growingTree{dir: tb.TempDir(), width: width}
	for service := range width {
		require.NoError(tb, os.Mkdir(filepath.Dir(tree.path(service, 0)), 0o700))
		for worker := range width {
			path := tree.path(service, worker)
			tree.append(tb, path, 20)
			// Most files of a real tree have long been idle, and a reader may look more closely at a fresh one.
			require.NoError(tb, os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)))
		}
	}
	return tree
}

func (t *growingTree) path(service, worker int) string {
	return filepath.Join(t.dir, fmt.Sprintf("service-%02d", service), fmt.Sprintf("worker-%02d.log", worker))
}

func (t *growingTree) wildcard() string { return filepath.Join(t.dir, "*", "*.log") }

// startCursor reads the tree with a new cursor, and checks that a second run prints only what has grown.
// It returns the command line.
func (t *growingTree) startCursor(tb testing.TB, jlq string, logs ...string) []string {
	args := append([]string{jlq, "cat", "--cursor-file", filepath.Join(tb.TempDir(), "cursor")}, logs...)
	require.Equal(tb, t.size, pipeTo(tb, io.Discard, args...))
	want := t.grow(tb)
	var got strings.Builder
	pipeTo(tb, &got, args...)
	require.Equal(tb, want, got.String())
	return args
}

// grow appends a record to ten files in different directories, and returns the records in the order of their paths.
func (t *growingTree) grow(tb testing.TB) (text string) {
	for i := range grownFiles {
		n := i * t.width / grownFiles
		text += t.append(tb, t.path(n, n), 1)
	}
	return text
}

func (t *growingTree) append(tb testing.TB, path string, records int) string {
	var text []byte
	for range records {
		t.records++
		text = fmt.Appendf(text, `{"ts":%d,"level":"info","msg":"request served","n":%d}`+"\n", 1772400000+t.records, t.records)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(tb, err)
	_, err = file.Write(text)
	require.NoError(tb, errors.Join(err, file.Close()))
	t.size += int64(len(text))
	return string(text)
}
