package group

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

// finish makes everything below next finished.
func finish(s *stream, next uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.window = newWindow(next)
}

// reached is how far a member got before the file system crashed: what it was
// told is durable from then on.
type reached struct {
	joined, held, committed, closed bool
}

// work is the life of one member that consumes 4 records.
func work(t *testing.T, fsys vfs.FS) (r reached, err error) {
	g, err := Open("log", "g", &Options{FS: fsys, Start: ToOffset(1), CommitEvery: -1})
	if err != nil {
		return r, err
	}
	m, err := g.Join(t.Context())
	if err != nil {
		return r, err
	}
	list := *m.list.Load()
	if len(list) == 0 {
		return r, errors.Join(m.nextReport(), m.Close())
	}
	r.joined = true
	s := list[0]
	if err = m.hold(s); err == nil {
		r.held = true
		finish(s, 5)
		if err = m.CommitSync(); err == nil {
			r.committed = true
		}
	}
	err = errors.Join(err, m.Close())
	r.closed = err == nil
	return r, err
}

// Whenever the power fails, the file is one that can be read, what a member was
// told is in it, and the group goes on from there.
func TestCrashMatrix(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	rng := testplan.Rand(t)
	for n := 1; ; n += testplan.Count(1+rng.IntN(8), 1, 1) {
		var r reached
		crash := func(choose func(*vfstest.Mem) *vfstest.Mem) *vfstest.Mem {
			mem := vfstest.NewMem()
			fill(t, mem, "log", 10)
			require.NoError(t, mem.SyncDir("."))
			r, _ = work(t, vfstest.NewFault(mem, vfstest.CrashAt(n)))
			return choose(mem)
		}
		check := func(name string, after *vfstest.Mem) {
			checkAfterCrash(t, fmt.Sprintf("step %d, %s", n, name), after, r)
		}
		check("killed", crash((*vfstest.Mem).Kill))
		for _, names := range []vfstest.NameLoss{vfstest.NamesLost, vfstest.NamesKept} {
			cfg := vfstest.CrashConfig{Data: vfstest.DataTorn, Names: names}
			check(fmt.Sprintf("names %d", names), crash(func(m *vfstest.Mem) *vfstest.Mem { return m.Crash(cfg) }))
		}
		for seed := range uint64(4) {
			cfg := vfstest.CrashConfig{Data: vfstest.DataSubset, Names: vfstest.NamesSubset, Seed: seed}
			check(fmt.Sprintf("seed %d", seed), crash(func(m *vfstest.Mem) *vfstest.Mem { return m.Crash(cfg) }))
		}
		if r.closed {
			require.Greater(t, n, 51)
			break
		}
	}
}

func checkAfterCrash(t *testing.T, name string, after *vfstest.Mem, r reached) {
	g := open(t, after, "log", Options{Start: ToOffset(1)})
	place := g.src.paths
	place.Dir = store.Local(after, place.Dir.Path())
	f, _, err := offsets.Read(place)
	require.NoError(t, err, name)
	e, ok := f.Lookup("g", "0")
	require.True(t, ok || !r.joined, "%s: the group is registered before it is joined", name)
	if ok {
		require.Contains(t, []uint64{1, 5}, e.Next, name)
	}
	if r.joined {
		require.NotZero(t, e.Gen, "%s: the claim is durable before anything is delivered", name)
	}
	if r.held && e.Next == 1 {
		require.True(t, e.Held, "%s: %+v: records were in flight", name, e)
	}
	if r.committed {
		require.Equal(t, uint64(5), e.Next, "%s: the commit is durable", name)
		require.False(t, e.Held, name)
	}
	m, err := g.Join(t.Context())
	require.NoError(t, err, name)
	require.Equal(t, []int{0}, m.Partitions(), name)
	require.Equal(t, max(1, e.Next), (*m.list.Load())[0].claim.next, name)
	require.NoError(t, m.Close(), name)
}

// Each operation of a member's life fails once. It is an error, nothing is lost
// by it, and the next member goes on.
func TestFaultMatrix(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	broken := errors.New("broken")
	for n := 1; ; n++ {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 10)
		failed := vfstest.Op{}
		fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.N == n {
				failed = op
				return &fs.PathError{Op: op.Kind.String(), Path: op.Path, Err: broken}
			}
			return nil
		})
		r, err := work(t, fault)
		if failed.N == 0 {
			require.NoError(t, err)
			break
		}
		name := fmt.Sprintf("step %d, %v %s", n, failed.Kind, failed.Path)
		if err != nil {
			require.ErrorIs(t, err, broken, name)
		}
		checkAfterFault(t, name, mem, r)
	}
}

func checkAfterFault(t *testing.T, name string, mem *vfstest.Mem, r reached) {
	g := open(t, mem, "log", Options{Start: ToOffset(1)})
	m, err := g.Join(t.Context())
	require.NoError(t, err, name)
	require.Equal(t, []int{0}, m.Partitions(), "%s: no lock is left behind", name)
	next := (*m.list.Load())[0].claim.next
	require.Contains(t, []uint64{1, 5}, next, name)
	if r.committed {
		require.Equal(t, uint64(5), next, name)
	}
	require.NoError(t, m.Close(), name)
}

const crashRecords = 6

// answerAll is the life of a consumer that answers in every way, and notes in
// acked what it dealt with. Behind a crash one record at a time is given out, so
// none can be kept until another comes.
func answerAll(t *testing.T, fsys vfs.FS, keep bool, acked map[uint64]bool) error {
	g, err := Open("log", "g", &Options{FS: fsys, MaxAttempts: 2, RetryDelay: time.Millisecond})
	if err != nil {
		return err
	}
	m, err := g.Join(t.Context())
	if err != nil {
		return err
	}
	var kept *Message
	for msg, failed := range m.MessagesToEnd(t.Context()) {
		switch {
		case failed != nil:
			return errors.Join(failed, m.Close())
		case msg.Offset == 1:
			msg.Nack(errors.New("twice"))
		case msg.Offset == 3:
			msg.Dead(errors.New("at once"))
		case msg.Offset == 2 && keep:
			msg.Keep()
			kept = msg
		default:
			acked[msg.Offset] = true
			msg.Ack()
		}
		if kept != nil && msg.Offset == 5 { // behind the others
			if err := m.CommitSync(); err != nil {
				return errors.Join(err, m.Close())
			}
			acked[2] = true
			kept.Ack()
			kept = nil
		}
	}
	return m.Close()
}

// However far a consumer came when it was killed or the power failed, each
// record is dealt with or a dead letter in the end, and the commit is never
// beyond one that is neither.
func TestNoCrashOfAConsumerLosesARecord(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, kind := range []string{"killed", "power"} {
		t.Run(kind, func(t *testing.T) {
			rng := testplan.Rand(t)
			for n := 1; ; n += testplan.Count(1+rng.IntN(8), 1, 1) {
				done := false
				synctest.Test(t, func(t *testing.T) { done = crashAt(t, n, kind) })
				if done {
					require.Greater(t, n, 50)
					break
				}
			}
		})
	}
}

func crashAt(t *testing.T, n int, kind string) (done bool) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", crashRecords)
	require.NoError(t, mem.SyncDir("."))
	acked := map[uint64]bool{}
	first := answerAll(t, vfstest.NewFault(mem, vfstest.CrashAt(n)), true, acked)
	after := mem.Kill()
	if kind == "power" {
		after = mem.Crash(vfstest.CrashConfig{Data: vfstest.DataSubset, Names: vfstest.NamesSubset, Seed: uint64(n)})
	}
	g := open(t, after, "log", Options{})
	d := g.deadLetters(0) // their index is made again by who writes them
	require.NoError(t, d.recover())
	require.NoError(t, d.close())
	requireFinished(t, g, acked, n)
	require.NoError(t, answerAll(t, after, false, acked), "step %d", n)
	require.Equal(t, uint64(crashRecords), entry(t, g).Next, "step %d", n)
	requireFinished(t, g, acked, n)
	return first == nil
}

// requireFinished: what is committed was acked, or is a dead letter that is
// there.
func requireFinished(t *testing.T, g *Group, acked map[uint64]bool, n int) {
	t.Helper()
	f, err := g.readOffsets()
	require.NoError(t, err, "step %d", n)
	e, _ := f.Lookup("g", "0")
	dead := map[uint64]bool{}
	for _, l := range listed(t, g) {
		dead[l.Offset] = true
	}
	for offset := range e.Next {
		require.True(t, acked[offset] || dead[offset], "step %d: record %d is committed at %d, and neither dealt with nor a dead letter", n, offset, e.Next)
	}
}

// A member was killed when it had made a directory of its dead letters and not
// synced it yet. The letter of the next one is there after a power loss.
func TestLetterInADirectoryOfAKilledMember(t *testing.T) {
	for made := range 4 {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			fill(t, mem, "log", 3)
			g := open(t, mem, "log", Options{MaxAttempts: 1})
			for _, dir := range []string{"log/dead", "log/dead/g", "log/dead/g/0"}[:made] {
				require.NoError(t, mem.Mkdir(dir, 0o700))
			}
			m := join(t, g)
			for _, msg := range take(t, m, 1) {
				msg.Nack(errors.New("it is poison"))
			}
			require.NoError(t, m.CommitSync())
			require.Equal(t, uint64(1), place(t, g))
			after := open(t, mem.Crash(vfstest.CrashConfig{Data: vfstest.DataTorn, Names: vfstest.NamesLost}), "log", Options{})
			require.Equal(t, uint64(1), place(t, after))
			next := join(t, after)
			require.Equal(t, []uint64{1}, offsetsOf(take(t, next, 1)), "the letters are recovered")
			n := 0
			for letter, err := range after.DeadLetters(t.Context()) {
				require.NoError(t, err)
				require.Zero(t, letter.Offset)
				n++
			}
			require.Equal(t, 1, n, "%d directories were there", made)
			require.NoError(t, next.Close())
			require.Error(t, m.Close(), "its file system is gone")
		})
	}
}
