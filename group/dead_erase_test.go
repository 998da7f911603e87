package group

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
)

// records returns the erasure of whole records.
func records(offsets ...uint64) (e erasure.Entry) {
	for _, offset := range offsets {
		e.Add(offset)
	}
	return e
}

// eraseDead applies what to the dead letters of "log", and returns how many were erased and masked.
func eraseDead(t *testing.T, fsys vfs.FS, what deadletter.Erasure) [2]uint64 {
	t.Helper()
	count, err := deadletter.Erase(t.Context(), store.Local(fsys, "log"), what)
	require.NoError(t, err)
	return [2]uint64{count.Erased, count.Masked}
}

func TestEraseWholeLettersBesideAMember(t *testing.T) {
	bubble(t, 5, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		kill(t, m, 0, 1, 3, 4)
		what := deadletter.Erasure{
			Source: erasure.NewList(records(1, 2)),
			Where:  func(_ uint64, record []byte) bool { return string(record) == `{"n":4}` },
		}
		require.Equal(t, [2]uint64{2, 0}, eraseDead(t, mem, what))
		require.Len(t, listed(t, g), 4, "a dry run changes nothing")
		what.Execute = true
		require.Equal(t, [2]uint64{2, 0}, eraseDead(t, mem, what))
		require.Zero(t, eraseDead(t, mem, what))

		fill(t, mem, "log", 1)
		kill(t, m, 5)
		var left []uint64
		for _, l := range listed(t, g) {
			left = append(left, l.Offset)
		}
		require.Equal(t, []uint64{0, 3, 5}, left)
		require.NoError(t, m.Close())
	})
}

func TestMaskLetters(t *testing.T) {
	text := func(value []byte) (masks []erasure.Mask) {
		for _, at := range regexp.MustCompile(`g|\\u0067`).FindAllIndex(value, -1) {
			masks = append(masks, erasure.Mask{Start: at[0], End: at[1]})
		}
		return masks
	}
	source := erasure.NewList(erasure.Entry{Masks: []erasure.Mask{{Offset: 0, Start: 7, End: 8}}})
	for name, c := range map[string]struct {
		what   deadletter.Erasure
		counts [2]uint64
		want   []string
	}{
		"text": {deadletter.Erasure{Source: source, Text: text}, [2]uint64{1, 3}, []string{`{"a":"*"} a bu*`, `{"a":"******"} *****`, `{"a":1} a bu*`}},
		"list": {deadletter.Erasure{Source: source}, [2]uint64{0, 1}, []string{`{"a":"*"} *****`, `{"a":"\u0067"} a bug`, `"g" no JSON a bug`, `{"a":1} a bug`}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfstest.NewMem()
				fillLines(t, mem, ` {"a":"g"}`, `{"a":"\u0067"}`, `"g" no JSON`, `{"a":1}`)
				g := open(t, mem, "log", Options{})
				m := join(t, g)
				for _, msg := range take(t, m, 4) {
					msg.Dead(errors.New("a bug"))
				}
				require.NoError(t, m.Close())
				c.what.Execute = true
				require.Equal(t, c.counts, eraseDead(t, mem, c.what))
				require.Zero(t, eraseDead(t, mem, c.what))
				var got []string
				for _, l := range listed(t, g) {
					require.Equal(t, "g", l.Group)
					got = append(got, string(bytes.TrimSpace(l.Data()))+" "+l.Error)
				}
				require.Equal(t, c.want, got)
			})
		})
	}
}

// Package deadletter decodes a line into its own type. If a key differed, an erasure would miss the dead letter.
func TestEraserReadsWhatAGroupWrites(t *testing.T) {
	line, err := json.Marshal(Letter{LogID: "id", Offset: 7, Record: []byte(`{"a":1}`), RecordB64: []byte("b"), Lost: 2, Left: true, Check: "c"})
	require.NoError(t, err)
	var got deadletter.Letter
	require.NoError(t, json.Unmarshal(line, &got))
	require.Equal(t, deadletter.Letter{LogID: "id", Offset: 7, Record: []byte(`{"a":1}`), RecordB64: []byte("b"), Lost: 2, Left: true, Check: "c"}, got)
}
