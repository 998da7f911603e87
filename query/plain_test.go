package query

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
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
	for _, text := range []string{"", whole, whole + `{"a":1}`, whole + " \r", whole + "out of memory", jsonl.BOM} {
		require.Empty(t, warnings(fileSource(t, text), Query{}, func() {}), text)
	}
	require.Contains(t, warnings(fileSource(t, `{"a":"`+strings.Repeat("x", 99)), Query{}, func() {})[0], "105 bytes, `{\"a\":\"xxx")
	require.Empty(t, warnings(torn, Query{}, func() { extendFile(t, torn.path, "1") }), "the writer is at work")
}

// A follower that starts at the nth line counts and reads the same file, although that is rotated in between.
func TestRotationAsFollowerStarts(t *testing.T) {
	const old, next = "a1\na2\na3\na4\n", "b1\nb2\nb3\nb4\nb5\n"
	for _, copied := range []bool{false, true} {
		for _, nth := range []uint64{1, 3, 5, 7} {
			s := fileSource(t, old)
			q := &Query{Follow: true, Notify: func(e Event) {
				switch {
				case e.Kind != Following:
					return
				case copied:
					require.NoError(t, os.WriteFile(s.path+".1", []byte(old), 0o600))
				default:
					require.NoError(t, os.Rename(s.path, s.path+".1"))
				}
				require.NoError(t, os.WriteFile(s.path, []byte(next), 0o600))
			}}
			private.Of(q).StartAtNth(nth)
			var got []string
			_, err := s.Run(t.Context(), q, func(rec *Record) error {
				got = append(got, string(rec.Data))
				if string(rec.Data) == "b5" {
					return io.EOF
				}
				return nil
			})
			require.ErrorIs(t, err, io.EOF)
			require.Equal(t, strings.Fields(old + next)[min(nth-1, 4):], got, "copied %v, line %d", copied, nth)
		}
	}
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
