package erasure

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	_ "example.com/jlq/internal/dev/testplan"
)

const modelRecords = 12

func drawEntry(t *rapid.T) Entry {
	e := Entry{Time: time.Unix(rapid.Int64Range(0, 1<<32).Draw(t, "time"), 0).UTC(), Reason: rapid.String().Draw(t, "reason"), Pending: rapid.Bool().Draw(t, "pending")}
	for offset := range uint64(modelRecords) {
		switch rapid.IntRange(0, 4).Draw(t, "change") {
		case 1:
			e.Add(offset)
		case 2:
			start := rapid.IntRange(0, 5).Draw(t, "start")
			e.Masks = append(e.Masks, Mask{offset, start, start + rapid.IntRange(1, 5).Draw(t, "length")})
		}
	}
	return e
}

func applied(l *List) string {
	lines := bytes.Repeat([]byte("abcdefgh\n"), modelRecords)
	l.Apply(0, lines)
	return string(lines)
}

func TestListProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		entries := rapid.SliceOfN(rapid.Custom(drawEntry), 0, 4).Draw(t, "entries")
		l := NewList(entries...)
		data, err := l.Encode()
		require.NoError(t, err)
		parsed, err := Parse(data)
		require.NoError(t, err)
		require.Equal(t, l.Entries(), parsed.Entries())

		// The whole list has the effect of its entries, one after another.
		lines := []byte(applied(nil))
		for _, e := range entries {
			NewList(e).Apply(0, lines)
		}
		require.Equal(t, string(lines), applied(l))

		finished := l.Finished()
		require.NoError(t, Check(finished.Entries()))
		require.Nil(t, finished.Pending())
		require.Equal(t, applied(l), applied(finished))
		again := NewList(append(finished.Entries(), l.Pending().Entries()...)...)
		require.Equal(t, finished.Entries(), again.Finished().Entries())

		require.False(t, l.Changes(l.End(), modelRecords))
		require.Equal(t, l != nil, l.Changes(l.End()-1, modelRecords))

		// A changed byte is refused, or changes no offset.
		data[rapid.IntRange(0, len(data)-1).Draw(t, "position")] = rapid.Byte().Draw(t, "byte")
		if parsed, err := Parse(data); err == nil {
			require.Equal(t, l.Entries(), parsed.Entries())
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"format":1,"erasures":[{"time":"2026-01-02T03:04:05Z","records":[[0,2],[3,4]],"masks":[[2,1,3]],"pending":true}]}`))
	f.Add([]byte(`{"format":1,"end":1,"crc":7,"erasures":[{"records":[null,[9223372036854775807,9223372036854775808]]}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		l, err := Parse(data)
		if err != nil {
			return
		}
		require.Equal(t, modelRecords, bytes.Count([]byte(applied(l)), []byte("\n")))
		data, err = l.Encode()
		if err != nil {
			return // JSON can hold a time zone that cannot be written
		}
		again, err := Parse(data)
		require.NoError(t, err)
		require.Equal(t, l.Within(0, l.End()), again.Within(0, again.End()))
	})
}
