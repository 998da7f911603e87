package integrity_test

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// editedLog writes 300 lines of the given lengths, and then edits the file. Lines of
// 1,024 bytes make checksum blocks of 64 records.
func editedLog(t *testing.T, sealed bool, length func(int) int, edit func([]string) []string) string {
	var lines []string
	for i := range 300 {
		lines = append(lines, fmt.Sprintf("[%*d]\n", length(i)-3, i))
	}
	dir := t.TempDir()
	p, err := partition.Open(dir, &partition.Options{Sync: partition.SyncOS})
	require.NoError(t, err)
	_, err = p.ReadFrom(strings.NewReader(strings.Join(lines, "")))
	require.NoError(t, err)
	if sealed {
		require.NoError(t, p.Roll())
	}
	require.NoError(t, p.Close())
	require.NoError(t, os.WriteFile(segment.PairAt(dir, 0).Records, []byte(strings.Join(edit(lines), "")), 0o600))
	return dir
}

func equalLength(int) int { return 1024 }

// diagnoses returns the problems that verify and stat report.
func diagnoses(t *testing.T, dir string) (verify []string, stat []error) {
	p, err := partition.OpenReader(dir, nil)
	require.NoError(t, err)
	defer p.Close()
	for problem, err := range p.Verify(t.Context()) {
		require.NoError(t, err)
		diagnosis, _, _ := strings.Cut(problem.Reason, "; ")
		verify = append(verify, diagnosis)
	}
	_, next := p.Bounds()
	return verify, integrity.Summarize(t.Context(), p.Log(), p.Log().Info(), next, func(seg reader.SegmentInfo, n uint64) (int64, error) {
		idx, err := os.ReadFile(seg.Index)
		require.NoError(t, err)
		return index.Entry(bytes.NewReader(idx), n)
	}).Problems
}

func TestDeletedLineHasOneDiagnosis(t *testing.T) {
	testplan.From(t, testplan.CI)
	varied := func(i int) int { return 900 + i }
	growing := func(i int) int { return 1024 + i/250 }
	const truncated = "the file has 1 record fewer than the index: it lacks record 299"
	const ambiguous = truncated + ", or an edit deleted 1 line (1024 bytes) at or after record 256"
	for _, c := range []struct {
		name   string
		length func(int) int
		line   int
		want   string
		from   int // the first offset that may change; -1 if repair assumes a truncation
	}{
		{"varied", varied, 0, "an edit deleted 1 line (900 bytes) at record 0", 0},
		{"varied", varied, 150, "an edit deleted 1 line (1050 bytes) at record 150", 150},
		{"varied", varied, 298, "an edit deleted 1 line (1198 bytes) at record 298", 298},
		{"varied", varied, 299, truncated, -1},
		{"equal", equalLength, 0, "an edit deleted 1 line (1024 bytes) within records 0 to 63", 0},
		{"equal", equalLength, 150, "an edit deleted 1 line (1024 bytes) within records 128 to 191", 128},
		{"equal", equalLength, 255, "an edit deleted 1 line (1024 bytes) within records 192 to 255", 192},
		{"equal", equalLength, 270, ambiguous, -1},
		{"equal", equalLength, 299, ambiguous, -1},
		{"growing", growing, 70, "an edit deleted 1 line (1024 bytes) within records 64 to 127", 64},
		{"growing", growing, 200, "an edit deleted 1 line (1024 bytes) within records 192 to 249", 192},
	} {
		for _, sealed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/line=%d/sealed=%v", c.name, c.line, sealed), func(t *testing.T) {
				dir := editedLog(t, sealed, c.length, func(lines []string) []string { return slices.Delete(lines, c.line, c.line+1) })
				verify, stat := diagnoses(t, dir)
				require.Equal(t, []string{c.want}, verify)
				require.Len(t, stat, 1)
				require.ErrorContains(t, stat[0], c.want)

				r, err := partition.Repair(t.Context(), dir, nil, partition.RepairOptions{Execute: true, AcceptEdits: true})
				require.NoError(t, err)
				located := c.from < 0 || c.name == "varied"
				require.Equal(t, located, r.Begun, "repair must not renumber records unasked")
				switch {
				case c.from < 0:
					require.Equal(t, c.want, r.Actions[0].Reason)
				case located:
					require.EqualValues(t, c.from, r.Actions[0].Offset)
				default:
					require.Contains(t, r.Shifts[0], fmt.Sprintf("the offsets %d to ", c.from))
				}
			})
		}
	}
}

func TestChecksumsLocateEditsAmongEqualLines(t *testing.T) {
	for want, edit := range map[string]func([]string) []string{
		"an edit inserted 1 line (1024 bytes) within records 64 to 127": func(l []string) []string { return slices.Insert(l, 70, l[0]) },
		"an edit deleted 2 lines (2048 bytes) within records 0 to 191":  func(l []string) []string { return slices.Concat(l[1:150], l[151:]) },
	} {
		dir := editedLog(t, false, equalLength, edit)
		verify, _ := diagnoses(t, dir)
		require.Equal(t, []string{want}, verify)
		for _, renumber := range []bool{false, true} {
			r, err := partition.Repair(t.Context(), dir, nil, partition.RepairOptions{Execute: true, Renumber: renumber, AcceptEdits: true})
			require.NoError(t, err)
			require.Equal(t, renumber, r.Done)
		}
		verify, _ = diagnoses(t, dir)
		for _, note := range verify {
			require.Contains(t, note, "repair replaced lost record")
		}
	}
}

func TestSummarizeDoesNotScanMatchingSegments(t *testing.T) {
	verify, stat := diagnoses(t, editedLog(t, true, equalLength, func(lines []string) []string {
		lines[150] = "x" + lines[150][1:]
		return lines
	}))
	require.Len(t, verify, 1)
	require.Empty(t, stat)
}
