package group

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// threeBlocks runs test on a log with the checksum blocks [0, 3), [3, 6) and [6, 9).
func threeBlocks(t *testing.T, test func(*testing.T, *vfstest.Mem)) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p, err := partition.Open("log", &partition.Options{FS: mem})
		require.NoError(t, err)
		for i := range 9 {
			_, err := p.Append(fmt.Appendf(nil, `{"n":%d,"ts":%d,"pad":%q}`, i, 1767225600+i, strings.Repeat("x", 25<<10)))
			require.NoError(t, err)
		}
		require.NoError(t, p.Close())
		test(t, mem)
	})
}

// edit changes one bit of the record whose field n is 4, in the partition dir.
func edit(t *testing.T, fsys vfs.FS, dir string) (restore func()) {
	path := dir + "/00000000000000000000.jsonl"
	data, err := vfs.ReadFile(fsys, path, 1<<20)
	require.NoError(t, err)
	cut(t, fsys, path, bytes.Replace(data, []byte(`"n":4`), []byte(`"N":4`), 1))
	return func() { cut(t, fsys, path, data) }
}

func acceptEdit(t *testing.T, fsys vfs.FS, dir string) {
	_, err := partition.Repair(t.Context(), dir, &partition.Options{FS: fsys}, partition.RepairOptions{Execute: true, AcceptEdits: true})
	require.NoError(t, err)
}

// ackForAMinute outlasts every backoff, and returns the acked offsets and the errors of partitions.
func ackForAMinute(t *testing.T, m *Member) (acked []uint64, failed error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for msg, err := range m.Messages(ctx) {
		if err == nil {
			acked = append(acked, msg.Offset)
			msg.Ack()
		} else if ctx.Err() == nil {
			failed = errors.Join(failed, err)
		}
	}
	return acked, failed
}

func captureDefaultLog(t *testing.T) *bytes.Buffer {
	var text bytes.Buffer
	old := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&text, nil)))
	t.Cleanup(func() { slog.SetDefault(old) })
	return &text
}

// openShared is like open, on a partition with the given policy.
func openShared(t *testing.T, fsys vfs.FS, policy reader.MismatchPolicy, opts Options) *Group {
	p, err := partition.OpenReader("log", &partition.Options{FS: fsys, OnMismatch: policy})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	opts.FS = fsys
	g, err := OpenOn(p, "g", &opts)
	require.NoError(t, err)
	return g
}

func TestMismatchWaitsForRepairOrRestore(t *testing.T) {
	for name, opts := range map[string]Options{
		"plain":     {},
		"shared":    {},
		"no commit": {NoCommit: true},
		"filter":    {Where: func([]byte) (bool, error) { return true, nil }},
		"decode":    {Decode: func([]byte) (any, error) { return 1, nil }},
	} {
		for _, cure := range []string{"repair", "restore"} {
			t.Run(name+"/"+cure, func(t *testing.T) {
				threeBlocks(t, func(t *testing.T, mem *vfstest.Mem) {
					restore := edit(t, mem, "log")
					g := open(t, mem, "log", opts)
					if name == "shared" {
						g = openShared(t, mem, reader.MismatchIgnore, opts)
					}
					m := join(t, g)
					defer func() { require.NoError(t, m.Close()) }()
					acked, err := ackForAMinute(t, m)
					require.Equal(t, []uint64{0, 1, 2}, acked)
					require.ErrorIs(t, err, partition.ErrChecksum)
					require.Equal(t, 1, strings.Count(err.Error(), "'jlq repair --accept-edits log'"), err)
					require.ErrorIs(t, m.Stalled(), partition.ErrChecksum)
					if !opts.NoCommit {
						require.EqualValues(t, 3, place(t, g))
					}

					if cure == "repair" {
						acceptEdit(t, mem, "log")
					} else {
						restore()
					}
					acked, err = ackForAMinute(t, m)
					require.NoError(t, errors.Join(err, m.Stalled()))
					require.Equal(t, []uint64{3, 4, 5, 6, 7, 8}, acked)
				})
			})
		}
	}
}

func TestMismatchPolicies(t *testing.T) {
	for _, c := range []struct {
		name                  string
		opts                  Options
		acked, warnings, lost int
	}{
		{"warn", Options{OnMismatch: reader.MismatchWarn}, 9, 1, 0},
		{"notify", Options{OnMismatch: reader.MismatchWarn, Notify: func(*reader.Notice) {}}, 9, 0, 0},
		{"ignore", Options{OnMismatch: reader.MismatchIgnore}, 9, 0, 0},
		{"skip damage", Options{SkipDamage: true}, 6, 1, 3}, // the dead letter's warning has the error
	} {
		t.Run(c.name, func(t *testing.T) {
			threeBlocks(t, func(t *testing.T, mem *vfstest.Mem) {
				logged := captureDefaultLog(t)
				edit(t, mem, "log")
				g := openShared(t, mem, reader.MismatchFail, c.opts)
				m := join(t, g)
				acked, err := ackForAMinute(t, m)
				require.NoError(t, errors.Join(err, m.Close()))
				require.Len(t, acked, c.acked)
				require.EqualValues(t, 9, place(t, g))
				require.Equal(t, c.warnings, strings.Count(logged.String(), "checksum mismatch"))
				var lost uint64
				for l, err := range g.DeadLetters(t.Context()) {
					require.NoError(t, err)
					lost += l.Lost
				}
				require.EqualValues(t, c.lost, lost)
			})
		})
	}
}

func TestHandleReportsMismatchWithoutLogger(t *testing.T) {
	threeBlocks(t, func(t *testing.T, mem *vfstest.Mem) {
		logged := captureDefaultLog(t)
		edit(t, mem, "log")
		m := join(t, open(t, mem, "log", Options{}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := m.Handle(ctx, func(context.Context, *Message) error { return nil })
		require.NoError(t, m.Close())
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Contains(t, logged.String(), "jlq repair")
	})
}

func TestAdministrationIgnoresMismatch(t *testing.T) {
	threeBlocks(t, func(t *testing.T, mem *vfstest.Mem) {
		logged := captureDefaultLog(t)
		edit(t, mem, "log")
		opts := Options{Start: ToOffset(4)}
		for _, g := range []*Group{open(t, mem, "log", opts), openShared(t, mem, reader.MismatchWarn, opts)} {
			require.NoError(t, g.Register(t.Context()))
			_, err := g.Reset(t.Context(), ToOffset(5))
			require.NoError(t, err)
			require.NotEmpty(t, entry(t, g).Check)
			lags, err := g.Lag(t.Context())
			require.NoError(t, err)
			require.NoError(t, lags[0].Err)
		}
		require.Empty(t, logged.String())
	})
}

func TestRetryDeliversTheCheckedBytes(t *testing.T) {
	threeBlocks(t, func(t *testing.T, mem *vfstest.Mem) {
		m := join(t, open(t, mem, "log", Options{Start: ToOffset(4), MaxInFlight: 1}))
		defer func() { require.NoError(t, m.Close()) }()
		take(t, m, 1)[0].Nack(errors.New("later"))
		edit(t, mem, "log")
		require.Equal(t, `{"n":4`, string(take(t, m, 1)[0].Data[:6]))
	})
}

func TestLastConsumedRecordEdited(t *testing.T) {
	for _, cure := range []string{"repair", "restore"} {
		t.Run(cure, func(t *testing.T) {
			threeBlocks(t, func(t *testing.T, mem *vfstest.Mem) {
				g := open(t, mem, "log", Options{Start: ToOffset(5)})
				require.NoError(t, g.Register(t.Context()))
				restore := edit(t, mem, "log")
				m := join(t, g)
				defer func() { require.NoError(t, m.Close()) }()
				acked, err := ackForAMinute(t, m)
				require.Empty(t, acked)
				require.ErrorIs(t, err, ErrLogTruncated)
				require.ErrorContains(t, err, "offsets may have moved, so restore the log, or find the first record")

				synctest.Wait() // an attempt to claim the partition would make the reset fail
				if cure == "repair" {
					acceptEdit(t, mem, "log")
					_, err = g.Reset(t.Context(), ToOffset(5))
					require.NoError(t, err)
				} else {
					restore()
				}
				acked, err = ackForAMinute(t, m)
				require.NoError(t, err)
				require.Equal(t, []uint64{5, 6, 7, 8}, acked)
			})
		})
	}
}

// A redrive reads the record from its dead letter or, if it was too large for that, from the log.
func TestRedriveOfChangedRecord(t *testing.T) {
	for dir, letter := range map[string]Letter{
		"log/dead/g/0": {Offset: 4, Record: []byte(`{"n":4}`)},
		"log":          {Offset: 4, Left: true},
	} {
		redriving := func(t *testing.T, mem *vfstest.Mem, policy reader.MismatchPolicy) *Member {
			g := open(t, mem, "log", Options{Start: ToEnd(), OnMismatch: policy, Notify: func(*reader.Notice) {}})
			d := g.deadLetters(0)
			_, failed := d.write(&letter)
			require.NoError(t, errors.Join(failed, d.close()))
			edit(t, mem, dir)
			_, err := g.Redrive(t.Context(), nil)
			require.NoError(t, err)
			m := join(t, g)
			t.Cleanup(func() { require.NoError(t, m.Close()) })
			return m
		}
		t.Run(dir+" fail", func(t *testing.T) {
			threeBlocks(t, func(t *testing.T, mem *vfstest.Mem) {
				m := redriving(t, mem, reader.MismatchDefault)
				acked, err := ackForAMinute(t, m)
				require.Empty(t, acked)
				require.ErrorIs(t, err, partition.ErrChecksum)
				require.ErrorContains(t, err, "jlq repair")
				acceptEdit(t, mem, dir)
				acked, err = ackForAMinute(t, m)
				require.NoError(t, err)
				require.Equal(t, []uint64{4}, acked)
			})
		})
		t.Run(dir+" warn", func(t *testing.T) {
			threeBlocks(t, func(t *testing.T, mem *vfstest.Mem) {
				p, err := redriving(t, mem, reader.MismatchWarn).Puller()
				require.NoError(t, err)
				defer p.Close()
				msg, err := p.TryNext()
				require.NoError(t, err)
				require.ErrorIs(t, private.Of(msg).Notice(), partition.ErrChecksum)
			})
		})
	}
}

// Once a block is damaged, even its records that look intact cannot be verified.
func TestDamageCoversItsBlock(t *testing.T) {
	for skip, want := range map[bool][]uint64{false: {0, 1, 2}, true: {0, 1, 2, 6, 7, 8}} {
		threeBlocks(t, func(t *testing.T, mem *vfstest.Mem) {
			const path = "log/00000000000000000000.jsonl"
			info, err := mem.Stat(path)
			require.NoError(t, err)
			spoil(t, mem, path, info.Size/9*5-1) // the newline of record 4
			m := join(t, open(t, mem, "log", Options{SkipDamage: skip}))
			acked, err := ackForAMinute(t, m)
			require.NoError(t, m.Close())
			require.Equal(t, want, acked)
			require.Equal(t, skip, err == nil, err)
		})
	}
}

func TestResetByTimeWarnsOfMismatch(t *testing.T) {
	threeBlocks(t, func(t *testing.T, mem *vfstest.Mem) {
		edit(t, mem, "log")
		logged := captureDefaultLog(t)
		moved, err := open(t, mem, "log", Options{CreateOnReset: true}).Reset(t.Context(), ToTime(time.Unix(1767225606, 0), ""))
		require.NoError(t, err)
		require.EqualValues(t, 6, moved[0].To)
		require.Contains(t, logged.String(), "checksum mismatch")
	})
}
