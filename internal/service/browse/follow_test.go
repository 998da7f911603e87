package browse

import (
	"cmp"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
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
	v := startViewer(t, Config{Logs: []string{"-"}, Start: "12", SpoolLimit: int64(len(logLines(0, 100)))}, r)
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
	require.NoError(t, vfs.OS.Rename(path, path+".1"))
	appendTo(t, path, logLines(600, 610))
	v.press("g").selects(0).shows(`still\s+the\s+old\s+file`).press("v").shows(`no\s+longer`)
	require.Equal(t, []string{"app.jsonl 599"}, v.edited)
	v.press("G").selects(609).shows(" 10 records").press("F", "k")

	appendTo(t, path, logLines(610, 615))
	require.NoError(t, vfs.OS.Rename(path, path+".1"))
	appendTo(t, path, logLines(615, 620))
	v.await("paused, 10 new")
	v.selects(608).press("G").shows(`^ *14 .*event 614.*\n +0 .*event 615`)
	require.NoError(t, vfs.OS.Rename(path, path+".1"))
	appendTo(t, path, logLines(620, 622))
	v.await(" 7 records")

	v = view(t, path)
	require.NoError(t, os.WriteFile(path, []byte(logLines(700, 730)), 0o600))
	v.press("g").selects(700).shows("truncated", "30 records")
}

func TestNumberedSetHasNoGapAfterARotation(t *testing.T) {
	path := newFile(t, logLines(2, 4))
	appendTo(t, path+".1.gz", packed(t, logLines(0, 2)))
	v := viewWith(t, Config{Logs: []string{path, path + ".1.gz"}, Follow: true})
	require.NoError(t, vfs.ReplaceFile(vfs.OS, path+".1.gz", []byte(packed(t, logLines(2, 4))), 0o600))
	require.NoError(t, vfs.ReplaceFile(vfs.OS, path, []byte(logLines(4, 7)), 0o600))
	v.until(func() bool { return v.idle() && !v.snap.copying && v.snap.Records() == 5 })
	v.press("g").selects(2).press("j", "j").selects(4)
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

func TestKeysSeeNewRecords(t *testing.T) {
	path := newFile(t, logLines(0, 100))
	logs := []string{path}
	all := view(t, path)
	latest := viewWith(t, Config{Logs: logs, Query: query.Query{Latest: "user.id"}})
	last := viewWith(t, Config{Logs: logs, Query: query.Query{Range: query.Range{From: query.Bound{Kind: query.BeforeEnd, N: 3}}}})
	appendTo(t, path, logLines(100, 105))
	all.enter("/event 103").selects(103)
	latest.press("g").shows("outdated").press("G").selects(104).press("g").selects(95)
	last.press("g").selects(97).shows(" 8 records").press("c").shows("--offset 97: ")

	require.NoError(t, os.WriteFile(path, []byte(logLines(200, 210)), 0o600))
	last.press("Esc", "g").selects(207)
	require.Empty(t, all.press("v").shows("truncated").edited)

	path = newFile(t, packed(t, logLines(0, 10)))
	decoded := view(t, path)
	appendTo(t, path, packed(t, logLines(10, 20)))
	decoded.press("g").shows("has changed").press("G").await("event 19.")
}

func TestPositionsWaitForDecoding(t *testing.T) {
	older, newer := newFile(t, packed(t, logLines(0, 4000))), newFile(t, logLines(4000, 4010))
	for start, want := range map[string]int{"-10": 3990, "50%": 2000, "3000": 3000} {
		viewWith(t, Config{Logs: []string{older}, Start: start}).selects(want)
	}
	for start, want := range map[string]int{"start": 0, "@2026-03-02T09:00": 3600} {
		viewWith(t, Config{Logs: []string{newer, older}, Start: start}).selects(want)
	}
	lastThree := query.Query{Range: query.Range{From: query.Bound{Kind: query.BeforeEnd, N: 3}}}
	v := viewWith(t, Config{Logs: []string{older}, Query: lastThree}).press("g").selects(3997)
	require.Empty(t, v.notices.all())
}

func TestDeletionLeavesTheOtherLogs(t *testing.T) {
	orders, other := newPath(t, "orders"), newPartition(t, logLines(20, 30))
	require.NoError(t, topic.Create(orders, 2, nil))
	storeLines(t, topic.PartitionPath(orders, 0), logLines(0, 10))
	storeLines(t, topic.PartitionPath(orders, 1), logLines(10, 20))
	v := view(t, orders, other)
	_, err := topic.Delete(orders, topic.Deletion{Partitions: []int{1}, Force: true}, nil)
	require.NoError(t, err)
	v.press("G").shows(" 20 records")
	require.NoError(t, os.RemoveAll(other))
	v.press("G").selects(9).shows("was deleted", " 10 records")
	require.NoError(t, os.RemoveAll(orders))
	v.press("G").shows("unreadable")
	require.NoError(t, topic.Create(orders, 1, nil))
	storeLines(t, topic.PartitionPath(orders, 0), logLines(30, 40))
	v.press("G").selects(39)
}
