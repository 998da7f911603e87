package group

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

// The program writes to its file after logrotate has compressed and deleted it.
func TestLateWriteToADeletedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 2)
		m := join(t, open(t, a.fs, "app.log", Options{}))
		_, err := consumeAll(t, m, false)
		require.NoError(t, err)
		old, err := a.fs.Open("app.log", os.O_WRONLY|os.O_APPEND, 0)
		require.NoError(t, err)
		a.rotate("create compress")
		a.write("app.log", 1)
		_, err = old.Write([]byte("late\n"))
		require.NoError(t, errors.Join(err, old.Close()))
		got, err := consumeAll(t, m, true)
		require.NoError(t, errors.Join(err, m.Close()))
		require.Equal(t, []string{"late", a.written[2]}, got)
	})
}

// afterRotation returns a member that has just consumed app.log.1 and app.log.
func afterRotation(t *testing.T) (*app, *Member) {
	a := newApp(t, vfstest.NewMem(), 2)
	m := join(t, open(t, a.fs, "app.log", Options{}))
	a.rotate("create")
	a.write("app.log", 1)
	got, err := consumeAll(t, m, false)
	require.NoError(t, err)
	require.Equal(t, a.written, got)
	return a, m
}

func TestLateWriteIsReportedAfterCompression(t *testing.T) {
	for name, c := range map[string]struct{ late, cut int }{"late": {late: 1}, "unchanged": {}, "damaged": {cut: 12}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, m := afterRotation(t)
				require.NoError(t, m.Close())
				a.write("app.log.1", c.late)
				a.compress("app.log.1")
				data := a.text("app.log.1.gz")
				a.put("app.log.1.gz", data[:len(data)-c.cut])
				if _, err := consumeOnce(t, m.g); c.late > 0 {
					require.ErrorContains(t, err, "jlq cat -o 2: app.log.1.gz")
				} else {
					require.NoError(t, err)
				}
				if c.cut == 0 {
					require.Zero(t, entry(t, m.g).File.Left, "the file is decompressed once")
				}
				a.write("app.log", 1)
				got, err := consumeOnce(t, m.g)
				require.NoError(t, err)
				require.Len(t, got, 1)
			})
		})
	}
}

func TestLateWriteIsReportedBeforeTheNextRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, m := afterRotation(t)
		a.write("app.log.1", 1)
		for range 2 {
			a.rotate("create")
			a.write("app.log", 1)
		}
		got, err := consumeAll(t, m, false)
		require.ErrorContains(t, err, "jlq cat -o 2: app.log.3")
		require.Equal(t, a.written[4:], got)
		require.NoError(t, m.Close())
	})
}

func TestSharedHeaderIsNoLateWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 1)
		g := open(t, a.fs, "app.log", Options{})
		header := a.text("app.log")
		for range 2 {
			_, err := consumeOnce(t, g)
			require.NoError(t, err)
			a.rotate("create")
			cut(t, a.fs, "app.log", header)
			a.write("app.log", 1)
		}
		require.NoError(t, a.fs.Remove("app.log.2"))
		a.compress("app.log.1")
		got, err := consumeOnce(t, g)
		require.NoError(t, err)
		require.Equal(t, []string{a.written[0], a.written[2]}, got)
	})
}
