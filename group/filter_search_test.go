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
)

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
		tags := rapid.SampledFrom([][]string{nil, nil, {"ab"}, {"5", "a\nb"}, {""}}).Draw(r, "tags")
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
