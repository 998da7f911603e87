package partition

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
)

func appendEntry(idx []byte, end int64) []byte { return index.AppendEntry(idx, end) }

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
	fs[fmt.Sprintf("%020d.jsonl", base)], fs[fmt.Sprintf("%020d.index", base)] = recs, indexOf(recs)
}

// promise writes a partition.json.
func (fs files) promise(start, base uint64, position int64) {
	fs["partition.json"] = fmt.Sprintf(`{"format":1,"sync":"os","validate":"strict","batch":100,"start":%d,"synced":{"base":%d,"position":%d}}`, start, base, position)
}

// TestVerifySegments breaks a log of three segments of 100, 100 and 50 records.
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

func (fs files) drop(stem string) {
	delete(fs, stem+".jsonl")
	delete(fs, stem+".index")
}

// TestVerifyPromise: what is bad above the promise is harmless and says so.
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

// TestVerifyPublishedTail: bytes that the index has a record of were published
// once, so they are no harmless tail, under whatever mode.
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

// TestVerifyZeroTail: zero entries claim no record, so that no loss is told.
func TestVerifyZeroTail(t *testing.T) {
	fs := files{}
	fs.segment(0, 10)
	fs["00000000000000000000.index"] += strings.Repeat("\x00", 16)
	fs["partition.json"] = `{"format":1,"sync":"always","validate":"strict","batch":100,"synced":{"base":0,"position":80}}`
	got := fs.verify(t, "d")
	require.Equal(t, []brief{{KindAhead, 10, 2, 80, 0, false}}, briefs(got))
	require.Equal(t, "index entries 11 to 12 are zero, which is typical of a power loss; no record is affected; the next writer to open the log removes the zeros", got[0].Reason)
}
