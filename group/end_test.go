package group

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/reader"
)

func second(n int) time.Time { return time.Date(2026, 1, 1, 0, 0, n, 0, time.UTC) }

func timedLines(seconds ...int) (lines []string) {
	for _, n := range seconds {
		lines = append(lines, fmt.Sprintf(`{"ts":%q}`, second(n).Format(time.RFC3339)))
	}
	return lines
}

// consumeTo lets a new member ack the records before end, and returns their offsets.
func consumeTo(t *testing.T, g *Group, end To) (offsets []uint64) {
	t.Helper()
	m := join(t, g)
	for msg, err := range m.MessagesTo(t.Context(), end) {
		require.NoError(t, err)
		offsets = append(offsets, msg.Offset)
		msg.Ack()
	}
	require.NoError(t, m.Close())
	return offsets
}

func TestMessagesTo(t *testing.T) {
	bubble(t, 10, Options{}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		require.Empty(t, consumeTo(t, g, ToStart()))
		require.Equal(t, []uint64{0, 1, 2}, consumeTo(t, g, ToOffset(3)))
		require.Empty(t, consumeTo(t, g, ToOffset(2)))
		require.Equal(t, []uint64{3, 4}, consumeTo(t, g, ToBy(2)))
		require.Equal(t, []uint64{5, 6}, consumeTo(t, g, ToLast(3)))
		require.Equal(t, map[int]uint64{0: 7}, committed(t, g))
		require.Equal(t, []uint64{7, 8, 9}, consumeTo(t, g, ToOffset(math.MaxUint64)))
	})
}

// The wait for a retry must sleep although the log has later records. Otherwise the fake clock would stand still.
func TestHandleToAwaitsRetries(t *testing.T) {
	bubble(t, 5, Options{}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		var done []uint64
		require.NoError(t, m.HandleTo(t.Context(), ToOffset(2), func(_ context.Context, msg *Message) error {
			if msg.Offset == 0 && msg.Attempts == 1 {
				return errOutage
			}
			done = append(done, msg.Offset)
			return nil
		}))
		require.Equal(t, []uint64{1, 0}, done)
		require.Equal(t, []uint64{2, 3, 4}, all(t, m), "the end applies to one iteration")
		require.NoError(t, m.Close())
	})
}

// Whatever the order of the times, and whichever records are consumed, a time ends the run at the first unconsumed record
// that is not earlier.
func TestEndTimeInAnyOrder(t *testing.T) {
	random := testplan.Rand(t)
	for range testplan.Count(30, 200, 2000) {
		synctest.Test(t, func(t *testing.T) {
			seconds := make([]int, 8)
			for i := range seconds {
				seconds[i] = i + random.IntN(6)
			}
			mem := vfstest.NewMem()
			fillLines(t, mem, timedLines(seconds...)...)
			g := open(t, mem, "log", Options{Logger: slog.New(slog.DiscardHandler)})

			m, consumed := join(t, g), map[uint64]bool{}
			for _, msg := range take(t, m, random.IntN(len(seconds))) {
				if random.IntN(4) == 0 {
					msg.Release()
					continue
				}
				consumed[msg.Offset] = true
				msg.Ack()
			}
			require.NoError(t, m.Close())

			end := random.IntN(14)
			var want []uint64
			for i, n := range seconds {
				if consumed[uint64(i)] {
					continue
				}
				if n >= end {
					break
				}
				want = append(want, uint64(i))
			}
			require.Equal(t, want, consumeTo(t, g, ToTime(second(end), "")), "times %v, consumed %v, end %d", seconds, consumed, end)
		})
	}
}

func TestEndTimeWarnsOfTheRecordAtWhichItStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fillLines(t, mem, timedLines(0, 9, 1, 9, 2, 9)...)
		var warnings string
		g := open(t, mem, "log", Options{Notify: func(n *reader.Notice) { warnings += n.Err.Error() }})
		for _, stop := range []uint64{1, 3, 5} {
			warnings = ""
			require.Equal(t, []uint64{stop - 1}, consumeTo(t, g, ToTime(second(5), "")))
			if stop == 5 {
				require.Empty(t, warnings, "no older record follows")
			} else {
				require.Regexp(t, fmt.Sprintf(`^[^0-9]*offset %d is the first [^,]*, but offset %d is older$`, stop, stop+1), warnings)
			}
			consumeTo(t, g, ToBy(1))
		}
	})
}

func TestEndTimeNeedsTimestamps(t *testing.T) {
	bubble(t, 3, Options{}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		var failed error
		for msg, err := range m.MessagesTo(t.Context(), ToTime(second(0), "")) {
			require.Nil(t, msg)
			failed = errors.Join(failed, err)
		}
		require.ErrorIs(t, failed, reader.ErrNoTime)
		require.NoError(t, m.Close())
	})
}

func TestEndOffsetIsInTheNewestFile(t *testing.T) {
	for _, how := range []string{"create", "compress", "copytruncate"} {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			a := newApp(t, mem, 4)
			g := open(t, mem, "app.log", Options{})
			require.Equal(t, []uint64{0, 1}, consumeTo(t, g, ToOffset(2)))
			a.rotate(how)
			a.write("app.log", 3)
			require.Equal(t, []uint64{2, 3, 0}, consumeTo(t, g, ToOffset(1)), how)

			// The file is rotated after the member has claimed it, but before the iteration.
			m := join(t, g)
			a.rotate(how)
			a.write("app.log", 3)
			var got []uint64
			require.NoError(t, m.HandleTo(t.Context(), ToOffset(2), func(_ context.Context, msg *Message) error {
				got = append(got, msg.Offset)
				return nil
			}))
			require.Equal(t, []uint64{1, 2, 0, 1}, got, how)
			require.NoError(t, m.Close())
		})
	}
}

func TestEndTimeAppliesToLateLinesOfARotatedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		write := func(name string, seconds ...int) {
			f, err := mem.Open(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
			require.NoError(t, err)
			for _, line := range timedLines(seconds...) {
				_, err := f.Write([]byte(line + "\n"))
				require.NoError(t, err)
			}
			require.NoError(t, f.Close())
			time.Sleep(time.Millisecond)
		}
		write("app.log", 0, 1)
		m := join(t, open(t, mem, "app.log", Options{}))
		var got []string
		for msg, err := range m.MessagesTo(t.Context(), ToTime(second(3), "")) {
			require.NoError(t, err)
			if got == nil {
				require.NoError(t, mem.Rename("app.log", "app.log.1"))
				write("app.log.1", 2, 3)
				write("app.log", 4)
			}
			got = append(got, string(msg.Data))
			msg.Ack()
		}
		require.Equal(t, timedLines(0, 1, 2), got)
		require.NoError(t, m.Close())
	})
}
