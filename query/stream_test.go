package query

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// checkSplit compares a stream that arrives in pieces with a naive split into lines.
func checkSplit(t *testing.T, text []byte, piece, limit uint8) {
	text = append([]byte("{}\n{}\n"), text...) // so that no encoding is detected
	maxBytes := int(limit) + 2
	lines := bytes.Split(text, newline)
	for _, line := range lines {
		if jsonl.IsBlank(line) && len(line) > maxBytes || bytes.IndexByte(line, 0) >= 0 {
			return // two rules apply to such a line
		}
	}
	if jsonl.IsBlank(lines[len(lines)-1]) {
		lines = lines[:len(lines)-1]
	}
	var want, got []string
	position := 0
	for i, line := range lines {
		if len(line) > maxBytes || jsonl.IsBlank(line) {
			want = append(want, fmt.Sprint(i, " skipped"))
		} else {
			want = append(want, fmt.Sprint(i, position, " ", string(line)))
		}
		position += len(line) + 1
	}

	var pieces []io.Reader
	for p := range slices.Chunk(text, int(piece)+1) {
		pieces = append(pieces, bytes.NewReader(p))
	}
	s := must(FromReader("text", io.MultiReader(pieces...), &Options{Framing: Lines, MaxRecordBytes: maxBytes}))
	q := &Query{OnBad: Skip, Positions: true, Notify: func(e Event) {
		if e.Kind != Scanned {
			got = append(got, fmt.Sprint(e.ID.Offset, " skipped"))
		}
	}}
	for rec, err := range s.Records(t.Context(), q) {
		require.NoError(t, err)
		got = append(got, fmt.Sprint(rec.ID.Offset, rec.Position, " ", string(rec.Data)))
	}
	require.Equal(t, want, got, "%q in pieces of %d, limit %d", text, piece+1, maxBytes)
}

func TestStreamSplit(t *testing.T) {
	rng := testplan.Rand(t)
	for range testplan.Count(300, 300, 2000) {
		text := make([]byte, rng.IntN(40))
		for i := range text {
			text[i] = "xxxx \r\n\n"[rng.IntN(8)]
		}
		checkSplit(t, text, uint8(rng.IntN(20)), uint8(rng.IntN(10)))
	}
}

func FuzzStreamSplit(f *testing.F) {
	f.Add([]byte("a\n\nlong line\nb\n \n"), uint8(3), uint8(4))
	f.Fuzz(func(t *testing.T, text []byte, piece, limit uint8) {
		checkSplit(t, text[:min(len(text), chunkBytes/2)], piece, limit)
	})
}

func TestPipeDeliversEachRecordAsItArrives(t *testing.T) {
	for _, q := range []*Query{{}, {Filter: below40}, {JQ: must(CompileJQ(".", nil))}, {Follow: true, Take: Last(1)}, {Take: Fraction(1, 0)}} {
		r, w := io.Pipe()
		t.Cleanup(func() { w.Close() }) // after the query has ended with a read still blocked
		expect := expecter(t, must(FromReader("pipe", r, nil)), q)
		for _, line := range []string{`{"n":1}`, `{"n":2}`} {
			go fmt.Fprintln(w, line)
			expect(line)
		}
	}
}

func TestPipeCancel(t *testing.T) {
	r, w := io.Pipe()
	defer w.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		fmt.Fprintln(w, "{}")
		cancel()
	}()
	_, err := must(FromReader("pipe", r, nil)).Count(ctx, nil)
	require.ErrorIs(t, err, context.Canceled)
}

func TestStreamMemoryIsConstant(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, unit := range []string{`{"n":1,"pad":"` + strings.Repeat("x", 100) + "\"}\n", "one endless line"} {
		block := strings.Repeat(unit, 1<<20/len(unit))
		parts := []io.Reader{strings.NewReader("{}\n")}
		for range 32 {
			parts = append(parts, strings.NewReader(block))
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		s := must(FromReader("text", io.MultiReader(parts...), &Options{MaxRecordBytes: 1000}))
		require.NotEmpty(t, must(copyText(t, s, &Query{Take: Last(3), OnBad: Skip})))
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(8<<20))
	}
}

// A stream gives the same results as a file for the queries that TestModel lacks.
func TestStreamLikeFile(t *testing.T) {
	var text string
	for i := range 50 {
		text += fmt.Sprintf("{\"ts\":%d,\"n\":%d}\n", at(i).Unix(), i)
	}
	file, temp := fileSource(t, text), t.TempDir()
	t.Setenv("TMPDIR", temp)
	for _, r := range []string{"start", "end", ":start", "7", "99", "-3", "-99", "3:-40", fmt.Sprintf("@%d:%d", at(5).Unix(), at(9).Unix()), "@2100-01-01"} {
		for _, q := range []*Query{{}, {Take: Fraction(0.5, 1)}, {Take: Fraction(0.5, 1), Shuffle: true}, {Take: Sample(3, 1), Filter: below40}} {
			q.Range = must(ParseRange(r, noon))
			require.Equal(t, must(copyText(t, file, q)), must(copyText(t, textSource(text), q)), r)
		}
		q := &Query{Range: must(ParseRange(r, noon)), Positions: true}
		want, wantErr := file.Get(t.Context(), q, nil)
		got, err := must(FromReader("app.log", strings.NewReader(text), nil)).Get(t.Context(), q, nil)
		require.IsType(t, wantErr, err, r)
		if err == nil {
			require.Equal(t, want, got, r)
		}
	}
	require.Empty(t, must(os.ReadDir(temp)))
}

func TestPipeSupportsOneQuery(t *testing.T) {
	s := textSource("{}\n")
	spooled := must(s.Spool(t.Context(), nil))
	for range 2 {
		require.EqualValues(t, 1, must(spooled.Count(t.Context(), nil)))
	}
	require.NoError(t, spooled.Close())
	_, err := s.Count(t.Context(), nil)
	require.ErrorContains(t, err, "already been read")
}

func TestTruncatedArchive(t *testing.T) {
	data := gzipped(t, "{}\n[]\n{\"cut")
	s := fileSource(t, data[:len(data)-4])
	for _, q := range []*Query{{}, {Take: Last(2)}} {
		got, err := copyText(t, s, q)
		require.ErrorIs(t, err, ErrMalformed)
		require.Equal(t, "{}\n[]\n", got)
	}
	require.EqualValues(t, 2, must(s.Count(t.Context(), &Query{OnBad: Skip})))
	require.Equal(t, "[]\n{}\n", must(copyText(t, s, &Query{OnBad: Skip, Reverse: true})))
}

func TestBlankLines(t *testing.T) {
	testplan.From(t, testplan.CI)
	// The large file is read by position, without counting its lines.
	for _, padding := range []int{0, 9 << 20} {
		text := "{\"n\":99,\"pad\":\"" + strings.Repeat("x", padding) + "\"}\n{\"n\":1}\n\n \r\n"
		for _, q := range []*Query{{}, {Reverse: true}, {Take: Last(1)}} {
			q.Filter, q.OnBad = below40, Fail
			require.Equal(t, "{\"n\":1}\n", must(copyText(t, fileSource(t, text), q)))
			require.Equal(t, "{\"n\":1}\n", must(copyText(t, textSource(text), q)))
		}
	}
}

func TestBlankLineBetweenRecords(t *testing.T) {
	for _, open := range []func(string) *Source{textSource, func(text string) *Source { return fileSource(t, text) }} {
		strict := &Query{Filter: below40, OnBad: Fail}
		_, err := open("{}\n\n{}\n").Count(t.Context(), strict)
		require.ErrorIs(t, err, jsonl.ErrEmpty)
		_, err = open("{}\n{}\n\n").Count(t.Context(), strict)
		require.NoError(t, err)
		require.Equal(t, "{}\n\n{}\n", must(copyText(t, open("{}\n\n{}\n\n"), &Query{TrimBlankLines: true})))
	}
}

func TestCountOmitsBlankLinesAcrossBlocks(t *testing.T) {
	long := strings.Repeat(" ", 300<<10)
	text := "{}\n{}\n" + long + "\n1" + long + "\n" + strings.Repeat("{}\n \n", 100_000)
	file := fileSource(t, text)
	for _, s := range []*Source{file, file, textSource(text)} { // a file remembers the result
		require.EqualValues(t, 100_003, must(s.Count(t.Context(), nil)))
	}
}

func TestUnionOfRotatedFiles(t *testing.T) {
	older, newer := "{\"ts\":1}\n{\"ts\":2,\"n\":1}\n", "{\"ts\":2,\"n\":2}\n{\"ts\":3}\n"
	s := Union(fileSource(t, newer), fileSource(t, ""), fileSource(t, gzipped(t, older)))
	require.Equal(t, older+newer, must(copyText(t, s, nil)), "a tie goes to the older file")
	require.Equal(t, newer+older, must(copyText(t, s, &Query{Order: BySource})))
	_, err := copyText(t, s, &Query{Range: must(ParseRange("1:", noon))})
	require.ErrorIs(t, err, errSeveralLogs)
}

func TestUnionWithoutTimestamps(t *testing.T) {
	var warned []string
	q := &Query{Times: reader.TimeRange{Since: noon}, Notify: func(e Event) {
		if e.Kind == Warning {
			warned = append(warned, e.Path)
		}
	}}
	_, err := Union(textSource("{}\n"), fileSource(t, "{}\n"), fileSource(t, "")).Count(t.Context(), q)
	require.ErrorIs(t, err, reader.ErrNoTime)
	require.EqualValues(t, 1, must(Union(textSource("{}\n"), fileSource(t, `{"ts":"2100-01-01T00:00:00Z"}`)).Count(t.Context(), q)))
	require.Equal(t, []string{"text"}, warned)
}

func TestFollowUnion(t *testing.T) {
	testplan.Concurrent(t)
	dir := filepath.Join(t.TempDir(), "events")
	require.NoError(t, topic.Create(dir, 2, &topic.Options{Partition: partition.Options{Sync: partition.SyncOS}}))
	appendTo(t, topic.PartitionPath(dir, 0), 0, []byte(`{"ts":3}`))
	const cri = "2026-03-02T08:00:00.000000000Z stdout F "
	plain, framed := fileSource(t, "{\"ts\":5}\n{\"ts\":7}"), fileSource(t, cri+"{\"ts\":4}\n"+cri+`{"ts"`)
	s := Union(plain, framed, open(t, dir), fileSource(t, gzipped(t, "{\"ts\":1}\n{\"ts\":2}\n")))
	expect := expecter(t, s, &Query{Follow: true, Take: Last(4)})
	expect(`{"ts":2}`, `{"ts":3}`, `{"ts":4}`, `{"ts":5}`)

	extendFile(t, framed.path, ":6}\n")
	expect(`{"ts":6}`)
	extendFile(t, plain.path, "\n")
	expect(`{"ts":7}`)
	appendTo(t, topic.PartitionPath(dir, 1), 0, []byte(`{"ts":8}`))
	expect(`{"ts":8}`)
	if runtime.GOOS == "windows" {
		return // an open file cannot be renamed
	}
	require.NoError(t, os.Rename(framed.path, framed.path+".1"))
	extendFile(t, framed.path+".1", cri+"{\"ts\":9}\n")
	extendFile(t, framed.path, cri+"{\"ts\":10}\n")
	expect(`{"ts":9}`, `{"ts":10}`)
}

func TestFollowFramedFile(t *testing.T) {
	const cri = "2026-03-02T08:00:00.000000000Z stdout F "
	s := fileSource(t, cri+"{\"n\":1}\n")
	var got []string
	var warnings []error
	q := &Query{Follow: true, Notify: func(e Event) {
		if e.Kind == Warning {
			warnings = append(warnings, e.Err)
		}
	}}
	enough := errors.New("enough")
	_, err := s.Run(t.Context(), q, func(rec *Record) error {
		switch got = append(got, string(rec.Data)); len(got) {
		case 1: // a copy and truncation, after which the file grows beyond its old size
			extendFile(t, s.path+".1", cri+"{\"n\":1}\n"+cri+"{\"n\":2}\n")
			return os.WriteFile(s.path, []byte(cri+"{\"n\":300000}\n"), 0o600)
		case 3: // no copy
			return os.WriteFile(s.path, []byte(cri+"{\"n\":400000000}\n"), 0o600)
		case 4:
			return enough
		}
		return nil
	})
	require.ErrorIs(t, err, enough)
	require.Equal(t, []string{`{"n":1}`, `{"n":2}`, `{"n":300000}`, `{"n":400000000}`}, got)
	require.Len(t, warnings, 1)
	// The follower may look between the truncation and the write, when the file is still empty.
	require.Regexp(t, `the file was truncated( or rewritten, and there is no rotated copy)?; any records that had not been read are lost`, warnings[0].Error())
}

func TestStreamedFileEndsAtItsInitialSize(t *testing.T) {
	const records = 100_000
	s := fileSource(t, strings.Repeat(`{"n":1}`, records))
	stats := must(s.Run(t.Context(), nil, func(rec *Record) error {
		if rec.ID.Offset == 0 {
			extendFile(t, s.path, `{"n":2}`)
		}
		return nil
	}))
	require.EqualValues(t, records, stats.Results)
}

func TestStreamedFileSurvivesRotation(t *testing.T) {
	s := fileSource(t, gzipped(t, "1\n"))
	require.NoError(t, os.Rename(s.path, s.path+".1"))
	extendFile(t, s.path, "2\n")
	require.Equal(t, "1\n", must(copyText(t, s, nil)))
}

func emptySpool(t *testing.T, r io.Reader, opts *Options) *spoolFile {
	f := must(newSpoolFile(must(FromReader("pipe", r, opts))))
	t.Cleanup(func() {
		require.NoError(t, f.Close())
		require.NoDirExists(t, filepath.Dir(f.file.Name()))
	})
	return f
}

func TestSpoolIsReadableWhileItFills(t *testing.T) {
	r, w := io.Pipe()
	defer w.Close()
	f := emptySpool(t, r, &Options{Framing: Prefixed})
	s, done := f.Source(), make(chan error, 1) // the source is older than the first prefix
	go func() { done <- f.Fill(t.Context(), false, nil, nil) }()
	for sent := 0; sent < 100; {
		for range 20 {
			must(fmt.Fprintf(w, "web-%d  | {\"n\":%d}\n", sent%3, sent))
			sent++
		}
		for seen := 0; seen < sent; { // the records must appear while the pipe is open
			require.Empty(t, done)
			seen = 0
			page := &Query{Filter: validRecords, Spans: must(s.Spans(t.Context(), nil))}
			for rec, err := range s.Records(t.Context(), page) {
				require.NoError(t, err)
				require.Equal(t, fmt.Sprintf(`web-%d {"n":%d}`, seen%3, seen), rec.Origin.Name+" "+string(rec.Data))
				seen++
			}
		}
	}
	require.NoError(t, w.Close())
	require.NoError(t, <-done)
}

func TestSpoolLimitEndsAnIdlePipe(t *testing.T) {
	r, w := io.Pipe()
	defer w.Close()
	f, full := emptySpool(t, io.MultiReader(strings.NewReader("{\"n\":1}\n"), r), nil), errors.New("full")
	require.ErrorIs(t, f.Fill(t.Context(), false, nil, func(int) error { return full }), full)
	require.Equal(t, "{\"n\":1}\n", must(copyText(t, f.Source(), nil)))
}

func TestSpoolKeepsOffsetsAfterAnOversizedRecord(t *testing.T) {
	large := `{"pad":"` + strings.Repeat("x", 100) + "\"}\n"
	f := emptySpool(t, strings.NewReader("{}\n"+large+"{}\n"+large), &Options{MaxRecordBytes: 50})
	var skipped []uint64
	require.NoError(t, f.Fill(t.Context(), false, func(e Event) {
		if e.Kind == TooLarge {
			skipped = append(skipped, e.ID.Offset)
		}
	}, nil))
	require.Equal(t, []uint64{1, 3}, skipped)
	require.Equal(t, "{}\n\n{}\n", must(copyText(t, f.Source(), nil)))
}

// Lines before the first timestamp are older than any time, so a limit cannot end the query before it has seen one.
func TestLimitBeforeFirstTimeOfStream(t *testing.T) {
	for last, want := range map[string]error{`{"ts":"2026-03-02T09:00:00Z"}`: nil, `{}`: reader.ErrNoTime} {
		text := strings.Repeat("{}\n", 100_000) + last + "\n"
		s := must(FromReader("text", iotest.HalfReader(strings.NewReader(text)), nil))
		q := &Query{Take: First(2), Times: reader.TimeRange{Until: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}}
		stats, err := s.Run(t.Context(), q, func(*Record) error { return nil })
		require.ErrorIs(t, err, want, last)
		require.EqualValues(t, 2, stats.Results, last)
	}
}

// The first timestamp of a file may follow many chunks, or never come. Compression must not change the result.
func TestLinesBeforeFirstTimeOfCompressedFile(t *testing.T) {
	const lines = 100_000
	for last, want := range map[string]struct {
		count uint64
		err   error
	}{`{"ts":"2026-03-02T09:00:00Z"}`: {lines, nil}, `{}`: {0, reader.ErrNoTime}} {
		s := fileSource(t, gzipped(t, strings.Repeat("{}\n", lines)+last+"\n"))
		q := &Query{Times: reader.TimeRange{Until: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}}
		stats, err := s.Run(t.Context(), q, func(*Record) error { return nil })
		require.ErrorIs(t, err, want.err, last)
		require.Equal(t, want.count, stats.Results, last)
	}
}

func TestTruncatedFileWithoutTimesIsSkipped(t *testing.T) {
	packed := gzipped(t, linesOf(0, 1000))
	q := Query{OnBad: Skip, Times: reader.TimeRange{Until: at(1)}}
	records, warnings := resultsOf(t, fileSource(t, packed[:len(packed)/2]), q)
	require.Empty(t, records)
	require.Contains(t, warnings, "skipping this log")
}
