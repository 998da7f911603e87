package partition

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// TestOpenReportsEveryFailure fails each operation of Open once. The error must be returned
// or logged, even if Open can do without the result: it may be the first sign of a failing disk.
func TestOpenReportsEveryFailure(t *testing.T) {
	testplan.From(t, testplan.CI)
	key := newSignedLog(t).key
	for _, c := range []struct {
		name string
		opts Options
		tail string // is added to the active segment
	}{
		{name: "new"},
		{name: "new.jsonl"},
		{name: "clean"},
		{name: "clean.jsonl"},
		{name: "torn", tail: "{}\n{"},
		{name: "torn.jsonl", tail: "{}\n{"},
		{name: "0"}, // a partition of a topic
		{name: "rolled", opts: Options{SegmentRecords: 2}},
		{name: "shared", opts: Options{Shared: true}, tail: "{}\n"},
		{name: "audit", opts: Options{SigningKey: key}, tail: "{}\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			model := t.TempDir()
			if !strings.HasPrefix(c.name, "new") {
				p := mustOpen(t, filepath.Join(model, c.name), &c.opts)
				_, err := p.AppendBatch(bytes.Fields([]byte("1 2 3")))
				require.NoError(t, err)
				paths := p.Log().Info().Paths
				require.NoError(t, p.Close())
				f, err := os.OpenFile(paths[len(paths)-1], os.O_WRONLY|os.O_APPEND, 0)
				require.NoError(t, err)
				_, err = f.WriteString(c.tail)
				require.NoError(t, err)
				require.NoError(t, f.Close())
			}
			if c.name == "0" {
				require.NoError(t, os.WriteFile(filepath.Join(model, "topic.json"), []byte(`{"format":1,"name":"t","partitions":1}`), 0o600))
			}
			for n := 1; ; n++ {
				dir := t.TempDir()
				require.NoError(t, os.CopyFS(dir, os.DirFS(model)))
				var opened atomic.Bool
				var failed atomic.Pointer[vfstest.Op]
				var logged bytes.Buffer
				opts := c.opts
				opts.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
				opts.FS = vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
					if op.N != n || opened.Load() {
						return nil
					}
					failed.Store(&op)
					return syscall.EIO
				})
				var err error
				synctest.Test(t, func(t *testing.T) { // no background timer fires
					var p *Partition
					p, err = Open(filepath.Join(dir, c.name), &opts)
					opened.Store(true)
					if err == nil {
						require.NoError(t, p.Close())
					}
				})
				op := failed.Load()
				if op == nil {
					require.NoError(t, err)
					require.Greater(t, n, 10)
					return
				}
				// Files are synced before they are closed, so a failed close loses nothing.
				if op.Kind != vfstest.OpClose && !strings.Contains(fmt.Sprint(err, &logged), syscall.EIO.Error()) {
					t.Errorf("the failure of operation %d, %v %s, is not reported; Open returned %v", n, op.Kind, filepath.Base(op.Path), err)
				}
			}
		})
	}
}
