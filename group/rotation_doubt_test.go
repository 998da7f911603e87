package group

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
)

func (a *app) text(name string) []byte {
	data, err := vfs.ReadFile(a.fs, name, 1<<20)
	require.NoError(a.t, err)
	return data
}

func (a *app) put(name string, data []byte) {
	require.NoError(a.t, vfs.ReplaceFile(a.fs, name, data, 0o600))
	time.Sleep(time.Millisecond)
}

func (a *app) move(from, to string) { require.NoError(a.t, a.fs.Rename(from, to)) }

// compress replaces a file with one that has the current time.
func (a *app) compress(name string) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(a.text(name))
	require.NoError(a.t, errors.Join(err, w.Close(), a.fs.Remove(name)))
	a.put(name+".gz", b.Bytes())
}

// A group has consumed app.log and is stopped while its directory changes.
func TestAmbiguousRotations(t *testing.T) {
	sameHeader := func(how string) func(*app) {
		return func(a *app) {
			a.write("app.log", 2)
			a.rotate(how)
			a.written = append(a.written, a.written[0])
			cut(a.t, a.fs, "app.log", []byte(a.written[0]+"\n"))
			a.write("app.log", 3)
		}
	}
	for name, c := range map[string]struct {
		records int
		change  func(*app)
		missed  []int  // indexes of the records that cannot be delivered
		report  string // part of the error
	}{
		"late write, then compression": {records: 2, change: func(a *app) {
			a.rotate("create")
			a.write("app.log", 2)
			a.write("app.log.1", 1)
			a.rotate("create")
			a.compress("app.log.2")
			a.write("app.log", 1)
		}},
		"older file compressed later": {records: 2, change: func(a *app) {
			a.rotate("create")
			a.write("app.log", 2)
			a.put("app.log.2", []byte("older\n"))
			a.compress("app.log.2")
		}},
		"same header, copied":     {records: 1, change: sameHeader("copytruncate")},
		"same header, compressed": {records: 1, change: sameHeader("copytruncate compress")},
		"backup, then a save": {records: 2, change: func(a *app) {
			a.put("app.log.20260301", a.text("app.log"))
			a.write("app.log", 2)
			a.put("app.log", a.text("app.log"))
		}},
		"backup, then a copy": {records: 2, change: func(a *app) {
			a.put("app.log.20260301", a.text("app.log"))
			a.write("app.log", 2)
			a.rotate("copytruncate")
			a.write("app.log", 1)
		}},
		"hole after the truncation": {records: 2, change: func(a *app) {
			hole := make([]byte, len(a.text("app.log")))
			a.rotate("copytruncate")
			cut(a.t, a.fs, "app.log", hole)
			a.write("app.log", 1)
		}},
		"copied, but not yet truncated": {records: 2, change: func(a *app) {
			a.rotate("copytruncate")
			a.write("app.log", 2)
			a.move("app.log.1", "app.log.2")
			a.put("app.log.1", a.text("app.log"))
		}},
		"backup, then an edit": {records: 2, change: func(a *app) {
			a.put("app.log.20260301", append(a.text("app.log"), "mistake\n"...))
			a.write("app.log", 2)
			a.put("app.log", a.text("app.log"))
		}},
		"decompressed file left behind": {records: 2, change: func(a *app) {
			stale, err := a.fs.Open("app.log.2", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
			require.NoError(a.t, err)
			_, err = stale.Write([]byte("older\n"))
			require.NoError(a.t, errors.Join(err, stale.SyncModTime(time.Now().Add(-time.Hour)), stale.Close()))
			for range 3 {
				a.rotate("create compress")
				a.write("app.log", 1)
			}
		}},
		"port number": {records: 2, change: func(a *app) {
			a.rotate("create")
			a.put("app.log.8080", []byte("foreign\n"))
			a.write("app.log", 1)
		}},
		"port number beside an empty file": {change: func(a *app) {
			a.put("app.log.8080", []byte("foreign\n"))
			a.write("app.log", 1)
		}},
		"another log with the same header": {records: 1, change: func(a *app) {
			a.put("app.log.8080", append(a.text("app.log"), "foreign\n"...))
			a.write("app.log", 1)
		}},
		"damaged archive": {records: 1, change: func(a *app) {
			a.put("app.log.1.gz", []byte("\x1f\x8b\x08"))
			a.write("app.log", 1)
		}},
		"no new file": {records: 2, change: func(a *app) {
			a.write("app.log", 2)
			a.move("app.log", "app.log.1")
		}},
		"empty file compressed": {change: func(a *app) {
			a.rotate("create compress")
			a.write("app.log", 1)
		}},
		"unknown names": {records: 2, missed: []int{2}, report: "rotated more than once", change: func(a *app) {
			for _, name := range []string{"app-1.log", "app-2.log"} {
				a.move("app.log", name)
				a.write("app.log", 1)
			}
		}},
		"changed naming": {records: 2, missed: []int{2}, report: "app.log-20260301 was not read", change: func(a *app) {
			for _, name := range []string{"app.log.1", "app.log-20260301"} {
				a.move("app.log", name)
				a.write("app.log", 1)
			}
		}},
		"old file expired": {records: 2, missed: []int{2}, report: "rotated and deleted", change: func(a *app) {
			for range 2 {
				a.write("app.log", 1)
				a.rotate("create")
			}
			a.write("app.log", 1)
			require.NoError(a.t, a.fs.Remove("app.log.2"))
		}},
		"empty file filled and moved away": {missed: []int{0}, report: "was empty", change: func(a *app) {
			a.write("app.log", 1)
			require.NoError(a.t, a.fs.Mkdir("old", 0o700))
			a.move("app.log", "old/app.log.1")
			a.write("app.log", 1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newApp(t, vfstest.NewMem(), c.records)
				got, err := consumeOnce(t, open(t, a.fs, "app.log", Options{}))
				require.NoError(t, err)
				c.change(a)
				g := open(t, a.fs, "app.log", Options{})
				rest, err := consumeOnce(t, g)
				if c.report == "" {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, c.report)
				}
				for _, i := range c.missed {
					rest = append(rest, a.written[i])
				}
				require.ElementsMatch(t, a.written, slices.Concat(got, rest))
				rest, err = consumeOnce(t, g)
				require.NoError(t, err, "a report is not repeated")
				require.Empty(t, rest)
			})
		})
	}
}

func TestRotationDuringTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 1)
		require.NoError(t, a.fs.Mkdir("old", 0o700))
		m := join(t, open(t, a.fs, "app.log", Options{}))
		var rotating bool
		go func() {
			for _, name := range []string{"old/2", "old/1"} {
				time.Sleep(1500 * time.Millisecond)
				rotating = m.Rotating()
				a.move("app.log", name)
				a.write("app.log", 1)
			}
		}()
		got, err := consumeAll(t, m, true)
		synctest.Wait()
		require.ErrorContains(t, err, "rotated more than once")
		require.Equal(t, []string{a.written[0], a.written[2]}, got)
		require.True(t, rotating)
		require.False(t, m.Rotating())
		require.NoError(t, m.Close())
	})
}

// A fetch over HTTP waits while the member is rotating, so a stale state would delay every fetch.
func TestReleaseEndsTheWaitForARotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 1)
		m := join(t, open(t, a.fs, "app.log", Options{}))
		_, err := consumeAll(t, m, false)
		require.NoError(t, err)
		a.write("app.log", 1)
		a.rotate("create")
		a.write("app.log", 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for msg, err := range m.Messages(ctx) {
			if ctx.Err() == nil {
				require.NoError(t, err)
				msg.Ack()
			}
		}
		synctest.Wait()
		require.True(t, m.Rotating())
		require.NoError(t, m.releasePartitions(m.Partitions()))
		require.False(t, m.Rotating())
		require.NoError(t, m.Close())
	})
}

// The entry of an older release does not identify a file that was empty or had only a header.
func TestOlderReleaseSawNoRecord(t *testing.T) {
	for headers := range 2 {
		synctest.Test(t, func(t *testing.T) {
			a := newApp(t, vfstest.NewMem(), headers)
			header := a.text("app.log")
			a.put("app.log.1", []byte("older\n"))
			a.old++
			g := open(t, a.fs, "app.log", Options{})
			_, err := consumeOnce(t, g)
			require.NoError(t, err)
			require.NoError(t, g.updateOffsets(func(f *offsets.File) error {
				e, _ := f.Lookup(g.name, "0")
				f.Set(g.name, "0", offsets.Entry{Next: e.Next, Check: e.Check, Gen: e.Gen})
				return nil
			}))
			time.Sleep(time.Second)
			a.write("app.log", 2)
			a.rotate("create")
			cut(t, a.fs, "app.log", header)
			a.written = append(a.written, a.written[:headers]...)
			a.write("app.log", 2)
			got, err := consumeOnce(t, g)
			require.NoError(t, err)
			require.Equal(t, a.written[headers:], got)
		})
	}
}

func TestGenerationExpiresAfterAnEmptyFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 0)
		a.put("app.log.1", []byte("older\n"))
		a.compress("app.log.1")
		a.old++
		g := open(t, a.fs, "app.log", Options{})
		_, err := consumeOnce(t, g)
		require.NoError(t, err)
		for range 3 {
			a.write("app.log", 1)
			a.rotate("create compress")
		}
		require.NoError(t, errors.Join(a.fs.Remove("app.log.4.gz"), a.fs.Remove("app.log.3.gz")))
		got, err := consumeOnce(t, g)
		require.ErrorContains(t, err, "were missed")
		require.Equal(t, a.written[1:], got)
	})
}

// The program keeps two old files, and rotates faster than a group waits for a late writer.
func TestFrequentRotations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 1)
		m := join(t, open(t, a.fs, "app.log", Options{}))
		var writer sync.WaitGroup
		writer.Go(func() {
			for range 10 {
				time.Sleep(900 * time.Millisecond)
				a.rotate("create")
				if a.old > 2 {
					a.old--
					require.NoError(t, a.fs.Remove("app.log.3"))
				}
				a.write("app.log", 1)
			}
		})
		got, err := consumeAll(t, m, true)
		writer.Wait()
		require.NoError(t, errors.Join(err, m.Close()))
		require.Equal(t, a.written, got)
	})
}

func TestLinkSwitchedBetweenRuns(t *testing.T) {
	link := filepath.Join(t.TempDir(), "app.log")
	var warnings []string
	for _, target := range []string{link + ".20260301", link + ".20260302"} {
		require.NoError(t, os.WriteFile(target, []byte("{}\n"), 0o600))
		testplan.Symlink(t, target, link)
		_, err := consumeOnce(t, open(t, vfs.OS, link, Options{Notify: func(n *notice.Notice) { warnings = append(warnings, n.Error()) }}))
		require.NoError(t, errors.Join(err, os.Remove(link)))
	}
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "app.log.20260301 has its own offsets")
}
