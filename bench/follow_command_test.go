package bench

import (
	"bufio"
	"errors"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
)

// BenchmarkFollowCommand measures the way of a record from just before it is appended until
// it has been read from the pipe of a command that follows the log. The peer is a write to a
// file that tail -f follows.
func BenchmarkFollowCommand(b *testing.B) {
	b.Run("tail", func(b *testing.B) {
		if err := exec.Command("tail", "--version").Run(); err != nil {
			b.Skip("GNU tail is not installed")
		}
		runRoute(b, func(dir string) route { return commandRoute(b, dir, sendFile, "tail", "-f", RecordsPath(dir)) })
	})
	b.Run("jlq", func(b *testing.B) { runTailRoute(b, partition.SyncOS) })
}

// BenchmarkFollowDurable is the same for a record that is synced before it is seen. The peer is
// XADD, and a second client that waits in XREAD.
func BenchmarkFollowDurable(b *testing.B) {
	b.Run("valkey", func(b *testing.B) {
		address := startValkey(b)
		runRoute(b, func(dir string) route { return valkeyRoute(b, address, dir) })
	})
	b.Run("jlq", func(b *testing.B) { runTailRoute(b, partition.SyncAlways) })
}

// route carries records to a follower. send and receive run concurrently.
type route struct {
	send    func(record []byte) error
	receive func() (record string, err error)
	close   func() error
}

func runTailRoute(b *testing.B, mode partition.SyncMode) {
	jlq := newFixtures(b).jlq(b)
	runRoute(b, func(dir string) route { return commandRoute(b, dir, sendJLQ(mode), jlq, "tail", "-f", dir) })
}

func commandRoute(b *testing.B, dir string, open sender, program string, args ...string) route {
	send, end, err := open(dir, nil)
	require.NoError(b, err)
	cmd := exec.CommandContext(b.Context(), program, args...)
	out, err := cmd.StdoutPipe()
	require.NoError(b, err)
	require.NoError(b, cmd.Start())
	lines := bufio.NewScanner(out)
	return route{
		send: send,
		receive: func() (string, error) {
			if !lines.Scan() {
				return "", errors.Join(errNoAnswer, lines.Err())
			}
			return lines.Text(), nil
		},
		close: func() error {
			require.NoError(b, cmd.Process.Kill())
			require.Error(b, cmd.Wait())
			return end()
		},
	}
}

func valkeyRoute(b *testing.B, address, key string) route {
	producer, follower, last := connectValkey(b, address), connectValkey(b, address), "0"
	return route{
		send: func(record []byte) error {
			_, err := producer.do("XADD", key, "*", "r", string(record))
			return err
		},
		receive: func() (string, error) {
			reply, err := follower.do("XREAD", "COUNT", "1", "BLOCK", "0", "STREAMS", key, last)
			if err != nil || len(reply) != 4 { // key, ID, field and value
				return "", errors.Join(err, fmt.Errorf("%w: XREAD returned %q", errNoAnswer, reply))
			}
			last = reply[1]
			return reply[3], nil
		},
		close: func() error { return nil }, // the connections end with b
	}
}

func runRoute(b *testing.B, open func(dir string) route) {
	var m Meter
	set := JSON(followed)
	for b.Loop() {
		dir, remove := scratch(b)
		r := open(dir)
		took, err := r.carry(set)
		require.NoError(b, errors.Join(err, r.close()))
		m.Latency(took[1:]) // the first record waits for the follower to start
		remove()
	}
	m.Report(b)
}

// carry sends each record a moment after the previous one has arrived, and returns how long
// each took.
func (r route) carry(set *Set) (took []time.Duration, err error) {
	type arrival struct {
		record string
		at     time.Time
		err    error
	}
	arrived := make(chan arrival, set.Len())
	go func() {
		for range set.Len() {
			record, err := r.receive()
			arrived <- (arrival{record, time.Now(), err})
			if err != nil {
				return
			}
		}
	}()
	for _, record := range set.Batch(0, set.Len()) {
		time.Sleep(followedAt)
		sent := time.Now()
		if err := r.send(record); err != nil {
			return nil, err
		}
		a := <-arrived
		if a.err != nil || a.record != string(record) {
			return nil, errors.Join(a.err, fmt.Errorf("record %d arrived as %q", len(took), a.record))
		}
		took = append(took, a.at.Sub(sent))
	}
	return took, nil
}
