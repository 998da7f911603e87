package integrity_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/partition"
)

// randomEdit deletes, inserts, changes, lengthens or swaps lines. Edits often touch the first line of a block, if
// blocks have 64 lines.
func randomEdit(rng *rand.Rand, lines []string, length func(int) int) []string {
	at := rng.IntN(len(lines))
	if rng.IntN(4) == 0 {
		at -= at % 64
	}
	n := 1
	if rng.IntN(4) == 0 {
		n += rng.IntN(200)
	}
	end := min(at+n, len(lines))
	switch rng.IntN(5) {
	case 0:
		return slices.Delete(lines, at, min(end, at+len(lines)/2))
	case 1:
		return slices.Insert(lines, at, slices.Repeat([]string{fmt.Sprintf("[%*d]\n", length(at)-3, -1)}, n)...)
	case 2:
		for i := at; i < end; i++ {
			lines[i] = strings.Replace(lines[i], "  ", "0,", 1)
		}
	case 3:
		for i := at; i < end; i++ {
			lines[i] = "[" + strings.Repeat(" ", 1+rng.IntN(2000)) + lines[i][1:]
		}
	default:
		other := rng.IntN(len(lines))
		lines[at], lines[other] = lines[other], lines[at]
	}
	return lines
}

// mismatches collects the records that problems, actions and warnings name as failing their checksums.
type mismatches struct {
	records  map[uint64]bool
	warnings bytes.Buffer
}

func (m *mismatches) options(e editable) *partition.Options {
	m.records = map[uint64]bool{}
	return &partition.Options{FS: e.fsys, Logger: slog.New(slog.NewTextHandler(&m.warnings, nil))}
}

func (m *mismatches) add(offset, records uint64) {
	for n := range records {
		m.records[offset+n] = true
	}
}

var mismatchWarning = regexp.MustCompile(`checksum mismatch in records? (\d+)(?: to (\d+))?`)

// blocks returns the indexes of the blocks whose records were named.
func (m *mismatches) blocks(t *testing.T, blocks checksum.Blocks) (named []int) {
	for _, match := range mismatchWarning.FindAllStringSubmatch(m.warnings.String(), -1) {
		first, err := strconv.ParseUint(match[1], 10, 64)
		require.NoError(t, err)
		last := first
		if match[2] != "" {
			last, err = strconv.ParseUint(match[2], 10, 64)
			require.NoError(t, err)
		}
		m.add(first, last+1-first)
	}
	for i, b := range blocks {
		for n := b.First; n < b.Next; n++ {
			require.Equal(t, m.records[b.First], m.records[n], "only a part of block %d is named", i)
		}
		if m.records[b.First] {
			named = append(named, i)
		}
	}
	return named
}

// TestVerifyAndRepairAgree checks that verify and repair name exactly the blocks that random edits have changed, and
// that the repaired log verifies.
func TestVerifyAndRepairAgree(t *testing.T) {
	rng := testplan.Rand(t)
	for round := range testplan.Count(12, 100, 3000) {
		length := []func(int) int{equalLength, variedLength}[round%2]
		sealed := round%4 < 2
		e := newEditable(t, 300+rng.IntN(900), sealed, length)
		blocks, err := checksum.ReadAll(e.fsys, editedPair.Checksums())
		require.NoError(t, err)
		e.edit(func(lines []string) []string {
			for range 1 << rng.IntN(4) {
				lines = randomEdit(rng, lines, length)
			}
			return lines
		})

		// All records differ, so a block can be in only one place. The edits move no whole block past another.
		original, edited := strings.Join(e.lines, ""), strings.Join(e.stored(), "")
		var want []int
		end, previousChanged := 0, false
		for i, b := range blocks {
			position := strings.Index(edited, original[b.Start:b.End])
			// Only the next block can show that lines were inserted between two blocks.
			changed := position < 0 || position != end && !previousChanged
			if changed {
				want = append(want, i)
			}
			end, previousChanged = position+int(b.Len()), changed
		}

		var byVerify mismatches
		p, err := partition.OpenReader("/p", byVerify.options(e))
		require.NoError(t, err)
		for problem, err := range p.Verify(t.Context()) {
			require.NoError(t, err)
			if problem.Kind == "checksum" {
				byVerify.add(problem.Offset, problem.Records)
			}
		}
		require.NoError(t, p.Close())
		require.Equal(t, want, byVerify.blocks(t, blocks), "verify in round %d", round)

		var byRepair mismatches
		report, err := partition.Repair(t.Context(), "/p", byRepair.options(e), partition.RepairOptions{AcceptEdits: true})
		require.NoError(t, err)
		var surplus []partition.RepairAction
		for _, a := range report.Actions {
			switch a.Action {
			case "checksum":
				byRepair.add(a.Offset, a.Records)
			case "surplus":
				surplus = append(surplus, a)
			}
		}
		// If removing the inserted lines restores a block, repair names those lines in place of the block.
		named := byRepair.blocks(t, blocks)
		for _, a := range surplus {
			i := slices.IndexFunc(blocks, func(b checksum.Block) bool { return b.First <= a.Offset && a.Offset < b.Next })
			if slices.Contains(want, i) && !slices.Contains(named, i) {
				require.Contains(t, edited[:a.Position]+edited[a.Position+a.Length:], original[blocks[i].Start:blocks[i].End])
				named = append(named, i)
			}
		}
		slices.Sort(named)
		require.Empty(t, report.Left)
		require.Equal(t, want, named, "repair in round %d", round)

		e.repair(partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: true})
		e.requireSound()
	}
}

// TestRepairedEditsVerify checks that a repair which leaves nothing undone gives a log that verifies, also if the edits
// made lines invalid, and whichever other files are missing.
func TestRepairedEditsVerify(t *testing.T) {
	rng := testplan.Rand(t)
	for round := range testplan.Count(64, 160, 4000) {
		t.Run(strconv.Itoa(round), func(t *testing.T) {
			length := []func(int) int{equalLength, variedLength}[rng.IntN(2)]
			e := newEditable(t, 20+rng.IntN(150), round&8 != 0, length)
			e.edit(func(lines []string) []string {
				for range rng.IntN(3) {
					lines = randomEdit(rng, lines, length)
				}
				for range rng.IntN(3) {
					at := min(rng.IntN(len(lines)*5/4), len(lines)-1)
					lines[at] = []string{"text\n", "\n", "  \n", "[1,", "[\x00]\n", "x" + lines[at][1:]}[rng.IntN(6)]
				}
				return lines
			})
			for bit, name := range []string{"/p/partition.json", editedPair.Index, editedPair.Checksums()} {
				if round>>bit&1 != 0 {
					require.NoError(t, e.fsys.Remove(name))
				}
			}
			r, err := partition.Repair(t.Context(), "/p", &partition.Options{FS: e.fsys}, partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: true})
			require.NoError(t, err)
			if len(r.Left) == 0 {
				e.requireSound()
			}
		})
	}
}

func TestDeletedBlockKeepsOffsets(t *testing.T) {
	rng := testplan.Rand(t)
	for round := range testplan.Count(12, 60, 1000) {
		e := newEditable(t, 3000, round%2 == 0, func(int) int { return 30 + rng.IntN(8) })
		from := rng.IntN(1500) * min(round%3, 1)
		to := from + 2 + rng.IntN(1000)
		// Within the segment, only unequal lengths at its edges can show where the block was.
		for from > 0 && len(e.lines[from]) == len(e.lines[to]) {
			to++
		}
		e.edit(func(lines []string) []string { return slices.Delete(lines, from, to) })
		e.repair(partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: true})
		e.requireSound()
		after := e.stored()
		require.Equal(t, e.lines[:from], after[:from], "round %d", round)
		require.Equal(t, e.lines[to:], after[to:], "round %d", round)
	}
}
