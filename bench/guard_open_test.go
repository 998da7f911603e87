package bench

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// opening is a short use of a log, from opening it to closing it.
type opening struct {
	name string
	open func(path string, opts *partition.Options) (*partition.Partition, error)
	use  func(p *partition.Partition) error
	// fileSyncs and dirSyncs are the exact numbers of fsyncs. A change to either is a change to the crash protocol.
	fileSyncs, dirSyncs float64
}

var openings = []opening{
	{"read nothing", partition.OpenReader, func(*partition.Partition) error { return nil }, 0, 0},
	{"count", partition.OpenReader, func(p *partition.Partition) error {
		start, _ := p.Bounds()
		return mustBe(int(start), 0)
	}, 0, 0},
	{"read the last 10", partition.OpenReader, func(p *partition.Partition) error { return counted(p.Log().Tail(10).Records(), 10) }, 0, 0},
	{"get one", partition.OpenReader, func(p *partition.Partition) error {
		_, next := p.Bounds()
		_, err := p.Get(next / 2)
		return err
	}, 0, 0},
	{"write nothing", partition.Open, func(*partition.Partition) error { return nil }, 0, 2},
	{"append one", partition.Open, func(p *partition.Partition) error {
		_, err := p.Append([]byte(`{"n":1}`))
		return err
	}, 5, 3},
}

// TestOpenCost checks that a short use of a log takes an exact number of fsyncs, and that its other costs do not follow
// the size of the log.
func TestOpenCost(t *testing.T) {
	if testplan.Race {
		t.Skip("the race detector allocates")
	}
	short, long, fewSegments, moreSegments := t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()
	guardedLog(t, short, 5000)
	guardedLog(t, long, testplan.Count(50_000, 200_000, 1_000_000))
	manySegments(t, fewSegments, JSON(20), 20)
	segments := testplan.Count(100, 1000, 10_000)
	manySegments(t, moreSegments, JSON(segments), segments)

	for _, o := range openings {
		t.Run(o.name, func(t *testing.T) {
			// The number of segments changes no call. Only the listing of their names takes more memory.
			_, few := o.cost(t, fewSegments)
			_, more := o.cost(t, moreSegments)
			require.Equal(t, few, more)

			// A longer index is probed in a few more places. Reading all of it would cost at least ten times as much.
			shortAllocs, shortCalls := o.cost(t, short)
			longAllocs, longCalls := o.cost(t, long)
			require.LessOrEqual(t, longAllocs, 1.5*shortAllocs)
			require.LessOrEqual(t, longCalls["readat"], 1.5*shortCalls["readat"])
			delete(shortCalls, "readat")
			delete(longCalls, "readat")
			require.Equal(t, shortCalls, longCalls)
		})
	}
}

// cost returns the allocations and the file operations of o on the log in dir, and checks its fsyncs. It runs on a fake
// clock, so that no timer adds work on a slow machine.
func (o opening) cost(t *testing.T, dir string) (allocs float64, calls tally) {
	synctest.Test(t, func(t *testing.T) {
		fs := newCountingFS()
		once := func() error {
			p, err := o.open(dir, &partition.Options{FS: fs})
			if err != nil {
				return err
			}
			return firstError(o.use(p), p.Close())
		}
		require.NoError(t, once(), "the first use may create files, and is not counted")
		allocs, calls = guard{times: 5}.measure(t, fs, once)
	})
	require.Equal(t, o.fileSyncs, calls["sync"], "fsyncs of files")
	require.Equal(t, o.dirSyncs, calls["syncdir"], "fsyncs of directories")
	return allocs, calls
}
