package group

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
)

func TestMessagesAckedAreCommitted(t *testing.T) {
	bubble(t, 10, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		n := 0
		for msg, err := range m.MessagesToEnd(t.Context()) {
			require.NoError(t, err)
			require.Equal(t, fmt.Sprintf(`{"n":%d}`, n), string(msg.Data))
			require.Equal(t, 1, msg.Attempts)
			require.Equal(t, fmt.Sprintf("0@%d", n), msg.String())
			require.True(t, entry(t, g).Held, "it is marked before the first record is given out")
			msg.Ack()
			n++
		}
		require.Equal(t, 10, n)
		require.NoError(t, m.CommitSync())
		require.Equal(t, uint64(10), entry(t, g).Next)
		require.False(t, entry(t, g).Held)
		require.NoError(t, m.Close())
	})
}

func TestUnansweredHoldsTheCommitBack(t *testing.T) {
	bubble(t, 10, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		msgs := take(t, m, 5)
		require.Equal(t, []uint64{0, 1, 2, 3, 4}, offsetsOf(msgs))
		for i, msg := range msgs { // they are collected, and their data is still theirs
			require.Equal(t, fmt.Sprintf(`{"n":%d}`, i), string(msg.Data))
		}
		msgs[4].Ack()
		msgs[0].Ack()
		msgs[0].Ack() // once is enough
		require.NoError(t, m.CommitSync())
		require.Equal(t, uint64(1), entry(t, g).Next)
		msgs[2].Ack()
		msgs[1].Ack()
		msgs[3].Ack()
		require.NoError(t, m.CommitSync())
		require.Equal(t, uint64(5), entry(t, g).Next)
		require.NoError(t, m.Close())
		m = join(t, g)
		require.Equal(t, []uint64{5}, offsetsOf(take(t, m, 1)))
		require.NoError(t, m.Close())
	})
}

// Records that are acked one after the other do not take the commit past one
// that somebody keeps.
func TestKeptHoldsTheCommitBack(t *testing.T) {
	bubble(t, 10, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		var keeps *Message
		for msg, err := range m.MessagesToEnd(t.Context()) {
			require.NoError(t, err)
			switch msg.Offset {
			case 2:
				msg.Keep()
				keeps = msg
				continue
			case 8:
				require.NoError(t, m.CommitSync())
				require.Equal(t, uint64(2), entry(t, g).Next)
				require.True(t, entry(t, g).Held)
				keeps.Ack()
				require.NoError(t, m.CommitSync())
				require.Equal(t, uint64(8), entry(t, g).Next)
			}
			msg.Ack()
		}
		require.Equal(t, `{"n":2}`, string(keeps.Data))
		require.NoError(t, m.Close())
		require.Equal(t, uint64(10), entry(t, g).Next)
	})
}

func TestAutoAckTakesTheNextForAnAnswer(t *testing.T) {
	bubble(t, 5, Options{AutoAck: true}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		take(t, m, 3) // the loop is left with the third
		require.NoError(t, m.Close())
		require.Equal(t, uint64(2), entry(t, g).Next)
	})
}

func TestNackComesAgainBehindOthersAndThenDies(t *testing.T) {
	bubble(t, 3, Options{MaxAttempts: 3, RetryDelay: time.Second}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m, begun := join(t, g), time.Now()
		var got []string
		for msg, err := range m.MessagesToEnd(t.Context()) {
			require.NoError(t, err)
			got = append(got, fmt.Sprintf("%d/%d", msg.Offset, msg.Attempts))
			if msg.Offset == 1 {
				require.Equal(t, `{"n":1}`, string(msg.Data))
				msg.Nack(errors.New("no"))
				continue
			}
			msg.Ack()
		}
		require.Equal(t, []string{"0/1", "1/1", "2/1", "1/2", "1/3"}, got)
		require.GreaterOrEqual(t, time.Since(begun), 1500*time.Millisecond) // a half of 1 s, and of 2 s
		require.LessOrEqual(t, time.Since(begun), 3*time.Second)
		require.NoError(t, m.Close())
		require.Equal(t, uint64(3), entry(t, g).Next)
		letters := lettersOf(t, mem, g)
		require.Len(t, letters, 1)
		l := letters[0]
		require.Equal(t, "g", l.Group)
		require.Equal(t, "0", l.Partition)
		require.Equal(t, uint64(1), l.Offset)
		require.Equal(t, 3, l.Attempts)
		require.Equal(t, "no", l.Error)
		require.JSONEq(t, `{"n":1}`, string(l.Record))
	})
}

func TestMessagesWaitsForMoreAndEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p, err := partition.Open("log", &partition.Options{FS: mem, Sync: partition.SyncOS})
		require.NoError(t, err)
		g, err := OpenOn(p, "g", &Options{FS: mem})
		require.NoError(t, err)
		m := join(t, g)
		ctx, cancel := context.WithCancelCause(t.Context())
		why := errors.New("enough")
		got := make(chan uint64)
		go func() {
			defer close(got)
			for msg, err := range m.Messages(ctx) {
				if err != nil {
					require.ErrorIs(t, err, why)
					return
				}
				msg.Ack()
				got <- msg.Offset
			}
		}()
		for i := range uint64(3) {
			time.Sleep(10 * time.Second) // of the bubble's clock
			begun := time.Now()
			_, err := p.Append([]byte(`1`))
			require.NoError(t, err)
			require.Equal(t, i, <-got)
			require.Zero(t, time.Since(begun), "it is woken, and does not look every while")
		}
		cancel(why)
		<-got
		require.NoError(t, m.Close())
		require.NoError(t, p.Close())
	})
}

func TestCloseEndsMessages(t *testing.T) {
	bubble(t, 1, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		ended := make(chan error, 1)
		go func() {
			for msg, err := range m.Messages(t.Context()) {
				if err != nil {
					ended <- err
					return
				}
				msg.Ack()
			}
		}()
		synctest.Wait()
		require.NoError(t, m.Close())
		require.ErrorIs(t, <-ended, fs.ErrClosed)
		require.Equal(t, uint64(1), entry(t, g).Next)
	})
}

func TestInFlightIsBounded(t *testing.T) {
	bubble(t, 10, Options{MaxInFlight: 3}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		msgs := take(t, m, 3)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, err := range m.Messages(ctx) {
			require.ErrorIs(t, err, context.DeadlineExceeded, "a fourth record is given out")
		}
		require.Equal(t, 3, private.Of(m).InFlight(0).Records)
		require.Equal(t, uint64(0), private.Of(m).InFlight(0).Done)
		time.AfterFunc(time.Second, msgs[1].Ack) // the puller is woken
		require.Equal(t, []uint64{3}, offsetsOf(take(t, m, 1)))
		require.NoError(t, m.Close())
	})
}

// TestMessagesToEndWaitsForAPartition: a member that has none, because another
// one has it, is not at the end.
func TestMessagesToEndWaitsForAPartition(t *testing.T) {
	t.Parallel()
	mem := vfstest.NewMem()
	fill(t, mem, "log", 3)
	first, second := join(t, open(t, mem, "log", Options{})), join(t, open(t, mem, "log", Options{}))
	got := make(chan []uint64)
	go func() {
		var offsets []uint64
		for msg, err := range second.MessagesToEnd(t.Context()) {
			if err != nil {
				break
			}
			offsets = append(offsets, msg.Offset)
			msg.Ack()
		}
		got <- offsets
	}()
	for msg, err := range first.MessagesToEnd(t.Context()) {
		require.NoError(t, err)
		msg.Ack()
		if msg.Offset == 1 {
			break
		}
	}
	require.NoError(t, first.Close())
	require.Equal(t, []uint64{2}, <-got)
	require.NoError(t, second.Close())
}

func TestReleaseCountsNoAttempt(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 1)
	g := open(t, mem, "log", Options{MaxAttempts: 1, RetryDelay: time.Hour})
	m, err := g.Join(t.Context())
	require.NoError(t, err)
	var attempts []int
	for msg, err := range m.MessagesToEnd(t.Context()) {
		require.NoError(t, err)
		if attempts = append(attempts, msg.Attempts); len(attempts) < 3 {
			msg.Release()
		}
		msg.Ack() // ignored after Release
	}
	require.Equal(t, []int{1, 1, 1}, attempts)
	require.NoError(t, m.Close())
	require.EqualValues(t, 1, place(t, g))
}

// A line that is still without its newline is not consumed, also where
// an index was made over it, and whole when it is finished.
func TestUnfinishedLine(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", []byte("{\"n\":0}\n{\"n\":1"), 0o600))
	consume := func() (out []string) {
		m := join(t, open(t, mem, "f.jsonl", Options{}))
		for msg, err := range m.MessagesToEnd(t.Context()) {
			require.NoError(t, err)
			out = append(out, string(msg.Data))
			msg.Ack()
		}
		require.NoError(t, m.Close())
		return out
	}
	require.Equal(t, []string{`{"n":0}`}, consume())
	require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", []byte("{\"n\":0}\n{\"n\":1,\"rest\":true}\n{\"n\":2}\n"), 0o600))
	require.Equal(t, []string{`{"n":1,"rest":true}`, `{"n":2}`}, consume())
	require.Empty(t, consume())
}

func TestWhatDoesNotDecodeIsADeadLetter(t *testing.T) {
	bad := errors.New("not a number")
	decode := func(data []byte) (any, error) {
		if string(data) == "not json" {
			return nil, bad
		}
		return len(data), nil
	}
	where := func(data []byte) (bool, error) {
		if string(data) == "not json" {
			return false, bad
		}
		return true, nil
	}
	for name, opts := range map[string]Options{"decode": {Decode: decode}, "where": {Where: where}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfstest.NewMem()
				fillLines(t, mem, "1", "not json", "333")
				g := open(t, mem, "log", opts)
				m := join(t, g)
				for msg, err := range m.MessagesToEnd(t.Context()) {
					require.NoError(t, err)
					require.NotEqual(t, uint64(1), msg.Offset)
					if opts.Decode != nil {
						require.Equal(t, len(msg.Data), msg.Value)
					}
					msg.Ack()
				}
				require.NoError(t, m.Close())
				require.Equal(t, uint64(3), entry(t, g).Next)
				letters := listed(t, g)
				require.Len(t, letters, 1)
				require.Nil(t, letters[0].Record)
				require.Equal(t, "not json", string(letters[0].RecordB64))
				require.Contains(t, letters[0].Error, bad.Error())
			})
		})
	}
}

// A decoder that panics must not let the commit pass its record.
func TestPanicInDecodeLosesNothing(t *testing.T) {
	bubble(t, 3, Options{Decode: func(data []byte) (any, error) {
		if string(data) == `{"n":1}` {
			panic("oh")
		}
		return nil, nil
	}}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		require.PanicsWithValue(t, "oh", func() { all(t, m) })
		require.NoError(t, m.Close())
		require.Equal(t, uint64(1), entry(t, g).Next)
	})
}

func TestAbortMakesWhatIsInFlightVoid(t *testing.T) {
	bubble(t, 10, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		old := take(t, m, 3)
		m.streamOf(0).abort()
		<-old[0].Context().Done()
		old[0].Ack()
		old[1].Nack(errors.New("late"))
		old[2].Dead(errors.New("late"))
		require.Equal(t, `{"n":0}`, string(old[0].Data), "its data is still its own")
		require.NoError(t, m.Close())
		require.Zero(t, entry(t, g).Next)
		require.Empty(t, listed(t, g), "what is void does not become a dead letter")
	})
}

// A loop sleeps where nothing can be given out, whatever time has come: it
// would go round without sleeping else.
func TestNothingIsDueThatCannotBeGivenOut(t *testing.T) {
	for name, block := range map[string]func(*stream){
		"another is in flight":       func(s *stream) { s.serial, s.unacked = true, s.unacked+1 },
		"stopped":                    func(s *stream) { s.stopped = true },
		"it rests because it failed": func(s *stream) { _ = s.lockAndFail(errors.New("no")); s.errs.resume = time.Now().Add(time.Hour) },
		"it failed, and goes on":     func(s *stream) { s.retry.queue = nil; _ = s.lockAndFail(errors.New("no")); time.Sleep(time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
				m := join(t, g)
				take(t, m, 1)[0].Nack(errors.New("not now"))
				time.Sleep(time.Minute)
				synctest.Wait() // for the commit in the background
				s := (*m.list.Load())[0]
				block(s)
				msg, err := s.pull()
				require.Nil(t, msg)
				require.False(t, isConsumerError(err), "%v", err)
				soon := time.Now().Add(time.Second)
				require.Equal(t, soon, s.due(soon))
				require.NoError(t, m.Close())
			})
		})
	}
}

// A partition that fails is told once, goes on when it can, and holds nobody up.
func TestDamageIsToldAndSkippedOnRequest(t *testing.T) {
	for _, skip := range []bool{false, true} {
		t.Run(fmt.Sprint(skip), func(t *testing.T) {
			bubble(t, 10, Options{SkipDamage: skip}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
				spoil(t, mem, "log/00000000000000000000.jsonl", 8*4+7) // the newline of record 4
				// With a checksum, the whole block would count as damaged.
				require.NoError(t, mem.Remove("log/00000000000000000000.crc"))
				m := join(t, g)
				var got []uint64
				var errs []error
				for msg, err := range m.MessagesToEnd(t.Context()) {
					if err != nil {
						var one *PartitionError
						require.ErrorAs(t, err, &one)
						errs = append(errs, err)
						continue
					}
					got = append(got, msg.Offset)
					msg.Ack()
				}
				require.NoError(t, m.Close())
				if skip {
					require.Empty(t, errs)
					require.Equal(t, []uint64{0, 1, 2, 3, 6, 7, 8, 9}, got)
					require.Equal(t, uint64(10), entry(t, g).Next)
					require.Equal(t, uint64(2), listed(t, g)[0].Lost)
					_, err := g.Redrive(t.Context(), nil)
					require.ErrorIs(t, err, ErrNoRecord)
					return
				}
				require.Len(t, errs, 1)
				require.Equal(t, []uint64{0, 1, 2, 3}, got)
				require.Equal(t, uint64(4), entry(t, g).Next, "no commit passes what could not be read")
			})
		})
	}
}

// spoil overwrites one byte of a file.
func spoil(t *testing.T, fsys vfs.FS, name string, at int64) {
	t.Helper()
	f, err := fsys.Open(name, 1, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("x"), at)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}
