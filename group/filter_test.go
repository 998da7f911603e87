package group

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
	"example.com/jlq/query"
)

func TestTagsAndWherePassOver(t *testing.T) {
	lines := []string{
		`{"tag":"a","n":1}`, `{"tag":"b","n":2}`, `{"tag":["x","a"],"n":3}`, `{"n":4}`, `{"tag":"\u0061","n":5}`,
		`not json`, `{"deep":{"tag":"a"},"n":7}`, `{"tag":5}`, `{"tag":"b"}`,
	}
	for name, c := range map[string]struct {
		opts Options
		want []uint64
	}{
		"tag":    {Options{Tags: []string{"a"}}, []uint64{0, 2, 4}},
		"number": {Options{Tags: []string{"5", "c"}}, []uint64{7}},
		"nested": {Options{Tags: []string{"a"}, TagField: "deep.tag"}, []uint64{6}},
		"where": {Options{Where: func(data []byte) (bool, error) {
			return strings.Contains(string(data), "n"), nil
		}}, []uint64{0, 1, 2, 3, 4, 5, 6}},
		"nothing": {Options{Tags: []string{"z"}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfstest.NewMem()
				fillLines(t, mem, lines...)
				g := open(t, mem, "log", c.opts)
				m := join(t, g)
				require.Equal(t, c.want, all(t, m))
				time.Sleep(2 * time.Second) // two commits
				require.Equal(t, uint64(len(lines)), entry(t, g).Next, "the commit goes beyond what is passed over")
				require.NoError(t, m.Close())
				require.Empty(t, listed(t, g))
			})
		})
	}
}

// joinWhere joins g with a filter expression, and counts the searches.
func joinWhere(t *testing.T, g *Group, expr string) (m *Member, searches *int) {
	t.Helper()
	f, err := filter.Compile(expr)
	require.NoError(t, err)
	m, searches = join(t, g), new(int)
	private.Of(m).SetFilter(f, false, func(int, error) { *searches++ })
	return m, searches
}

func TestRareMatchesTakeFewSearches(t *testing.T) {
	for _, tags := range [][]string{nil, {"1777"}} {
		bubble(t, 3000, Options{Tags: tags, TagField: "n"}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
			m, searches := joinWhere(t, g, ".n == 1777")
			require.Equal(t, `{"n":1777}`, drained(t, m, dataOf))
			require.Less(t, *searches, 30)
		})
	}
}

func TestSearchRespectsEarlierAcks(t *testing.T) {
	bubble(t, 100, Options{}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m, _ := joinWhere(t, g, ".n in [20, 40, 60]")
		msgs := take(t, m, 2)
		msgs[1].Ack()
		msgs[0].Release()
		require.NoError(t, m.Close())
		m, _ = joinWhere(t, g, ".n in [20, 40, 60]")
		require.Equal(t, `{"n":20}{"n":60}`, drained(t, m, dataOf))
	})
	bubble(t, 100, Options{}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		msgs := take(t, m, 41)
		msgs[40].Ack()
		for _, msg := range msgs[:40] {
			msg.Release()
		}
		require.NoError(t, m.Close())
		m, _ = joinWhere(t, g, ".n in [40, 60]")
		require.Equal(t, `{"n":60}`, drained(t, m, dataOf))
	})
}

func TestSearchOmitsRecordsErasedAfterTheRead(t *testing.T) {
	bubble(t, 100, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m, _ := joinWhere(t, g, ".n in [20, 40, 50, 60]")
		take(t, m, 1)[0].Ack()
		eraseRecords(t, mem, records(40), keyMask(50))
		time.Sleep(2 * redrivePoll)
		synctest.Wait()
		require.Equal(t, `{"n":60}`, drained(t, m, dataOf))
	})
}

func TestSearchAgreesWithSingleRecords(t *testing.T) {
	valid := []string{`{"tag":"ab","n":7}`, `{"tag":"\u0061b","\u006e":9}`, `{"tag":["x","ab"]}`, `{"x":{"tag":"ab","n":7}}`, `{"tag":5,"n":"7"}`, `{"tag":""}`, `{"tag":"a\nb"}`}
	others := []string{"\t", "  ", "text", `{"tag":"ab","n":`, `7}`, `{"tag":"x"} x`, jsonl.BOM + valid[0], valid[0] + "\r"}
	rapid.Check(t, func(r *rapid.T) {
		mem := vfstest.NewMem()
		opts, kinds := &partition.Options{FS: mem}, valid
		if rapid.Bool().Draw(r, "unvalidated") {
			opts.Validate, kinds = partition.Frame, slices.Concat(valid, others)
		}
		var lines []string
		for range 8 {
			lines = append(lines, slices.Repeat([]string{`{"tag":"x","n":1}`}, rapid.IntRange(0, 40).Draw(r, "gap"))...)
			lines = append(lines, rapid.SampledFrom(kinds).Draw(r, "line"))
		}
		expr := rapid.SampledFrom([]string{`.tag == "ab"`, `.n > 5`, `.n != 1`, `true`}).Draw(r, "filter")
		tags := rapid.SampledFrom([][]string{nil, nil, {"ab"}, {"5", "a\nb"}}).Draw(r, "tags")
		f, err := filter.Compile(expr)
		require.NoError(r, err)
		p, err := partition.Open("log", opts)
		require.NoError(r, err)
		var want, wantDead, dead []string
		for i, line := range lines {
			_, err := p.Append([]byte(line))
			require.NoError(r, err)
			if raw, found := tagField([]byte(line), "tag"); jsonl.IsBlank([]byte(line)) || tags != nil && !(found && tagged(raw, tags)) {
				continue
			}
			if ok, err := f.Match([]byte(line)); err != nil {
				wantDead = append(wantDead, fmt.Sprint(i, line, err))
			} else if ok {
				want = append(want, fmt.Sprint(i, line))
			}
		}
		require.NoError(r, p.Close())

		g := open(t, mem, "log", Options{Tags: tags, Logger: slog.New(slog.DiscardHandler)})
		m, _ := joinWhere(t, g, expr)
		require.Equal(r, strings.Join(want, ""), drained(t, m, func(m *Message) []byte { return fmt.Append(nil, m.Offset, string(m.Data)) }))
		for letter, err := range g.DeadLetters(t.Context()) {
			require.NoError(r, err)
			dead = append(dead, fmt.Sprint(letter.Offset, string(letter.Data()), letter.Error))
		}
		require.Equal(r, wantDead, dead)
	})
}

func TestEmptyTagIsRefused(t *testing.T) {
	_, err := Open("log", "g", &Options{FS: vfstest.NewMem(), Tags: []string{"mail", ""}})
	require.ErrorContains(t, err, "empty tag")
}

func TestDoubtfulTagsWarnWithoutALogger(t *testing.T) {
	for _, tt := range []struct{ name, field, tag, warning string }{
		{"misspelled", "tpye", "mail", "no record has the field .tpye; try .type"},
		{"forgotten", "", "mail", "no record has the field .tag"},
		{"correct", "type", "mail", ""},
		{"as suggested", ".type", "mail", ""},
		{"without work", "type", "fax", ""},
		{"array in the last record", "job.kinds", "a", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var logged strings.Builder
			defer slog.SetDefault(slog.Default())
			slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))
			mem := vfstest.NewMem()
			fillLines(t, mem, `{}`, `{}`, `text`, `{"type":"mail"}`, `{"type":5,"job":{"kinds":["a"]}}`)
			g, err := Open("log", "g", &Options{FS: mem, Start: ToOffset(1), TagField: tt.field, Tags: []string{tt.tag}})
			require.NoError(t, err)
			m := join(t, g)
			all(t, m)
			beforeClose := logged.String()
			require.NoError(t, m.Close())
			require.Equal(t, beforeClose, logged.String())
			if tt.warning == "" {
				require.Empty(t, beforeClose)
				return
			}
			require.Contains(t, beforeClose, tt.warning)
			require.Contains(t, beforeClose, `jlq group reset log g 1" code=records_passed`)
		})
	}
}

func TestUnjudgedRecordsBecomeDeadLetters(t *testing.T) {
	const expr, judged = `.ms > 100`, `{"ms":"-"}`
	for name, tt := range map[string]struct {
		line, cause string
		asWhere     bool
	}{
		"in a search":   {`{"ms":"1200ms"}`, `cannot compare "1200ms" in .ms`, false},
		"Options.Where": {`{"ms":"1200ms"}`, `cannot compare "1200ms" in .ms`, true},
		"wrapped":       {`{"log":"{\"ms\":900}\n","stream":"stdout","time":"2026-01-01T00:00:00Z"}`, `Docker's "log" field`, false},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfstest.NewMem()
			fillLines(t, mem, append(slices.Repeat([]string{judged}, 40), tt.line, judged, `{"ms":500}`)...)
			opts := Options{Logger: slog.New(slog.DiscardHandler)}
			var g *Group
			var m *Member
			if tt.asWhere {
				f, err := query.CompileFilter(expr, time.Now())
				require.NoError(t, err)
				opts.Where = f.Match
				g = open(t, mem, "log", opts)
				m = join(t, g)
			} else {
				g = open(t, mem, "log", opts)
				m, _ = joinWhere(t, g, expr)
			}
			require.Equal(t, `{"ms":500}`, drained(t, m, dataOf))
			var dead []string
			for letter, err := range g.DeadLetters(t.Context()) {
				require.NoError(t, err)
				require.Contains(t, letter.Error, tt.cause)
				dead = append(dead, string(letter.Data()))
			}
			require.Equal(t, []string{tt.line}, dead)
		})
	}
}
