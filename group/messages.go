package group

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// errRanging: messages of a member go to one loop at a time.
var errRanging = errors.New("group: another loop or Puller is already reading this member's messages")

// Messages yields the records of the member's partitions, and retries of nacked
// records. Each partition is delivered in offset order, and partitions are
// served round-robin. It blocks while no record is available or
// Options.MaxInFlight is reached.
//
// Every message must be acked, nacked or dead-lettered. Otherwise it is
// delivered again to the next holder of the partition.
//
// A [*PartitionError] affects one partition: the loop may continue, and the
// partition resumes when it can. Any other error ends the iteration. That error
// is the cause of ctx if ctx is done, and matches [io/fs.ErrClosed] after Close.
//
// Breaking out of the loop loses no records, and the iterator can be reused. A
// member allows one iteration at a time.
func (m *Member) Messages(ctx context.Context) iter.Seq2[*Message, error] {
	return m.messages(ctx, pump{})
}

// MessagesToEnd is like [Member.Messages], but stops at the end offset that each
// partition had when the iteration first read it. It ends without an error once
// no retries are pending. If other members hold all partitions, it waits for
// one. It also reads the files that follow a rotated plain file, each once all
// messages of the previous one are finished.
func (m *Member) MessagesToEnd(ctx context.Context) iter.Seq2[*Message, error] {
	return m.messages(ctx, pump{toEnd: true})
}

func (m *Member) messages(ctx context.Context, how pump) iter.Seq2[*Message, error] {
	return func(yield func(*Message, error) bool) {
		if !m.ranging.CompareAndSwap(false, true) {
			yield(nil, errRanging)
			return
		}
		defer m.ranging.Store(false)
		p := how // each range has its own
		p.m, p.ctx, p.seen = m, ctx, map[*stream]bool{}
		defer p.close()
		defer context.AfterFunc(m.life, func() { poke(m.wake) })()
		for {
			msg, err := p.next()
			if err == errEnd || !yield(msg, err) {
				return
			}
			if err == nil {
				continue
			}
			if _, one := errors.AsType[*PartitionError](err); !one {
				return
			}
		}
	}
}

// turnSize is how many messages of one partition come before the others have
// their turn.
const turnSize = 256

// idleFor is how long a loop sleeps at most where nothing wakes it.
const idleFor = time.Second

// pump is one loop over the messages of a member. It belongs to one goroutine.
type pump struct {
	m      *Member
	ctx    context.Context
	toEnd  bool // it ends where the partitions ended when it came to them
	finish bool // and waits there for what is in hands: it may fail
	serial bool // of each partition, one message at a time
	noWait bool // it does not wait: ErrNone

	s      *stream // whose turn it is
	left   int     // messages in it
	i      int     // its number in the list
	seen   map[*stream]bool
	at     []reader.Place // ends of logs that are waited at
	due    time.Time      // when something else may be due; zero: never
	waiter reader.Waiter
}

// next returns the next message, waiting for it.
func (p *pump) next() (*Message, error) {
	for {
		if p.ctx.Err() != nil {
			return nil, context.Cause(p.ctx)
		}
		if p.left > 0 {
			p.left--
			msg, err := p.s.pull()
			if msg != nil {
				return msg, nil
			}
			p.left = 0
			if told(err) {
				return nil, err
			}
		}
		if msg, err := p.round(); msg != nil || err != errLater {
			return msg, err
		}
	}
}

// told reports whether an error of pull is one for the consumer.
func told(err error) bool {
	switch err {
	case nil, errEnd, errBlocked, errLater, errMore:
		return false
	}
	return true
}

// round asks each partition once, and waits where none has a message; errLater
// says that it is to be called again.
func (p *pump) round() (*Message, error) {
	if p.m.life.Err() != nil {
		return nil, context.Cause(p.m.life)
	}
	if err := p.m.nextReport(); err != nil {
		return nil, err
	}
	held := p.m.list.Load()
	list := *held
	now := time.Now()
	p.at, p.due = p.at[:0], now.Add(idleFor)
	busy, left := false, 0
	for range list {
		p.i++
		s := list[p.i%len(list)]
		if err := s.pollRedrive(now); err != nil {
			return nil, err
		}
		msg, err := p.ask(s)
		switch {
		case msg != nil:
			p.s, p.left = s, turnSize-1
			return msg, nil
		case told(err):
			return nil, err
		case err == errMore:
			busy = true
		case err == errEnd:
			p.at = append(p.at, reader.Place{Log: s.claim.log, Next: s.position()})
		}
		p.due = s.due(p.due)
		if !s.ended(p.finish) {
			left++
		}
	}
	if busy || held != p.m.list.Load() {
		return nil, errLater
	}
	maps.DeleteFunc(p.seen, func(s *stream, _ bool) bool { return len(p.seen) > len(list) && !slices.Contains(list, s) })
	if p.toEnd && left == 0 && (len(list) > 0 || p.m.nothingComes()) {
		return nil, cmp.Or(p.m.nextReport(), errEnd)
	}
	if p.noWait {
		return nil, ErrNone
	}
	return nil, cmp.Or(p.waiter.Wait(p.ctx, p.m.wake, time.Until(p.due), p.at...), errLater)
}

// nothingComes reports whether a member without partitions will not get one by
// waiting: there is none, or one cannot be consumed.
func (m *Member) nothingComes() bool {
	m.mu.Lock()
	failed := len(m.failed)
	m.mu.Unlock()
	numbers, err := m.g.src.numbers()
	return failed > 0 || err == nil && len(numbers) == 0
}

// ask pulls from a stream, which may be new to the loop.
func (p *pump) ask(s *stream) (*Message, error) {
	if err := p.meet(s); err != nil {
		return nil, err
	}
	return s.pull()
}

// meet begins with a stream that is new to the loop. It returns what pull does.
func (p *pump) meet(s *stream) error {
	if p.seen[s] {
		return nil
	}
	until := uint64(noEnd)
	if p.toEnd {
		_, next, err := s.claim.log.Bounds(p.ctx)
		switch {
		case err != nil && s.over():
			return errBlocked // it was given up since the loop looked who has what
		case err != nil:
			return s.failed(err)
		}
		until = next
		if lost, ok := errors.AsType[*partition.CorruptError](s.claim.log.CheckEnd()); ok {
			until += max(lost.Records, 1) // read into the loss, so that it is reported
		}
	}
	s.begin(until, p.serial)
	p.seen[s] = true
	return nil
}

// close ends the loop.
func (p *pump) close() {
	for s := range p.seen {
		s.pauseRange()
	}
	if err := p.waiter.Close(); err != nil {
		p.m.g.opts.Logger.Debug("cannot close the file watcher", "error", err)
	}
}
