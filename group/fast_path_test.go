package group

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
)

// Whatever happens in the middle of a burst applies from that very record.
func TestBurstIsInterrupted(t *testing.T) {
	for name, c := range map[string]struct {
		at10      func(*Member, *Message) error
		rest      []uint64
		committed uint64
	}{
		"no ack": {func(*Member, *Message) error { return nil }, []uint64{11, 12, 13}, 10},
		"nack": {func(_ *Member, msg *Message) error {
			msg.Nack(errors.New("later"))
			return nil
		}, []uint64{11, 12, 13, 10}, 14},
		"inspect": {func(m *Member, msg *Message) error {
			defer msg.Ack()
			if f := private.Of(m).InFlight(0); f.Done != 10 || f.Next != 11 || f.Bytes != int64(len(msg.Data)) {
				return fmt.Errorf("in flight: %+v", f)
			}
			return nil
		}, []uint64{11, 12, 13}, 14},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 14, Options{}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
				m := join(t, g)
				var got []uint64
				for msg, err := range m.MessagesToEnd(t.Context()) {
					require.NoError(t, err)
					require.Equal(t, fmt.Sprintf(`{"n":%d}`, msg.Offset), string(msg.Data))
					require.EqualValues(t, 8*msg.Offset+max(msg.Offset, 10)-10, msg.Position)
					got = append(got, msg.Offset)
					if len(got) == 11 {
						require.NoError(t, c.at10(m, msg))
					} else {
						msg.Ack()
					}
				}
				require.NoError(t, m.Close())
				require.Equal(t, c.rest, got[11:])
				require.Equal(t, c.committed, place(t, g))
			})
		})
	}
}

// Another goroutine ends bursts at arbitrary points. No record is lost or repeated, and what a
// commit would store is exactly what was acked.
func TestBurstBesideCommits(t *testing.T) {
	const records = 20_000
	mem := vfstest.NewMem()
	fill(t, mem, "log", records)
	m := join(t, open(t, mem, "log", Options{}))
	defer func() { require.NoError(t, m.Close()) }()
	s := (*m.list.Load())[0]

	var acking, acked atomic.Uint64
	var done atomic.Bool
	var observer sync.WaitGroup
	defer observer.Wait()
	defer done.Store(true)
	observer.Go(func() {
		for !done.Load() {
			least := acked.Load()
			next, _, _, _ := s.progress()
			if most := acking.Load(); next < least || next > most {
				t.Errorf("would commit %d after %d to %d acks", next, least, most)
				return
			}
		}
	})
	for msg, err := range m.MessagesToEnd(t.Context()) {
		if err != nil || msg.Offset != acked.Load() {
			t.Fatalf("after %d records: %v, %v", acked.Load(), msg, err)
		}
		acking.Add(1)
		msg.Ack()
		acked.Add(1)
	}
	require.EqualValues(t, records, acked.Load())
}

// Lines yields the records of single messages in the same order, in far fewer steps.
func TestLines(t *testing.T) {
	const partitions, records = 2, 700
	for name, c := range map[string]struct {
		opts  Options
		steps int
	}{
		"all":      {steps: 20},
		"filtered": {opts: Options{Where: func(data []byte) (bool, error) { return !bytes.Contains(data, []byte("7")), nil }}, steps: partitions * records},
	} {
		t.Run(name, func(t *testing.T) {
			run := func(data func(*Member, *Message) []byte) (text []byte, steps int) {
				mem := vfstest.NewMem()
				newTopic(t, mem, partitions, records)
				g := open(t, mem, "orders", c.opts)
				m := join(t, g)
				for msg, err := range m.MessagesToEnd(t.Context()) {
					require.NoError(t, err)
					text, steps = fmt.Appendf(text, "%s\n", data(m, msg)), steps+1
					msg.Ack()
				}
				require.NoError(t, m.Close())
				require.Equal(t, map[int]uint64{0: records, 1: records}, committed(t, g))
				return text, steps
			}
			want, _ := run(func(_ *Member, msg *Message) []byte { return msg.Data })
			got, steps := run(func(m *Member, msg *Message) []byte { return private.Of(m).Lines(msg) })
			require.Equal(t, string(want), string(got))
			require.LessOrEqual(t, steps, c.steps)
		})
	}
}

// No commit passes the records of Lines before their message is acked.
func TestLinesFinishTogether(t *testing.T) {
	bubble(t, 10, Options{}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		msg := take(t, m, 1)[0]
		require.Equal(t, 9, bytes.Count(private.Of(m).Lines(msg), []byte("\n")))
		require.NoError(t, m.CommitSync())
		require.Equal(t, offsets.Entry{Gen: 1, Held: true}, entry(t, g))
		msg.Ack()
		require.NoError(t, m.Close())
		require.EqualValues(t, 10, place(t, g))
	})
}
