package query

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// spellings are JSON values. Many are equal to others, or contain them.
var spellings = []string{
	`100`, `1e2`, `100.0`, `0.1E+3`, `-100`, `"100"`, `" +0100. "`, `"1\u00652"`, `0.5`, `5e-1`, `".50"`, `0`, `-0.0`, `1e400`, `10e399`,
	`"ok"`, `"OK"`, `"o\u006b"`, `"oK"`, `"ſo"`, `"SO"`, `"a\nok"`, `"nok"`, `"ok-so"`, `"so ok so"`, `"ok_so"`, `"éok"`, `"\u00e9ok"`, `"ÉOK"`,
	`"a\/b"`, `"a/b"`, `"\"a\\nok\""`, `"\\u00e9ok"`, `"\ud83d\ude00ok"`, `""`, `true`, `false`, `null`, `["ok",1.00e2]`,
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

// searchLines returns lines with rare values. Their timestamps ascend if disorder is 0.
func searchLines(rng *rand.Rand, n, disorder int, invalid bool) (lines [][]byte) {
	for i := range n {
		ts, v := strconv.Quote(at(100+i/2).Format(time.RFC3339)), `"-"`
		if rng.IntN(100) < disorder {
			ts = pick(rng, `null`, `null`, strconv.Quote(at(100+rng.IntN(n/2)).Format(time.RFC3339)))
		}
		if rng.IntN(4) == 0 {
			v = pick(rng, spellings...)
		}
		line := fmt.Sprintf(`{"ts":%s,"v":%s,"other":%d}`, ts, v, noon.Unix()+int64(100+rng.IntN(n/2)))
		if invalid && rng.IntN(60) == 0 {
			line = pick(rng, "", " ", "ok", "so\x00ok", "\xffok", line[:len(line)-1], "\ufeff"+line, line+strings.Repeat(" ", 150))
		}
		lines = append(lines, []byte(line))
	}
	return lines
}

// indexTiny builds a search index with blocks of a few lines.
func indexTiny(t *testing.T, path string) {
	log := must(reader.Open(path, nil))
	_, err := skipindex.Update(t.Context(), log, &skipindex.Options{BlockBytes: 300})
	require.NoError(t, err)
	require.NoError(t, log.Close())
}

// searchSource returns a "file", "partition" or "topic". The index lacks its last lines.
func searchSource(t *testing.T, rng *rand.Rand, kind string, disorder int) *Source {
	const n, indexed = 200, 185
	path := filepath.Join(t.TempDir(), "log")
	dirs := []string{path}
	switch kind {
	case "file":
		lines := searchLines(rng, n, disorder, true)
		for _, end := range []int{indexed, n} {
			require.NoError(t, os.WriteFile(path, append(bytes.Join(lines[:end], newline), '\n'), 0o600))
			if end == indexed {
				indexTiny(t, path)
			}
		}
		s := must(Open(path, &Options{MaxRecordBytes: pick(rng, 0, 150), Framing: Lines}))
		t.Cleanup(func() { require.NoError(t, s.Close()) })
		return s
	case "topic":
		require.NoError(t, topic.Create(path, 2, nil))
		dirs = []string{topic.PartitionPath(path, 0), topic.PartitionPath(path, 1)}
	}
	for _, dir := range dirs {
		lines := searchLines(rng, n, disorder, false)
		appendTo(t, dir, 70, lines[:indexed]...)
		indexTiny(t, dir)
		appendTo(t, dir, 70, lines[indexed:]...)
	}
	if kind == "partition" {
		_, err := partition.Compress(t.Context(), path, nil, partition.CompressOptions{})
		require.NoError(t, err)
		p := must(partition.Open(path, &partition.Options{Sync: partition.SyncOS}))
		require.NoError(t, p.Trim(13))
		require.NoError(t, p.Close())
	}
	return open(t, path)
}

func randomCondition(rng *rand.Rand, depth int) string {
	value := func() string { return pick(rng, spellings...) }
	if depth > 0 && rng.IntN(3) == 0 {
		return fmt.Sprintf(pick(rng, "(%s || %s)", "(%s && %s)", "(%s && !(%s))"), randomCondition(rng, depth-1), randomCondition(rng, depth-1))
	}
	text := pick(rng, `"ok"`, `"ok "`, `" ok "`, `"-so"`, `"a/"`, `"\nok"`)
	return pick(rng, ".v == "+value(), value()+" == .v", ".v != "+value(), ".v[] == "+value(), ".v in ["+value()+","+value()+"]",
		"number(.v) == "+pick(rng, "100", "1e2", "0.50", "0"), pick(rng, "contains", "startswith", "endswith")+"(.v, "+text+")",
		".v =~ "+pick(rng, `"^ok$"`, `"(?i)^(ok|so)$"`, `"^a.ok$"`, `"^ok\\b"`))
}

// randomSearch returns a query and its description.
func randomSearch(rng *rand.Rand, single bool) (*Query, string) {
	q := &Query{Order: pick(rng, ByTime, ByTime, ByPartition), OnBad: pick(rng, Report, Report, Skip, Fail), Positions: rng.IntN(6) == 0}
	text, mode := "", rng.IntN(8)
	if mode < 4 {
		text = randomCondition(rng, 2)
		q.Filter = must(CompileFilter(text, noon))
	}
	if mode >= 3 && mode < 7 {
		pattern := pick(rng, "ok", "so", "éok", "nok", "100", "1e2", "ok-so", `"ok"`, "u006b", "ok|so", "o[kK]", `\bok\b`, " ok ", "n?ok", `"so.ok so"`, "ok\ntrue")
		opts := GrepOptions{Fixed: rng.IntN(4) == 0, IgnoreCase: rng.IntN(2) == 0, Word: rng.IntN(4) > 0, Line: rng.IntN(20) == 0, Invert: rng.IntN(10) == 0}
		q.Grep, text = must(CompileGrep([]string{pattern}, &opts)), fmt.Sprintf("%s %q %+v", text, pattern, opts)
	}
	if mode == 7 || rng.IntN(4) == 0 {
		since := 95 + rng.IntN(110)
		q.Times = reader.TimeRange{Since: pick(rng, at(since), at(since), time.Time{}), Until: pick(rng, at(since+rng.IntN(40)), time.Time{}), Scan: rng.IntN(4) == 0}
	}
	q.Times.Field = pick(rng, "", "", "", "", "other")
	if single && rng.IntN(5) == 0 {
		q.Range = must(ParseRange(pick(rng, "30:150", "77:", ":101", "-90"), noon))
	}
	n := uint64(1 + rng.IntN(4))
	q.Take = pick(rng, Take{}, Take{}, Take{}, Take{}, First(n), Last(n), Sample(n, 1), Fraction(0.5, 1))
	q.Reverse = q.Take.kind <= takeFirst && rng.IntN(4) == 0
	if q.matches() && !q.samples() && rng.IntN(5) == 0 {
		q.Context = &Context{Before: uint64(rng.IntN(8)), After: uint64(rng.IntN(8))}
	}
	q.JQ = pick(rng, nil, nil, nil, nil, nil, must(CompileJQ(".v", nil)))
	return q, fmt.Sprintf("%s %+v %+v", text, *q, q.Context)
}

// outcome returns everything that must not depend on the search index, and the plan with
// the warnings.
func outcome(t *testing.T, s *Source, q Query) (all []string, plan string) {
	var skipped []string
	q.Explain, q.Notify = true, func(e Event) {
		if e.Kind == Explained || e.Kind == Warning {
			plan += e.Err.Error() + "\n"
		} else if e.Kind == Invalid || e.Kind == Blank || e.Kind == Damaged || e.Kind == TooLarge && q.Take.kind == takeAll && q.OnBad != Fail {
			skipped = append(skipped, fmt.Sprint(e.Kind, e.ID, e.Records))
		}
	}
	stats, err := s.Run(t.Context(), &q, func(rec *Record) error {
		if !q.Positions {
			rec.Position = -1
		}
		all = append(all, fmt.Sprint(rec.Source, rec.ID, rec.Position, rec.Context, rec.Gap, string(rec.Data)))
		return nil
	})
	slices.Sort(skipped)
	all = append(append(all, skipped...), fmt.Sprint(stats.Results, err))
	q.Explain = false
	return append(all, fmt.Sprint(s.Count(t.Context(), &q))), plan
}

func TestSearchIndexChangesNoResult(t *testing.T) {
	testplan.From(t, testplan.CI)
	defer func(n uint64) { trialRecords = n }(trialRecords)
	trialRecords = 5
	rng := testplan.Rand(t)
	for _, kind := range []string{"file", "partition", "topic", "file+file"} {
		for _, disorder := range testplan.Sample(t, []int{0, 5, 60}, 2, 2) {
			var members []*Source
			for kind := range strings.SplitSeq(kind, "+") {
				members = append(members, searchSource(t, rng, kind, disorder))
			}
			s, skipping := Union(members...), 0
			rounds := testplan.Count(50, 50, 60)
			for range rounds {
				q, text := randomSearch(rng, s.single())
				got, plan := outcome(t, s, *q)
				q.NoSearchIndex = true
				want, warnings := outcome(t, s, *q)
				require.Equal(t, want, got, "%s with disorder %d: %s\n%s", kind, disorder, text, plan)
				require.NotContains(t, plan, "ignoring")
				if absent := "no record has"; !strings.Contains(warnings, absent) {
					require.NotContains(t, plan, absent, text)
				}
				if strings.Contains(plan, "skipped") && !strings.Contains(plan, "skipped 0 ") {
					skipping++
				}
			}
			require.Greater(t, skipping, rounds/20, "%s: too few queries skip blocks", kind)
		}
	}
}

// zonedLines returns lines whose times span a clock change in Los Angeles. Some are late, and some stretches lack a zone
// or a time.
func zonedLines(rng *rand.Rand, n int) (lines [][]byte) {
	layouts := []string{time.DateTime}
	for i := range n {
		if i%40 == 39 {
			layouts = pick(rng, []string{time.DateTime}, []string{time.RFC3339}, []string{time.DateTime, time.RFC3339, ""})
		}
		at := clockChange.Add(time.Duration(i-n/2) * 20 * time.Minute)
		if rng.IntN(50) == 0 {
			at = at.Add(-time.Duration(rng.IntN(100)) * time.Hour)
		}
		ts := ""
		if layout := pick(rng, layouts...); layout != "" {
			ts = fmt.Sprintf(`"ts":%q,`, at.Format(layout))
		}
		lines = append(lines, fmt.Appendf(nil, `{%s"v":"w%d"}`, ts, rng.IntN(150)))
	}
	return lines
}

var clockChange = time.Date(2026, 11, 1, 9, 0, 0, 0, time.UTC)

func TestStoredTimesServeEveryZone(t *testing.T) {
	rng := testplan.Rand(t)
	const n = 400
	for _, words := range []bool{false, true} {
		var members []*Source
		for range 2 {
			dir := filepath.Join(t.TempDir(), "log")
			appendTo(t, dir, 150, zonedLines(rng, n)...)
			log := must(reader.Open(dir, nil))
			require.NoError(t, skipindex.UpdateTimes(t.Context(), log, skipindex.TimesOptions{BlockBytes: 300}))
			require.NoError(t, log.Close())
			if words {
				indexTiny(t, dir)
			}
			members = append(members, open(t, dir))
		}
		skipping, rounds := 0, testplan.Count(40, 200, 2000)
		for range rounds {
			zone := must(time.LoadLocation(pick(rng, "America/Los_Angeles", "America/Los_Angeles", "Asia/Kolkata", "UTC")))
			q := Query{Order: ByTime, Reverse: rng.IntN(3) == 0, Times: reader.TimeRange{Format: jsonl.WithZone(jsonl.TimeField{}, zone).Format}}
			if rng.IntN(2) == 0 {
				q.Filter = must(CompileFilter(fmt.Sprintf(`.v in ["w%d","w%d"]`, rng.IntN(150), rng.IntN(150)), noon))
			}
			if q.Filter == nil || rng.IntN(3) == 0 {
				q.Times.Since = clockChange.Add(time.Duration(rng.IntN(n)-n/2) * 20 * time.Minute)
				q.Times.Until = q.Times.Since.Add(time.Duration(1+rng.IntN(600)) * time.Minute)
			}
			s := pick(rng, members[0], Union(members...))
			got, plan := outcome(t, s, q)
			q.NoSearchIndex = true
			want, _ := outcome(t, s, q)
			require.Equal(t, want, got, "%v in %v\n%s", q.Times, zone, plan)
			if strings.Contains(plan, "skipped") && !strings.Contains(plan, "skipped 0 ") {
				skipping++
			}
		}
		require.Greater(t, skipping, rounds/4, "too few queries skip blocks")
	}
}

// Nobody asked for the times of a partition, so a query that cannot use them gives no warning.
func TestUnusableTimesCauseNoWarning(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	appendTo(t, dir, 0, searchLines(testplan.Rand(t), 200, 0, false)...)
	log := must(reader.Open(dir, nil))
	require.NoError(t, skipindex.UpdateTimes(t.Context(), log, skipindex.TimesOptions{BlockBytes: 300}))
	require.NoError(t, log.Close())
	count := func(q Query) (n uint64, plan string) {
		q.Explain, q.Notify = true, func(e Event) {
			require.NotEqual(t, Warning, e.Kind, e.Err)
			if e.Kind == Explained {
				plan += e.Err.Error()
			}
		}
		return must(open(t, dir).Count(t.Context(), &q)), plan
	}
	byTime := Query{Times: reader.TimeRange{Since: at(110), Until: at(115)}}
	n, plan := count(byTime)
	require.EqualValues(t, 10, n)
	require.Contains(t, plan, "blocks by time")
	n, _ = count(Query{Times: reader.TimeRange{Since: at(0), Field: "other"}})
	require.EqualValues(t, 200, n)
	// The values of .v have random types, which could cause a warning about the filter.
	_, plan = count(Query{Filter: must(CompileFilter(fmt.Sprintf(`.other == %d`, at(110).Unix()), noon))})
	require.Contains(t, plan, "it has only times")

	// A copy has another modification time.
	require.NoError(t, os.Chtimes(filepath.Join(dir, "00000000000000000000.jsonl"), time.Time{}, time.Now().Add(time.Hour)))
	n, plan = count(byTime)
	require.EqualValues(t, 10, n)
	require.NotContains(t, plan, "skipped")
}

// Each record holds a known text, which is escaped up to three times, so a search must find what a search of those texts finds.
func TestGrepFindsEscapedWordsWithAndWithoutIndex(t *testing.T) {
	rng := testplan.Rand(t)
	names := []string{"Müller", "支付", "timeout", "café", "users"}
	escape := func(text string) string {
		var out strings.Builder
		for _, r := range text {
			switch {
			case r == '"', r == '\\', r == '/' && rng.IntN(2) == 0:
				out.WriteString(`\` + string(r))
			case r == '\n':
				out.WriteString(`\n`)
			case r > '~' && rng.IntN(2) == 0, r == '<', rng.IntN(40) == 0:
				fmt.Fprintf(&out, `\u%04x`, r)
			default:
				out.WriteRune(r)
			}
		}
		return out.String()
	}
	var texts []string
	var data []byte
	for range testplan.Count(400, 2000, 20_000) {
		text := "nothing"
		if rng.IntN(10) == 0 {
			text = pick(rng, "", "a\n", "<", "“", "/") + pick(rng, names...) + pick(rng, "", "\n", "”")
		}
		line := text
		for range 1 + rng.IntN(3) {
			line = `{"m":"` + escape(line) + `"}`
		}
		texts = append(texts, text)
		data = append(data, pick(rng, "", "", "", "", "", "not JSON: ")+line+"\n"...)
	}
	path := filepath.Join(t.TempDir(), "log")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	indexTiny(t, path)
	s := must(Open(path, &Options{Framing: Lines}))
	defer s.Close()

	for _, name := range names {
		for _, opts := range []GrepOptions{{}, {Word: true}, {Word: true, IgnoreCase: true}, {Word: true, Invert: true}} {
			var want []uint64
			for i, text := range texts {
				if strings.Contains(text, name) != opts.Invert {
					want = append(want, uint64(i))
				}
			}
			for _, noIndex := range []bool{false, true} {
				var got []uint64
				q := Query{Grep: must(CompileGrep([]string{name}, &opts)), NoSearchIndex: noIndex}
				_, err := s.Run(t.Context(), &q, func(rec *Record) error {
					got = append(got, rec.ID.Offset)
					return nil
				})
				require.NoError(t, err)
				require.Equal(t, want, got, "%s %+v, no index: %v", name, opts, noIndex)
				if opts.Word && !opts.Invert && !noIndex {
					_, plan := outcome(t, s, q)
					require.Regexp(t, `skipped [1-9]`, plan)
				}
			}
		}
	}
}

// A record without a timestamp takes that of its predecessor, even if that one's block lacks the word.
func TestSearchIndexKeepsInheritedTime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	early, late := strings.Repeat(`{"ts":1767225600,"v":"ok"}`+"\n", 3), strings.Repeat(`{"ts":1767225699}`+"\n", 40)
	undated := strings.Repeat(`{"v":"-"}`+"\n", 90) + `{"v":"ok"}` + "\n"
	require.NoError(t, os.WriteFile(path, []byte(early+strings.Repeat(`{"ts":1767225600}`+"\n", 40)+late+undated+late), 0o600))
	indexTiny(t, path)
	for _, scan := range []bool{false, true} {
		q := &Query{Filter: must(CompileFilter(`.v == "ok"`, noon)), Times: reader.TimeRange{Until: time.Unix(1767225650, 0), Scan: scan}}
		require.EqualValues(t, 3, must(open(t, path).Count(t.Context(), q)), "scan: %v", scan)
	}
}

// The index does not record whether a block ends with a timestamp.
func TestSearchIndexKeepsReverseMergeOrder(t *testing.T) {
	var members []*Source
	for i, last := range []string{`{}`, `{"ts":1767225699}`} {
		path := filepath.Join(t.TempDir(), "log")
		text := fmt.Sprintf("{\"ts\":%d,\"v\":\"ok\"}\n", 1767225601-i) + strings.Repeat(`{"ts":1767225650}`+"\n", 20) + strings.Repeat(`{"ts":1767225660}`+"\n", 40)
		require.NoError(t, os.WriteFile(path, []byte(text+last+"\n"), 0o600))
		indexTiny(t, path)
		members = append(members, open(t, path))
	}
	q := Query{Filter: must(CompileFilter(`.v == "ok"`, noon)), Reverse: true}
	got, plan := outcome(t, Union(members...), q)
	q.NoSearchIndex = true
	want, _ := outcome(t, Union(members...), q)
	require.Equal(t, want, got)
	require.Contains(t, plan, "skipped 1 of 4 blocks")
}
