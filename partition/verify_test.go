package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/integrity"
)

// verifyIdle verifies a log without waiting for a running writer.
func verifyIdle(p *Partition) (out []Problem, n Verified, err error) {
	log := p.checker()
	log.Grace = 0
	err = log.Verify(context.Background(), (*integrity.Totals)(&n), func(found integrity.Problem) bool {
		out = append(out, Problem(found.Public()))
		return true
	})
	return out, n, err
}

// files holds the content of a log's files, by name.
type files map[string]string

// open opens a log in memory that consists of these files.
func (fs files) open(t require.TestingT, log string) *Partition {
	p, err := fs.tryOpen(t, log)
	require.NoError(t, err)
	return p
}

func (fs files) tryOpen(t require.TestingT, log string) (*Partition, error) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("d", 0o700))
	for name, data := range fs {
		require.NoError(t, vfs.ReplaceFile(mem, "d/"+name, []byte(data), 0o600))
	}
	return OpenReader(log, &Options{FS: mem})
}

const (
	recordsName = "00000000000000000000.jsonl"
	entriesName = "00000000000000000000.index"
)

// verify verifies the log that consists of these files.
func (fs files) verify(t testing.TB, log string) []Problem {
	t.Helper()
	p := fs.open(t, log)
	got, _, err := verifyIdle(p)
	require.NoError(t, err)
	require.NoError(t, p.Close())
	return got
}

// segment adds a segment of n records of eight bytes.
func (fs files) segment(base uint64, n int) {
	recs := strings.Repeat("{\"n\":0}\n", n)
	fs[fmt.Sprintf("%020d.jsonl", base)], fs[fmt.Sprintf("%020d.index", base)] = recs, string(newlineIndex(recs))
}

// promise adds a partition.json with the first offset start, and a durable watermark at position in the segment base.
func (fs files) promise(start, base uint64, position int64) {
	fs["partition.json"] = fmt.Sprintf(`{"format":1,"sync":"os","validate":"strict","batch":100,"start":%d,"synced":{"base":%d,"position":%d}}`, start, base, position)
}

func (fs files) drop(stem string) {
	delete(fs, stem+".jsonl")
	delete(fs, stem+".index")
}

// problems verifies the log at path.
func problems(t testing.TB, path string) []Problem {
	t.Helper()
	p, err := OpenReader(path, nil)
	require.NoError(t, err)
	defer func() { require.NoError(t, p.Close()) }()
	var out []Problem
	for problem, err := range p.Verify(t.Context()) {
		require.NoError(t, err)
		out = append(out, problem)
	}
	return out
}

// brief is what the tests compare of a Problem.
type brief struct {
	kind     string
	offset   uint64
	records  uint64
	position int64
	length   int64
	note     bool
}

func briefs(ps []Problem) []brief {
	var out []brief
	for _, p := range ps {
		out = append(out, brief{p.Kind, p.Offset, p.Records, p.Position, p.Length, p.Note})
	}
	return out
}

// Verify reports the kind, offsets and bytes of each kind of damage. The log has ten records of eight bytes each.
func TestVerifyPartition(t *testing.T) {
	nul := strings.Repeat("\x00", 7)
	for name, c := range map[string]struct {
		damage func(t *testing.T, recs, idx string)
		want   []brief
	}{
		"clean": {func(t *testing.T, recs, idx string) {}, nil},
		"record cut": {func(t *testing.T, recs, idx string) {
			require.NoError(t, os.Truncate(recs, 76))
		}, []brief{{KindTail, 9, 1, 72, 4, false}, {KindMeta, 9, 1, 76, 4, false}}},
		"records cut": {func(t *testing.T, recs, idx string) {
			require.NoError(t, os.Truncate(recs, 40))
		}, []brief{{KindMeta, 5, 5, 40, 40, false}}},
		"records emptied": {func(t *testing.T, recs, idx string) {
			require.NoError(t, os.Truncate(recs, 0))
		}, []brief{{KindMeta, 0, 10, 0, 80, false}}},
		"torn tail": {func(t *testing.T, recs, idx string) {
			appendTo(t, recs, `{"n":`)
		}, []brief{{KindTail, 10, 1, 80, 5, false}}},
		"index behind": {func(t *testing.T, recs, idx string) {
			appendTo(t, recs, "{}\n{}\n")
		}, []brief{{KindBehind, 10, 2, 80, 6, false}}},
		"index partial": {func(t *testing.T, recs, idx string) {
			appendTo(t, idx, "\x00\x00")
		}, []brief{{KindIndex, 0, 0, 0, 0, false}}},
		"index ahead": {func(t *testing.T, recs, idx string) {
			appendTo(t, idx, string(index.AppendEntry(index.AppendEntry(nil, 88), 96)))
		}, []brief{{KindAhead, 10, 2, 80, 0, false}}},
		"index missing": {func(t *testing.T, recs, idx string) {
			require.NoError(t, os.Remove(idx))
		}, []brief{{KindIndex, 0, 0, 0, 0, false}}},
		"entry wrong": {func(t *testing.T, recs, idx string) {
			patch(t, idx, 24, string(index.AppendEntry(nil, 23)))
		}, []brief{{KindEntry, 2, 1, 16, 8, false}}},
		"first entry wrong": {func(t *testing.T, recs, idx string) {
			patch(t, idx, 0, string(index.AppendEntry(nil, 1)))
		}, []brief{{KindEntry, 0, 1, 0, 0, false}}},
		"last entry wrong": {func(t *testing.T, recs, idx string) {
			patch(t, idx, 80, string(index.AppendEntry(nil, 79)))
		}, []brief{{KindEntry, 9, 1, 72, 8, false}}},
		"entries zero": {func(t *testing.T, recs, idx string) {
			patch(t, idx, 24, strings.Repeat("\x00", 24))
		}, []brief{{KindEntry, 2, 3, 16, 24, false}}},
		"entries zero to the end": {func(t *testing.T, recs, idx string) {
			patch(t, idx, 24, strings.Repeat("\x00", 64))
		}, []brief{{KindEntry, 2, 8, 16, 64, false}}},
		"entries zero behind the end": {func(t *testing.T, recs, idx string) {
			appendTo(t, idx, strings.Repeat("\x00", 800))
		}, []brief{{KindAhead, 10, 100, 80, 0, false}}},
		"index garbage": {func(t *testing.T, recs, idx string) {
			patch(t, idx, 0, strings.Repeat("garbage!", 11))
		}, []brief{{KindIndex, 0, 10, 0, 80, false}}},
		"index empty": {func(t *testing.T, recs, idx string) {
			require.NoError(t, os.Truncate(idx, 0))
		}, []brief{{KindBehind, 0, 10, 0, 80, false}}},
		"index less than an entry": {func(t *testing.T, recs, idx string) {
			require.NoError(t, os.Truncate(idx, 7))
		}, []brief{{KindIndex, 0, 0, 0, 0, false}}},
		"index lost its end": {func(t *testing.T, recs, idx string) {
			require.NoError(t, os.Truncate(idx, 64))
		}, []brief{{KindBehind, 7, 3, 56, 24, false}}},
		"record no json": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 16, "nothing")
		}, []brief{{KindRecord, 2, 1, 16, 8, false}}},
		"NULs": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 16, nul)
		}, []brief{{KindNUL, 2, 1, 16, 7, false}}},
		"line joined": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 23, ",")
		}, []brief{{KindRecord, 2, 2, 16, 16, false}}},
		"lines joined to a record": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 16, "[1,          2]")
		}, []brief{{KindSplit, 2, 2, 16, 16, false}}},
		"NULs over lines": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 20, strings.Repeat("\x00", 24))
		}, []brief{{KindNUL, 2, 4, 20, 24, false}}},
		"NUL up to where a record begins": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 20, strings.Repeat("\x00", 20))
		}, []brief{{KindNUL, 2, 3, 20, 20, false}}},
		"NUL for whole records": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 16, strings.Repeat("\x00", 24))
		}, []brief{{KindNUL, 2, 3, 16, 24, false}}},
		"NUL for a newline": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 23, "\x00")
		}, []brief{{KindNUL, 2, 1, 23, 1, false}}},
		"line split": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 16, "12\n4567")
		}, []brief{{KindSplit, 2, 1, 16, 8, false}}},
		"line split into no records": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 20, "\n")
		}, []brief{{KindSplit, 2, 1, 16, 8, false}}},
		"lines split and joined": {func(t *testing.T, recs, idx string) {
			patch(t, recs, 16, "12\n4567")
			patch(t, recs, 48, "[1,          2]")
			patch(t, recs, 72, "x")
		}, []brief{{KindEntry, 2, 5, 16, 32, false}, {KindRecord, 9, 1, 72, 8, false}}},
		"partition.json missing": {func(t *testing.T, recs, idx string) {
			require.NoError(t, os.Remove(filepath.Join(filepath.Dir(recs), "partition.json")))
		}, []brief{{KindMeta, 0, 0, 0, 0, true}}},
		"partition.json broken": {func(t *testing.T, recs, idx string) {
			writeFile(t, filepath.Join(filepath.Dir(recs), "partition.json"), "{")
		}, []brief{{KindMeta, 0, 0, 0, 0, false}}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "p")
			tenRecords(t, dir)
			recs, idx := filepath.Join(dir, "00000000000000000000.jsonl"), filepath.Join(dir, "00000000000000000000.index")
			c.damage(t, recs, idx)
			synctest.Test(t, func(t *testing.T) { require.Equal(t, c.want, briefs(problems(t, dir))) }) // it waits for a writer
		})
	}
}

func tenRecords(t testing.TB, path string) {
	p := mustOpen(t, path, nil)
	for n := range 10 {
		_, err := p.Append([]byte(`{"n":` + string(rune('0'+n)) + `}`))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
}

func appendTo(t *testing.T, path, s string) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	_, err = f.WriteString(s)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func patch(t *testing.T, path string, at int64, s string) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte(s), at)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func TestVerifyPlainFile(t *testing.T) {
	for name, c := range map[string]struct {
		content string
		want    []brief
	}{
		"clean":               {"{}\n[]\n", nil},
		"later marks":         {"{}\n\uFEFF[]\n\uFEFF{}", []brief{{KindBOM, 1, 1, 3, 3, true}, {KindBOM, 2, 1, 9, 3, true}, {KindTail, 2, 1, 9, 5, true}}},
		"byte order mark":     {"\uFEFF{}\n[]\n", []brief{{KindBOM, 0, 1, 0, 3, true}}},
		"carriage return":     {"{}\r\n[]\r\n", nil},
		"blank lines":         {"{}\n\n\r\n", []brief{{KindRecord, 1, 1, 3, 1, false}, {KindRecord, 2, 1, 4, 2, false}}},
		"complete at the end": {"{}\n[]", []brief{{KindTail, 1, 1, 3, 2, true}}},
		"torn at the end":     {"{}\n[", []brief{{KindTail, 1, 1, 3, 1, false}}},
		"hole": {strings.Repeat("\x00", 4096) + "{}\n[]\n",
			[]brief{{KindNUL, 0, 1, 0, 4096, false}}},
		"text behind the value": {"{} x\n{}\n", []brief{{KindRecord, 0, 1, 0, 5, false}}},
	} {
		t.Run(name, func(t *testing.T) {
			path := writeFile(t, filepath.Join(t.TempDir(), "f.jsonl"), c.content)
			require.Equal(t, c.want, briefs(problems(t, path)))
		})
	}
}

// If a plain file has the index of another file, Verify reports the index, and does not call the records damaged.
func TestVerifyForeignIndex(t *testing.T) {
	path := writeFile(t, filepath.Join(t.TempDir(), "f.jsonl"), strings.Repeat("{\"a\":1}\n", 1000))
	var idx []byte
	for i := range int64(1001) {
		idx = index.AppendEntry(idx, 7*i)
	}
	writeFile(t, path+".index", string(idx))
	got := problems(t, path)
	require.NotEmpty(t, got)
	for _, p := range got {
		require.NotEqual(t, KindRecord, p.Kind)
	}
}

// Verify reports missing and damaged segments with their offsets. The log has segments of 100, 100 and 50 records.
func TestVerifySegments(t *testing.T) {
	const first, second, third = "00000000000000000000", "00000000000000000100", "00000000000000000200"
	line := strings.Repeat("{\"n\":0}\n", 1)
	for name, c := range map[string]struct {
		damage func(files)
		want   []brief
		reason string // of the first problem
	}{
		"clean":   {func(fs files) {}, nil, ""},
		"trimmed": {func(fs files) { fs.drop(first); fs.promise(100, 200, 400) }, nil, ""},
		"first away": {func(fs files) { fs.drop(first) },
			[]brief{{KindSegment, 0, 100, 0, 0, false}}, "segment 0 is missing (the next segment starts at offset 100); restore the records with 'jlq repair --from COPY "},
		"middle away": {func(fs files) { fs.drop(second) },
			[]brief{{KindSegment, 100, 100, 0, 0, false}}, "segment 100 is missing (the next segment starts at offset 200; the previous"},
		"last away": {func(fs files) { fs.drop(third) },
			[]brief{{KindSegment, 200, 0, 0, 400, false}}, "segment 200 is missing (partition.json refers to it); restore the records with 'jlq repair --from COPY "},
		"records of the last away": {func(fs files) { delete(fs, third+".jsonl") },
			[]brief{{KindSegment, 200, 0, 0, 400, false}}, "restore the records with 'jlq repair --from COPY "},
		"records of the middle away": {func(fs files) { delete(fs, second+".jsonl") },
			[]brief{{KindSegment, 100, 100, 0, 0, false}}, "only its index exists"},
		"all away": {func(fs files) { fs.drop(first); fs.drop(second); fs.drop(third) },
			[]brief{{KindSegment, 200, 0, 0, 400, false}}, "restore the records with 'jlq repair --from COPY "},
		"roll broken off": {func(fs files) { fs["00000000000000000250.index"] = "" },
			[]brief{{KindSegment, 250, 0, 0, 0, true}}, "unfinished roll"},
		"roll left behind": {func(fs files) { fs["00000000000000000220.index"] = ""; fs["00000000000000000220.jsonl"] = "" },
			[]brief{{KindSegment, 220, 0, 0, 0, true}}, "unfinished roll"},
		"roll beyond the end": {func(fs files) { fs["00000000000000000260.jsonl"] = "" },
			[]brief{{KindSegment, 250, 10, 0, 0, false}}, "starts at offset 260 instead of 250"},
		"trim broken off": {func(fs files) { delete(fs, first+".jsonl"); fs.promise(200, 200, 400) },
			[]brief{{KindSegment, 200, 0, 0, 0, true}}, "before the start of the log"},
		"empty one away": {func(fs files) { fs.drop(first); fs.drop(second); fs.drop(third); fs.promise(0, 0, 0) },
			[]brief{{KindSegment, 0, 0, 0, 0, false}}, "it was empty, and the next writer to open the log creates it again"},
		"sealed one cut": {func(fs files) { fs[first+".jsonl"] = fs[first+".jsonl"][:790] },
			[]brief{{KindTail, 98, 1, 784, 6, false}, {KindAhead, 98, 2, 790, 0, false}}, "the last line has no newline; an indexed record is truncated; restore the records with 'jlq repair --from COPY d', or run 'jlq repair d' to preview a repair"},
		"sealed one and its index cut": {func(fs files) { fs.segment(0, 90) },
			[]brief{{KindSegment, 90, 10, 0, 0, false}}, "the previous one may be truncated"},
		"sealed one grew": {func(fs files) { fs[second+".jsonl"] += line },
			[]brief{{KindBehind, 200, 1, 800, 8, false}}, "the index lacks 1 line at its end; run 'jlq repair d' to preview a repair"},
		"sealed one grew with its index": {func(fs files) { fs.segment(100, 101) },
			[]brief{{KindSegment, 200, 1, 0, 0, false}}, "these offsets are used twice"},
		"line inserted into a sealed one": {func(fs files) { fs[second+".jsonl"] = "[\"inserted\"]\n" + fs[second+".jsonl"] },
			[]brief{{KindShift, 100, 100, 0, 813, false}}, "an edit inserted 1 line (13 bytes) at record 100"},
		"index of a sealed one away": {func(fs files) { delete(fs, first+".index") },
			[]brief{{KindIndex, 0, 0, 0, 0, false}}, "the index is missing; run 'jlq repair d' to preview a repair"},
		"last cut below what was synced": {func(fs files) { fs[third+".jsonl"] = fs[third+".jsonl"][:100] },
			[]brief{{KindTail, 212, 1, 96, 4, false}, {KindMeta, 212, 38, 100, 300, false}}, "record is truncated"},
		"synced within a line": {func(fs files) { fs.promise(0, 200, 83) },
			[]brief{{KindMeta, 210, 1, 80, 8, false}}, "the synced position in partition.json (83) is inside a line"},
		"line edited below what was synced": {func(fs files) { fs[third+".jsonl"] = "[\"edited\"]\n" + fs[third+".jsonl"][8:] },
			[]brief{{KindShift, 200, 50, 0, 403, false}}, "an edit inserted 3 bytes at record 200"},
		"lines deleted and edited below what was synced": {func(fs files) { fs[third+".jsonl"] = fs[third+".jsonl"][8:192] + "[1]\n" + fs[third+".jsonl"][200:] },
			[]brief{{KindShift, 223, 27, 184, 204, false}}, "an edit deleted 1 line (12 bytes) at record 223"},
		"line deleted that was like the others": {func(fs files) { fs[third+".jsonl"] = fs[third+".jsonl"][8:] },
			[]brief{{KindMeta, 249, 1, 392, 8, false}}, "it lacks record 249, or an edit deleted 1 line (8 bytes) at or after record 200; the file ends at position 392 but was synced up to 400; restore"},
	} {
		t.Run(name, func(t *testing.T) {
			fs := files{}
			fs.segment(0, 100)
			fs.segment(100, 100)
			fs.segment(200, 50)
			fs.promise(0, 200, 400)
			c.damage(fs)
			got := fs.verify(t, "d")
			require.Equal(t, c.want, briefs(got))
			if len(got) > 0 {
				require.Contains(t, got[0].Reason, c.reason)
				if strings.Contains(c.reason, "is missing") && got[0].Kind == KindSegment {
					require.Contains(t, got[0].Path, fmt.Sprintf("%020d.jsonl", got[0].Offset), "the file that is missing")
				}
			}
		})
	}
}

// Verify calls damage after the durable records harmless, and advises a repair for damage in them.
func TestVerifyPromise(t *testing.T) {
	for name, c := range map[string]struct {
		sync   string
		tail   string
		synced int
		want   []brief
		reason []string
	}{
		"torn":                 {"always", `{"n":`, 80, []brief{{KindTail, 10, 1, 80, 5, false}}, []string{"this torn tail is harmless"}},
		"torn and weak":        {"os", `{"n":`, 16, []brief{{KindTail, 10, 1, 80, 5, false}}, []string{"this torn tail is harmless: it was never synced, so sync mode os does not guarantee it"}},
		"torn and promised":    {"os", `{"n":`, 85, []brief{{KindTail, 10, 1, 80, 5, false}}, []string{"the record is truncated; restore the records with 'jlq repair --from COPY d', or run 'jlq repair d' to preview a repair"}},
		"farther than a batch": {"always", strings.Repeat("x", 101), 80, []brief{{KindTail, 10, 1, 80, 101, false}}, []string{"record is truncated"}},
		"NULs":                 {"always", "\x00\x00\x00", 80, []brief{{KindNUL, 10, 1, 80, 3, false}}, []string{"3 NUL bytes; this torn tail is harmless"}},
		"bad lines": {"always", "x\ny\n", 80, []brief{{KindRecord, 10, 1, 80, 2, false}, {KindRecord, 11, 1, 82, 2, false}, {KindBehind, 10, 2, 80, 4, false}},
			[]string{"; it was never acknowledged; the next writer to open the log quarantines it and all later lines", "where a value should be", "the index lacks 2 lines at its end; the next writer to open the log indexes 0 of them"}},
		"a bad line behind good ones": {"always", "1\n2\ny\n3\n", 80, []brief{{KindRecord, 12, 1, 84, 2, false}, {KindBehind, 10, 4, 80, 8, false}},
			[]string{"the next writer to open the log quarantines it and all later lines", "the index lacks 4 lines at its end; the next writer to open the log indexes 2 of them"}},
		"bad lines, promised": {"os", "x\n", 82, []brief{{KindRecord, 10, 1, 80, 2, false}, {KindBehind, 10, 1, 80, 2, false}},
			[]string{"where a value should be", "run 'jlq repair d' to preview a repair"}},
		"bad lines, of which nothing was promised": {"", "x\n", 0, []brief{{KindMeta, 0, 0, 0, 0, true}, {KindRecord, 10, 1, 80, 2, false}, {KindBehind, 10, 1, 80, 2, false}},
			[]string{"the file is missing", "where a value should be", "the next writer to open the log updates the index"}},
	} {
		t.Run(name, func(t *testing.T) {
			fs := files{}
			fs.segment(0, 10)
			fs[recordsName] += c.tail
			if c.sync != "" {
				fs["partition.json"] = fmt.Sprintf(`{"format":1,"sync":"%s","validate":"strict","batch":100,"synced":{"base":0,"position":%d}}`, c.sync, c.synced)
			}
			got := fs.verify(t, "d")
			require.Equal(t, c.want, briefs(got))
			for i, p := range got {
				require.Contains(t, p.Reason, c.reason[i])
				require.Equal(t, strings.Contains(c.reason[i], "all later lines"), strings.Contains(p.Reason, "all later lines"))
			}
		})
	}
}

// A truncated record that the index lists was once visible, so Verify does not call it harmless in any sync mode.
func TestVerifyPublishedTail(t *testing.T) {
	for sync, advice := range map[string]string{"always": "restore the records with 'jlq repair --from COPY d', or run 'jlq repair d' to preview a repair", "os": "the next writer to open the log removes the extra entries and reports the loss"} {
		fs := files{}
		fs.segment(0, 10)
		fs[recordsName] = fs[recordsName][:76]
		fs["partition.json"] = fmt.Sprintf(`{"format":1,"sync":"%s","validate":"strict","batch":100,"synced":{"base":0,"position":40}}`, sync)
		got := fs.verify(t, "d")
		require.Equal(t, []brief{{KindTail, 9, 1, 72, 4, false}, {KindAhead, 9, 1, 76, 0, false}}, briefs(got))
		require.Contains(t, got[0].Reason, "the last line has no newline; an indexed record is truncated")
		require.Equal(t, "the file has 1 record fewer than the index: it lacks record 9; "+advice, got[1].Reason)
	}
}

// Zeros at the end of the index describe no record, so Verify reports no loss for them.
func TestVerifyZeroTail(t *testing.T) {
	fs := files{}
	fs.segment(0, 10)
	fs["00000000000000000000.index"] += strings.Repeat("\x00", 16)
	fs["partition.json"] = `{"format":1,"sync":"always","validate":"strict","batch":100,"synced":{"base":0,"position":80}}`
	got := fs.verify(t, "d")
	require.Equal(t, []brief{{KindAhead, 10, 2, 80, 0, false}}, briefs(got))
	require.Equal(t, "index entries 11 to 12 are zero, which is typical of a power loss; no record is affected; the next writer to open the log removes the zeros", got[0].Reason)
}

// Verify reports each run of blank lines that a repair has left as one note. Blank lines that no quarantine file covers
// are problems.
func TestVerifyGap(t *testing.T) {
	const record, blank = "{\"n\":0}\n", "       \n"
	recs := strings.Repeat(record, 2) + strings.Repeat(blank, 3) + record + blank + strings.Repeat(record, 2) + blank
	for name, c := range map[string]struct {
		saved files
		want  []brief
	}{
		"not saved": {nil, []brief{
			{KindRecord, 2, 1, 16, 8, false}, {KindRecord, 3, 1, 24, 8, false}, {KindRecord, 4, 1, 32, 8, false},
			{KindRecord, 6, 1, 48, 8, false}, {KindRecord, 9, 1, 72, 8, false},
		}},
		"saved": {files{"torn-16": strings.Repeat("x", 24), "torn-48": strings.Repeat("y", 8), "torn-72-1": "zzzzzzzz"}, []brief{
			{KindGap, 2, 3, 16, 24, true}, {KindGap, 6, 1, 48, 8, true}, {KindGap, 9, 1, 72, 8, true},
		}},
		"one saved range around all": {files{"torn-0": strings.Repeat("x", 80)}, []brief{
			{KindGap, 2, 3, 16, 24, true}, {KindGap, 6, 1, 48, 8, true}, {KindGap, 9, 1, 72, 8, true},
		}},
		"two saved ranges side by side": {files{"torn-16": strings.Repeat("x", 8), "torn-24": strings.Repeat("x", 60)}, []brief{
			{KindGap, 2, 1, 16, 8, true}, {KindGap, 3, 2, 24, 16, true}, {KindGap, 6, 1, 48, 8, true}, {KindGap, 9, 1, 72, 8, true},
		}},
		"saved in part": {files{"torn-16": strings.Repeat("x", 10)}, []brief{
			{KindGap, 2, 1, 16, 8, true}, {KindRecord, 3, 1, 24, 8, false}, {KindRecord, 4, 1, 32, 8, false},
			{KindRecord, 6, 1, 48, 8, false}, {KindRecord, 9, 1, 72, 8, false},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for log, stem := range map[string]string{"d": "00000000000000000000.", "d/f.jsonl": "f.jsonl."} {
				fs := files{recordsName: recs, entriesName: string(newlineIndex(recs)), "f.jsonl": recs, "f.jsonl.index": string(newlineIndex(recs)),
					"partition.json": `{"format":1,"sync":"os","validate":"strict","synced":{"base":0,"position":80}}`}
				for name, data := range c.saved {
					fs[stem+name] = data
				}
				got := fs.verify(t, log)
				require.Equal(t, c.want, briefs(got))
				for _, p := range got {
					require.Equal(t, p.Kind == KindGap, strings.Contains(p.Reason, "the damaged bytes are in "+stem+"torn-"), p.Reason)
				}
			}
		})
	}
}

// With Frame, a blank line is a valid record. Verify still notes one that a quarantine file covers as a gap.
func TestVerifyGapFramed(t *testing.T) {
	recs := "lorem\n     \n     \nipsum\n"
	fs := files{recordsName: recs, entriesName: string(newlineIndex(recs)), "00000000000000000000.torn-12": "damage",
		"partition.json": `{"format":1,"sync":"os","validate":"frame","synced":{"base":0,"position":24}}`}
	got := fs.verify(t, "d")
	require.Equal(t, []brief{{KindGap, 2, 1, 12, 6, true}}, briefs(got))
	require.Equal(t, "repair replaced lost record 2 with 1 blank line; the damaged bytes are in 00000000000000000000.torn-12", got[0].Reason)
}

// bigFile makes a plain file of so many bytes, all of them bad lines.
func bigFile(t testing.TB, size int) string {
	t.Helper()
	return writeFile(t, filepath.Join(t.TempDir(), "f.jsonl"), strings.Repeat("bad\n", size/4))
}

// A loop over Verify ends all of its goroutines before it returns, whether it stops by a break, a canceled context or a
// panic.
func TestVerifyStops(t *testing.T) {
	testplan.Concurrent(t)
	p, err := OpenReader(bigFile(t, 8<<20), nil)
	require.NoError(t, err)
	defer func() { require.NoError(t, p.Close()) }()
	before := goleak.IgnoreCurrent()
	for _, err := range p.Verify(t.Context()) {
		require.NoError(t, err)
		break
	}
	goleak.VerifyNone(t, before)

	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	stop := errors.New("enough")
	n := 0
	var last error
	for _, err := range p.Verify(ctx) {
		require.NoError(t, last, "an error is the last pair")
		if last = err; err == nil {
			n++
		}
		if n == 1000 {
			cancel(stop)
		}
	}
	require.ErrorIs(t, last, stop)
	require.Less(t, n, 1_000_000, "it went on for long")
	goleak.VerifyNone(t, before)

	func() {
		defer func() { require.Equal(t, "out", recover()) }()
		for _, err := range p.Verify(t.Context()) {
			require.NoError(t, err)
			panic("out")
		}
	}()
	goleak.VerifyNone(t, before)
}

// Verify notices a canceled context even inside a very long line.
func TestVerifyStopsInALine(t *testing.T) {
	testplan.From(t, testplan.CI)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // Each worker reads one block ahead.
	mem := vfstest.NewMem()
	require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", make([]byte, 64<<20), 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	slow := &counting{FS: mem}
	p, err := OpenReader("f.jsonl", &Options{FS: slow})
	require.NoError(t, err)
	defer func() { require.NoError(t, p.Close()) }()
	slow.each = func(n int64) {
		if n > 1<<20 {
			cancel()
		}
	}
	for _, err := range p.Verify(ctx) {
		require.ErrorIs(t, err, context.Canceled)
	}
	require.Less(t, slow.read.Load(), int64(32<<20))
}

// counting counts the bytes that are read of any file.
type counting struct {
	vfs.FS
	each func(n int64)
	read atomic.Int64
}

func (c *counting) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.Open(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &countingFile{f, c}, nil
}

type countingFile struct {
	vfs.File
	c *counting
}

func (f *countingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	total := f.c.read.Add(int64(n))
	if f.c.each != nil {
		f.c.each(total)
	}
	return n, err
}

// Verify reads each byte about once, however many goroutines share the work.
func TestVerifyReadsOnce(t *testing.T) {
	mem := vfstest.NewMem()
	fs := files{}
	fs.segment(0, 300_000)
	require.NoError(t, mem.Mkdir("d", 0o700))
	for name, data := range fs {
		require.NoError(t, vfs.ReplaceFile(mem, "d/"+name, []byte(data), 0o600))
	}
	c := &counting{FS: mem}
	p, err := OpenReader("d", &Options{FS: c})
	require.NoError(t, err)
	defer func() { require.NoError(t, p.Close()) }()
	var n Verified
	for problem, err := range p.VerifyCount(t.Context(), &n) {
		require.NoError(t, err)
		require.True(t, problem.Note, "%+v", problem)
	}
	require.Equal(t, Verified{Unchecksummed: 2_400_000, Records: 300_000, Bytes: 2_400_000}, n)
	require.Less(t, c.read.Load(), int64(4_800_000*105/100))
}

// The memory of Verify grows with neither the number of records nor that of problems.
func TestVerifyMemory(t *testing.T) {
	testplan.From(t, testplan.CI)
	if testplan.Race {
		t.Skip("the race detector allocates")
	}
	for name, path := range map[string]string{"good": goodFile(t, 16<<20), "bad": bigFile(t, 2<<20)} {
		p, err := OpenReader(path, nil)
		require.NoError(t, err)
		var peak, before runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		problems := 0
		for _, err := range p.Verify(t.Context()) {
			require.NoError(t, err)
			problems++
			if problems%100_000 == 0 {
				runtime.GC()
				runtime.ReadMemStats(&peak)
				require.Less(t, int64(peak.HeapAlloc)-int64(before.HeapAlloc), int64(32<<20), "while %s is verified", name)
			}
		}
		runtime.ReadMemStats(&peak)
		if name == "good" {
			// Only buffers are allocated, so there is less than one allocation for 100 records.
			require.Less(t, peak.Mallocs-before.Mallocs, uint64(16<<20/64/100))
		} else {
			require.Equal(t, 1<<19, problems)
		}
		require.NoError(t, p.Close())
	}
}

// goodFile makes a plain file of so many bytes, in lines of 64.
func goodFile(t testing.TB, size int) string {
	t.Helper()
	line := `{"text":"` + strings.Repeat("x", 64-12) + "\"}\n"
	return writeFile(t, filepath.Join(t.TempDir(), "good.jsonl"), strings.Repeat(line, size/len(line)))
}

// The progress of Verify increases across all segments, and ends at the total.
func TestVerifyProgress(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("d", 0o700))
	fs := files{}
	fs.segment(0, 100_000)
	fs.segment(100_000, 50_000)
	for name, data := range fs {
		require.NoError(t, vfs.ReplaceFile(mem, "d/"+name, []byte(data), 0o600))
	}
	var seen []int64
	p, err := OpenReader("d", &Options{FS: mem, Progress: func(done, total int64) {
		require.Equal(t, int64(1_200_000), total)
		seen = append(seen, done)
	}})
	require.NoError(t, err)
	for problem, err := range p.Verify(t.Context()) {
		require.NoError(t, err)
		require.True(t, problem.Note, "%+v", problem)
	}
	require.NoError(t, p.Close())
	require.IsIncreasing(t, seen)
	require.Greater(t, len(seen), 3)
	require.Equal(t, int64(1_200_000), seen[len(seen)-1])
}

// Verify does not report appends in progress as problems.
func TestVerifyBesideWriter(t *testing.T) {
	for _, mode := range []SyncMode{SyncAlways, SyncOS, SyncBuffered} {
		t.Run(mode.String(), func(t *testing.T) { verifyBesideWriter(t, &Options{Sync: mode}, testplan.Count(10, 10, 60)) })
	}
}

// Verify does not report lines as problems while they wait for a slow sync to be published.
func TestVerifyBesideSlowDisk(t *testing.T) {
	verifyBesideWriter(t, &Options{FS: vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && filepath.Base(op.Path) == recordsName {
			time.Sleep(4 * writerGrace)
		}
		return nil
	})}, 3)
}

// verifyBesideWriter verifies a log repeatedly while batches are appended. The fake
// clock keeps the grace period independent of the machine's load.
func verifyBesideWriter(t *testing.T, opts *Options, batches int) {
	dir := filepath.Join(t.TempDir(), "log")
	batch := [][]byte{[]byte(`"` + strings.Repeat("x", 100_000) + `"`), []byte("{}"), []byte(`[1]`)}
	synctest.Test(t, func(t *testing.T) {
		w := mustOpen(t, dir, opts)
		done := make(chan error, 1)
		go func() {
			var err error
			for i := 0; i < batches && err == nil; i++ {
				time.Sleep(2 * time.Millisecond)
				_, err = w.AppendBatch(batch)
			}
			done <- err
		}()
		for len(done) == 0 {
			time.Sleep(2 * time.Millisecond)
			require.Empty(t, problems(t, dir))
		}
		require.NoError(t, errors.Join(<-done, w.Close()))
		require.Empty(t, problems(t, dir))
	})
}

// Verify waits briefly at a partial last line, because a writer may still be completing it.
func TestVerifyWaitsForTheRest(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	tenRecords(t, dir)
	recs := filepath.Join(dir, recordsName)
	appendTo(t, recs, `{"n":`)
	synctest.Test(t, func(t *testing.T) {
		time.AfterFunc(writerGrace/5, func() { appendTo(t, recs, "1}\n") })
		require.Empty(t, problems(t, dir))
	})
}
