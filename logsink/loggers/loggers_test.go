// Package loggers tests logsink with real loggers. It is a separate module so
// that jlq does not depend on them.
package loggers

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/logsink"
	"example.com/jlq/partition"
)

type logger struct {
	info func(msg string, n int)
	sync func() error
}

func newZap(w zapcore.WriteSyncer) logger {
	l := zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig()), w, zap.InfoLevel))
	return logger{func(msg string, n int) { l.Info(msg, zap.Int("n", n)) }, l.Sync}
}

var loggers = map[string]func(*testing.T, *logsink.Writer) logger{
	"slog": func(_ *testing.T, w *logsink.Writer) logger {
		l := slog.New(slog.NewJSONHandler(w, nil))
		return logger{func(msg string, n int) { l.Info(msg, "n", n) }, w.Sync}
	},
	"zap": func(_ *testing.T, w *logsink.Writer) logger { return newZap(w) },
	"buffered zap": func(t *testing.T, w *logsink.Writer) logger {
		buffered := &zapcore.BufferedWriteSyncer{WS: w, Size: 1024, FlushInterval: 24 * time.Hour}
		t.Cleanup(func() { require.NoError(t, buffered.Stop()) })
		return newZap(buffered)
	},
	"zerolog": func(_ *testing.T, w *logsink.Writer) logger {
		l := zerolog.New(w).With().Timestamp().Logger()
		return logger{func(msg string, n int) { l.Info().Int("n", n).Msg(msg) }, w.Sync}
	},
}

// TestLoggers logs through a full disk and an editor's save.
func TestLoggers(t *testing.T) {
	for name, newLogger := range loggers {
		t.Run(name, func(t *testing.T) {
			var full atomic.Bool
			fsys := vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
				if full.Load() && op.Kind == vfstest.OpWrite {
					return syscall.ENOSPC
				}
				return nil
			})
			dir, failed := t.TempDir(), 0
			w, err := logsink.Open(dir, &logsink.Options{
				Log:     partition.Options{FS: fsys},
				OnError: func(_ error, lines []byte) { failed += bytes.Count(lines, []byte("\n")) },
			})
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, w.Close()) })
			l := newLogger(t, w)
			var want, got []int
			logHundred := func(from int) error {
				var wg sync.WaitGroup
				for n := from; n < from+100; n++ {
					if !full.Load() {
						want = append(want, n)
					}
					wg.Go(func() { l.info(strings.Repeat("é\n\"\x00\xff", n%100), n) })
				}
				wg.Wait()
				return l.sync()
			}

			require.NoError(t, logHundred(0))
			full.Store(true)
			require.ErrorIs(t, logHundred(100), syscall.ENOSPC)
			full.Store(false)
			require.NoError(t, logHundred(200))

			file := filepath.Join(dir, "00000000000000000000.jsonl")
			content, err := vfs.ReadFile(vfs.OS, file, 1<<20)
			require.NoError(t, err)
			require.NoError(t, vfs.ReplaceFile(vfs.OS, file, content, 0))
			if err := logHundred(300); err != nil {
				require.ErrorIs(t, err, partition.ErrReplaced)
			}

			p, err := partition.OpenReader(dir, nil)
			require.NoError(t, err)
			for rec, err := range p.Records(0) {
				require.NoError(t, err)
				var line struct{ N int }
				require.NoError(t, rec.Decode(&line))
				got = append(got, line.N)
			}
			require.NoError(t, p.Close())
			require.ElementsMatch(t, want, got)
			require.Equal(t, 100, failed)
		})
	}
}
