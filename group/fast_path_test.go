package group

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
)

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
