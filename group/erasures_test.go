package group

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// keyMask returns the erasure that turns {"n":1} into {"*":1}.
func keyMask(offset uint64) erasure.Entry {
	return erasure.Entry{Masks: []erasure.Mask{{Offset: offset, Start: 2, End: 3}}}
}

func eraseRecords(t *testing.T, fsys vfs.FS, entries ...erasure.Entry) {
	t.Helper()
	_, err := private.Of(&partition.Options{FS: fsys}).Erase(t.Context(), "log", entries...)
	require.NoError(t, err)
}

// quiet returns options with which any warning fails the test.
func quiet(t *testing.T) Options {
	var logged bytes.Buffer
	t.Cleanup(func() { require.Empty(t, logged.String()) })
	opts := Options{
		Logger: slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn})),
		Notify: func(n *reader.Notice) { t.Error(n) },
	}
	private.Of(&opts).CountDead() // the tests check the dead letters themselves
	return opts
}

// drained acks all remaining messages, closes the member and returns the records. The group must then have no lag.
func drained(t *testing.T, m *Member, data func(*Message) []byte) string {
	t.Helper()
	var got []byte
	for msg, err := range m.MessagesToEnd(t.Context()) {
		require.NoError(t, err)
		got = append(append(got, data(msg)...), '\n')
		msg.Ack()
	}
	require.NoError(t, m.Close())
	lags, err := m.g.Lag(t.Context())
	require.NoError(t, err)
	require.NoError(t, lags[0].Err)
	require.Zero(t, lags[0].Lag)
	return strings.Join(strings.Split(string(got), "\n"), "")
}

func dataOf(m *Message) []byte { return m.Data }

func TestErasedRecordsAreOmitted(t *testing.T) {
	for _, way := range []string{"messages", "lines", "decode"} {
		opts := quiet(t)
		if way == "decode" {
			opts.Decode = func(data []byte) (any, error) { return data[0], nil }
		}
		bubble(t, 10, opts, func(t *testing.T, mem *vfstest.Mem, g *Group) {
			eraseRecords(t, mem, records(0, 4, 5, 8, 9), keyMask(6))
			m, data := join(t, g), dataOf
			if way == "lines" {
				data = private.Of(m).Lines
			}
			require.Equal(t, `{"n":1}{"n":2}{"n":3}{"*":6}{"n":7}`, drained(t, m, data), way)
			require.Empty(t, drained(t, join(t, g), dataOf))
		})
	}
}

func TestUnlistedBlankLineIsDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fillLines(t, mem, "a", "b", "c", "  ", "d")
		eraseRecords(t, mem, records(2))
		require.Equal(t, "ab  d", drained(t, join(t, open(t, mem, "log", quiet(t))), dataOf))
	})
}

// The group has committed record 0 and acked record 2, and both are changed.
func TestCheckedRecordsAreErased(t *testing.T) {
	for _, entries := range [][]erasure.Entry{{records(0, 2, 4)}, {keyMask(0), keyMask(2), records(4)}} {
		for _, running := range []bool{false, true} {
			bubble(t, 5, quiet(t), func(t *testing.T, mem *vfstest.Mem, g *Group) {
				m := join(t, g)
				msgs := take(t, m, 3)
				msgs[0].Ack()
				msgs[2].Ack()
				msgs[1].Release()
				require.NoError(t, m.CommitSync())
				if !running {
					require.NoError(t, m.Close())
				}
				eraseRecords(t, mem, entries...)
				lags, err := g.Lag(t.Context())
				require.NoError(t, errors.Join(err, lags[0].Err))
				require.Equal(t, uint64(1), lags[0].Acked)
				if !running {
					m = join(t, g)
					require.NotEqual(t, position.Check([]byte(`{"n":0}`)), entry(t, g).Check)
				}
				time.Sleep(2 * redrivePoll)
				synctest.Wait()
				require.Equal(t, `{"n":1}{"n":3}`, drained(t, m, dataOf))
			})
		}
	}
}

func TestErasureReachesRecordsInFlight(t *testing.T) {
	bubble(t, 4, quiet(t), func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		msgs := take(t, m, 4)
		eraseRecords(t, mem, records(0, 2), keyMask(1), keyMask(3))
		msgs[0].Dead(errors.New("n"))
		msgs[1].Dead(errors.New("n"))
		msgs[2].Nack(nil)
		msgs[3].Nack(nil)
		require.Equal(t, `{"*":3}`, drained(t, m, dataOf))
		letters := listed(t, g)
		require.Len(t, letters, 1)
		require.Equal(t, `{"*":1}`, string(letters[0].Record))
		require.Equal(t, errMasked.Error(), letters[0].Error)
	})
}

// erasingError runs an erasure at the last moment before its dead letter is written.
type erasingError func()

func (e erasingError) Error() string {
	e()
	return "failed"
}

func TestErasureDuringTheWriteOfALetter(t *testing.T) {
	bubble(t, 1, quiet(t), func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		take(t, m, 1)[0].Dead(erasingError(func() { eraseRecords(t, mem, keyMask(0)) }))
		require.Empty(t, drained(t, m, dataOf))
		letters := listed(t, g)
		require.Len(t, letters, 1)
		require.Equal(t, `{"*":0}`, string(letters[0].Record))
	})
}

func TestRedriveAfterErasure(t *testing.T) {
	bubble(t, 5, quiet(t), func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		kill(t, m, 0, 1, 2)
		require.NoError(t, m.Close())
		d := g.deadLetters(0)
		for _, offset := range []uint64{3, 4} {
			_, err := d.write(&Letter{Offset: offset, Left: true, Check: position.Check(fmt.Appendf(nil, `{"n":%d}`, offset))})
			require.NoError(t, err)
		}
		require.NoError(t, d.close())
		n, err := g.Redrive(t.Context(), nil)
		require.NoError(t, err)
		require.Equal(t, 5, n)

		// The first dead letter is in flight, and is erased without its record, as after a trim.
		m = join(t, g)
		first := take(t, m, 1)[0]
		entries := []erasure.Entry{records(1), keyMask(2), keyMask(3)}
		eraseRecords(t, mem, append(entries, records(4))...)
		eraseDead(t, mem, deadletter.Erasure{
			Source: erasure.NewList(entries...), Execute: true,
			Where: func(_ uint64, record []byte) bool { return string(record) == `{"n":0}` },
		})
		first.Dead(nil)
		require.Equal(t, `{"*":2}{"*":3}`, drained(t, m, dataOf))
		require.Empty(t, listed(t, g))
	})
}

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

func TestEraseSkipsGroupsWithoutLetters(t *testing.T) {
	bubble(t, 2, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		kill(t, m, 0, 1)
		require.NoError(t, m.Close())
		for _, dir := range []string{"log/dead/absent", "log/dead/empty", "log/dead/empty/0"} {
			require.NoError(t, mem.Mkdir(dir, 0o755))
		}
		for _, execute := range []bool{false, true} {
			require.Equal(t, [2]uint64{1, 0}, eraseDead(t, mem, deadletter.Erasure{Source: erasure.NewList(records(0)), Execute: execute}))
		}
		left := listed(t, g)
		require.Len(t, left, 1)
		require.EqualValues(t, 1, left[0].Offset)
	})
}

// A mask counts from the start of the record, so it would hit other bytes in a dead letter of another form.
func TestEraseReadsPastMalformedLetters(t *testing.T) {
	const malformed = `{"offset":0,"record":{"n":0},"error":"x"}` + "\n" + `{"offset":0,"error": "x","record":{"n":0}}` + "\n"
	mem := vfstest.NewMem()
	fill(t, mem, "log", 1)
	require.NoError(t, mem.Mkdir("log/dead", 0o755))
	require.NoError(t, mem.Mkdir("log/dead/g", 0o755))
	p, err := partition.Open("log/dead/g/0", &partition.Options{FS: mem})
	require.NoError(t, err)
	_, err = p.ReadFrom(strings.NewReader(malformed + `{"offset":0,"error":"x","record":{"n":0}}` + "\n"))
	require.NoError(t, errors.Join(err, p.Close()))

	source := erasure.NewList(erasure.Entry{Masks: []erasure.Mask{{Offset: 0, Start: 2, End: 3}}})
	count, err := deadletter.Erase(t.Context(), store.Local(mem, "log"), deadletter.Erasure{Source: source, Execute: true})
	require.ErrorContains(t, err, "dead letter 0: its members are not in the form")
	require.Equal(t, deadletter.Count{Masked: 1}, count)
	stored, err := vfs.ReadFile(mem, "log/dead/g/0/00000000000000000000.jsonl", 1<<20)
	require.NoError(t, err)
	require.Equal(t, malformed+`{"offset":0,"error":"*","record":{"*":0}}`+"\n", string(stored))
}
