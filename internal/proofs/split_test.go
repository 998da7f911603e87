package proofs

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/dev/testplan"
)

// split returns the proofs of text. It requires that they are all of text, and that their line numbers are right.
func split(t require.TestingT, text string) (parts []string) {
	s, rest := newSplitter(iotest.HalfReader(strings.NewReader(text))), text
	for parts == nil || s.more() {
		part, firstLine, err := s.next()
		require.NoError(t, err)
		require.Equal(t, 1+strings.Count(text[:len(text)-len(rest)], "\n"), firstLine)
		require.True(t, strings.HasPrefix(rest, string(part)))
		parts, rest = append(parts, string(part)), rest[len(part):]
	}
	require.Empty(t, rest)
	return parts
}

func TestSplitUndoesConcatenation(t *testing.T) {
	l := newLedger(t, "log", 5)
	originals := []string{l.proof(0), l.proof(4), newLedger(t, "single", 1).proof(0)} // The last has no hashes.
	// Each edit leaves a proof that can be parsed.
	edits := []func(string) string{
		func(p string) string { return strings.Replace(p, "\nindex ", "\nextra YQ==\nindex ", 1) },
		func(p string) string { return strings.Replace(p, "\n\n— ", "\n"+header+"\n\n— ", 1) },
		func(p string) string { // The origin equals the header.
			head, note, _ := strings.Cut(p, "\n\n")
			_, note, _ = strings.Cut(note, "\n")
			return head + "\n\n" + header + "\n" + note
		},
		func(p string) string { return p + "— witness AAAAAAAA\n" },
		func(p string) string { return p + "\n\n" },
		func(p string) string { return strings.ReplaceAll(p, "\n", " \t\n") },
		func(p string) string { return strings.ReplaceAll(p, "\n", "\r\n") },
		func(p string) string { return "\ufeff" + p },
	}
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(rapid.SampledFrom(originals), 1, 5).Draw(t, "proofs")
		for i := range want {
			for _, edit := range edits {
				if rapid.Bool().Draw(t, "edit") {
					want[i] = edit(want[i])
				}
			}
			_, err := parse([]byte(want[i]))
			require.NoError(t, err)
		}
		want[0] = rapid.SampledFrom([]string{"", "\n", "\n \n\n"}).Draw(t, "start") + want[0]
		if last := &want[len(want)-1]; rapid.Bool().Draw(t, "no last newline") {
			*last = strings.TrimSuffix(*last, "\n")
		}
		require.Equal(t, want, split(t, strings.Join(want, "")))
	})
}

func TestLimitAppliesToEachProof(t *testing.T) {
	l := newLedger(t, "log", 2)
	check := func(padding int) error {
		blank := strings.Repeat(strings.Repeat(" ", 1023)+"\n", padding/1024)
		text := io.MultiReader(strings.NewReader(l.proof(0)), strings.NewReader(blank), strings.NewReader(l.proof(1)), strings.NewReader(blank))
		_, err := CheckAll(text, strings.NewReader(lineAt(0)+lineAt(1)), l.keys)
		return err
	}
	require.NoError(t, check(MaxBytes*5/8))
	require.ErrorContains(t, check(MaxBytes), "too large")
	_, err := CheckAll(strings.NewReader(strings.Repeat("x", MaxBytes+2)), strings.NewReader(""), l.keys)
	require.ErrorContains(t, err, "too large")
}

// FuzzSplit edits three concatenated proofs. Splitting must drop no byte, and must not divide a valid proof. An edit must
// not change what the proofs establish.
func FuzzSplit(f *testing.F) {
	l := newLedger(f, "log", 5)
	text, records := l.proof(3)+l.proof(0)+l.proof(4), lineAt(3)+lineAt(0)+lineAt(4)
	want, err := CheckAll(strings.NewReader(text), strings.NewReader(records), l.keys)
	require.NoError(f, err)
	r, inserts := testplan.Rand(f), []string{"", "\n", "\n\n", "\r", "\ufeff", "\n" + header + "\n", "\n— ", "1", l.proof(0)}
	for range testplan.Count(100, 100, 1000) {
		f.Add(uint16(r.IntN(len(text))), uint16(r.IntN(3)*r.IntN(3)*r.IntN(400)), inserts[r.IntN(len(inserts))])
	}
	f.Fuzz(func(t *testing.T, position, remove uint16, insert string) {
		at := int(position) % len(text)
		edited := text[:at] + insert + text[min(at+int(remove), len(text)):]
		parts := split(t, edited)
		for _, part := range parts {
			require.Equal(t, []string{part}, split(t, part))
		}
		if _, err := parse([]byte(edited)); err == nil {
			require.Len(t, parts, 1)
		}
		if got, err := CheckAll(strings.NewReader(edited), strings.NewReader(records), l.keys); err == nil {
			require.Equal(t, want, got)
		} else {
			require.ErrorAs(t, err, new(*CheckError))
		}
	})
}
