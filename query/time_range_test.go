package query

import (
	"bytes"
	"context"
	"errors"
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

func setFor[T any](t *testing.T, variable *T, value T) {
	old := *variable
	*variable = value
	t.Cleanup(func() { *variable = old })
}

func stampedLine(second int) []byte { return fmt.Appendf(nil, `{"ts":%d}`, at(second).Unix()) }

// timeWarnings runs q, and returns the offsets of its results and its warnings.
func timeWarnings(t *testing.T, s *Source, q Query) (offsets []uint64, warnings []string) {
	q.Notify = func(e Event) {
		if cause, ok := errors.AsType[*notice.Preventable](e.Err); ok {
			warnings = append(warnings, cause.Error()+": "+cause.Command)
		} else if e.Kind == Warning && !strings.Contains(e.Err.Error(), "not in time order") {
			warnings = append(warnings, e.Err.Error())
		}
	}
	_, err := s.Run(t.Context(), &q, func(rec *Record) error {
		offsets = append(offsets, rec.ID.Offset)
		return nil
	})
	require.NoError(t, err)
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
	side, waiting, matters := -1, false, false
	for i, s := range append(slices.Clone(seconds), until) {
		count[min(s, 0)]++
		if s >= smallNumber {
			next := 0
			if s < since {
				next = -1
			} else if s >= until {
				next = 1
			}
			side, waiting, matters = next, false, matters || waiting && next != side
		}
		if waiting = waiting || s == noTimeField || s == textLine; side == 0 && s != blankLine {
			offsets = append(offsets, uint64(i))
		}
	}
	dated := count[0] - 1
	if matters || count[unreadableTime]+count[smallNumber] > 0 || count[noTimeField] > min(dated, 5) {
		all := len(seconds) - count[blankLine]
		notice = fmt.Sprintf("no usable time in %d of %d records", all-dated, all)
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
				case name == "indexed" && (slices.Contains(seconds, noTimeField) || odd == 70 && !slices.Contains(seconds, unreadableTime)):
					require.LessOrEqual(t, len(warnings), 1, about) // their number is estimated from a sample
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

func TestAssumedOrder(t *testing.T) {
	setFor(t, &timesearch.SmallBytes, 0)
	seconds := make([]int, 3000)
	for i := range seconds {
		seconds[i] = i
	}
	seconds[1500] = textLine
	dir := filepath.Join(t.TempDir(), "log")
	require.NoError(t, topic.Create(dir, 2, nil))
	for i := range 2 {
		appendTo(t, topic.PartitionPath(dir, i), 0, modelLines(seconds)...)
	}
	s := open(t, dir)
	times, position := reader.TimeRange{Since: at(2900)}, Range{From: Bound{Kind: AtTime, Time: at(2900)}}
	for _, q := range []Query{{Times: times}, {Range: position}, {Times: times, Take: Last(1)}} {
		_, warnings := timeWarnings(t, s, q)
		require.Len(t, warnings, 1)
		require.Regexp(t, "log: time order was assumed.*jlq index --search ", warnings[0])
		for _, q.Times = range []reader.TimeRange{{Since: q.Times.Since, Scan: true}, {Since: q.Times.Since, Slack: 5}} {
			_, warnings = timeWarnings(t, s, q)
			require.Empty(t, warnings)
		}
	}
	_, warnings := timeWarnings(t, s, Query{Times: reader.TimeRange{Since: at(1501), Slack: 5}})
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "no usable time in 2 of a sample of ")

	for i := range 2 {
		indexTiny(t, topic.PartitionPath(dir, i))
	}
	for _, q := range []Query{{Times: times}, {Range: position}, {Times: times, Follow: true, Take: First(1)}} {
		_, warnings := timeWarnings(t, s, q)
		require.Empty(t, warnings)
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
