package segment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// TestRecoverReportsEarlierSegment recovers two segments, of which only the first has a problem.
func TestRecoverReportsEarlierSegment(t *testing.T) {
	for want, c := range map[string]struct {
		state
		intent Intent
	}{
		"lost records 3 to 4": {state: state{recs: three, idx: []uint64{0, 8, 16, 24, 32, 40}, meta: weak(8)}},
		Unfinished:            {state{recs: three, idx: []uint64{0, 8, 16, 24}, meta: always(24)}, Intent{First: 1, Start: 8, End: 40}},
	} {
		t.Run(want, func(t *testing.T) {
			mem := vfstest.NewMem()
			c.put(t, mem)
			second := PairAt("p", 3)
			require.NoError(t, vfs.ReplaceFile(mem, second.Records, []byte(three), 0o600))
			require.NoError(t, vfs.ReplaceFile(mem, second.Index, entriesOf(0, 8, 16, 24), 0o600))
			a, _, report, err := Recover(mem, "p", append(onlySegment(PairAt("p", 0)), onlySegment(second)...), RecoverOptions{
				Meta: c.meta, Mode: *always(0), MaxLine: 1 << 10, Perm: 0o600, Intent: c.intent,
				Strict: func([]byte) error { return nil },
			})
			require.NoError(t, err)
			require.NoError(t, a.Close())
			require.Len(t, report.Lines(), 1)
			require.Contains(t, report.Lines()[0], want)
		})
	}
}

func TestReportKeepsProblemsOfBothSegments(t *testing.T) {
	r := Report{LostFrom: 3, LostTo: 5, WasChecked: "frame", Warning: "first"}
	r.add(Report{LostFrom: 9, LostTo: 10, Warning: "second"})
	require.Equal(t, Report{LostFrom: 9, LostTo: 10, WasChecked: "frame",
		Warning: "first; lost records 3 to 4: listed in the index but missing from the records file; second"}, r)
}
