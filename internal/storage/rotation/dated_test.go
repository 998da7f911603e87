package rotation

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

func TestSequences(t *testing.T) {
	want, names := map[string][]string{}, []string{}
	for log, files := range map[string]string{
		"w-{date}.log":       "w-2026-03-01.log.gz w-2026-03-01.log.2.gz w-2026-03-01.log.10 w-2026-03-02.log",
		"{date}-w.log":       "2026-03-01-w.log 2026-03-01-w.1.log 2026-03-02-w.log",
		"winston.log.{date}": "winston.log.2026-03-01 winston.log.2026-03-01.1 winston.log.2026-03-02",
		"serilog{date}.txt":  "serilog20260301.txt serilog20260301_999.txt serilog20260301_1000.txt serilog20260302.txt",
		"back.{date}.log":    "back.2026-03-01.0.log.gz back.2026-03-01.1.log.gz back.2026-03-02.0.log",
		"a.log":              "a.10.log.gz a.2.log a.1.log a.log",
		"b.log":              "b-2026-03-01.log b.log",
		"part.1.json":        "part.1.json",
		"part.2.json":        "part.2.json",
		"d-01-03-2026.log":   "d-01-03-2026.log",
	} {
		want[log] = strings.Fields(files)
		names = append(names, want[log]...)
	}
	slices.Sort(names)
	require.Equal(t, want, Sequences(names))
}

func FuzzDated(f *testing.F) {
	for _, name := range []string{"app-2026-03-01.log.1.gz", "2026-03-01T08Z-a.1.log", "log20260301_001.txt", "app.log", "{date}"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if log := Dated(name); log != "" && log != name && !strings.ContainsAny(name, `/\`) {
			require.True(t, Holds(name, log))
			require.Equal(t, log, Dated(log))
		}
	})
}

const datedLog = "app-{date}.log"

func day(n int) string { return fmt.Sprintf("app-2026-03-%02d.log", n) }

// add appends text to a file, a second after the previous change.
func (m *model) add(name, text string) {
	time.Sleep(time.Second)
	var old []byte
	if m.exists(name) {
		old, _ = m.get(name)
	}
	m.put(name, append(old, text...), time.Now())
}

// zip compresses a file as winston and logback do, without keeping its time.
func (m *model) zip(name string) {
	time.Sleep(time.Second)
	text, _ := m.get(name)
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(text)
	m.must(errors.Join(err, w.Close()))
	m.put(name+".gz", packed.Bytes(), time.Now())
	m.must(m.fsys.Remove(name))
}

func newDatedClient(m *model) *client {
	start, err := StartOf(m.fsys, day(1))
	m.must(err)
	return &client{t: m.t, fsys: m.fsys, path: datedLog, strict: true, saved: start.InDated(filepath.Base(day(1)))}
}

// All files begin with the same header, and the reader stops and resumes at random.
func TestDatedLogIsReadOnce(t *testing.T) {
	rng := testplan.Rand(t)
	for range testplan.Count(10, 50, 1000) {
		synctest.Test(t, func(t *testing.T) {
			m := &model{t: t, fsys: vfstest.NewMem()}
			today, part, name := 1, 0, day(1)
			m.add(name, "")
			c := newDatedClient(m)
			var want []string
			for range 40 {
				switch rng.IntN(5) {
				case 0:
					old := name
					part++
					name = fmt.Sprint(day(today), ".", part)
					if rng.IntN(2) == 0 {
						today, part = today+1, 0
						name = day(today)
					}
					m.add(name, strings.Repeat("# header\n", rng.IntN(2)))
					if rng.IntN(2) == 0 {
						m.zip(old)
					}
				case 1:
					c.read(rng.IntN(4) - 1)
				case 2:
					c.stop()
				default:
					want = append(want, fmt.Sprint("r", len(want)))
					m.add(name, want[len(want)-1]+"\n")
				}
			}
			time.Sleep(time.Second)
			c.read(-1)
			c.stop()
			require.Equal(t, want, c.got)
			require.Empty(t, c.notices)
		})
	}
}

// listCounter counts the listings of directories.
type listCounter struct {
	vfs.FS
	n int
}

func (c *listCounter) List(dir string) ([]string, error) {
	c.n++
	return c.FS.List(dir)
}

func TestBacklogIsNotListedForEachDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &model{t: t, fsys: vfstest.NewMem()}
		var want []string
		for n := 1; n <= 31; n++ {
			want = append(want, fmt.Sprint("r", n))
			m.add(day(n), want[n-1]+"\n")
		}
		c, lists := newDatedClient(m), &listCounter{FS: m.fsys}
		c.fsys = lists
		c.read(5)
		// The listing that the reader has kept is now out of date.
		m.zip(day(9))
		m.add(day(12), "late\n")
		c.read(-1)
		c.stop()
		require.Equal(t, slices.Insert(want, 12, "late"), c.got)
		require.Empty(t, c.notices)
		require.Less(t, lists.n, 31)
	})
}

// A reader has read one line in each of the first three days.
func TestDatedLogReportsLosses(t *testing.T) {
	for name, c := range map[string]struct {
		change       func(*model)
		want, notice string
		err          error // of a reader that resumes
	}{
		"older days deleted": {want: "d", change: func(m *model) {
			m.must(errors.Join(m.fsys.Remove(day(1)), m.fsys.Remove(day(2))))
			m.add(day(4), "d\n")
		}},
		"own day deleted": {want: "d", notice: "missed", change: func(m *model) {
			m.must(m.fsys.Remove(day(3)))
			m.add(day(4), "d\n")
		}},
		"late write":             {notice: "written to " + day(2), change: func(m *model) { m.add(day(2), "late\n") }},
		"late write, compressed": {notice: "written to " + day(2), change: func(m *model) { m.add(day(2), "late\n"); m.zip(day(2)) }},
		"write to an older day":  {notice: day(1) + " changed", change: func(m *model) { m.add(day(1), "late\n") }},
		"newest day deleted":     {err: fs.ErrNotExist, change: func(m *model) { m.must(m.fsys.Remove(day(3))) }},
		"rewritten":              {err: ErrReplaced, change: func(m *model) { m.put(day(3), []byte("other\n"), time.Now()) }},
	} {
		for _, stopped := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", stopped), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m := &model{t: t, fsys: vfstest.NewMem()}
					for i, line := range []string{"a\n", "b\n", "c\n"} {
						m.add(day(i+1), line)
					}
					r := newDatedClient(m)
					r.read(-1)
					if stopped || c.err != nil {
						r.stop()
					}
					c.change(m)
					if c.err != nil {
						require.ErrorIs(t, r.resume(), c.err)
						return
					}
					for range 2 {
						time.Sleep(time.Second)
						r.read(-1)
						r.stop()
					}
					require.Equal(t, strings.Fields("a b c "+c.want), r.got)
					require.Len(t, r.notices, min(1, len(c.notice)))
					require.Contains(t, strings.Join(r.notices, ""), c.notice)
				})
			})
		}
	}
}
