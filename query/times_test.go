package query

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// A slow scan of a plain file shows its progress, and names the search index once, unless the caller asked for the scan.
func TestSlowSearchByTime(t *testing.T) {
	setFor(t, &slowSearch, 0)
	setFor(t, &slowSearchBytes, 0)
	line := `{"ts":1772438400,"pad":"` + strings.Repeat("x", 1000) + "\"}\n"
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(strings.Repeat(line, 10_000)), 0o600))
	for _, scan := range []bool{false, true} {
		var scanned int64
		var commands []string
		q := &Query{Times: reader.TimeRange{Since: time.Unix(1800000000, 0), Field: "ts", Scan: scan}, Notify: func(e Event) {
			if e.Kind == Scanned {
				scanned += e.Bytes
			} else if cause, ok := errors.AsType[*notice.Preventable](e.Err); ok {
				require.Contains(t, notice.RemedyFor(e.Notice()).Flags, "--slack")
				commands = append(commands, cause.Command)
			}
		}}
		require.Zero(t, must(open(t, path).Count(t.Context(), q)))
		require.Greater(t, scanned, int64(5<<20))
		if scan {
			require.Empty(t, commands)
		} else {
			require.Len(t, commands, 1)
			require.Contains(t, commands[0], "jlq index --search --time-field ts ")
		}
	}
}

// Two records on one line are named as the cause, even if the time of the first can be read.
func TestRecordsOnOneLine(t *testing.T) {
	for _, line := range []string{`{"ts":1772438401}{"ts":1772438409}`, `{"ts":1772438401,"n":1}{"ts":1772438409,"n":2}`, `{"n":1} {"ts":1772438409}`} {
		for _, field := range []string{"", "ts"} {
			path := writeFile(t, `{"ts":1772438400,"code":"}{"}`+"\n"+line+"\n")
			for range 2 {
				_, warnings := timeWarnings(t, open(t, path), Query{Times: reader.TimeRange{Since: time.Unix(1772438405, 0), Field: field}})
				require.Contains(t, strings.Join(warnings, "\n"), "in 1 of 2 records", line)
				require.Contains(t, strings.Join(warnings, "\n"), "two records are on one line", line)
				indexTiny(t, path)
			}
		}
	}
}

// Among several logs, one without any time is skipped, but one whose times cannot be read is a gap.
func TestLogWithoutReadableTime(t *testing.T) {
	const timed, untimed, unreadable = `{"ts":1772438400}` + "\n", `{"n":1}` + "\n", `{"ts":"99:99 on some day"}` + "\n"
	for _, c := range []struct {
		logs []string
		want error
	}{
		{[]string{timed, untimed}, nil},
		{[]string{timed, untimed + unreadable}, ErrSkipped},
		{[]string{untimed, unreadable}, reader.ErrNoTime},
		{[]string{timed, `[{"ts":1772438400},{"ts":1772438401}]` + "\n"}, ErrSkipped},
	} {
		var logs []*Source
		for _, text := range c.logs {
			logs = append(logs, fileSource(t, text))
		}
		q := &Query{Times: reader.TimeRange{Since: time.Unix(1772438400, 0)}, Notify: func(Event) {}}
		_, err := Union(logs...).Count(t.Context(), q)
		require.ErrorIs(t, err, c.want, c.logs)
		q.OnBad = Skip
		_, err = Union(logs...).Count(t.Context(), q)
		require.NoError(t, err, c.logs)
	}
}

// A time that cannot be read does not matter outside the offsets of the range.
func TestUnreadableTimeOutsideOffsets(t *testing.T) {
	s := fileSource(t, `{"ts":"99:99 on some day"}`+"\n"+`{"ts":1772438400}`+"\n")
	offsets, warnings := timeWarnings(t, s, Query{Range: Range{From: Bound{Kind: AtOffset, N: 1}}, Times: reader.TimeRange{Since: time.Unix(1, 0)}})
	require.Equal(t, []uint64{1}, offsets)
	require.Empty(t, warnings)
}

// The last records since a time are those of a scan, and are found without reading the start of the log if they are near its end.
func TestLastSinceTime(t *testing.T) {
	const n, first = 20_000, 1772438400
	var lines strings.Builder
	for i := range n {
		switch {
		case i%7 == 3:
			fmt.Fprintf(&lines, "text %d\n", i)
		case i%5 == 0 && i > n/2:
			fmt.Fprintf(&lines, `{"ts":%d,"late":%d}`+"\n", first, i)
		default:
			fmt.Fprintf(&lines, `{"ts":%d,"pad":"%s"}`+"\n", first+i, strings.Repeat("x", 300))
		}
	}
	path := writeFile(t, lines.String())
	for _, optional := range []bool{false, true} {
		for _, c := range []struct {
			recent, last int
			nearEnd      bool
		}{{100, 10, true}, {n, 10, true}, {2000, 400, true}, {5, 10, false}, {0, 1, false}, {n, 5000, false}} {
			run := func(scan bool) (got []string, scanned int64) {
				q := &Query{Take: Last(uint64(c.last)), OptionalOffsets: optional, Times: reader.TimeRange{Since: time.Unix(int64(first+n-c.recent), 0), Scan: scan}}
				q.Notify = func(e Event) {
					if e.Kind == Scanned {
						scanned += e.Bytes
					}
				}
				_, err := open(t, path).Run(t.Context(), q, func(rec *Record) error {
					got = append(got, string(rec.Data))
					return nil
				})
				require.NoError(t, err)
				return got, scanned
			}
			want, _ := run(true)
			got, scanned := run(false)
			require.Equal(t, want, got, "%+v", c)
			require.Equal(t, c.nearEnd, scanned < 1<<20, "%+v: %d bytes", c, scanned)
		}
	}
}

// A count finds its range in parallel however many blocks have a late record, because it does not read that range again.
func TestCountSearchesMixedBlocks(t *testing.T) {
	pad := strings.Repeat("x", 256<<10)
	path := writeFile(t, strings.Repeat(`{"ts":1772438400,"pad":"`+pad+"\"}\n"+`{"ts":1772438500}`+"\n", 40))
	dir := filepath.Join(t.TempDir(), "p")
	p := must(partition.Open(dir, nil))
	f := must(os.Open(path))
	_, err := p.ReadFrom(f)
	require.NoError(t, errors.Join(err, f.Close()))
	_, err = skipindex.Update(t.Context(), p.Log(), nil)
	require.NoError(t, errors.Join(err, p.Close()))
	var plan strings.Builder
	q := &Query{Explain: true, Times: reader.TimeRange{Since: time.Unix(1772438450, 0)}, Notify: func(e Event) { fmt.Fprintln(&plan, e.Err) }}
	require.EqualValues(t, 40, must(open(t, dir).Count(t.Context(), q)))
	require.Contains(t, plan.String(), "40 spans")
}
