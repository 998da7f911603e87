package monitor

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
)

const goldenSeen = "testdata/v1.seen"

// goldenReport returns the report that the golden file stands for.
func goldenReport() audit.Report {
	at := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	return audit.Report{Partitions: []audit.PartitionReport{{
		Path:     "ledger",
		Origin:   "example.com/shop/o5ko6h6tbcki",
		Problems: []audit.Problem{{Kind: partition.KindSegment, Path: "ledger", Offset: 3, Reason: "a leftover segment", Note: true}},
		Erasures: []audit.Erasure{
			{Time: at, Reason: "ticket 42", Records: []audit.Range{{From: 1, To: 2}, {From: 5, To: 7}}},
			{Time: at.Add(time.Minute), Records: []audit.Range{{From: 9, To: 10}}, Remaining: 1},
		},
	}}}
}

// Every later version must read the golden file. Do not regenerate it.
func TestGoldenSeen(t *testing.T) {
	golden, err := readSeen(vfs.OS, goldenSeen)
	require.NoError(t, err)
	events, _ := golden.compare(goldenReport(), nil)
	require.Empty(t, events)

	mem := vfstest.NewMem()
	fresh, err := readSeen(mem, seenPath)
	require.NoError(t, err)
	events, now := fresh.compare(goldenReport(), nil)
	require.Equal(t, []string{partition.KindSegment, partition.KindErased, partition.KindErasure}, kindsOf(events))
	require.NoError(t, fresh.save(now))
	require.Equal(t, string(golden.text), contentOf(t, mem, seenPath))
}

func TestErasureIsReportedAgainOnlyIfRecordsReturn(t *testing.T) {
	report := goldenReport()
	_, seen := reported{}.compare(report, nil)
	for _, step := range []struct {
		remaining uint64
		events    int
	}{{0, 0}, {2, 1}, {2, 0}, {3, 1}, {1, 0}, {0, 0}, {1, 1}} {
		report.Partitions[0].Erasures[0].Remaining = step.remaining
		var events []Event
		events, seen = seen.compare(report, nil)
		require.Len(t, events, step.events, step)
	}
}

func TestOmittedProblemsAreCounted(t *testing.T) {
	events, _ := reported{}.compare(audit.Report{Partitions: []audit.PartitionReport{{Path: "ledger", Omitted: 2}}}, nil)
	require.Len(t, events, 1)
	require.Equal(t, audit.Problem{Kind: KindOmitted, Path: "ledger", Reason: "2 more problems not shown"}, events[0].Problem)
}

func TestDamagedSeenFileRepeatsReports(t *testing.T) {
	l, mem := newLedger(t), vfstest.NewMem()
	l.eraseFirst()
	l.pass(mem)
	whole := contentOf(t, mem, seenPath)
	for _, text := range []string{"", "null", "{}", whole[:len(whole)/2], whole + whole, `{"format":1,"notes":3}`} {
		store(t, mem, seenPath, text)
		require.Equal(t, []string{KindSeen, partition.KindErased}, l.pass(mem), text)
		require.Equal(t, whole, contentOf(t, mem, seenPath))
	}
}

func TestLaterFormatIsRefused(t *testing.T) {
	l, mem := newLedger(t), vfstest.NewMem()
	l.pass(mem)
	const later = `{"format":2,"erasures":[]}`
	store(t, mem, seenPath, later)
	require.ErrorContains(t, l.monitor(mem, nil).Run(t.Context()), "upgrade jlq")
	require.Equal(t, later, contentOf(t, mem, seenPath))
}

// FuzzSeen checks that any accepted content leads to a file that makes the next run silent.
func FuzzSeen(f *testing.F) {
	golden, err := os.ReadFile(goldenSeen)
	require.NoError(f, err)
	f.Add(string(golden))
	f.Add(`{"format":1,"erasures":null}`)
	f.Fuzz(func(t *testing.T, text string) {
		mem := vfstest.NewMem()
		store(t, mem, seenPath, text)
		seen, err := readSeen(mem, seenPath)
		if err != nil {
			require.ErrorContains(t, err, "upgrade jlq")
			return
		}
		_, now := seen.compare(goldenReport(), nil)
		require.NoError(t, seen.save(now))
		seen, err = readSeen(mem, seenPath)
		require.NoError(t, err)
		events, _ := seen.compare(goldenReport(), nil)
		require.Empty(t, events)
	})
}
