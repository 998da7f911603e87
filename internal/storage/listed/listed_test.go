package listed

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/frame"
)

const record = `{"ts":"2026-05-04T10:00:00Z"}` + "\n"

func write(t *testing.T, path, text string) string {
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func add(t *testing.T, paths ...string) *Files {
	files := new(Files)
	t.Cleanup(func() { require.NoError(t, files.Close()) })
	files.Add(paths)
	return files
}

// A short directory is listed, whereas a long one is asked for single names. Both must give the same answer.
func TestOnlyFilesWithoutSiblingsAreListed(t *testing.T) {
	for _, others := range []int{0, 400} {
		t.Chdir(t.TempDir())
		for i := range others {
			write(t, fmt.Sprint("other", i), "")
		}
		alone := []string{"a.log", "a.log.1", "a.log-x"}
		attended := []string{
			"b.log", "b.log.index", "c.log", "c.log.search", "cursor", "cursor.lock", "cursor.tmp", "d.log", "d.log." + filename.Offsets,
			"00000000000000000000.jsonl",
		}
		for _, name := range append(alone, attended...) {
			write(t, name, record)
		}
		require.NoError(t, os.Mkdir("dir.log", 0o700))
		testplan.Symlink(t, "a.log", "link.log")
		attended = append(attended, "dir.log", "link.log", "missing.log", "nats://host/log")
		files := add(t, append(alone, attended...)...)
		for _, name := range alone {
			require.NotNil(t, files.Get(name), name)
		}
		for _, name := range attended {
			require.Nil(t, files.Get(name), name)
		}
	}
}

func TestFileOutlivesItsName(t *testing.T) {
	path := write(t, filepath.Join(t.TempDir(), "app.log"), record)
	files := add(t, path)
	f := files.Get(path)
	require.True(t, f.Began.Equal(time.Date(2026, 5, 4, 10, 0, 0, 0, time.UTC)))
	require.NoError(t, os.Rename(path, path+".1"))
	write(t, path, "{}\n")
	for _, fsys := range []vfs.FS{f.FS(), files.FS()} {
		file, info, err := vfs.OpenRegular(fsys, path)
		require.NoError(t, err)
		require.True(t, info.Same(f.Info))
		text, err := io.ReadAll(io.NewSectionReader(file, 0, 1<<20))
		require.NoError(t, err)
		require.Equal(t, record, string(text))
		require.NoError(t, file.Close())
	}
	require.NoError(t, files.Close())
	_, err := f.ReadAt(make([]byte, 1), 0)
	require.ErrorIs(t, err, os.ErrClosed)
}

func TestFormatIsThatOfDetect(t *testing.T) {
	random := testplan.Rand(t)
	parts := []string{record, record, `{"a":1}`, `{"a":`, "\n", "\r", "\r\n", " ", ",", "[", "]", "\x00", "\x1e", "\ufeff", "web | ", strings.Repeat("x", 4090)}
	path := filepath.Join(t.TempDir(), "file")
	for range testplan.Count(1000, 5000, 50_000) {
		var text []byte
		for range random.IntN(6) {
			text = append(text, parts[random.IntN(len(parts))]...)
		}
		want, err := frame.Detect(bytes.NewReader(text), int64(len(text)))
		require.NoError(t, err)
		var got frame.Format
		err = (*Files)(nil).Open(write(t, path, string(text)), func(f *File, _ []byte, content io.ReaderAt) bool {
			got = f.Format()
			all, err := io.ReadAll(io.NewSectionReader(content, 0, 1<<20))
			require.NoError(t, err)
			require.Equal(t, string(text), string(all))
			return true
		})
		require.NoError(t, err)
		require.Equal(t, want, got, "%q", text)
	}
}
