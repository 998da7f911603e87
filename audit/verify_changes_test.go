package audit

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// named lists the findings about signed records, such as "changed 4-5".
func named(p PartitionReport) (found []string) {
	for _, p := range p.Problems {
		if p.Kind == KindChanged || p.Kind == KindMissing || p.Kind == KindUnverified {
			found = append(found, fmt.Sprintf("%s %d-%d", p.Kind, p.Offset, p.Offset+p.Records))
		}
	}
	return found
}

func (l *ledger) failed() PartitionReport {
	r, err := l.verify(l.opts.FS)
	require.ErrorIs(l, err, ErrMismatch)
	return r.Partitions[0]
}

func numberedLines(from, to uint64) (text string) {
	for n := from; n < to; n++ {
		text += string(numberedRecord(n)) + "\n"
	}
	return text
}

// swap replaces the records [from, to) of one segment with other lines.
func (l *ledger) swap(from, to uint64, lines string, levels int) {
	l.edit(from-from%300, numberedLines(from, to), lines, levels)
}

func TestVerifyNamesEveryChange(t *testing.T) {
	lose := func(l *ledger, base uint64) { l.remove(ledgerPair(base).Records, ledgerPair(base).Index) }
	for name, c := range map[string]struct {
		change func(*ledger)
		want   string
	}{
		"edits":            {func(l *ledger) { l.swap(20, 23, "1\n2\n3\n", 0); l.swap(1999, 2000, "1\n", 0) }, "changed 20-23, changed 1999-2000"},
		"first continues":  {func(l *ledger) { l.swap(5, 7, "1\n2\n", 0) }, "changed 5-7"},
		"after a deletion": {func(l *ledger) { l.swap(10, 15, "", 0); l.swap(200, 201, "1\n", 0) }, "changed 10-15, changed 200-201"},
		"after insertions": {func(l *ledger) { l.swap(310, 311, "1\n2\n"+numberedLines(310, 311), 0); l.swap(599, 600, "1\n", 0) }, "changed 310-311, changed 599-600"},
		"end of a segment": {func(l *ledger) { l.swap(599, 600, numberedLines(599, 600)+"1\n", 0); l.swap(898, 900, "", 0) }, "changed 600-601, missing 898-900"},
		"replacement":      {func(l *ledger) { l.swap(700, 710, "1\n", 0) }, "changed 700-710"},
		"segments":         {func(l *ledger) { lose(l, 300); lose(l, 900); lose(l, 1200) }, "missing 300-600, missing 900-1500"},
		"segment and hashes": {func(l *ledger) { lose(l, 600); l.remove(ledgerPair(600).Hashes()); l.swap(1300, 1301, "1\n", 0) },
			"unverified 512-600, missing 600-900, unverified 900-1024, changed 1300-1301"},
		"forged leaves":          {func(l *ledger) { l.swap(700, 701, "1\n", 1); l.swap(1300, 1301, "1\n", 0) }, "unverified 512-768, changed 1300-1301"},
		"shift in forged leaves": {func(l *ledger) { l.swap(700, 701, "", 0); l.patch(ledgerPair(600).Hashes(), 0, []byte("12345678")) }, "unverified 512-769"},
		"forged tiles":           {func(l *ledger) { l.patch(ledgerFile("audit.tiles1"), 100, []byte("12345678")) }, "unverified 5-2000"},
		"compressed":             {func(l *ledger) { l.swap(700, 701, "1\n", 0); l.compress() }, "changed 700-701"},
		"unsigned lines":         {func(l *ledger) { l.extend(ledgerPair(1800).Records, "1\n2\n") }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLedger(t, 2000)
			l.swap(4, 5, "0\n", 0)
			c.change(l)
			require.Equal(t, strings.TrimSuffix("changed 4-5, "+c.want, ", "), strings.Join(named(l.failed()), ", "))
		})
	}
}

func TestVerifyLocatesRandomChanges(t *testing.T) {
	testplan.From(t, testplan.CI)
	r := testplan.Rand(t)
	for range testplan.Count(10, 10, 300) {
		l := newLedger(t, 1500)
		l.trim(300)
		l.swap(301, 302, "0\n", 0)
		want, lines := []string{"changed 301-302"}, []string{"0\n"}
		for from := uint64(310); from < 1500; from += 10 * (1 + r.Uint64N(20)) {
			records, text := r.Uint64N(5), strings.Repeat(fmt.Sprintln(from), r.IntN(5))
			if records == 0 && text == "" || from%300 == 0 {
				continue
			}
			l.swap(from, from+records+1, text+numberedLines(from+records, from+records+1), 0)
			want, lines = append(want, fmt.Sprintf("changed %d-%d", from, from+max(records, 1))), append(lines, text)
		}
		p := l.failed()
		require.Equal(t, want, named(p))
		for i, text := range lines {
			found := p.Problems[i]
			require.Equal(t, text, string(l.read(found.Path)[found.Position:][:found.Length]))
		}
	}
}

func TestVerifyAlignsEqualRecords(t *testing.T) {
	l := newLedger(t, 0)
	l.with(func(p *partition.Partition) error {
		_, err := p.AppendBatch(slices.Repeat([][]byte{[]byte("7")}, 20))
		return err
	})
	l.patch(ledgerPair(0).Records, 2*3, []byte("8"))
	l.patch(ledgerPair(0).Records, 2*9, []byte("8"))
	require.Equal(t, []string{"changed 3-4", "changed 9-10"}, named(l.failed()))
}

func TestVerifyBoundsChanges(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n = alignWindow + 5000
	l := newLedger(t, 0)
	l.opts.SegmentRecords = 0
	l.append(0, n)
	l.write(ledgerPair(0).Records, bytes.ReplaceAll(l.read(ledgerPair(0).Records), []byte("0}"), []byte("1}")))
	p := l.failed()
	require.Len(t, named(p), 1+maxProblems)
	require.Equal(t, (n+9)/10, len(named(p))+p.Omitted)
}
