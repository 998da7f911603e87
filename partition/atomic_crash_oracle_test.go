package partition

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// sentBatch is one append, and what its caller and the readers know about it.
type sentBatch struct {
	id, count int
	atomic    bool
	key       string

	first   uint64
	stored  bool // it was acknowledged or read at first, so it must survive a kill
	durable bool // it must also survive a power loss
	refused bool // the error said that nothing was stored
}

// lines returns records that no other batch has. Three of them span sectors. All have the same
// length, so that recovery cannot tell them apart by their positions.
func (b sentBatch) lines() (lines []string) {
	for i := range b.count {
		lines = append(lines, fmt.Sprintf(`{"batch":%2d,"n":%d,"pad":"%s"}`, b.id, i, strings.Repeat("x", 200)))
	}
	return lines
}

// send appends the batch and records the outcome.
func (b *sentBatch) send(p *Partition) (err error) {
	var records [][]byte
	for _, line := range b.lines() {
		records = append(records, []byte(line))
	}
	if b.atomic {
		b.first, err = p.AppendAtomic(records, &AppendOptions{Key: b.key})
	} else {
		b.first, err = p.AppendBatch(records)
	}
	b.stored = err == nil && (b.atomic || p.opts.Sync != SyncBuffered)
	b.durable = err == nil && (b.atomic || p.opts.Sync == SyncAlways)
	failure, failed := errors.AsType[*BatchError](err)
	b.refused = b.atomic && failed && !failure.Unknown
	return err
}

// atomicState is a disk, and what the log on it owes.
type atomicState struct {
	t       *testing.T
	seen    *seen
	key     *SigningKey // of an audit log
	what    string      // for a failure message
	mem     *vfstest.Mem
	sent    []sentBatch
	trimmed uint64   // records below this offset may be gone
	adopted []string // the records that an earlier recovery kept
	cut     bool     // the power was lost, so the index may need recovery
	older   bool     // an older release has opened the log, and may have kept part of a batch
}

// kill returns the state after all processes are killed.
func (s atomicState) kill() atomicState {
	s.mem, s.sent = s.mem.Kill(), slices.Clone(s.sent)
	return s
}

// crashes returns the states after a kill and after each power loss, apart from those that it has
// already returned for this purpose.
func (s atomicState) crashes(purpose string, losses []cut) (states []atomicState) {
	add := func(c atomicState, name string, synced disk) {
		c.what += "; " + name
		if !s.seen.before(promise{sent: s.adopted}, fmt.Sprint(purpose, c.sent), readDisk(s.t, c.mem), synced) {
			states = append(states, c)
		}
	}
	add(s.kill(), "kill", readDisk(s.t, s.mem.Crash(vfstest.CrashConfig{})))
	for _, loss := range losses {
		c := s
		c.mem, c.sent, c.cut = s.mem.Crash(loss.config), slices.Clone(s.sent), true
		for i, b := range c.sent {
			c.sent[i].stored = b.durable
		}
		add(c, loss.name, nil)
	}
	return states
}

func (s *atomicState) open(fsys vfs.FS, opts Options) (*Partition, error) {
	opts.FS, opts.SigningKey, opts.MaxRecordBytes, opts.batch = fsys, s.key, crashRecord, crashBatch
	return Open(dirLog.path, &opts)
}

// watch reads the log as another process does. Any atomic batch that it sees must stay.
func (s *atomicState) watch() {
	p, err := OpenReader(dirLog.path, &Options{FS: s.mem, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(s.t, err, s.what)
	defer func() { require.NoError(s.t, p.Close()) }()
	start, _ := p.Bounds()
	for record, err := range p.Records(start) {
		if err != nil {
			require.True(s.t, s.cut, "%v: %s", err, s.what)
			return
		}
		for i := range s.sent {
			if b := &s.sent[i]; b.atomic && !b.stored && !s.older && b.lines()[0] == string(record.Data) {
				b.first, b.stored, b.durable = record.Offset, true, true
			}
		}
	}
}

// checkCrashes checks the log after a kill and after each power loss.
func (s atomicState) checkCrashes(losses []cut) {
	for _, c := range s.crashes("check", losses) {
		c.check()
	}
}

// check recovers the log and repeats every append that has a key, before and after a trim.
func (s *atomicState) check() {
	t := s.t
	s.watch()
	was := readDisk(t, s.mem)
	p, err := s.open(s.mem, Options{})
	require.NoError(t, err, s.what)
	defer func() { require.NoError(t, p.Close(), s.what) }()
	now := readDisk(t, s.mem)
	for name, kept := range now {
		if strings.HasSuffix(name, ".jsonl") {
			dirLog.requireSaved(t, now, strings.TrimPrefix(was[name], kept), func() string { return s.what })
		}
	}
	require.True(t, s.cut || !p.Recovery().IndexRebuilt, "the writer has damaged the index: %s", s.what)
	if !s.older {
		require.Empty(t, p.Recovery().Warning, s.what)
	}
	s.requireBatches(p)
	// The offsets of a dropped batch go to other records, which its key must not claim.
	require.NoError(t, (&sentBatch{id: 99, count: 3}).send(p), s.what)
	trim := func() { require.NoError(t, p.Trim(p.Writer().Next()), s.what) }
	if s.older {
		trim() // the journal alone must then know which batches the log had
		s.repeat(p)
		return
	}
	s.repeat(p)
	s.requireBatches(p)
	if s.key != nil {
		require.NoError(t, p.Sync(), s.what)
		RequireUntampered(t, s.mem, dirLog.path, nil, s.key.Public())
	}
	trim()
	s.repeat(p)
}

// requireBatches compares the records with what was sent, and records which batches are stored.
func (s *atomicState) requireBatches(p *Partition) {
	start, _ := p.Bounds()
	require.LessOrEqual(s.t, start, s.trimmed, s.what)
	lines := append(make([]string, start), read(s.t, p, start)...)
	has := func(first uint64, want []string) bool {
		end := first + uint64(len(want))
		return end <= start || end <= uint64(len(lines)) && slices.Equal(lines[first:end], want)
	}
	require.True(s.t, has(start, s.adopted), "adopted records are lost: %s", s.what)
	for i := range s.sent {
		b := &s.sent[i]
		want := b.lines()
		require.True(s.t, !b.stored || has(b.first, want), "%+v is lost: %s", b, s.what)
		if at := slices.Index(lines, want[0]); at >= 0 && !b.stored && has(uint64(at), want) {
			b.first, b.stored = uint64(at), true
		}
		if !b.atomic || s.older {
			continue
		}
		require.False(s.t, b.refused && b.stored, "%+v is stored: %s", b, s.what)
		for offset, line := range lines {
			if n := slices.Index(want, line); n >= 0 {
				require.True(s.t, b.stored && uint64(offset-n) == b.first, "offset %d is a part or a copy of %+v: %s", offset, b, s.what)
			}
		}
	}
}

// repeat sends every batch with a key again. Only those that are missing may be stored.
func (s *atomicState) repeat(p *Partition) {
	for i, b := range s.sent {
		if b.key == "" {
			continue
		}
		next := p.Writer().Next()
		if !b.stored {
			b.first, next = next, next+uint64(b.count)
		}
		require.NoError(s.t, s.sent[i].send(p), s.what)
		require.Equal(s.t, [2]uint64{b.first, next}, [2]uint64{s.sent[i].first, p.Writer().Next()}, "repeat of %+v: %s", b, s.what)
	}
}
