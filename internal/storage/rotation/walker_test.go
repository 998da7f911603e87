package rotation

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/position"
)

// numbered returns the lines of the records [from, to).
func numbered(from, to int) (text []byte) {
	for i := from; i < to; i++ {
		text = fmt.Appendf(text, "r%d\n", i)
	}
	return text
}

// A reader has stopped after the first 500 of 502 lines.
func TestResume(t *testing.T) {
	original, edited := numbered(0, 502), append(numbered(0, 501), "edited\n"...)
	write := func(m *model, name string, text []byte) { m.put(name, text, time.Now()) }
	save := func(m *model, text []byte) { m.must(vfs.ReplaceFile(m.fsys, "app.log", text, 0o600)) }
	for name, c := range map[string]struct {
		change       func(*model)
		want, notice string // want is empty for ErrReplaced
	}{
		"saved by an editor":     {want: "r500 edited", change: func(m *model) { save(m, edited) }},
		"truncated":              {change: func(m *model) { write(m, "app.log", numbered(0, 400)) }},
		"rewritten":              {change: func(m *model) { write(m, "app.log", numbered(1, 600)) }},
		"restored and continued": {change: func(m *model) { write(m, "app.log", append(numbered(0, 400), numbered(600, 900)...)) }},
		"backup, then a save": {want: "r500 edited", notice: "app.log.2026-03-02 was not read", change: func(m *model) {
			write(m, "app.log.2026-03-02", original)
			save(m, edited)
		}},
		"backup, then an edit in place": {want: "r500 edited", notice: "app.log.1 was not read", change: func(m *model) {
			write(m, "app.log.1", original)
			write(m, "app.log", edited)
		}},
		"backup, then a save without a line that was read": {change: func(m *model) {
			write(m, "app.log.2026-03-02", original)
			save(m, append(numbered(0, 5), numbered(6, 502)...))
		}},
		"filtered copy": {want: "r500 r501", change: func(m *model) {
			write(m, "app.log.1", append(numbered(0, 400), numbered(401, 502)...))
		}},
		"expired": {want: "a b", notice: "rotated and deleted", change: func(m *model) {
			write(m, "app.log.1", []byte("a\n"))
			save(m, []byte("b\n"))
		}},
		"last line without a newline": {want: "r500 r501 b", notice: "no newline", change: func(m *model) {
			write(m, "app.log.1", append(numbered(0, 502), "torn"...))
			write(m, "app.log", []byte("b\n"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &model{t: t, fsys: vfstest.NewMem()}
				write(m, "app.log", original)
				r := &client{t: t, fsys: m.fsys, path: "app.log", strict: true}
				r.read(500)
				r.stop()
				time.Sleep(time.Hour)
				c.change(m)
				if c.want == "" {
					require.ErrorIs(t, r.resume(), ErrReplaced)
					return
				}
				for range 2 {
					r.read(-1)
					r.stop()
				}
				require.Equal(t, c.want, strings.Join(r.got[500:], " "))
				require.Len(t, r.notices, min(1, len(c.notice)))
				require.Contains(t, strings.Join(r.notices, ""), c.notice)
			})
		})
	}
}

func TestLateWriteIsReportedOnce(t *testing.T) {
	for _, stopped := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := &model{t: t, fsys: vfstest.NewMem()}
			m.reopen()
			m.write()
			c := &client{t: t, fsys: m.fsys, path: "app.log", strict: true}
			c.read(-1)
			m.must(m.fsys.Rename("app.log", "app.log.1"))
			m.put("app.log", []byte("new\n"), time.Now())
			c.read(-1)
			if stopped {
				c.stop()
			}
			time.Sleep(time.Minute)
			m.write()
			for range 2 {
				c.read(-1)
				c.stop()
			}
			require.Equal(t, []string{"r0", "new"}, c.got)
			require.Equal(t, []string{"app.log: missed the records that were written to app.log.1 after its first 6 bytes had been read"}, c.notices)
		})
	}
}

// An older release counted the hole in its head and its position.
func TestLargeHole(t *testing.T) {
	const hole = 20<<20 + 1
	path := filepath.Join(t.TempDir(), "app.log")
	f, err := os.Create(path)
	require.NoError(t, err)
	_, err = f.WriteAt(numbered(0, 2), hole)
	require.NoError(t, errors.Join(err, f.Close()))
	start, err := StartOf(vfs.OS, path)
	require.NoError(t, err)
	end, err := EndOf(vfs.OS, path)
	require.NoError(t, err)
	released := Position{Fingerprint: Fingerprint{Inode: start.Inode, Modified: start.Modified, Head: position.Check(make([]byte, MaxHeadBytes)), HeadBytes: MaxHeadBytes}, Byte: hole + 3}
	for p, want := range map[Position][]string{start: {"r0", "r1"}, released: {"r1"}, end: nil} {
		c := &client{t: t, fsys: vfs.OS, path: path, saved: p}
		c.read(-1)
		c.stop()
		require.Equal(t, want, c.got)
		require.Empty(t, c.notices)
	}
}

func TestHurry(t *testing.T) {
	for name, want := range map[string]Step{"app.log.1": Settling, "app.log.old": Moved} {
		synctest.Test(t, func(t *testing.T) {
			m := &model{t: t, fsys: vfstest.NewMem()}
			m.put("app.log", []byte("a\n"), time.Now())
			w, err := Resume(m.fsys, "app.log", Position{}, Options{Settle: true, Hurry: true})
			m.must(err)
			m.must(m.fsys.Rename("app.log", name))
			m.put("app.log", []byte("b\n"), time.Now())
			step, err := w.Next(2)
			m.must(errors.Join(err, w.Close()))
			require.Equal(t, want, step, name)
		})
	}
}
