package query

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/reader"
)

var originStart = time.Date(2026, 3, 2, 8, 0, 0, 0, time.UTC)

// wrappers put a record's name and time around it. Those without a name leave the file's.
var wrappers = map[string]struct {
	named bool
	wrap  func(rng *rand.Rand, name, stamp, record string) string
}{
	"compose": {true, func(_ *rand.Rand, name, stamp, record string) string {
		return fmt.Sprintf("\x1b[36m%-8s|\x1b[0m %s %s\n", name, stamp, record)
	}},
	"kubectl": {true, func(_ *rand.Rand, name, stamp, record string) string {
		return fmt.Sprintf("[pod/%s/app] %s %s\n", name, stamp, record)
	}},
	"cri": {false, func(rng *rand.Rand, _, stamp, record string) string {
		cut := rng.IntN(len(record))
		return fmt.Sprintf("%s stdout P %s\n2030-01-01T00:00:00Z stdout F %s\n", stamp, record[:cut], record[cut:])
	}},
}

// smallReads divides a stream into many chunks, which end inside lines.
type smallReads struct{ io.Reader }

func (r smallReads) Read(p []byte) (int, error) { return r.Reader.Read(p[:min(len(p), 700)]) }

// A query of wrapped records must equal the same query of records that hold their origin in fields.
func TestOriginActsLikeFields(t *testing.T) {
	testplan.From(t, testplan.CI)
	defer func(n int) { originPageBytes = n }(originPageBytes)
	originPageBytes = 200
	at := func(i int) time.Time { return originStart.Add(time.Duration(i) * time.Second) }
	filter := func(expr string) *Filter { return must(CompileFilter(expr, time.Time{})) }
	for kind, w := range wrappers {
		rng := testplan.Rand(t)
		var wrapped, plain strings.Builder
		const records = 150
		for i := range records {
			name, stamp := []string{"web-1", "db-1", "mail-2"}[rng.IntN(3)], at(i).Format(time.RFC3339)
			if !w.named {
				name = "app.log"
			}
			members := fmt.Sprintf(`"n":%d,"pad":"%s"`, i, strings.Repeat("x", rng.IntN(20)))
			fmt.Fprintf(&plain, `{"ts":%q,"src":%q,%s}`+"\n", stamp, name, members)
			if i%7 == 0 { // the record's own time wins
				stamp, members = "2001-01-01T00:00:00Z", fmt.Sprintf(`"ts":%q,%s`, stamp, members)
			}
			wrapped.WriteString(w.wrap(rng, name, stamp, "{"+members+"}"))
		}
		wide := []byte{0xff, 0xfe}
		for _, unit := range utf16.Encode([]rune(wrapped.String())) {
			wide = append(wide, byte(unit), byte(unit>>8))
		}
		model := fileSource(t, plain.String())
		sources := map[string]func() *Source{
			"file":   func() *Source { return fileSource(t, wrapped.String()) },
			"UTF-16": func() *Source { return fileSource(t, wide) },
			"pipe": func() *Source {
				return must(FromReader("app.log", smallReads{strings.NewReader(wrapped.String())}, nil))
			},
			"spooled": func() *Source {
				s := must(fileSource(t, wrapped.String()).Spool(t.Context(), nil))
				t.Cleanup(func() { require.NoError(t, s.Close()) })
				return s
			},
		}
		times := reader.TimeRange{Since: at(40), Until: at(120)}
		const where = `SOURCE != "db-1" && .n > 10`
		for name, q := range map[string]Query{
			"all":       {},
			"times":     {Times: times},
			"position":  {Range: Range{From: Bound{Kind: AtTime, Time: at(90)}}},
			"reverse":   {Times: times, Reverse: true},
			"last":      {Times: times, Take: Last(20)},
			"context":   {Grep: must(CompileGrep([]string{`"n":\d*7,`}, nil)), Context: &Context{2, 2}},
			"positions": {Times: times, Positions: true},
			"shuffled":  {Take: Fraction(1, 1), Shuffle: true},
			"jq":        {JQ: must(CompileJQ(`{n, ts, src}`, nil))},
		} {
			for form, source := range sources {
				t.Run(kind+"/"+name+"/"+form, func(t *testing.T) {
					results := func(s *Source, field string) (all []string) {
						q.Filter = filter(strings.Replace(where, "SOURCE", field, 1))
						q.Notify = func(e Event) { require.NotEqual(t, Warning, e.Kind, "%v", e.Err) }
						if q.Grep != nil {
							q.Notify = nil // it reports that prefixes are not searched
						}
						for rec, err := range s.Records(t.Context(), &q) {
							require.NoError(t, err)
							name, when := rec.Origin.Name, Detect(rec.Data, "").Time
							if when.IsZero() {
								when = rec.Origin.Time
							}
							if _, rest, ok := strings.Cut(string(rec.Data), `"src":"`); ok {
								name, _, _ = strings.Cut(rest, `"`)
							}
							all = append(all, fmt.Sprint(rec.ID.Offset, name, when))
						}
						return all
					}
					want := results(model, ".src")
					require.NotEmpty(t, want)
					require.Equal(t, want, results(source(), "source()"))
				})
			}
		}
		for form, source := range sources {
			t.Run(kind+"/count/"+form, func(t *testing.T) {
				want := must(model.CountBy(t.Context(), &Query{Times: times}, &Grouping{By: []string{"src"}, Every: time.Minute}))
				got := must(source().CountBy(t.Context(), &Query{Times: times}, &Grouping{By: []string{"source()"}, Every: time.Minute}))
				require.Equal(t, want.Groups, got.Groups)
			})
		}
	}
}

func TestMergeByPrefixTime(t *testing.T) {
	log := func(name string, seconds ...int) *Source {
		var text strings.Builder
		for _, s := range seconds {
			fmt.Fprintf(&text, "%s | 2026-03-02T08:00:%02dZ {\"n\":%[2]d}\n", name, s)
		}
		return fileSource(t, text.String())
	}
	for _, reverse := range []bool{false, true} {
		var got string
		q := &Query{Reverse: reverse, Notify: func(e Event) { require.NoError(t, e.Err) }}
		for rec, err := range Union(log("a", 2, 3, 6), log("b", 1, 4, 5)).Records(t.Context(), q) {
			require.NoError(t, err)
			got += rec.Origin.Name
		}
		require.Equal(t, map[bool]string{false: "baabba", true: "abbaab"}[reverse], got)
	}
}

func TestFollowHasOrigins(t *testing.T) {
	s := textSource("a | 2026-03-02T07:00:00Z {}\nb | 2026-03-02T09:00:00Z {}\na | 2026-03-02T10:00:00Z {}\n")
	q := &Query{Follow: true, Times: reader.TimeRange{Since: originStart}, Filter: must(CompileFilter(`source() == "a"`, time.Time{}))}
	var got []Origin
	for rec, err := range s.Records(t.Context(), q) {
		require.NoError(t, err)
		got = append(got, rec.Origin)
	}
	require.Equal(t, []Origin{{"a", originStart.Add(2 * time.Hour)}}, got)
}

func TestLogsWithOneNameKeepApart(t *testing.T) {
	dir := t.TempDir()
	var logs []*Source
	for _, name := range []string{"a/0.log", "b/0.log", "b/1.log"} {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte("{}\n"), 0o600))
		logs = append(logs, open(t, path))
	}
	var names []string
	for rec, err := range Union(logs...).Records(t.Context(), &Query{Order: ByPartition}) {
		require.NoError(t, err)
		names = append(names, rec.Origin.Name)
	}
	require.Equal(t, []string{filepath.Join(dir, "a/0.log"), filepath.Join(dir, "b/0.log"), "1.log"}, names)
}
