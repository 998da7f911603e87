package reader

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// starving returns a view of d in which opening a file or a directory fails whenever lacks returns true.
func starving(d disk, lacks func() bool) disk {
	return disk{vfstest.NewFault(d.fs, func(op vfstest.Op) error {
		if (op.Kind == vfstest.OpOpen || op.Kind == vfstest.OpList) && lacks() {
			return syscall.EMFILE
		}
		return nil
	}), d.dir}
}

// A shortage that begins at any step of a roll or a rotation only delays the records, whether it is brief or long.
func TestFollowPausesAtEveryStep(t *testing.T) {
	testplan.From(t, testplan.CI)
	all := numbered(0, 9)
	logs := map[string]func(t *testing.T, d disk, part int){
		"": func(t *testing.T, d disk, part int) { d.checkedPair(t, uint64(3*part), text(all[3*part:][:3]...)) },
		"app.log": func(t *testing.T, d disk, part int) {
			if part == 2 {
				require.NoError(t, d.fs.Rename(d.path("app.log.1"), d.path("app.log.2")))
			}
			if part > 0 {
				require.NoError(t, d.fs.Rename(d.path("app.log"), d.path("app.log.1")))
			}
			d.write(t, "app.log", text(all[3*part:][:3]...))
		},
		"copied.log": func(t *testing.T, d disk, part int) {
			if part == 1 {
				d.write(t, "copied.log.1", text(all[:6]...))
			} else {
				d.write(t, "copied.log", text(all[3*part:][:3]...))
			}
		},
	}
	for name, write := range logs {
		for _, length := range []int64{1, 2, 20} {
			for first, reached := int64(1), true; reached; first++ {
				simulated(t, func(t *testing.T, d disk) {
					var armed atomic.Bool
					var opens atomic.Int64
					short := starving(d, func() bool {
						if !armed.Load() {
							return false
						}
						n := opens.Add(1)
						return first <= n && n < first+length
					})
					write(t, d, 0)
					said := new(syncBuffer)
					log := short.open(t, name, Options{
						Logger: slog.New(slog.NewTextHandler(said, nil)),
						Skip:   func(d Damage) error { return fmt.Errorf("taken for damage: %v", d.Err) },
					})
					ctx, stop := context.WithTimeout(t.Context(), time.Minute)
					defer stop()
					var got []string
					var ended error
					go func() {
						for rec, err := range log.Follow(ctx, 0) {
							ended = err
							if err == nil {
								got = append(got, string(rec.Data))
							}
						}
					}()
					synctest.Wait()
					armed.Store(true)
					write(t, d, 1)
					write(t, d, 2)
					<-ctx.Done()
					synctest.Wait()

					reached = opens.Load() >= first
					about := fmt.Sprintf("log %q, %d failures from %d on: %s", name, length, first, said)
					require.ErrorIs(t, ended, context.DeadlineExceeded, about)
					require.Equal(t, all, got, about)
					pauses := strings.Count(said.String(), "paused for lack of file descriptors")
					require.LessOrEqual(t, pauses, 1, about)
					require.Equal(t, pauses, strings.Count(said.String(), "resumed"), about)
					others := strings.Count(said.String(), "copied and truncated")
					require.Equal(t, 2*pauses+others, strings.Count(said.String(), "level=WARN"), about)
				})
			}
		}
	}
}

func TestLowLimitFailsAtOnce(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		d.checkedPair(t, 0, text("1"))
		d.checkedPair(t, 1, text("2"))
		var lacks atomic.Bool
		log := starving(d, lacks.Load).open(t, "", Options{})
		lacks.Store(true)
		for _, err := range log.Follow(t.Context(), 0) {
			require.ErrorIs(t, err, syscall.EMFILE)
		}
		_, err := log.Reader(0).Next()
		require.ErrorIs(t, err, syscall.EMFILE)
	})
}
