package erase

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
)

// quarantined returns the report of quarantine files that may keep a copy.
func quarantined(paths ...string) (all []Unreached) {
	for _, path := range paths {
		all = append(all, Unreached{KindQuarantine, filepath.FromSlash(path)})
	}
	return all
}

func spacesFor(s string) string { return strings.Repeat(" ", len(s)) }

// tornAt4 is the quarantine file for the position of record 4.
var tornAt4 = fmt.Sprint(seg3, ".torn-", len(record(3))+1)

func TestQuarantinedCopies(t *testing.T) {
	line, elsewhere := record(4), seg3+".torn-900"
	for _, c := range []struct {
		name, file, data string
		want             string // empty if the file must not change
		named            bool
	}{
		{"start of it", elsewhere, line[:20], spacesFor(line[:20]), false},
		{"around a lost sector", elsewhere, line[:17] + "\x00\x00\x00" + line[20:], spacesFor(line[:17]) + "\x00\x00\x00" + spacesFor(line[20:]), false},
		{"damaged, in its place", tornAt4, "#" + line[1:], spacesFor(line), false},
		{"short, in its place", tornAt4 + "-1", line[:9], spacesFor(line[:9]), false},
		{"joined with another", elsewhere, record(3) + "#" + line, record(3) + "#" + spacesFor(line), true},
		{"earlier record at its offset", seg3 + ".unsaved-4", record(7) + "\n", "", true},
		{"similar record in its place", tornAt4, record(7), "", true},
		{"torn record in its place", tornAt4, record(7)[:40], "", true},
		{"damaged, in another segment", seg6 + ".torn-0", "#" + record(7)[1:], "", true},
		{"record of another segment", seg6 + ".torn-0", record(7), "", false},
	} {
		mem := newLog(t)
		put(t, mem, c.file, c.data)
		report, err := Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, fs: mem})
		require.NoError(t, err, c.name)
		if c.want == "" {
			c.want = c.data
		}
		require.Equal(t, c.want, content(t, mem, c.file), c.name)
		require.Equal(t, c.named, len(report.Unreached) > 0, c.name)
	}
}

func TestEditedLineIsNamed(t *testing.T) {
	edited := strings.NewReplacer("ann", "X", "4711", "").Replace(record(4)) + "\n"
	for name, what := range forms(t) {
		for _, file := range []string{tornAt4, seg3 + ".torn-0"} { // An earlier edit may have moved the line.
			mem := newLog(t)
			put(t, mem, file, edited)
			for _, execute := range []bool{false, true, true} { // The repeat no longer has the record to compare.
				report, err := Run(t.Context(), "log", what, &Options{Execute: execute, fs: mem})
				require.NoError(t, err, name)
				require.Equal(t, quarantined(file), report.Unreached, name)
				require.Equal(t, edited, content(t, mem, file), name)
			}
		}
	}
}

// After a repair without a backup, a quarantine file has the only copy of a damaged record.
func TestRecordOnlyInQuarantine(t *testing.T) {
	mem, damaged := newLog(t), "#"+record(4)[1:]
	put(t, mem, seg3+".jsonl", record(3)+"\n"+damaged+"\n"+record(5)+"\n")
	_, err := partition.Repair(t.Context(), "log", &partition.Options{FS: mem}, partition.RepairOptions{Execute: true})
	require.NoError(t, err)
	for _, what := range []Selection{where(t, ".n == 4"), at(t, "7")} {
		report, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: mem})
		require.NoError(t, err)
		require.Equal(t, quarantined(tornAt4), report.Unreached)
		require.Contains(t, content(t, mem, tornAt4), damaged)
	}

	// Of two files for the same position, either may hold an earlier record.
	put(t, mem, tornAt4+"-1", record(8)[:30])
	report, err := Run(t.Context(), "log", at(t, "4"), &Options{fs: mem})
	require.NoError(t, err)
	require.Equal(t, quarantined(tornAt4, tornAt4+"-1"), report.Unreached)
	require.Empty(t, report.Partitions[0].Scrubbed)

	require.NoError(t, mem.Remove(tornAt4+"-1"))
	report, err = Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, fs: mem})
	require.NoError(t, err)
	require.Empty(t, report.Unreached)
	require.Empty(t, strings.TrimSpace(content(t, mem, tornAt4)))
}
