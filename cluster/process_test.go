package cluster_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
)

// childRole makes the test binary a client of the log orders instead of a test.
const childRole = "JLQ_CLUSTER_ROLE"

// childLease is short, so a slow machine can end it early. The tests allow for that.
const childLease = 3 * time.Second

// runChild returns only after a failure, because the parent kills the child.
func runChild(role, address string) error {
	c, err := cluster.Connect(address, &cluster.Options{Timeout: patience, Lease: childLease})
	if err != nil {
		return err
	}
	if producer, ok := strings.CutPrefix(role, "produce "); ok {
		p, err := c.Open("orders", nil)
		for n := 0; err == nil; n++ {
			var first uint64
			if first, err = p.AppendBatch(batchID{producer, n}.records()); err == nil {
				fmt.Println(n, first)
			}
		}
		return err
	}

	opts := &group.Options{CommitEvery: 20 * time.Millisecond, MaxAttempts: -1}
	if role == "hold" {
		opts.CommitEvery = -1
	}
	g, err := group.Open(c.Path("orders"), "billing", opts)
	if err != nil {
		return err
	}
	m, err := g.Join(context.Background())
	if err != nil {
		return err
	}
	if role == "hold" {
		// Each byte of input requests a commit. Its error is not reported, because the
		// member may already have dropped the partition, and then has nothing to commit.
		go func() {
			for input := bufio.NewReader(os.Stdin); ; {
				if _, err := input.ReadByte(); err != nil {
					return
				}
				_ = m.CommitSync()
				fmt.Println(-1, len(m.Partitions()))
			}
		}()
	}
	return m.Handle(context.Background(), func(_ context.Context, msg *group.Message) error {
		if role == "hold" {
			msg.Ack()
		}
		fmt.Println(msg.Partition(), msg.Offset)
		time.Sleep(time.Millisecond) // lets a kill arrive between commits
		return nil
	})
}

// child is a client in another process. Each line of its output has two numbers.
type child struct {
	t       *testing.T
	process *os.Process
	exited  chan struct{}
	input   io.Writer
	output  *bufio.Reader
}

func startChild(t *testing.T, role, address string) *child {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer w.Close()
	cmd := exec.CommandContext(deadline(t), self, address)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), childRole+"="+role), w, os.Stderr
	c := &child{t: t, output: bufio.NewReader(r)}
	c.input, err = cmd.StdinPipe()
	require.NoError(t, err)
	c.exited = natstest.Spawn(t, cmd)
	c.process = cmd.Process
	t.Cleanup(func() {
		<-c.exited
		r.Close()
	})
	return c
}

func (c *child) next() (line [2]int) {
	c.t.Helper()
	_, err := fmt.Fscanln(c.output, &line[0], &line[1])
	require.NoError(c.t, err)
	return line
}

// killAfter kills the child soon after its n-th line, and returns all its lines.
func (c *child) killAfter(n int) (lines [][2]int) {
	c.t.Helper()
	for range n {
		lines = append(lines, c.next())
	}
	require.NoError(c.t, c.process.Kill())
	<-c.exited
	for {
		if _, err := c.output.Peek(1); err != nil {
			return lines
		}
		lines = append(lines, c.next())
	}
}

// faultCluster starts three nodes for a slow test that runs in parallel with the others.
func faultCluster(t *testing.T) *natstest.Cluster {
	t.Helper()
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	t.Parallel()
	return natstest.Start(t, 3, natstest.SyncAlways)
}

func TestKillProducers(t *testing.T) {
	servers := faultCluster(t)
	p := open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil)
	random := testplan.Rand(t)
	var books ledger
	for round := range 4 {
		children := map[string]*child{}
		for i := range 2 {
			name := fmt.Sprintf("r%dp%d", round, i)
			children[name] = startChild(t, "produce "+name, servers.Address())
		}
		for name, c := range children {
			acks := c.killAfter(1 + random.IntN(10))
			for _, ack := range acks {
				books.ack(batchID{name, ack[0]}, uint64(ack[1]))
			}
			books.doubt(batchID{name, len(acks)})
		}
		// An abandoned batch must not block other producers.
		require.NoError(t, books.append(p, "survivor", round))
	}
	books.check(t, contents(t, p))
}

func TestKillConsumersOnCluster(t *testing.T) {
	servers := faultCluster(t)
	path := connect(t, servers.Address(), cluster.Options{}).Path("orders")
	top, _ := fillTopic(t, path, 2, 0)
	// After a crash, MaxInFlight records are delivered one at a time, which is slow.
	g := openGroup(t, path, &group.Options{MaxAttempts: -1, MaxInFlight: 8})
	var committed, seen [2]int
	deliver := func(number, offset int) {
		require.GreaterOrEqual(t, offset, committed[number], "a committed record is delivered again")
		require.LessOrEqual(t, offset, seen[number], "a record is skipped")
		seen[number] = max(seen[number], offset+1)
	}
	random := testplan.Rand(t)
	var ends [2]int
	for round := range 3 {
		appendKeyed(t, top, 200*round, 200*round+200)
		for _, line := range startChild(t, "consume", servers.Address()).killAfter(20 + random.IntN(50)) {
			deliver(line[0], line[1])
		}
		lags, err := g.Lag(deadline(t))
		require.NoError(t, err)
		for i, l := range lags {
			committed[i], ends[i] = int(l.Committed), int(l.Next)
			require.LessOrEqual(t, committed[i], seen[i], "an undelivered record is committed")
		}
	}

	await(t, "the last lease to end", func() bool {
		members, err := g.Members()
		require.NoError(t, err)
		return len(members) == 0
	})
	m := join(t, g)
	await(t, "both partitions", func() bool { return len(m.Partitions()) == 2 })
	for msg, err := range m.MessagesToEnd(deadline(t)) {
		require.NoError(t, err)
		deliver(msg.Partition(), int(msg.Offset))
		msg.Ack()
	}
	require.Equal(t, ends, seen)
}

func TestPausedConsumerIsFenced(t *testing.T) {
	servers := faultCluster(t)
	path := connect(t, servers.Address(), cluster.Options{}).Path("orders")
	p := open(t, path, nil)
	fill(t, p, 0, 20)
	g := openGroup(t, path, &group.Options{CommitEvery: -1, MaxAttempts: -1})
	_, err := g.Commit(deadline(t), group.ToOffset(10))
	require.NoError(t, err)

	// The old owner acks up to the end, but commits nothing before it is paused.
	old := startChild(t, "hold", servers.Address())
	for old.next() != [2]int{0, 19} {
	}
	natstest.Pause(t, old.process)
	m := join(t, g)
	require.Equal(t, span(10, 15), take(t, m, 5))
	require.NoError(t, m.CommitSync())
	fill(t, p, 20, 25)

	natstest.Resume(t, old.process)
	await(t, "the old owner to drop the partition", func() bool {
		_, err := old.input.Write([]byte{0})
		require.NoError(t, err)
		line := old.next()
		for ; line[0] != -1; line = old.next() {
			require.Less(t, line[1], 20, "the old owner delivers a record that was appended after the takeover")
		}
		return line[1] == 0
	})
	l := lag(t, g)
	require.EqualValues(t, 15, l.Committed)
	require.NotNil(t, l.Member)
	require.Equal(t, private.Of(m).ID(), l.Member.ID)

	// The old owner is still a member, so it takes over in turn.
	require.NoError(t, m.Close())
	require.Equal(t, [2]int{0, 15}, old.next())
}

// The servers must expire a lease that they stored before a restart, and a member whose own
// lease expired during the outage must join again.
func TestOutageOutlastsLeases(t *testing.T) {
	servers := faultCluster(t)
	path := connect(t, servers.Address(), cluster.Options{}).Path("orders")
	p := open(t, path, nil)
	fill(t, p, 0, 1)
	owner := startChild(t, "consume", servers.Address())
	owner.next()
	standby := startChild(t, "consume", servers.Address())
	await(t, "two members", func() bool {
		members, err := openGroup(t, path, nil).Members()
		require.NoError(t, err)
		return len(members) == 2
	})

	for _, node := range servers.Nodes {
		node.Kill()
	}
	owner.killAfter(0)
	time.Sleep(childLease) // the length of the outage
	for _, node := range servers.Nodes {
		node.Restart()
	}
	fill(t, p, 1, 2)
	for standby.next() != [2]int{0, 1} {
	}
}
