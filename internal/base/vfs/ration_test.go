package vfs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// rationedFiles opens n files, of which the first two keep their descriptors.
func rationedFiles(t *testing.T, n int) (r rationedFS, files []File) {
	r, dir := rationedFS{ration: &ration{most: 2, seats: make([]seat, 1)}}, t.TempDir()
	for i := range n {
		path := filepath.Join(dir, fmt.Sprint(i))
		require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, "file %d", i), 0o600))
		f, _, err := OpenRegular(r, path)
		require.NoError(t, err)
		t.Cleanup(func() { f.Close() })
		files = append(files, f)
	}
	return r, files
}

func firstBytes(f File) (string, error) {
	p := make([]byte, len("file 0"))
	n, err := f.ReadAt(p, 0)
	return string(p[:n]), err
}

func TestRationedFileIsNeverSubstituted(t *testing.T) {
	write := func(path, text string) error { return os.WriteFile(path, []byte(text), 0o600) }
	for name, test := range map[string]struct {
		change func(path string) []error
		gone   bool
	}{
		"grown":     {change: func(p string) []error { return []error{write(p, "file 2 and more")} }},
		"renamed":   {change: func(p string) []error { return []error{os.Rename(p, p+".1")} }},
		"rotated":   {change: func(p string) []error { return []error{os.Rename(p, p+".1"), write(p, "others")} }},
		"removed":   {func(p string) []error { return []error{os.Remove(p)} }, true},
		"recreated": {func(p string) []error { return []error{os.Remove(p), write(p, "another file")} }, true},
		"rewritten": {func(p string) []error { return []error{write(p, "another file")} }, true},
		"truncated": {func(p string) []error { return []error{write(p, "")} }, true},
	} {
		t.Run(name, func(t *testing.T) {
			_, files := rationedFiles(t, 4)
			for _, err := range test.change(files[2].Name()) {
				require.NoError(t, err)
			}
			text, err := firstBytes(files[2])
			if test.gone {
				require.ErrorIs(t, err, ErrGone)
				require.NotErrorIs(t, err, fs.ErrNotExist, "readers ignore some missing files")
				require.ErrorContains(t, err, "ulimit -n")
			} else {
				require.NoError(t, err)
				require.Equal(t, "file 2", text)
			}
		})
	}
}

func TestRationedDescriptors(t *testing.T) {
	r, files := rationedFiles(t, 8)
	for _, i := range []int{0, 2} {
		require.NoError(t, Keep(files[i]))
		require.NoError(t, os.Remove(files[i].Name()))
	}
	require.EqualValues(t, 3, r.kept.Load())
	var readers sync.WaitGroup
	for i, f := range files {
		readers.Go(func() {
			for range 20 {
				if text, err := firstBytes(f); err != nil || text != fmt.Sprint("file ", i) {
					t.Errorf("file %d: %q, %v", i, text, err)
				}
			}
		})
	}
	readers.Wait()
	for _, f := range files {
		require.NoError(t, f.Close())
		require.ErrorIs(t, f.Close(), fs.ErrClosed)
		_, err := firstBytes(f)
		require.ErrorIs(t, err, fs.ErrClosed)
	}
	require.Zero(t, r.kept.Load())
	require.Nil(t, r.seats[0].owner)
}
