package rotation_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The roots of the files in a logTree.
const (
	jobRoot    = "logs/"   // what the job reads
	serverRoot = "server/" // what a transfer copies there
)

// logLine is one occurrence of a line. It stays the same when its file is renamed, copied or compressed,
// whereas a line that the program writes again has another serial number.
type logLine struct {
	serial int
	text   string // with the newline
	edited bool   // the line has replaced the one with the same serial number
}

// logTree changes the files of a generated history, and knows the lines of each. Paths are relative to dir.
//
// A file has the real time of its last change unless the caller sets another, because jlq relates that time to the
// creation time, which a test cannot set. No two changes share a tick of the file system's clock.
type logTree struct {
	t     *testing.T
	dir   string
	files map[string][]logLine
	// removed has the lines of the files below jobRoot that were deleted.
	removed []logLine
}

func (tr *logTree) abs(path string) string { return filepath.Join(tr.dir, path) }

// below returns the paths of the files below a root, in the order of their names.
func (tr *logTree) below(root string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(tr.files)), func(path string) bool { return !strings.HasPrefix(path, root) })
}

// put creates or overwrites a file, and compresses it if its name ends in .gz. A zero time stands for the real one.
func (tr *logTree) put(path string, lines []logLine, modified time.Time) {
	data := joinLines(lines)
	if filepath.Ext(path) == ".gz" {
		data = gzipped(tr.t, data)
	}
	tr.write(path, os.O_TRUNC, data, modified)
	tr.files[path] = slices.Clone(lines)
}

func (tr *logTree) extend(path string, lines []logLine, modified time.Time) {
	tr.write(path, os.O_APPEND, joinLines(lines), modified)
	tr.files[path] = append(tr.files[path], lines...)
}

// write changes only the bytes of a file, and not the lines that the tree knows.
func (tr *logTree) write(path string, flag int, data []byte, modified time.Time) {
	if strings.HasPrefix(path, jobRoot) {
		tr.awaitTick()
	}
	require.NoError(tr.t, os.MkdirAll(filepath.Dir(tr.abs(path)), 0o700))
	file, err := os.OpenFile(tr.abs(path), os.O_WRONLY|os.O_CREATE|flag, 0o600)
	require.NoError(tr.t, err)
	_, err = file.Write(data)
	require.NoError(tr.t, errors.Join(err, file.Close()))
	require.NoError(tr.t, os.Chtimes(tr.abs(path), time.Time{}, modified))
}

func (tr *logTree) rename(from, to string) {
	require.NoError(tr.t, os.MkdirAll(filepath.Dir(tr.abs(to)), 0o700))
	require.NoError(tr.t, os.Rename(tr.abs(from), tr.abs(to)))
	tr.files[to] = tr.files[from]
	delete(tr.files, from)
}

func (tr *logTree) remove(path string) {
	require.NoError(tr.t, os.Remove(tr.abs(path)))
	if strings.HasPrefix(path, jobRoot) {
		tr.removed = append(tr.removed, tr.files[path]...)
	}
	delete(tr.files, path)
}

func (tr *logTree) stat(path string) os.FileInfo {
	info, err := os.Stat(tr.abs(path))
	require.NoError(tr.t, err)
	return info
}

// awaitTick returns once the clock of the file system has advanced.
func (tr *logTree) awaitTick() {
	now := func() time.Time {
		// The probe is never deleted, so that it does not take the inode that the next file could get.
		tr.write("probe", os.O_APPEND, []byte{0}, time.Time{})
		return tr.stat("probe").ModTime()
	}
	for before := now(); !now().After(before); {
		time.Sleep(2 * time.Millisecond)
	}
}

func joinLines(lines []logLine) (data []byte) {
	for _, line := range lines {
		data = append(data, line.text...)
	}
	return data
}

func gzipped(t *testing.T, data []byte) []byte {
	var packed bytes.Buffer
	w, err := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
	require.NoError(t, err)
	_, err = w.Write(data)
	require.NoError(t, errors.Join(err, w.Close()))
	return packed.Bytes()
}
