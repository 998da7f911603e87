package group

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// bubble runs a test in a bubble of fake time, on a log of n records.
func bubble(t *testing.T, n int, opts Options, test func(t *testing.T, mem *vfstest.Mem, g *Group)) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fill(t, mem, "log", n)
		test(t, mem, open(t, mem, "log", opts))
	})
}

// fill makes a lone partition of n records {"n":0}, {"n":1}, …
func fill(t *testing.T, fsys vfs.FS, path string, n int) {
	t.Helper()
	p, err := partition.Open(path, &partition.Options{FS: fsys, Sync: partition.SyncOS})
	require.NoError(t, err)
	_, next := p.Bounds()
	for i := range n {
		_, err := p.Append(fmt.Appendf(nil, `{"n":%d}`, int(next)+i))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
}

func mustAppend(t *testing.T, fsys vfs.FS, n int) string {
	t.Helper()
	fill(t, fsys, "log", n)
	return "log"
}

// fillLines makes a lone partition of these records, checked for framing only.
func fillLines(t *testing.T, fsys vfs.FS, lines ...string) {
	t.Helper()
	p, err := partition.Open("log", &partition.Options{FS: fsys, Sync: partition.SyncOS, Validate: partition.Frame})
	require.NoError(t, err)
	for _, l := range lines {
		_, err := p.Append([]byte(l))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
}

// newTopic makes a topic with n records in each of its partitions.
func newTopic(t *testing.T, fsys vfs.FS, partitions, records int) {
	t.Helper()
	newTopicAt(t, fsys, "orders", partitions, records)
}

func newTopicAt(t *testing.T, fsys vfs.FS, dir string, partitions, records int) {
	t.Helper()
	opts := &topic.Options{Partition: partition.Options{FS: fsys}}
	require.NoError(t, topic.Create(dir, partitions, opts))
	for i := range partitions {
		p, err := partition.Open(topic.PartitionPath(dir, i), &partition.Options{FS: fsys, Sync: partition.SyncOS})
		require.NoError(t, err)
		for n := range records {
			_, err := p.Append(fmt.Appendf(nil, `{"p":%d,"n":%d}`, i, n))
			require.NoError(t, err)
		}
		require.NoError(t, p.Close())
	}
}

func open(t *testing.T, fsys vfs.FS, path string, opts Options) *Group {
	t.Helper()
	opts.FS = fsys
	g, err := Open(path, "g", &opts)
	require.NoError(t, err)
	return g
}

func join(t *testing.T, g *Group) *Member {
	t.Helper()
	m, err := g.Join(t.Context())
	require.NoError(t, err)
	return m
}

// settle lets the members share out, and returns how many partitions each
// has. All of them are held, by one member each.
func settle(t *testing.T, partitions int, members ...*Member) (counts []int) {
	t.Helper()
	time.Sleep(rebalanceWithin)
	synctest.Wait()
	var all []int
	for _, m := range members {
		all = append(all, m.Partitions()...)
		counts = append(counts, len(m.Partitions()))
	}
	slices.Sort(all)
	want := make([]int, partitions)
	for i := range want {
		want[i] = i
	}
	require.Equal(t, want, all)
	return counts
}

// rebalanceWithin is the time within which the partitions are reassigned after a change of members.
const rebalanceWithin = 3 * time.Second

// die ends a member as the death of its process does: its locks are free, and
// nothing is written any more.
func die(t *testing.T, m *Member) {
	t.Helper()
	m.cancel(errMemberClosed)
	<-m.done
	for _, s := range m.remove(m.Partitions()) {
		require.NoError(t, s.claim.close())
	}
	require.NoError(t, m.dropPresence())
}

// take reads n messages without answering them.
func take(t *testing.T, m *Member, n int) (out []*Message) {
	t.Helper()
	if n == 0 {
		return nil
	}
	for msg, err := range m.Messages(t.Context()) {
		require.NoError(t, err)
		if out = append(out, msg); len(out) == n {
			return out
		}
	}
	return out
}

// all acks every message to the end and returns the offsets.
func all(t *testing.T, m *Member) (out []uint64) {
	t.Helper()
	for msg, err := range m.MessagesToEnd(t.Context()) {
		require.NoError(t, err)
		out = append(out, msg.Offset)
		msg.Ack()
	}
	return out
}

// pulled returns the next message of a loop.
func pulled(t *testing.T, next func() (*Message, error, bool)) *Message {
	t.Helper()
	msg, err, ok := next()
	require.True(t, ok)
	require.NoError(t, err)
	return msg
}

func offsetsOf(msgs []*Message) (out []uint64) {
	for _, m := range msgs {
		out = append(out, m.Offset)
	}
	return out
}

// entry is the group's entry in the file, for partition 0 of what is no topic.
func entry(t *testing.T, g *Group) offsets.Entry {
	t.Helper()
	f, fallback, err := offsets.Read(g.src.paths)
	require.NoError(t, err)
	require.Nil(t, fallback)
	e, ok := f.Lookup("g", "0")
	require.True(t, ok, "the group is registered")
	e.Log = "" // it is random
	return e
}

// committed are the group's places by partition.
func committed(t *testing.T, g *Group) map[int]uint64 {
	t.Helper()
	out := map[int]uint64{}
	f, err := g.readOffsets()
	require.NoError(t, err)
	for _, n := range g.entryNumbers(f) {
		e, _ := f.Lookup(g.name, g.src.key(n))
		out[n] = e.Next
	}
	return out
}

func lettersOf(t *testing.T, fsys vfs.FS, g *Group) (out []Letter) {
	t.Helper()
	p, err := partition.OpenReader(private.Of(g).DeadPath(0), &partition.Options{FS: fsys})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	require.NoError(t, err)
	for rec, err := range p.Records(0) {
		require.NoError(t, err)
		var l Letter
		require.NoError(t, rec.Decode(&l))
		out = append(out, l)
	}
	require.NoError(t, p.Close())
	return out
}

const serviceWorkers = 8

// service runs Handle on the topic "orders" as a service manager would: it starts a killed process again, and the process
// calls Handle again after a panic, a stop or a cancellation. It must be used in a bubble of fake time.
type service struct {
	t    *testing.T
	opts Options
	// job processes a record. ctx ends when the process is killed.
	job func(ctx context.Context, msg *Message) error

	ended chan struct{}

	mu       sync.Mutex
	mem      *vfstest.Mem
	shortage error // the error of every operation that opens or writes a file, or nil
	life     context.Context
	die      context.CancelFunc // ends life, the context of the current process
	cancel   context.CancelFunc // ends the current call of Handle
	stopping bool
	fs       vfs.FS          // the file system of the current process
	peers    int             // the number of running workers that addWorker has started
	running  map[string]bool // the records that are being worked on since the last kill
	started  map[string]int  // how often each record was started
	finished map[string]bool
	struck   map[string]bool // the records that were running at a kill that may have come from outside their worker
	jobs     int             // the number of jobs that have succeeded, including repeats
	logged   strings.Builder
}

// startService creates the topic, and starts to consume it.
func startService(t *testing.T, partitions, records int, opts Options, job func(*service, context.Context, *Message) error) *service {
	s := &service{t: t, opts: opts, mem: vfstest.NewMem(), ended: make(chan struct{}), started: map[string]int{}, finished: map[string]bool{}}
	s.struck = map[string]bool{}
	s.job = func(ctx context.Context, msg *Message) error { return job(s, ctx, msg) }
	s.opts.Workers, s.opts.Parallel = serviceWorkers, !opts.Ordered
	s.opts.Logger = slog.New(slog.NewTextHandler(s, &slog.HandlerOptions{Level: slog.LevelWarn}))
	newTopic(t, s.mem, partitions, records)
	go func() {
		defer close(s.ended)
		for s.runProcess() {
			time.Sleep(100 * time.Millisecond)
		}
	}()
	t.Cleanup(s.stop)
	synctest.Wait()
	return s
}

// Write collects the warnings.
func (s *service) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logged.Write(line)
}

// locked returns the result of get, which may use the fields that the mutex guards.
func locked[T any](s *service, get func() T) T {
	s.mu.Lock()
	defer s.mu.Unlock()
	return get()
}

func (s *service) warnings(text string) int {
	return locked(s, func() int { return strings.Count(s.logged.String(), text) })
}

func (s *service) finishedCount() int { return locked(s, func() int { return len(s.finished) }) }

// runProcess is one life of the process. It reports whether the service is to be started again.
func (s *service) runProcess() bool {
	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		return false
	}
	life, die := context.WithCancel(context.Background())
	defer die()
	running := map[string]bool{}
	s.life, s.die, s.running = life, die, running
	s.fs = vfstest.NewFault(s.mem, func(op vfstest.Op) error {
		if op.Kind != vfstest.OpOpen && op.Kind != vfstest.OpWrite && op.Kind != vfstest.OpWriteAt {
			return nil
		}
		return locked(s, func() error { return s.shortage })
	})
	s.mu.Unlock()
	s.work(life, false)
	return true
}

// work joins the group, and handles records until ctx ends or the service is killed. If closeFirst is set, the end of ctx
// closes the member while Handle runs.
func (s *service) work(ctx context.Context, closeFirst bool) {
	s.mu.Lock()
	opts, life, running := s.opts, s.life, s.running
	opts.FS = s.fs
	s.mu.Unlock()
	g, err := Open("orders", "g", &opts)
	var m *Member
	if err == nil {
		m, err = g.Join(life)
	}
	if err != nil {
		return // a process cannot start during a shortage
	}
	closeMember := func() {
		if err := m.Close(); err != nil && !errors.Is(err, vfstest.ErrCrashed) && !isShortage(err) {
			s.t.Errorf("Close: %v", err)
		}
	}
	closed := make(chan struct{})
	parent := ctx
	if closeFirst {
		parent = life
		context.AfterFunc(ctx, func() {
			defer close(closed)
			closeMember()
		})
	}
	for ctx.Err() == nil {
		call, cancel := context.WithCancel(parent)
		s.mu.Lock()
		s.cancel = cancel
		s.mu.Unlock()
		err := m.Handle(call, func(_ context.Context, msg *Message) error { return s.handle(life, running, msg) })
		expected := errors.As(err, new(*PanicError)) || opts.Ordered && errors.As(err, new(*StuckError))
		if !expected && locked(s, call.Err) == nil && ctx.Err() == nil {
			s.t.Errorf("Handle has ended: %v", err)
		}
		cancel()
	}
	if closeFirst {
		<-closed
	} else {
		closeMember()
	}
}

// addWorker starts another member of the group, and returns the function that begins its graceful stop. A kill ends it
// together with the first, and it is not started again.
func (s *service) addWorker(closeFirst bool) (stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, stop := context.WithCancel(s.life)
	s.peers++
	go func() {
		s.work(ctx, closeFirst)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.peers--
	}()
	return stop
}

// handle runs the job for msg, and keeps count.
func (s *service) handle(life context.Context, running map[string]bool, msg *Message) error {
	id := msg.String()
	s.mu.Lock()
	if life.Err() != nil {
		s.mu.Unlock()
		return life.Err()
	}
	if running[id] {
		s.t.Errorf("%s runs twice at once", id)
	}
	running[id] = true
	s.started[id]++
	s.mu.Unlock()
	err := errors.New("panicked")
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(running, id)
		if err == nil && life.Err() == nil {
			s.finished[id] = true
			s.jobs++
		}
	}()
	err = s.job(life, msg)
	return err
}

// kill ends the process whose context is life, unless it has ended already.
func (s *service) kill(life context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if life.Err() == nil {
		if s.peers > 0 {
			maps.Copy(s.struck, s.running)
		}
		s.mem = s.mem.Kill()
		s.die()
	}
}

// killNow ends the current process.
func (s *service) killNow() {
	s.mu.Lock()
	maps.Copy(s.struck, s.running)
	life := s.life
	s.mu.Unlock()
	s.kill(life)
}

func (s *service) setShortage(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shortage = err
}

func (s *service) stop() {
	s.mu.Lock()
	s.stopping = true
	s.mu.Unlock()
	s.killNow()
	<-s.ended
	time.Sleep(time.Minute) // the timers of the dead processes expire
}

// group opens the group on the current file system.
func (s *service) group() *Group {
	return open(s.t, locked(s, func() *vfstest.Mem { return s.mem }), "orders", Options{})
}

// deadLetters returns the IDs of the records that are dead letters.
func (s *service) deadLetters() (ids []string) {
	for _, l := range listed(s.t, s.group()) {
		ids = append(ids, fmt.Sprintf("%s@%d", l.Partition, l.Offset))
	}
	return ids
}

// rate returns how many jobs succeed during the given time.
func (s *service) rate(during time.Duration) int {
	jobs := func() int { return s.jobs }
	before := locked(s, jobs)
	pass(during)
	return locked(s, jobs) - before
}

// pass lets time pass.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// busy takes the given time, unless the process is killed first.
func busy(life context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-life.Done():
		return life.Err()
	}
}

// crashAfter kills the process after the given time.
func (s *service) crashAfter(life context.Context, d time.Duration) error {
	if busy(life, d) == nil {
		s.kill(life)
	}
	return life.Err()
}

// streamOf returns the stream of a partition that m holds.
func (m *Member) streamOf(partition int) *stream {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.streams[partition]
}

// moveTo continues delivery at offset, which saves a test from leaving the group, resetting it and joining again. Acks
// and nacks of the messages in flight are ignored.
func (s *stream) moveTo(offset uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.invalidate()
	s.retry.crashes = 0
	s.cursor.acked = nil
	clear(s.retry.nacks)
	clear(s.retry.panics)
	s.cursor.seek(offset)
	s.window = newWindow(offset)
	s.suspects.first, s.full = 0, fullState{}
	s.claim.backlog = reader.Span{}
	s.errs.reset()
}
