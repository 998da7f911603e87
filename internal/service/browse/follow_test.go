package browse

import (
	"cmp"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
)

func TestFollow(t *testing.T) {
	path := newPartition(t, logLines(0, 10))
	v := view(t, path)
	require.Equal(t, [jobs]*task{}, v.tasks, "an idle viewer has no work")
	storeLines(t, path, logLines(10, 20))
	v.press("G").selects(19).enter("&k0").press("F").shows("following")
	storeLines(t, path, logLines(20, 601))
	v.await("event 600.")
	v.await("201 of 601")
	v.selects(600).press("k").shows("paused, 0 new")
	storeLines(t, path, logLines(601, 631))
	v.await("paused, 10 new")
	v.selects(597).press("F").selects(630).press("F")
	require.Equal(t, [jobs]*task{}, v.tasks)
}

func TestPipe(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	r, w := io.Pipe()
	defer w.Close()
	write := func(from, to int) {
		_, err := io.WriteString(w, logLines(from, to))
		require.NoError(t, err)
	}
	v := startViewer(t, Config{Logs: []string{"-"}, Start: "12", SpoolLimit: 8 << 10}, r)
	write(0, 10)
	v.until(func() bool { return v.snap.Snapshot != nil && v.snap.Records() == 10 })
	write(10, 20)
	v.await("event 19.")
	v.selects(12).press("G").shows("following")
	write(20, 100)
	v.await("--spool-limit")
	v.await("event 99.")
	require.NoError(t, v.Close())
	left, err := os.ReadDir(temporary)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestRotationAndTruncation(t *testing.T) {
	path := newFile(t, logLines(0, 600))
	v := view(t, path).press("v")
	require.NoError(t, os.Rename(path, path+".1"))
	appendTo(t, path, logLines(600, 610))
	v.press("g").selects(0).shows(`still\s+the\s+old\s+file`).press("v").shows(`no\s+longer`)
	require.Equal(t, []string{"app.jsonl 599"}, v.edited)
	v.press("F").selects(609).shows("10 records")

	require.NoError(t, os.Rename(path, path+".1"))
	appendTo(t, path, logLines(610, 620))
	v.await("event 619.")

	v.press("F")
	require.NoError(t, os.WriteFile(path, []byte(logLines(700, 730)), 0o600))
	v.press("g").selects(700).shows("truncated", "30 records")
}

func TestTrimAndReplacement(t *testing.T) {
	path := newPartition(t, logLines(0, 800))
	v := view(t, path).press("g")
	p, err := partition.Open(path, nil)
	require.NoError(t, err)
	require.NoError(t, cmp.Or(p.Trim(400), p.Close()))
	v.markStale()
	v.until(v.idle)
	for range 48 {
		v.press("j")
	}
	v.shows(`^ 47 .*\n 48 \[352 trimmed records\]`, "400 records").press("j").selects(400)

	require.NoError(t, os.RemoveAll(path))
	storeLines(t, path, logLines(1000, 2000))
	v.press("G").selects(1999).shows("replaced", "1000 records")
}
