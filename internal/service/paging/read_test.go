package paging

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

func line(second int) string { return fmt.Sprintf(`{"ts":%d}`, at(second).Unix()) }

func lines(from, to int) (all []string) {
	for second := from; second < to; second++ {
		all = append(all, line(second))
	}
	return all
}

func fileOf(t *testing.T, lines ...string) *query.Source {
	path := filepath.Join(t.TempDir(), "app.log")
	extendFile(t, path, strings.Join(lines, "\n")+"\n")
	return open(t, path, 0)
}

func texts(items []Item) (all []string) {
	for _, item := range items {
		all = append(all, string(item.Data))
	}
	return all
}

// picture has a character for each offset of the first member, whose items must be adjacent.
func picture(t *testing.T, items []Item) (text string) {
	for _, item := range items {
		if item.Source != 0 {
			continue
		}
		require.EqualValues(t, len(text), item.From.Offset, text)
		mark := "."
		if item.Gap != nil {
			mark = map[query.EventKind]string{query.Damaged: "D", query.Missing: "M", query.TooLarge: "L"}[item.Gap.Kind]
		}
		text += strings.Repeat(mark, int(item.To.Offset-item.From.Offset))
	}
	return text
}

func TestGaps(t *testing.T) {
	testplan.From(t, testplan.CI)
	size := len(line(0)) + 1
	remove := func(path string) { require.NoError(t, os.Remove(path)) }
	removeBoth := func(path string) {
		remove(path)
		remove(index.Path(path))
	}
	removeIndex := func(path string) { remove(index.Path(path)) }
	cutIndex := func(path string) { require.NoError(t, os.Truncate(index.Path(path), 3*8)) }
	cutRecords := func(path string) { require.NoError(t, os.Truncate(path, int64(2*size))) }
	zero := func(path string) {
		data := must(os.ReadFile(path))
		clear(data[size+2 : 3*size-2])
		require.NoError(t, os.WriteFile(path, data, 0o600))
	}
	intact := filepath.Join(t.TempDir(), "log")
	records := lines(0, 12)
	records[3] = strings.Replace(records[3], "}", `,"pad":"`+strings.Repeat("x", 100)+`"}`, 1)
	extendPartition(t, intact, 4, records)
	other := fileOf(t, lines(0, 12)...)

	for name, c := range map[string]struct {
		segment int
		damage  func(path string)
		limit   int
		want    string
	}{
		"oversized":        {0, func(string) {}, 50, "...L........"},
		"zeros":            {1, zero, 0, ".....DD....."},
		"no first":         {0, removeBoth, 0, "MMMM........"},
		"no middle":        {1, removeBoth, 0, "....MMMM...."},
		"no last":          {2, removeBoth, 0, "........"},
		"no last records":  {2, remove, 0, "........"},
		"cut records":      {1, cutRecords, 0, "......DD...."},
		"cut last records": {2, cutRecords, 0, ".........."},
		"cut index":        {1, cutIndex, 0, "......DD...."},
		"cut last index":   {2, cutIndex, 0, "............"},
		"no index":         {1, removeIndex, 0, "............"},
		"no last index":    {2, removeIndex, 0, "............"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(intact)))
			c.damage(must(filepath.Glob(filepath.Join(dir, "*.jsonl")))[c.segment])
			log := open(t, dir, c.limit)
			unions := [][]*query.Source{{log}, {log, other}, {log, log}}
			if testplan.Race {
				unions = unions[:1]
			}
			for _, members := range unions {
				q, reported := interactive(), false
				q.Notify = func(e query.Event) { reported = reported || e.Notice() != nil }
				s, err := Take(t.Context(), &q, members...)
				require.NoError(t, err)
				for _, offset := range []uint64{0, 2, 6, 13} {
					r := Request{Query: q, At: Place{{}: {Offset: offset}}, Limit: 1 + offset%3, Gaps: true}
					require.Equal(t, c.want, picture(t, append(walk(t, s, r, true), walk(t, s, r, false)...)), "from %d", offset)
				}
				require.Equal(t, c.want != "............", reported)
				for i, item := range walk(t, s, Request{Query: q, Limit: 100, Gaps: true}, false) {
					if item.Gap == nil && i != 7 {
						continue
					}
					place, err := s.Before(t.Context(), &q, &item)
					require.NoError(t, err)
					for _, p := range place {
						require.InDelta(t, item.From.Offset, p.Offset, 5, "the logs have the same times")
					}
				}
				place, err := s.Since(t.Context(), &q, at(1))
				require.NoError(t, err)
				require.LessOrEqual(t, place[Log{}].Offset, uint64(4))
			}
		})
	}
}

func TestLinesWithoutTimes(t *testing.T) {
	ctx, q := t.Context(), interactive()
	untimed := fileOf(t, "a", "b")
	s := must(Take(ctx, &q, fileOf(t, "banner", line(1), "trace", "", line(4)), untimed, fileOf(t, line(2), "", line(3))))
	want := []string{"banner", "a", "b", line(1), "trace", "", line(2), "", line(3), line(4)}
	for i, item := range walk(t, s, Request{Query: q, Limit: 100}, false) {
		r := Request{Query: q, At: must(s.Before(ctx, &q, &item)), Limit: 1}
		require.Equal(t, want[i:], texts(walk(t, s, r, false)))
		require.Equal(t, want, append(texts(walk(t, s, r, true)), want[i:]...))
	}

	s = must(Take(ctx, &q, untimed, untimed))
	_, err := s.Since(ctx, &q, at(0))
	require.ErrorIs(t, err, reader.ErrNoTime)
	place := must(s.AtFraction(ctx, &q, 0.75))
	require.Equal(t, Place{{}: {Offset: 2}, {Source: 1}: {Offset: 1}}, place)
	require.Equal(t, place, must(s.Before(ctx, &q, &walk(t, s, Request{Query: q, At: place, Limit: 1}, false)[0])))
}

func TestUncountedFile(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	const head, body, limit = 2000, 1100, 100 << 10
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "large.log")
	extendFile(t, path, strings.Join(lines(0, head), "\n")+"\n")
	must(index.BuildFile(ctx, path, index.Path(path), nil))
	padding := strings.Repeat(" ", 64<<10) + "\n"
	for _, text := range lines(head, head+body) {
		extendFile(t, path, text+padding)
	}
	size, oversized := must(os.Stat(path)).Size(), strings.Repeat("x", 3*limit)+"\n"
	other := fileOf(t, line(1), line(9001), line(9001), line(9003))

	for name, c := range map[string]struct {
		last, rest string // rest is appended later
		items      uint64
	}{
		"terminated":   {line(9004) + "\n", "{}\n", 4},
		"unterminated": {line(9004), "\n{}\n", 4},
		"partial":      {"{", "}\n", 3},
		"blank":        {"\n", "{}\n", 4},
		"oversized":    {oversized, "{}\n", 4},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, os.Truncate(path, size))
			extendFile(t, path, line(9000)+"\n"+oversized+line(9002)+"\n"+c.last)
			large, q, unfinished := open(t, path, limit), interactive(), false
			log := must(large.Inputs())[0].Log
			q.OptionalOffsets = true
			q.Notify = func(e query.Event) {
				unfinished = unfinished || e.Kind == query.Warning && e.Notice().Code == notice.LineUnfinished
			}
			filtered, timed := q, q
			filtered.Filter, timed.Times.Since = must(query.CompileFilter("true", at(0))), at(9000)
			// extents returns the adjacent items of the large file from position size on.
			extents := func(items []Item) (all [][2]Point) {
				next := atByte(size)
				for _, item := range items {
					if item.Source == 0 && item.From.Position >= size {
						require.Equal(t, next, item.From)
						all, next = append(all, [2]Point{item.From, item.To}), item.To
					}
				}
				return all
			}

			var s *Snapshot
			var tail [][2]Point
			for _, members := range [][]*query.Source{{large, other}, {large}} {
				s = must(Take(ctx, &q, members...))
				require.False(t, s.End.Counted())
				back := Request{Query: q, At: s.End, Limit: 8, Gaps: true}
				back.Query.Reverse = true
				items, page := readPage(t, s, back)
				slices.Reverse(items)
				tail = extents(items)
				require.Len(t, tail, int(c.items))
				require.Equal(t, tail, extents(walk(t, s, Request{Query: q, At: page.End, Limit: 1, Gaps: true}, false)))
				for _, q := range []query.Query{q, filtered} {
					r := Request{Query: q, At: s.Start, Limit: 2}
					items, page = readPage(t, s, r)
					require.Equal(t, lines(0, 2), texts(items))
					r.At = page.End
					require.Equal(t, lines(0, 2), texts(walk(t, s, r, true)))
				}
			}
			require.Equal(t, tail[:3], extents(walk(t, s, Request{Query: timed, At: s.Start, Limit: 9, Gaps: true}, false))[:3])
			require.Less(t, log.Stats().ScanBytes, uint64(size/2), "the lines were counted")
			require.Equal(t, name == "partial", unfinished)

			extendFile(t, path, c.rest)
			newer := Request{Query: q, At: s.End, Limit: 5}
			require.Empty(t, walk(t, s, newer, false))
			require.Equal(t, []string{"{}"}, texts(walk(t, must(Take(ctx, &q, large)), newer, false)))
			q.OptionalOffsets = false
			s = must(Take(ctx, &q, large))
			require.Equal(t, []string{"{}"}, texts(walk(t, s, newer, false)))
			for i, extent := range tail {
				require.EqualValues(t, head+body+i, must(s.Number(ctx, Log{}, extent[0])).Offset)
			}
			scanned := log.Stats().ScanBytes
			require.EqualValues(t, 1500, must(s.Number(ctx, Log{}, atByte(1500*int64(len(line(0))+1)))).Offset)
			require.Equal(t, scanned, log.Stats().ScanBytes, "the index has that line")
		})
	}
}

func TestPagesOfARotatedFile(t *testing.T) {
	q := interactive()
	pinned := must(private.Of(fileOf(t, "old")).Pin())
	defer pinned.Close()
	in := must(pinned.Inputs())[0]
	rotated := private.Of(in.Log).Rotated
	require.False(t, must(rotated()))
	require.NoError(t, os.Rename(in.Path, in.Path+".1"))
	require.False(t, must(rotated()))
	extendFile(t, in.Path, "")
	require.False(t, must(rotated()), "the writer may still use the old file")
	extendFile(t, in.Path+".1", "late\n")
	extendFile(t, in.Path, "new\n")
	require.True(t, must(rotated()))
	require.Equal(t, []string{"old", "late"}, texts(walk(t, must(Take(t.Context(), &q, pinned)), Request{Query: q, Limit: 1}, false)))
}

// The viewer reads both sides of the screen at once, with the values of one earlier pass.
func TestPagesShareEarlierPasses(t *testing.T) {
	q := interactive()
	q.Latest, q.Related, q.Filter = "id", "ts", must(query.CompileFilter("true", at(0)))
	s := must(Take(t.Context(), &q, fileOf(t, lines(0, 20)...)))
	for from, reverse := range map[uint64]bool{0: false, 20: true} {
		t.Run(fmt.Sprint(from), func(t *testing.T) {
			t.Parallel()
			require.Equal(t, lines(0, 20), texts(walk(t, s, Request{Query: q, At: Place{{}: {Offset: from}}, Limit: 1}, reverse)))
		})
	}
}
