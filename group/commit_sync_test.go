package group

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/partition"
)

// The acks that arrive during a commit share the next one, and none returns before it is durable.
func TestConcurrentCommitsShareOneSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 32
		mem := vfstest.NewMem()
		fill(t, mem, "log", clients)
		disk := make(chan struct{}) // each value completes a sync
		g := open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && filepath.ToSlash(op.Path) == "log/offsets.json.journal" {
				<-disk
			}
			return nil
		}), "log", Options{CommitEvery: -1})
		m := join(t, g)
		var all sync.WaitGroup
		var returned atomic.Int64
		errs := make([]error, clients)
		for i, msg := range take(t, m, clients) {
			msg.Ack()
			all.Go(func() { errs[i] = m.CommitSync(); returned.Add(1) })
			synctest.Wait()
		}
		disk <- struct{}{}
		synctest.Wait()
		require.EqualValues(t, 1, returned.Load())
		disk <- struct{}{}
		all.Wait()
		require.Equal(t, make([]error, clients), errs)
		after := mem.Crash(vfstest.CrashConfig{})
		require.Error(t, m.Close(), "its disk is gone")
		require.EqualValues(t, clients, place(t, open(t, after, "log", Options{})))
	})
}

// A fetch and its ack cost the same file operations however many segments, groups and dead letters the log has.
func TestCommitCostIsConstant(t *testing.T) {
	testplan.From(t, testplan.CI)
	cost := func(n int) (ops []string) {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			p, err := partition.Open("log", &partition.Options{FS: mem, Sync: partition.SyncOS})
			require.NoError(t, err)
			for range n {
				_, err := p.Append([]byte("{}"))
				require.NoError(t, errors.Join(err, p.Roll()))
			}
			require.NoError(t, p.Close())
			fill(t, mem, "log", 5)
			fault := vfstest.NewFault(mem, nil)
			g := open(t, fault, "log", Options{CommitEvery: -1})
			registerOthers(t, g, n)
			m := join(t, g)
			for _, msg := range take(t, m, n) {
				msg.Dead(errors.New("bad"))
			}
			// The cheapest round counts, because a reader prepares its cache once, after some point reads.
			var cheapest []vfstest.Op
			for range 4 {
				before := len(fault.Ops())
				take(t, m, 1)[0].Ack()
				require.NoError(t, m.CommitSync())
				if round := fault.Ops()[before:]; cheapest == nil || len(round) < len(cheapest) {
					cheapest = round
				}
			}
			for _, op := range cheapest {
				ops = append(ops, op.Kind.String())
				require.Less(t, op.Size, 200, "%v", op)
			}
			require.NoError(t, m.Close())
		})
		return ops
	}
	require.Equal(t, cost(1), cost(300))
}

func registerOthers(t *testing.T, g *Group, n int) {
	require.NoError(t, g.updateOffsets(func(f *offsets.File) error {
		for i := range n {
			f.Set(fmt.Sprint("other", i), "0", offsets.Entry{})
		}
		return nil
	}))
}
