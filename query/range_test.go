package query

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

func utc(text string) Bound {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		panic(err)
	}
	return Bound{Kind: AtTime, Time: t}
}

func TestParseRange(t *testing.T) {
	start, end := Bound{Kind: AtStart}, Bound{Kind: AtEnd}
	at := func(n uint64) Bound { return Bound{Kind: AtOffset, N: n} }
	last := func(n uint64) Bound { return Bound{Kind: BeforeEnd, N: n} }
	for text, want := range map[string]Range{
		"start":                {From: start, To: end, Single: true},
		"end":                  {From: end, To: end, Single: true},
		"0":                    {From: at(0), To: end, Single: true},
		"18446744073709551615": {From: at(1<<64 - 1), To: end, Single: true},
		"-1":                   {From: last(1), To: end, Single: true},
		"-0":                   {From: last(0), To: end, Single: true},
		"5:9":                  {From: at(5), To: at(9)},
		"5:5":                  {From: at(5), To: at(5)},
		"5:":                   {From: at(5), To: end},
		":9":                   {From: start, To: at(9)},
		":":                    {From: start, To: end},
		"-10:-5":               {From: last(10), To: last(5)},
		"start:-1":             {From: start, To: last(1)},
		"3:end":                {From: at(3), To: end},

		"@now":                             {From: Bound{Kind: AtTime, Time: noon}, To: end, Single: true},
		"@-3h:end":                         {From: utc("2026-05-04T09:00:00Z"), To: end},
		"@2026-01-02T03:04:05Z:end":        {From: utc("2026-01-02T03:04:05Z"), To: end},
		"@-3h":                             {From: utc("2026-05-04T09:00:00Z"), To: end, Single: true},
		"@-1h30m:now":                      {From: utc("2026-05-04T10:30:00Z"), To: Bound{Kind: AtTime, Time: noon}},
		"@-1w1d:-2d":                       {From: utc("2026-04-26T12:00:00Z"), To: utc("2026-05-02T12:00:00Z")},
		"@2026-01-02":                      {From: utc("2026-01-02T00:00:00Z"), To: end, Single: true},
		"@2026-01-02:2026-01-03":           {From: utc("2026-01-02T00:00:00Z"), To: utc("2026-01-03T00:00:00Z")},
		"@2026-01-02:@2026-01-03":          {From: utc("2026-01-02T00:00:00Z"), To: utc("2026-01-03T00:00:00Z")},
		"@-3h:@now":                        {From: utc("2026-05-04T09:00:00Z"), To: Bound{Kind: AtTime, Time: noon}},
		"@2026-01-02:":                     {From: utc("2026-01-02T00:00:00Z"), To: end},
		"@:2026-01-02":                     {From: start, To: utc("2026-01-02T00:00:00Z")},
		"@2026-01-02T03:04:05Z":            {From: utc("2026-01-02T03:04:05Z"), To: end, Single: true},
		"@2026-01-02t03:04:05.25z":         {From: utc("2026-01-02T03:04:05.25Z"), To: end, Single: true},
		"@2026-01-02T03:04:05+02:00":       {From: utc("2026-01-02T03:04:05+02:00"), To: end, Single: true},
		"@2026-01-02T03:04:05":             {From: utc("2026-01-02T03:04:05Z"), To: end, Single: true},
		"@2026-01-02 03:04:05":             {From: utc("2026-01-02T03:04:05Z"), To: end, Single: true},
		"@2026-01-02T03:04":                {From: utc("2026-01-02T03:04:00Z"), To: end, Single: true},
		"@2026-01-02T03:04:05Z:":           {From: utc("2026-01-02T03:04:05Z"), To: end},
		"@2026-01-02T03:04:05Z:1767323100": {From: utc("2026-01-02T03:04:05Z"), To: utc("2026-01-02T03:05:00Z")},
		"@1767323100:2026-01-02T03:05:01Z": {From: utc("2026-01-02T03:05:00Z"), To: utc("2026-01-02T03:05:01Z")},
		"@2026-01-02T03:04:05+02:00:2026-01-02T03:04:06+02:00": {
			From: utc("2026-01-02T03:04:05+02:00"), To: utc("2026-01-02T03:04:06+02:00")},
		"@1700000000":                         {From: utc("2023-11-14T22:13:20Z"), To: end, Single: true},
		"@1700000000.125":                     {From: utc("2023-11-14T22:13:20.125Z"), To: end, Single: true},
		"@1700000000123":                      {From: utc("2023-11-14T22:13:20.123Z"), To: end, Single: true},
		"@1700000000123456":                   {From: utc("2023-11-14T22:13:20.123456Z"), To: end, Single: true},
		"@1700000000123456789":                {From: utc("2023-11-14T22:13:20.123456789Z"), To: end, Single: true},
		"@2026-01-02T03:04Z:2026-01-02T03:05": {From: utc("2026-01-02T03:04:00Z"), To: utc("2026-01-02T03:05:00Z")},
		"@02/Jan/2026:03:04:05 +0000":         {From: utc("2026-01-02T03:04:05Z"), To: end, Single: true},
		"@10:30":                              {From: utc("2026-05-04T10:30:00Z"), To: end, Single: true},
		"@10:30:11:30":                        {From: utc("2026-05-04T10:30:00Z"), To: utc("2026-05-04T11:30:00Z")},
		"@10:30:@11:30":                       {From: utc("2026-05-04T10:30:00Z"), To: utc("2026-05-04T11:30:00Z")},
		"@yesterday:today":                    {From: utc("2026-05-03T00:00:00Z"), To: utc("2026-05-04T00:00:00Z")},
		"@0":                                  {From: utc("1970-01-01T00:00:00Z"), To: end, Single: true},
	} {
		t.Run(text, func(t *testing.T) {
			got, err := ParseRange(text, noon)
			require.NoError(t, err)
			requireBound(t, want.From, got.From)
			requireBound(t, want.To, got.To)
			require.Equal(t, want.Single, got.Single)
		})
	}
}

func requireBound(t *testing.T, want, got Bound) {
	t.Helper()
	require.Equal(t, want.Kind, got.Kind)
	require.Equal(t, want.N, got.N)
	require.True(t, want.Time.Equal(got.Time), "want %v, got %v", want.Time, got.Time)
}

func TestParseRangeRefuses(t *testing.T) {
	for text, reason := range map[string]string{
		"":                       "start end N",
		"-":                      "start end N",
		"x":                      "start end N",
		"+1":                     "start end N",
		"1.5":                    "start end N",
		"0x10":                   "start end N",
		" 1":                     "start end N",
		"--1":                    "start end N",
		"1:2:3":                  "start end N",
		"1-2":                    "start end N",
		"18446744073709551616":   "does not fit in 64 bits",
		"@":                      "missing time after @",
		"@:":                     "is not a time",
		"@:end":                  "is not a time",
		"@lately:end":            "is not a time",
		"@lately":                "is not a time",
		"@-5":                    "is not a duration",
		"@--5h":                  "want a positive duration",
		"@-":                     "is not a duration",
		"@-9999999w":             "is not a duration",
		"@2026-13-01":            "is not a time",
		"@2026-01-02:@":          "is not a time",
		"@2026-01-03:2026-01-02": "the end (2026-01-02T00:00:00Z) is before the start (2026-01-03T00:00:00Z)",
		"6:3":                    "the end (3) is before the start (6)",
		"-3:-6":                  "the end (-6) is before the start (-3)",
		"log-0@6:log-0@3":        "before the start",
		"@now:-3h":               "before the start",
		"@1.":                    "is not a time",
		"@.5":                    "is not a time",
		"@12345678901234567890":  "is not a time",
		"@2026":                  "looks like a year",
		"@10:30:11:3":            "is not a time",
		"@24:00":                 "is not a time",
	} {
		t.Run(text, func(t *testing.T) {
			_, err := ParseRange(text, noon)
			require.ErrorContains(t, err, reason)
			require.ErrorContains(t, err, text)
		})
	}
}

func FuzzParseRange(f *testing.F) {
	for _, seed := range []string{"start", "-10:-5", "@-3h:now", "@2026-01-02T03:04:05+02:00:1700000000", "@1e9", "@-1w-2d"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseRange(text, noon)
		if err != nil {
			return
		}
		if got.From.Kind == AtTime || got.To.Kind == AtTime {
			require.True(t, strings.Contains(text, "@"), "a time without @: %q", text)
		}
		require.False(t, got.Single && got.To.Kind != AtEnd)
	})
}

func TestSpans(t *testing.T) {
	for _, kind := range []string{"file", "partition", "topic"} {
		rng := testplan.Rand(t)
		f := newFixture(t, rng, kind, 30, true)
		if kind != "topic" {
			f.Source = f.sources()[0]
		}
		spans := must(f.Spans(t.Context(), &Query{}))
		require.Len(t, spans, len(f.partitions))
		require.Equal(t, reader.Span{To: 30}, spans[0])

		for range 20 {
			q := &Query{Spans: map[int]reader.Span{}, Reverse: rng.IntN(2) == 0, Order: Order(rng.IntN(2))}
			q.Times.Scan = rng.IntN(2) == 0
			q.Times.Since = at(100 + rng.IntN(20))
			from := rng.Uint64N(30)
			span := reader.Span{From: from, To: from + rng.Uint64N(20)}
			ids := func() (ids []topic.ID) {
				for rec, err := range f.Records(t.Context(), q) {
					require.NoError(t, err)
					ids = append(ids, rec.ID)
				}
				return ids
			}
			want := slices.DeleteFunc(ids(), func(id topic.ID) bool {
				return id.Partition == 0 && (id.Offset < span.From || id.Offset >= span.To)
			})
			q.Spans[0] = span // the other partitions are read whole
			require.ElementsMatch(t, want, ids())
		}
	}

	stream := must(FromReader("text", bytes.NewReader(nil), nil))
	_, err := stream.Spans(t.Context(), nil)
	require.ErrorIs(t, err, errNoSpans)
	_, err = stream.Count(t.Context(), &Query{Spans: map[int]reader.Span{}})
	require.ErrorIs(t, err, errNoSpans)
}

func setFor[T any](t *testing.T, variable *T, value T) {
	old := *variable
	*variable = value
	t.Cleanup(func() { *variable = old })
}

func stampedLine(second int) []byte { return fmt.Appendf(nil, `{"ts":%d}`, at(second).Unix()) }

// timeWarnings runs q, and returns the offsets of its results and its warnings. The query must fail if, and only if, a
// warning is a gap.
func timeWarnings(t *testing.T, s *Source, q Query) (offsets []uint64, warnings []string) {
	t.Helper()
	gap := false
	q.Notify = func(e Event) {
		if e.Kind == Warning {
			warnings, gap = append(warnings, e.Err.Error()), gap || notice.IsGap(e.Notice().Code)
		}
	}
	_, err := s.Run(t.Context(), &q, func(rec *Record) error {
		offsets = append(offsets, rec.ID.Offset)
		return nil
	})
	if gap && q.OnBad != Skip {
		require.ErrorIs(t, err, ErrSkipped)
	} else {
		require.NoError(t, err)
	}
	return offsets, warnings
}

// The seconds of modelLines that stand for a line without a real timestamp.
const (
	smallNumber = -1 - iota
	unreadableTime
	noTimeField
	textLine
	blankLine
)

func modelLines(seconds []int) (lines [][]byte) {
	for _, s := range seconds {
		if s >= 0 {
			lines = append(lines, stampedLine(s))
		} else {
			lines = append(lines, []byte([]string{`{"time":12}`, `{"ts":"99:99 on some day"}`, `{"n":1}`, `"text"`, ``}[-1-s]))
		}
	}
	return lines
}

// modelRange returns the offsets in [since, until), and the start of the expected notice.
func modelRange(seconds []int, since, until int) (offsets []uint64, notice string) {
	count := map[int]int{}
	inRange := false
	for i, s := range seconds {
		count[min(s, 0)]++
		if s >= smallNumber {
			inRange = s >= since && s < until
		}
		if inRange && s != blankLine {
			offsets = append(offsets, uint64(i))
		}
	}
	if unusable := count[unreadableTime] + count[smallNumber]; unusable > 0 {
		notice = fmt.Sprintf("no usable time in %d of %d records", unusable, len(seconds)-count[blankLine])
	}
	return offsets, notice
}

// Every way to read a log of any order gives the records and the notice of the model.
func TestTimeRangeModel(t *testing.T) {
	testplan.From(t, testplan.CI)
	setFor(t, &timesearch.ZoneBytes, 100)
	rng := testplan.Rand(t)
	for range testplan.Count(25, 25, 80) {
		n, late, odd := 2+rng.IntN(400), pick(rng, 0, 1, 50), pick(rng, 0, 1, 10, 70)
		kinds := pick(rng, []int{smallNumber}, []int{unreadableTime}, []int{noTimeField}, []int{textLine, blankLine}, []int{noTimeField, textLine})
		seconds := make([]int, n)
		for i := range seconds {
			seconds[i] = i
			if rng.IntN(100) < late {
				seconds[i] = rng.IntN(n)
			} else if rng.IntN(100) < odd {
				seconds[i] = pick(rng, kinds...)
			}
		}
		seconds[rng.IntN(n)] = n / 2
		lines := modelLines(seconds)
		text := string(bytes.Join(lines, newline)) + "\n"
		indexed := writeFile(t, text)
		indexTiny(t, indexed)
		sources := map[string]*Source{"file": open(t, writeFile(t, text)), "indexed": open(t, indexed)}
		if !slices.Contains(seconds, blankLine) {
			dir := filepath.Join(t.TempDir(), "log")
			appendTo(t, dir, 150, lines...)
			sources["partition"] = open(t, dir)
		}
		for range 4 {
			since := rng.IntN(n)
			until := since + 1 + rng.IntN(n)
			want, notice := modelRange(seconds, since, until)
			sources["stream"] = must(FromReader("stream", strings.NewReader(text), &Options{Framing: Lines}))
			for name, s := range sources {
				q := Query{Times: reader.TimeRange{Since: at(since), Until: at(until), Scan: rng.IntN(4) == 0}, Reverse: rng.IntN(3) == 0}
				got, warnings := timeWarnings(t, s, q)
				if q.Reverse {
					slices.Reverse(got)
				}
				about := fmt.Sprintf("%s, scan %v, reverse %v, %d:%d of %v", name, q.Times.Scan, q.Reverse, since, until, seconds)
				require.Equal(t, want, got, about)
				switch {
				case notice == "":
					require.Empty(t, warnings, about)
				case name == "indexed" || name == "stream":
					require.Len(t, warnings, 1, about)
				default:
					require.Len(t, warnings, 1, about)
					require.Contains(t, warnings[0], notice, about)
				}
				if name != "stream" {
					first := slices.IndexFunc(append(seconds, since), func(s int) bool { return s >= since })
					spans := must(s.Spans(t.Context(), &Query{Range: Range{From: Bound{Kind: AtTime, Time: at(since)}}}))
					require.EqualValues(t, first, spans[0].From, about)
				}
			}
		}
	}
}

// A pipe may never end, so its first unusable time is reported before the next record arrives.
func TestUnusableTimeInPipe(t *testing.T) {
	for _, follow := range []bool{false, true} {
		in, out := io.Pipe()
		var writeErr error
		written := make(chan struct{})
		go func() {
			defer close(written)
			_, writeErr = out.Write(append(bytes.Join(modelLines([]int{5, unreadableTime, unreadableTime}), newline), '\n'))
		}()
		ctx, cancel := context.WithCancel(t.Context())
		var warnings []string
		q := &Query{Times: reader.TimeRange{Since: at(9)}, Follow: follow, Notify: func(e Event) {
			if e.Kind == Warning {
				warnings = append(warnings, e.Err.Error())
				cancel()
			}
		}}
		_, err := must(FromReader("pipe", in, &Options{Framing: Lines})).Copy(ctx, q, io.Discard)
		<-written
		require.ErrorIs(t, err, context.Canceled)
		require.NoError(t, writeErr)
		require.NoError(t, out.Close())
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0], `cannot parse "99:99 on some day"`)
	}
}

func TestUnusableTimeInManyLogs(t *testing.T) {
	var logs []*Source
	for range 7 {
		logs = append(logs, open(t, writeFile(t, string(bytes.Join(modelLines([]int{5, unreadableTime, 7}), newline))+"\n")))
	}
	for _, q := range []Query{{Times: reader.TimeRange{Since: at(1)}}, {Order: ByTime}, {Times: reader.TimeRange{Since: at(1)}, Order: ByTime}} {
		_, warnings := timeWarnings(t, Union(logs...), q)
		require.Len(t, warnings, len(logs))
		require.Contains(t, warnings[0], "no usable time in 1 of 3 records")
	}
}

func TestManyLogsWithoutTimes(t *testing.T) {
	logs := []*Source{fileSource(t, `{"ts":1772438400}`+"\n")}
	for range 8 {
		logs = append(logs, fileSource(t, "{}\n"))
	}
	for _, q := range []Query{{}, {Times: reader.TimeRange{Since: time.Unix(1, 0)}}} {
		_, warnings := resultsOf(t, Union(logs...), q)
		require.Equal(t, 8, strings.Count(warnings, "--time-field"))
	}
}
