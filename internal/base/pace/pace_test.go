package pace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// model is a log with one follower, on a fake clock.
type model struct {
	changed, delivered chan struct{}

	mu      sync.Mutex
	written []time.Time
	delays  []time.Duration // of each record that the follower has read
	reads   int
}

func allow(t *testing.T) context.Context {
	ctx, release := Allow(context.Background())
	t.Cleanup(release)
	return ctx
}

// follow starts the follower, which ends with ctx.
func follow(ctx context.Context) *model {
	m := &model{changed: make(chan struct{}, 1), delivered: make(chan struct{}, 1)}
	go func() {
		p := New(ctx)
		for ctx.Err() == nil {
			if records := m.read(); p != nil && p.Busy(records) {
				p.Pause(ctx, m.size)
				continue
			}
			select {
			case <-m.changed:
			case <-ctx.Done():
			}
		}
	}()
	return m
}

func (m *model) read() (records uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, at := range m.written[len(m.delays):] {
		m.delays = append(m.delays, time.Since(at))
	}
	m.reads++
	signal(m.delivered)
	return uint64(len(m.delays))
}

func (m *model) size() (int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return int64(len(m.written)), nil
}

// write appends n records, each after gap.
func (m *model) write(n int, gap time.Duration) {
	for range n {
		time.Sleep(gap)
		synctest.Wait()
		m.mu.Lock()
		m.written = append(m.written, time.Now())
		m.mu.Unlock()
		signal(m.changed)
	}
}

// await waits until the follower has read every record.
func (m *model) await() (delays []time.Duration, reads int) {
	for {
		m.mu.Lock()
		delays, reads, written := m.delays, m.reads, len(m.written)
		m.mu.Unlock()
		if len(delays) == written {
			return delays, reads
		}
		<-m.delivered
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func TestBusyLogIsReadInBatches(t *testing.T) {
	random := testplan.Rand(t)
	for name, write := range map[string]func(*model){
		"steady": func(m *model) { m.write(1, time.Millisecond) },
		"slow":   func(m *model) { m.write(1, 30*time.Millisecond) },
		"random": func(m *model) { m.write(1, time.Duration(random.Int64N(int64(4*time.Millisecond)))) },
		"bursts": func(m *model) {
			time.Sleep(25 * time.Millisecond)
			m.write(20, 50*time.Microsecond)
		},
		"stalls": func(m *model) {
			m.write(2000, time.Millisecond)
			time.Sleep(200 * time.Millisecond)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, start := follow(allow(t)), time.Now()
				for time.Since(start) < 30*time.Second {
					write(m)
				}
				delays, reads := m.await()
				require.Less(t, float64(reads)/time.Since(start).Seconds(), 25.0, "reads per second")
				require.Less(t, slices.Max(delays), MaxDelay)

				m.write(1, time.Second)
				delays, _ = m.await()
				require.Zero(t, delays[len(delays)-1], "the first record after a quiet second")
			})
		})
	}
}

func TestRecordsAreNotDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unasked, calm := follow(t.Context()), follow(allow(t))
		unasked.write(1000, time.Millisecond)
		for range 100 {
			calm.write(1, 150*time.Millisecond)
			calm.write(10, time.Millisecond)
		}
		for _, m := range []*model{unasked, calm} {
			delays, _ := m.await()
			require.Zero(t, slices.Max(delays))
		}
	})
}

// The size of a batch would not reveal a writer that stores several records before it waits.
func TestWaitingWriterKeepsItsSpeed(t *testing.T) {
	for _, records := range []int{1, 2, 50} {
		for _, round := range []time.Duration{3 * time.Millisecond, 30 * time.Millisecond} {
			t.Run(fmt.Sprint(records, " in ", round), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					const rounds = 1000
					m := follow(allow(t))
					m.write(1000, time.Millisecond) // The follower is reading in batches when the writer begins to wait.
					m.await()
					delayed := 0
					for range rounds {
						m.write(records, round/time.Duration(records))
						if delays, _ := m.await(); delays[len(delays)-1] > 0 {
							delayed++
						}
					}
					require.Less(t, delayed, rounds/50)
				})
			})
		}
	}
}

func TestUnknownSizeEndsBatching(t *testing.T) {
	ctx := allow(t)
	p := New(ctx)
	p.pause = maxPause
	p.Pause(ctx, func() (int64, error) { return 0, errors.New("failure") })
	require.False(t, p.Busy(1))
}

func TestStopWaitsOnlyForUnreadBatch(t *testing.T) {
	for _, want := range []time.Duration{0, maxDrain} {
		synctest.Test(t, func(t *testing.T) {
			parent, stop := context.WithCancelCause(t.Context())
			ctx, release := Allow(parent)
			defer release()
			p := New(ctx)
			p.pause = maxPause
			p.Pause(ctx, func() (int64, error) { return 0, nil })
			if want == 0 {
				require.False(t, p.Busy(1))
			}
			interrupt, start := errors.New("interrupt"), time.Now()
			stop(interrupt)
			<-ctx.Done()
			require.Equal(t, interrupt, context.Cause(ctx))
			require.Equal(t, want, time.Since(start))
		})
	}
}
