package integrity

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

const (
	recordsName = "00000000000000000000.jsonl"
	entriesName = "00000000000000000000.index"
)

// files is the content of the directory d, by file name.
type files map[string]string

// open returns the log at path. A limit of 0 is the default one.
func (fs files) open(t require.TestingT, path string, limit int) *Log {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("d", 0o700))
	for name, data := range fs {
		require.NoError(t, vfs.ReplaceFile(mem, "d/"+name, []byte(data), 0o600))
	}
	return newLog(mem, path, path != "d", cmp.Or(limit, jsonl.DefaultMaxBytes))
}

func verify(log *Log, block int64) (out []Problem, n Totals, err error) {
	log.block = block
	err = log.Verify(context.Background(), &n, func(p Problem) bool {
		out = append(out, p)
		return true
	})
	return out, n, err
}

// verdict is the classification of one line. Only end is set for a valid line.
type verdict struct {
	end, position, length, intact int64
	kind                          string
}

// naiveVerdicts classifies the lines of recs in memory, without a Scanner.
func naiveVerdicts(t require.TestingT, c *classifier, recs string) (out []verdict) {
	saved, err := c.quarantined()
	require.NoError(t, err)
	start := int64(0)
	for line := range strings.Lines(recs) {
		raw, whole := strings.CutSuffix(line, "\n")
		data := raw
		if c.Local.Plain {
			data = string(jsonl.SkipBOM([]byte(raw)))
		}
		v := verdict{start + int64(len(line)), start, int64(len(line)), start, kindRecord}
		switch i := strings.IndexByte(raw, 0); {
		case i >= 0:
			v.kind, v.position, v.length = kindNUL, start+int64(i), int64(len(raw[i:])-len(strings.TrimLeft(raw[i:], "\x00")))
			v.intact += int64(strings.LastIndexByte(raw, 0)) + 1
		case !whole:
			v.kind = kindTail
		case len(raw) > c.limit:
		case saved.Gap([]byte(raw), start, v.end-1) != "", c.validate(start, []byte(data)) == nil:
			v = verdict{end: v.end}
		}
		out, start = append(out, v), v.end
	}
	return out
}

// requireLikeOracle checks that the lines are classified as by naiveVerdicts, and that
// the result of Verify does not depend on the block size.
func requireLikeOracle(t require.TestingT, log *Log, block int64) ([]Problem, Totals) {
	want, totals, err := verify(log, blockBytes)
	require.NoError(t, err)
	got, n, err := verify(log, block)
	require.NoError(t, err)
	if !slices.Equal(want, got) {
		require.Equal(t, want, got)
	}
	require.Equal(t, totals, n)

	ly, err := log.readLayout()
	require.NoError(t, err)
	h, err := log.Open(log.Pair(0))
	require.NoError(t, err)
	defer h.Close()
	var verdicts []verdict
	c := ly.newClassifier(context.Background(), h, true)
	c.onFinding = func(finding) error { return nil }
	c.onLine = func(_, end int64, bad *flaggedLine) {
		bad = cmp.Or(bad, new(flaggedLine))
		verdicts = append(verdicts, verdict{end, bad.Position, bad.Length, bad.intact, bad.Kind})
	}
	require.NoError(t, c.run())
	if want := naiveVerdicts(t, c, read(t, log.FS, h.Records)); !slices.Equal(want, verdicts) {
		require.Equal(t, want, verdicts)
	}
	return got, n
}

// TestVerifyLikeOracle damages logs in every way and compares.
func TestVerifyLikeOracle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		line := rapid.SampledFrom([]string{
			`{}`, `[1,2]`, `{"a":"b"}`, ``, ` `, `      `, `null `, "{}\r", `{"a":`, "\x00\x00", "{\x00}\x00", "\uFEFF{}", "\xff", "0123456789", `"0123456789012345678901234567890123456789"`,
		})
		lines := rapid.SliceOfN(line, 0, 60).Draw(t, "lines")
		recs := strings.Join(lines, "\n")
		if rapid.Bool().Draw(t, "whole") && recs != "" {
			recs += "\n"
		}
		entries := asEntries(append([]int64{0}, lineEnds(recs)...))
		idx := ""
		for _, e := range damaged(t, entries) {
			idx += string(binary.BigEndian.AppendUint64(nil, e))
		}
		idx = idx[:rapid.SampledFrom([]int{len(idx), len(idx), len(idx) / 2, 5, 0}).Draw(t, "bytes of the index")]
		fs := files{recordsName: recs, entriesName: idx, "f.jsonl": recs, "f.jsonl.index": idx}
		if rapid.Bool().Draw(t, "gap") {
			at := rapid.IntRange(0, len(recs)).Draw(t, "saved from")
			saved := recs[at:rapid.IntRange(at, len(recs)).Draw(t, "saved to")]
			fs[fmt.Sprintf("00000000000000000000.torn-%d", at)], fs[fmt.Sprintf("f.jsonl.torn-%d", at)] = saved, saved
		}
		if rapid.Bool().Draw(t, "promise") {
			fs["partition.json"] = fmt.Sprintf(`{"format":1,"sync":"%s","validate":"%s","batch":%d,"synced":{"base":0,"position":%d}}`,
				rapid.SampledFrom([]string{"always", "os"}).Draw(t, "sync"), rapid.SampledFrom([]string{"strict", "frame"}).Draw(t, "validate"),
				rapid.IntRange(0, 40).Draw(t, "batch"), rapid.IntRange(0, len(recs)+10).Draw(t, "synced"))
		}
		limit := rapid.SampledFrom([]int{0, 1, 9, 30}).Draw(t, "limit")
		block := rapid.Int64Range(1, 70).Draw(t, "block")
		for _, log := range []string{"d", "d/f.jsonl"} {
			l := fs.open(t, log, limit)
			// Some of these lines make a plain file look like UTF-16 or indented JSON.
			if !l.Local.Plain || foreign.Check(t.Context(), l.FS, l.Pair(0).Records, l.Pair(0).Index, foreign.Verify) == nil {
				requireLikeOracle(t, l, block)
			}
		}
	})
}

// lineEnds are the positions behind the newlines of text.
func lineEnds(text string) (ends []int64) {
	for i := range len(text) {
		if text[i] == '\n' {
			ends = append(ends, int64(i)+1)
		}
	}
	return ends
}

// TestVerifyLargeLikeOracle: many blocks, lines longer than a block and than
// what may be read, and so many problems that they do not fit into one
// batch.
func TestVerifyLargeLikeOracle(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	long := `"` + strings.Repeat("x", 300<<10) + `"` + "\n"
	many := strings.Repeat("{\"a\":1}\n", 20_000)
	for name, recs := range map[string]string{
		"long lines":    many + long + long + many + long,
		"a long tail":   many + strings.TrimSuffix(long, "\n"),
		"blank lines":   strings.Repeat("\n", 50_000),
		"bad lines":     strings.Repeat("bad\n", 20_000),
		"NULs":          many + strings.Repeat("\x00", 1<<20) + many,
		"NULs and none": strings.Repeat("\x00", 1<<20),
		"NULs at last":  many + strings.Repeat("\x00", 1<<20),
	} {
		t.Run(name, func(t *testing.T) {
			var idx []byte
			for _, end := range append([]int64{0}, lineEnds(recs)...) {
				idx = index.AppendEntry(idx, end)
			}
			for _, limit := range []int{0, 1000} {
				requireLikeOracle(t, files{recordsName: recs, entriesName: string(idx)}.open(t, "d", limit), 4<<10)
			}
		})
	}
}

// FuzzVerify gives arbitrary bytes as records, index and partition.json:
// verifying them ends, tells the same every time, and tells of something
// where the index is not that of the lines.
func FuzzVerify(f *testing.F) {
	good := string(index.AppendEntry(index.AppendEntry(nil, 0), 3))
	meta := `{"format":1,"sync":"always","validate":"strict","batch":100,"synced":{"base":0,"position":3}}`
	f.Add("{}\n", good, meta, byte(1))
	f.Add("{}\n{\n\n[]", good+good, "", byte(2))
	f.Add("\x00\x00\n", good+"\x00", `{"format":1`, byte(7))
	f.Add("", "", `{"format":2}`, byte(0))
	f.Add("{}{", good, meta, byte(1))
	f.Add("{}", "", meta, byte(1))
	f.Add("{}\n", "\xff\xff\xff\xff\xff\xff\xff\xff", `{"format":1,"sync":"os","validate":"frame","start":9,"synced":{"base":7,"position":1}}`, byte(3))
	f.Fuzz(func(t *testing.T, recs, idx, meta string, block byte) {
		fs := files{recordsName: recs, entriesName: idx, "f.jsonl": recs, "f.jsonl.index": idx}
		if meta != "" {
			fs["partition.json"] = meta
		}
		for _, log := range []string{"d", "d/f.jsonl"} {
			l := fs.open(t, log, 0)
			if _, err := l.readLayout(); err != nil {
				require.ErrorIs(t, err, segment.ErrNewerFormat)
				continue
			}
			if _, _, err := verify(l, blockBytes); l.Local.Plain && errors.Is(err, foreign.ErrFormat) {
				continue // a plain file of another format is refused, not classified
			}
			got, n := requireLikeOracle(t, l, int64(block)+1)
			require.Equal(t, int64(len(recs)), n.Bytes)
			requireSound(t, got, recs, idx)
		}
	})
}

// requireSound: problems lie within the files, and an index that is not that
// of the lines is one.
func requireSound(t require.TestingT, got []Problem, recs, idx string) {
	structure := 0
	for _, p := range got {
		require.NotEmpty(t, p.Kind)
		require.NotEmpty(t, p.Path)
		require.NotEmpty(t, p.Reason)
		require.GreaterOrEqual(t, p.Position, int64(0))
		require.GreaterOrEqual(t, p.Length, int64(0))
		if p.Kind != kindMeta && p.Kind != kindSegment {
			require.LessOrEqual(t, p.Position+p.Length, int64(len(recs)), "%+v", p)
		}
		if !p.Note {
			structure++
		}
	}
	want := ""
	for _, end := range append([]int64{0}, lineEnds(recs)...) {
		want += string(index.AppendEntry(nil, end))
	}
	noLines := idx == "" && !strings.Contains(recs, "\n")
	if idx != want && !noLines {
		require.NotZero(t, structure)
	}
}
