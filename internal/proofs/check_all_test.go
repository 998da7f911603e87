package proofs

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// The check passes exactly if each line has its own proof, and no record is repeated.
func TestCheckAllAgreesWithAModel(t *testing.T) {
	const size = 6
	logs := []*ledger{newLedger(t, "a", size), newLedger(t, "b", size)}
	var texts []string // by the number of the log times size, plus the offset
	for _, l := range logs {
		for offset := range uint64(size) {
			texts = append(texts, l.proof(offset))
			l.add(int(offset % 2)) // The proofs of one origin have several checkpoints.
		}
	}
	keys, number := slices.Concat(logs[0].keys, logs[1].keys), rapid.IntRange(0, len(texts)-1)
	rapid.Check(t, func(t *rapid.T) {
		chosen := rapid.SliceOfN(number, 0, 5).Draw(t, "proofs")
		var proofs string
		var honest []string
		for _, n := range chosen {
			proofs, honest = proofs+texts[n], append(honest, lineAt(uint64(n%size)))
		}
		lines, at := slices.Clone(honest), rapid.IntRange(0, len(honest)).Draw(t, "line")
		if rapid.Bool().Draw(t, "remove") && at < len(lines) {
			lines = slices.Delete(lines, at, at+1)
		}
		if rapid.Bool().Draw(t, "insert") {
			lines = slices.Insert(lines, rapid.IntRange(0, len(lines)).Draw(t, "before"), lineAt(uint64(number.Draw(t, "record")%size)))
		}
		records := strings.Join(lines, "")
		if rapid.Bool().Draw(t, "no last newline") {
			records = strings.TrimSuffix(records, "\n")
		}

		proved, err := CheckAll(strings.NewReader(proofs), strings.NewReader(records), keys)
		distinct := slices.Compact(slices.Sorted(slices.Values(chosen)))
		if len(chosen) == 0 || len(distinct) < len(chosen) || !slices.Equal(honest, lines) {
			require.ErrorIs(t, err, merkle.ErrMismatch)
			return
		}
		require.NoError(t, err)
		var got []int
		for _, p := range proved {
			require.True(t, slices.IsSorted(p.Offsets))
			first := slices.IndexFunc(texts, func(text string) bool { return strings.Contains(text, p.Origin) })
			for _, offset := range p.Offsets {
				got = append(got, first+int(offset))
			}
		}
		require.ElementsMatch(t, chosen, got)
	})
}

func TestCheckAllNamesTheLines(t *testing.T) {
	l := newLedger(t, "log", 3)
	p0, p1, p2, r0, r1, r2 := l.proof(0), l.proof(1), l.proof(2), lineAt(0), lineAt(1), lineAt(2)
	for name, c := range map[string]struct{ proofs, records, want string }{
		"no proofs":        {"", "", "it is empty"},
		"too few lines":    {p0 + p1 + p2, r0 + r1, "3 proofs, but the records have only 2 lines, so line 3 is missing"},
		"too many lines":   {p0 + p1, r0 + r1 + r2, "line 3 has no proof"},
		"last blank line":  {p0 + p1, r0 + r1 + "\n", "line 3 has no proof"},
		"swapped lines":    {p0 + p1 + p2, r0 + r2 + r1, "^line 2 of .* offset 1: .*\nline 3 of .* offset 2: "},
		"repeated pair":    {p0 + p1 + p0, r0 + r1 + r0, "^line 3 of .* repeats line 1: both are record 0 of "},
		"CRLF":             {p0 + p1, r0 + strings.Replace(r1, "\n", "\r\n", 1), "^line 2 of .* carriage return was added"},
		"CR alone":         {p0 + p1, strings.Replace(r0, "\n", "\r", 1) + r1, "only 1 line\nline 1 of "},
		"removed line":     {p0 + p1 + p2, r0 + r2, "^there are 3 proofs, but the records have only 2 lines\nline 2 of "},
		"inserted line":    {p0 + p1, r0 + r2 + r1, "^there are 2 proofs, but the records have more lines\nline 2 of "},
		"text in between":  {p0 + "and\n" + p1, r0 + r1, "^line 1 of .* invalid proof"},
		"text at the end":  {p0 + p1 + "bye\n", r0 + r1, "^line 2 of .* invalid proof"},
		"forged later one": {p0 + strings.Replace(p1, "\ntime 2", "\ntime 1", 1), r0 + r1, "^line 2 of .* does not match its signature"},
		"another key":      {p0 + newLedger(t, "other", 3).proof(1), r0 + r1, "^line 2 of .* wrong key"},
		"one proof":        {p0, r0 + r1, "^the record does not match the proof for offset 0: the input has several lines"},
	} {
		_, err := CheckAll(strings.NewReader(c.proofs), strings.NewReader(c.records), l.keys)
		failed, ok := errors.AsType[*CheckError](err)
		require.True(t, ok, "%s: %v", name, err)
		require.Regexp(t, c.want, errors.Join(failed.Problems...).Error(), name)
	}

	_, err := CheckAll(strings.NewReader(strings.Repeat(p0, 25)), strings.NewReader(strings.Repeat(r1, 25)), l.keys)
	failed, _ := errors.AsType[*CheckError](err)
	require.Len(t, failed.Problems, maxFailures)
	require.Equal(t, 25-maxFailures, failed.Omitted)
}

func TestCheckAllFindsAFork(t *testing.T) {
	l := newLedger(t, "log", 2)
	early := l.proof(0)
	opts := l.opts
	opts.FS = vfstest.NewMem()
	require.NoError(t, opts.FS.Mkdir("log", 0o700))
	names, err := l.loc.List()
	require.NoError(t, err)
	for _, name := range names {
		path := l.loc.Join(name).Path()
		data, err := vfs.ReadFile(l.opts.FS, path, 1<<24)
		require.NoError(t, err)
		require.NoError(t, vfs.ReplaceFile(opts.FS, path, data, 0o600))
	}
	fork, err := partition.Open("log", &opts)
	require.NoError(t, err)
	_, err = fork.Append([]byte(`{"n":"forked"}`))
	require.NoError(t, errors.Join(err, fork.Close()))
	forked, err := One(t.Context(), store.Resolve(opts.FS, "log"), 1)
	require.NoError(t, err)
	l.add(1)

	// A checkpoint of another size lies between the two that contradict each other.
	_, err = CheckAll(strings.NewReader(l.proof(2)+early+string(forked)), strings.NewReader(lineAt(2)+lineAt(0)+lineAt(1)), l.keys)
	require.ErrorIs(t, err, merkle.ErrMismatch)
	require.Regexp(t, "^line 3 of .* fork: .* line 1 both cover 3 records of ", err.Error())

	for sizes, first := range map[int]string{1: l.proof(0), 2: early} {
		proved, err := CheckAll(strings.NewReader(first+l.proof(1)), strings.NewReader(lineAt(0)+lineAt(1)), l.keys)
		require.NoError(t, err)
		require.Equal(t, sizes, proved[0].Sizes)
	}
}

// A failed read is no verdict, wherever it happens.
func TestCheckAllReturnsReadErrors(t *testing.T) {
	l := newLedger(t, "log", 2)
	failing := func(text string) io.Reader {
		return io.MultiReader(strings.NewReader(text), iotest.ErrReader(fs.ErrClosed))
	}
	for proofs, records := range map[string]string{l.proof(0): lineAt(0), l.proof(0) + l.proof(1): lineAt(0) + lineAt(1)} {
		_, err := CheckAll(failing(proofs), strings.NewReader(records), l.keys)
		require.ErrorIs(t, err, fs.ErrClosed)
		for _, read := range []string{records, records[:3]} {
			_, err = CheckAll(strings.NewReader(proofs), failing(read), l.keys)
			require.ErrorIs(t, err, fs.ErrClosed)
		}
	}
}
