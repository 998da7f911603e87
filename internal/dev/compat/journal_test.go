package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// shareJournal lets an old binary use a log in which an atomic append was killed. The working tree
// must then keep what that binary acknowledged, and remember only the key of the complete batch.
// A release without the journal keeps the whole lines of the interrupted batch.
func shareJournal(t *testing.T, old string, hasJournal bool) {
	complete, interrupted := [][]byte{[]byte("10"), []byte("11")}, [][]byte{[]byte("20"), []byte("21"), []byte("22")}
	for _, c := range []struct {
		written int    // bytes of the interrupted batch
		lines   string // the whole lines among them
		input   string
	}{
		{0, "", "20\n21\n"},
		{4, "20\n", "30\n"},
	} {
		want := "10\n11\n" + c.lines + c.input
		if hasJournal {
			want = "10\n11\n" + c.input
		}
		next := uint64(strings.Count(want, "\n"))
		dir := t.TempDir()
		log := filepath.Join(dir, "log")
		jlq := func(command string) string {
			t.Helper()
			r := run(t, old, dir, strings.Fields(command))
			require.Zero(t, r.code, "%s: %s%s", command, r.stdout, r.stderr)
			return r.stdout
		}
		send := func(batch [][]byte, want uint64) {
			t.Helper()
			p, err := partition.Open(log, nil)
			require.NoError(t, err)
			first, err := p.AppendAtomic(batch, &partition.AppendOptions{Key: string(batch[0])})
			require.NoError(t, err)
			require.NoError(t, p.Close())
			require.Equal(t, want, first)
		}
		send(complete, 0)
		jlq("verify log")

		var killed atomic.Bool
		p, err := partition.Open(log, &partition.Options{FS: vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
			if killed.Load() {
				return vfstest.ErrCrashed
			} else if op.Kind != vfstest.OpWrite || op.Path != segment.PairAt(log, 0).Records {
				return nil
			}
			killed.Store(true)
			return vfstest.ShortWrite{N: c.written, Err: vfstest.ErrCrashed}
		})})
		require.NoError(t, err)
		_, err = p.AppendAtomic(interrupted, &partition.AppendOptions{Key: string(interrupted[0])})
		require.ErrorIs(t, err, vfstest.ErrCrashed)
		require.ErrorIs(t, p.Close(), vfstest.ErrCrashed)

		require.Equal(t, "10\n11\n", jlq("cat log"))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "input"), []byte(c.input), 0o600))
		jlq("append log input")
		jlq("verify log")
		send(interrupted, next)
		require.Equal(t, want+"20\n21\n22\n", jlq("cat log"))

		jlq("roll log")
		send([][]byte{[]byte("40")}, next+3) // it shows that the journal belongs to the trimmed log
		jlq(fmt.Sprintf("trim --before %d --execute log", next+3))
		jlq("append log input")
		send(complete, 0)
		send(interrupted, next)
		require.Equal(t, "40\n"+c.input, jlq("cat log"))
		jlq("verify log")
	}
}
