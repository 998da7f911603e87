package query

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

func TestUnreadLastLine(t *testing.T) {
	const whole = `{"ts":1772000000}` + "\n" + `{"ts":1772000010}` + "\n"
	warnings := func(s *Source, q Query, each func()) (texts []string) {
		q.Notify = func(e Event) {
			if e.Kind == Warning && errors.Is(e.Err, jsonl.ErrUnterminated) {
				texts = append(texts, e.Err.Error())
			}
		}
		_, err := s.Run(t.Context(), &q, func(*Record) error { each(); return nil })
		require.NoError(t, err)
		return texts
	}
	torn := fileSource(t, whole+`{"ts":`)
	to := func(n uint64) Range { return Range{To: Bound{Kind: AtOffset, N: n}} }
	until := func(s int64) reader.TimeRange { return reader.TimeRange{Until: time.Unix(1772000000+s, 0)} }
	for i, q := range []Query{
		{}, {OnBad: Fail}, {OnBad: Skip}, {Reverse: true}, {Take: Last(1)}, {Take: First(3)}, {Take: Sample(1, 1)},
		{Range: to(3)}, {Times: until(11)}, {Times: reader.TimeRange{Since: time.Unix(1772000011, 0)}},
		{Spans: map[int]reader.Span{0: {From: 1, To: 2}}},
	} {
		got := warnings(torn, q, func() {})
		require.Len(t, got, 1, i)
		require.Contains(t, got[0], "6 bytes, `{\"ts\":`")
	}
	for i, q := range []Query{{Take: First(1)}, {Range: to(2)}, {Times: until(10)}, {Spans: map[int]reader.Span{0: {To: 1}}}} {
		require.Empty(t, warnings(torn, q, func() {}), i)
	}
	for _, text := range []string{"", whole, whole + `{"a":1}`, whole + " \r", jsonl.BOM} {
		require.Empty(t, warnings(fileSource(t, text), Query{}, func() {}), text)
	}
	require.Contains(t, warnings(fileSource(t, "text \x1b"+strings.Repeat("x", 99)), Query{}, func() {})[0], "105 bytes, `text \\x1bxxx")
	require.Empty(t, warnings(torn, Query{}, func() { extendFile(t, torn.path, "1") }), "the writer is at work")
}

func TestRotationDuringQuery(t *testing.T) {
	a, b := fileSource(t, "{\"a\":1}\n"), fileSource(t, "{\"b\":1}\n")
	var got []string
	_, err := Union(a, b).Run(t.Context(), &Query{Order: BySource}, func(rec *Record) error {
		if got = append(got, string(rec.Data)); len(got) > 1 {
			return nil
		}
		return errors.Join(os.Rename(b.path, b.path+".1"), os.WriteFile(b.path, []byte("{\"b\":2}\n"), 0o600))
	})
	require.NoError(t, err)
	require.Equal(t, []string{`{"a":1}`, `{"b":1}`}, got)
	require.Equal(t, "{\"b\":2}\n", must(copyText(t, b, nil)), "the next query reads the new file")
}

func TestWideMerge(t *testing.T) {
	testplan.Concurrent(t)
	const logs = 3 * maxReadAhead
	var sources []*Source
	var want []string
	for i := logs - 1; i >= 0; i-- { // each log overlaps the next two
		var text string
		for k := range 3 {
			line := fmt.Sprintf(`{"ts":%d}`, 1772000000+10*i+11*k)
			text, want = text+line+"\n", append(want, line)
		}
		if i%2 == 0 {
			text = string(gzipped(t, text))
		}
		sources = append(sources, fileSource(t, text))
	}
	slices.Sort(want)
	all := Union(sources...)
	require.Equal(t, want, strings.Fields(must(copyText(t, all, nil))))
	require.Equal(t, want[len(want)-7:], strings.Fields(must(copyText(t, all, &Query{Take: Last(7)}))))
	require.Len(t, strings.Fields(must(copyText(t, all, &Query{Take: FirstOfEach(2)}))), 2*logs)
	slices.Reverse(want)
	require.Equal(t, want, strings.Fields(must(copyText(t, all, &Query{Reverse: true}))))

	r := newRun(&Query{Take: First(1)})
	_, err := r.execute(t.Context(), all, func(*row) error { return nil })
	require.NoError(t, err)
	for _, in := range r.inputs[2:] {
		require.Nil(t, in.decoder, "the merge has not reached %s", in.path)
	}
}
