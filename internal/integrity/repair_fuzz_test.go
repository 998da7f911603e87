package integrity

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
)

// FuzzRepair: whatever two files hold, a repair ends; each line that was a
// record and stood alone is one afterwards, at its place; every byte that it
// changed is saved; and there is nothing left for a second one.
func FuzzRepair(f *testing.F) {
	entries := entriesOf(0, 8, 16, 24)
	f.Add([]byte(three), entries, uint64(0), false)
	f.Add([]byte(three[:20]), entries, uint64(0), false)
	f.Add([]byte(three[:9]+"\x00\x00\x00\x00\x00\x00\x00"+three[16:]), entries, uint64(0), false)
	f.Add([]byte(three[:7]+"x"+three[8:]), entries, uint64(3), false)
	f.Add([]byte("text\n\x00\x00\x00{}\n"), []byte{}, uint64(4), true)
	f.Add([]byte(three[:8]+"{}\n"+three[8:]), entries, uint64(0), true)
	f.Add([]byte("{\"n\":0} {ff}\n\x00"), entries, uint64(0), true)
	f.Add([]byte(three[:7]+"xxxx"+three[8:]), entriesOf(0, 8, 16, 1<<62), uint64(3), false)
	f.Fuzz(func(t *testing.T, recs, idx []byte, next uint64, plain bool) {
		opts := setting{plain: plain, acceptEdits: true}
		if next > 0 && next < 1<<10 && !plain {
			opts.next = next
		}
		fsys := vfstest.NewMem()
		state{idx: []uint64{}, tail: string(idx)}.put(t, fsys)
		require.NoError(t, vfs.ReplaceFile(fsys, firstPair.Records, recs, 0o600))
		p, err := opts.plan(fsys)
		if errors.Is(err, foreign.ErrFormat) {
			return
		}
		require.NoError(t, err)
		if p.unrepairable != "" {
			return
		}
		require.NoError(t, p.apply())
		after := read(t, fsys, p.Records)
		unspliced := after
		for _, s := range p.splices {
			lines := ""
			if s.size == 0 {
				lines = read(t, fsys, s.saved)
			}
			require.Empty(t, strings.TrimSpace(unspliced[s.start:s.start+s.size]))
			unspliced = unspliced[:s.start] + lines + unspliced[s.start+s.size:]
		}
		requireLinesKept(t, recs, []byte(unspliced), p)
		requireKept(t, fsys, string(recs), unspliced, "")
		requireIndexOf(t, fsys, after, plain)
		again, err := opts.plan(fsys)
		if plain && errors.Is(err, foreign.ErrFormat) {
			return // only the damage showed that the file was a log
		}
		require.NoError(t, err)
		require.False(t, again.needed(), "%+v", again)
	})
}

// requireLinesKept: a whole line that is a record is still there.
func requireLinesKept(t *testing.T, before, after []byte, p runnablePlan) {
	at := 0
	for line := range bytes.Lines(before) {
		rec, whole := bytes.CutSuffix(line, []byte{'\n'})
		// Half a line behind NUL bytes can look like a record. That of a whole
		// line is one if it is an object or array.
		if whole && jsonl.CheckStrict(rec, repairLimit) == nil && jsonl.Complete(rec) {
			require.True(t, at+len(line) <= len(after) && bytes.Equal(line, after[at:at+len(line)]), "line at %d: %q, %+v", at, line, p)
		}
		at += len(line)
	}
}

// requireIndexOf: the index is exactly that of the lines, where there is one.
func requireIndexOf(t *testing.T, fsys vfs.FS, recs string, plain bool) {
	got := read(t, fsys, firstPair.Index)
	if got == "" && !strings.Contains(recs, "\n") {
		return // an empty index describes no lines
	}
	want := index.AppendEntry(nil, 0)
	for i := range recs {
		if recs[i] == '\n' {
			want = index.AppendEntry(want, int64(i+1))
		}
	}
	require.Equal(t, want, []byte(got), "plain %v", plain)
}
