package group

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// dailyLink is a log with a file for each day, and a symbolic link that selects one of them.
type dailyLink struct {
	*testing.T
	dir    string
	target string // what the link leads to, with a verb for the day
	inside string // the log's path under the link, if the link leads to its directory
}

func newDailyLink(t *testing.T, target, inside string) *dailyLink {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	return &dailyLink{t, dir, target, inside}
}

func (d *dailyLink) name() string { return filepath.Join(d.dir, "app.log", d.inside) }

func (d *dailyLink) path(day int) string {
	return filepath.Join(d.dir, fmt.Sprintf(d.target, day), d.inside)
}

func (d *dailyLink) write(day int, record string) {
	path := d.path(day)
	require.NoError(d, os.MkdirAll(filepath.Dir(path), 0o700))
	if filepath.Ext(path) == "" {
		p, err := partition.Open(path, &partition.Options{FS: nosync.FS})
		require.NoError(d, err)
		_, err = p.Append([]byte(record))
		require.NoError(d, errors.Join(err, p.Close()))
		return
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(d, err)
	_, err = f.WriteString(record + "\n")
	modified := time.Date(2026, 3, day, 0, 0, 0, 0, time.UTC)
	require.NoError(d, errors.Join(err, f.Close(), os.Chtimes(path, modified, modified)))
}

// begin writes the first record of a day, and makes the link lead there.
func (d *dailyLink) begin(day int) {
	d.write(day, fmt.Sprint(day))
	link := filepath.Join(d.dir, "app.log")
	require.NoError(d, ifExists(os.Remove(link)))
	testplan.Symlink(d.T, filepath.Join(d.dir, fmt.Sprintf(d.target, day)), link)
}

func (d *dailyLink) consume(path string, opts Options, want ...string) {
	d.Helper()
	got, err := consumeOnce(d.T, open(d.T, nosync.FS, path, opts))
	require.NoError(d, err)
	require.Equal(d, want, got)
}

func (d *dailyLink) refused(opts Options, text string) {
	d.Helper()
	for range 2 { // The first refusal must not create the group.
		_, err := open(d.T, vfs.OS, d.name(), opts).Join(d.Context())
		require.ErrorContains(d, err, text)
	}
}

func TestLinkSwitchedBetweenRuns(t *testing.T) {
	for _, c := range [][2]string{{"app.log.202603%02d"}, {"old/%d.log"}, {"2026/03/%02d/access.log"}, {"day%d", "a.log"}, {"day%d"}} {
		t.Run(c[0]+c[1], func(t *testing.T) {
			d := newDailyLink(t, c[0], c[1])
			d.write(7, "7") // A new group does not owe the files before its first one.
			d.begin(8)
			d.consume(d.name(), Options{}, "8")
			d.write(8, "80")
			d.begin(9)
			d.begin(10)
			d.write(11, "11")
			d.refused(Options{}, "has not finished "+d.path(8)+", "+d.path(9)+",")
			d.refused(Options{NoCommit: true}, "has not finished")
			d.consume(d.path(8), Options{}, "80")
			d.refused(Options{}, "has not finished "+d.path(9)+",")
			d.consume(d.path(9), Options{}, "9")
			d.refused(Options{Start: ToEnd()}, "would skip")
			d.consume(d.name(), Options{}, "10")
			d.consume(d.name(), Options{Start: ToEnd()})
		})
	}
}

func TestResetSkipsEarlierTargetsOfALink(t *testing.T) {
	d := newDailyLink(t, "%d.log", "")
	d.begin(1)
	d.consume(d.name(), Options{}, "1")
	d.write(1, "10")
	d.begin(2)
	_, err := open(t, nosync.FS, d.name(), Options{CreateOnReset: true}).Reset(t.Context(), ToStart())
	require.NoError(t, err)
	d.consume(d.name(), Options{}, "2")
	d.begin(3)
	d.consume(d.name(), Options{}, "3")
}

func TestEarlierTargetOfALinkIsGone(t *testing.T) {
	d := newDailyLink(t, "%d.log", "")
	d.begin(1)
	d.consume(d.name(), Options{}, "1")
	d.begin(2)
	require.NoError(t, os.Rename(d.path(1), d.path(1)+".gz"))
	d.refused(Options{}, "has not finished "+d.path(1)+".gz")

	require.NoError(t, os.Remove(d.path(1)+".gz"))
	var warnings []string
	d.consume(d.name(), Options{Notify: func(n *notice.Notice) { warnings = append(warnings, n.Error()) }}, "2")
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], d.path(1)+" is gone")
}
