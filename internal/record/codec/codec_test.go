package codec

import (
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/jsonl"
)

type order struct {
	ID     int64           `json:"id"`
	Name   string          `json:"name"`
	Key    json.Number     `json:"key"`
	Raw    json.RawMessage `json:"raw"`
	Bytes  []byte          `json:"bytes"`
	Any    any             `json:"any"`
	Map    map[string]any  `json:"map"`
	Ptr    *string         `json:"ptr"`
	Custom custom          `json:"custom"`
}

// custom keeps what it is given, as a careful UnmarshalJSON may not, to show
// that not even that is the record.
type custom struct{ data []byte }

func (c *custom) UnmarshalJSON(data []byte) error { c.data = data; return nil }

func (c custom) MarshalJSON() ([]byte, error) { return c.data, nil }

func TestMarshal(t *testing.T) {
	for _, c := range []struct {
		v    any
		want string
	}{
		{nil, `null`},
		{"a\nb<&>\x00", `"a\nb<&>\u0000"`},
		{map[string]any{"b": 1, "a": []int{2}}, `{"a":[2],"b":1}`},
		{json.RawMessage("{\n \"a\" : 1.50 }"), `{"a":1.50}`},
		{json.Number("1e400"), `1e400`},
		{custom{[]byte("[\n\"\\ud800\" ]")}, `["\ud800"]`},
		{int64(math.MaxInt64), `9223372036854775807`},
		{time.Date(2024, 3, 1, 12, 0, 0, 0, time.UTC), `"2024-03-01T12:00:00Z"`},
	} {
		got, err := Marshal(c.v)
		require.NoError(t, err)
		require.Equal(t, c.want, string(got))
		require.NoError(t, jsonl.CheckStrict(got, 0))
	}

	got, err := Marshal("bad\xff")
	require.NoError(t, err)
	require.Equal(t, "\"bad\ufffd\"", string(got))
}

func TestMarshalRefuses(t *testing.T) {
	type list struct{ Next *list }
	cycle := &list{}
	cycle.Next = cycle
	loop := map[string]any{}
	loop["a"], loop["b"] = loop, loop
	for _, v := range []any{
		math.NaN(), math.Inf(-1), make(chan int), func() {}, cycle, loop,
		map[bool]int{true: 1}, []any{struct{ M map[bool]int }{map[bool]int{true: 1}}},
		json.RawMessage("\"\xff\""), []any{"\xff", custom{[]byte("\"\xff\"")}},
		json.RawMessage(`{"a"`), json.RawMessage("\"a\nb\""), json.RawMessage(`"\x"`), json.Number("01"),
		custom{nil}, custom{[]byte("1 2")}, custom{[]byte("\"\x01\"")},
	} {
		got, err := Marshal(v)
		require.Error(t, err, "%T", v)
		require.Nil(t, got)
		require.True(t, strings.HasPrefix(err.Error(), "encode "), err.Error())
	}
	nested := func(depth int) json.RawMessage {
		return json.RawMessage(strings.Repeat("[", depth) + strings.Repeat("]", depth))
	}
	_, err := Marshal(nested(jsonl.MaxDepth + 1))
	require.ErrorIs(t, err, jsonl.ErrDepth)
	_, err = Marshal(nested(jsonl.MaxDepth))
	require.NoError(t, err)
}

// Nothing that was decoded changes when the record's bytes are reused.
func TestUnmarshalCopies(t *testing.T) {
	const text = `{"id":7,"name":"alice","key":12345678901234567890,"raw":{"x":"yy"},"bytes":"aGVsbG8=",` +
		`"any":["deep",{"k":"v"}],"map":{"kk":"vv"},"ptr":"pointed","custom":{"own":"data"}}`
	for _, newTarget := range []func() any{
		func() any { return new(order) },
		func() any { return new(any) },
		func() any { return new(map[string]any) },
		func() any { return new(map[string]json.RawMessage) },
		func() any { return new(json.RawMessage) },
	} {
		rec := []byte(text)
		got, want := newTarget(), newTarget()
		require.NoError(t, Unmarshal(rec, got))
		require.Equal(t, text, string(rec))
		for i := range rec {
			rec[i] = '#'
		}
		require.NoError(t, json.Unmarshal([]byte(text), want))
		require.Equal(t, want, got)
	}
}

// keeper keeps the argument of its unmarshaler.
type keeper struct{ text []byte }

func (k *keeper) UnmarshalText(text []byte) error {
	k.text = text
	return nil
}

// TestDecodedValuesOwnTheirMemory has a type for each way in which sonic makes a string. With SONIC_USE_OPTDEC=1, it
// tests the decoder for arm64 on amd64.
func TestDecodedValuesOwnTheirMemory(t *testing.T) {
	type name string
	ownsMemory[string](t, `"abc"`)
	ownsMemory[*name](t, `"a\nc"`)
	ownsMemory[[]string](t, `["abc","d\ne"]`)
	ownsMemory[[2]name](t, `["abc","def"]`)
	ownsMemory[[]byte](t, `"YWJj"`)
	ownsMemory[map[string]string](t, `{"abc":"def","g\n":"h"}`)
	ownsMemory[map[name][]name](t, `{"abc":["def"]}`)
	ownsMemory[map[string]int](t, `{"abc":1}`)
	ownsMemory[map[string]struct{ S string }](t, `{"abc":{"S":"def"}}`)
	ownsMemory[any](t, `{"abc":["def",1]}`)
	ownsMemory[struct{ V any }](t, `{"V":"abc"}`)
	ownsMemory[[]json.Number](t, `[123,"456"]`)
	ownsMemory[[]json.RawMessage](t, `[{"abc":1}]`)
	ownsMemory[[]keeper](t, `["abc"]`)
	ownsMemory[[]time.Time](t, `["2026-01-02T03:04:05Z"]`)
	ownsMemory[struct {
		S string `json:",string"`
	}](t, `{"S":"\"abc\""}`)

	ownsMemory[struct{ N int8 }](t, `{"N":1234}`)
	ownsMemory[[]float32](t, `[1e99]`)
	ownsMemory[[]time.Time](t, `["yesterday"]`)
}

// ownsMemory checks that the value and the error for text are right after the record was overwritten.
func ownsMemory[T any](t *testing.T, text string) {
	t.Helper()
	var want, unmarshaled, decoded T
	wantErr := Unmarshal([]byte(text), new(T))
	require.Equal(t, json.Unmarshal([]byte(text), &want) == nil, wantErr == nil, text)
	rec := []byte(text)
	errs := []error{Unmarshal(rec, &unmarshaled), NewDecoder[T]().Decode(rec, true, &decoded)}
	require.Equal(t, text, string(rec))
	clear(rec)
	require.Equal(t, []error{wantErr, wantErr}, errs, text)
	if wantErr == nil {
		require.Equal(t, []T{want, want}, []T{unmarshaled, decoded}, text)
	}
}

func TestUnmarshalBadArguments(t *testing.T) {
	var v any
	require.NoError(t, Unmarshal([]byte(jsonl.BOM+`{"a":[1]}`), &v))
	require.Equal(t, map[string]any{"a": []any{1.0}}, v)
	require.EqualError(t, Unmarshal([]byte(jsonl.BOM+"[x]"), &v), "invalid record at byte 4: 'x' where a value should be")
	require.Error(t, Unmarshal([]byte("1"), nil))
	require.Error(t, Unmarshal([]byte("1"), 1))
}

// What does not fit is refused in one line that names the field.
func TestUnmarshalMismatch(t *testing.T) {
	for _, rec := range []string{
		`{"id":"x"}`, `{"id":1.5}`, `{"id":1e99}`, `{"name":1}`, `{"map":[]}`, `{"bytes":"%"}`, `[]`,
	} {
		err := Unmarshal([]byte(rec), new(order))
		require.Error(t, err, rec)
		require.NotContains(t, err.Error(), "\n")
		_, ok := errors.AsType[*jsonl.SyntaxError](err)
		require.False(t, ok)
	}
	e, ok := errors.AsType[*json.UnmarshalTypeError](Unmarshal([]byte(`{"id":"x"}`), new(order)))
	require.True(t, ok)
	require.Equal(t, "id", e.Field)
}

type pointerText struct{ text string }

func (p *pointerText) MarshalText() ([]byte, error) { return []byte(p.text), nil }

func TestMarshalPointerReceivers(t *testing.T) {
	type sum struct{ N big.Int }
	type envelope struct {
		Body   any
		Hidden any `json:"-"`
	}
	n := *big.NewInt(7)
	cases := func() map[string]any {
		return map[string]any{
			`7`:                      n,
			`"x"`:                    pointerText{"x"},
			`{"N":7}`:                struct{ sum }{sum{n}},
			`[{"N":7}]`:              [1]sum{{n}},
			`[1,7,null]`:             []any{1, n, nil},
			`{"a":7}`:                map[string]big.Int{"a": n},
			`{"1":{"N":7}}`:          &map[int]sum{1: {n}},
			`{"a":{"N":7},"b":null}`: map[string]any{"a": sum{n}, "b": nil},
			`{"Body":{"N":7}}`:       &envelope{sum{n}, map[bool]int{true: 1}},
			`[{"Body":{"a":7}}]`:     []*envelope{{Body: map[string]big.Int{"a": n}}},
			`{"Body":1}`:             struct{ *envelope }{&envelope{Body: 1}},
		}
	}
	values := cases()
	for want, v := range values {
		got, err := Marshal(v)
		require.NoError(t, err, want)
		require.Equal(t, want, string(got))
	}
	require.Equal(t, cases(), values, "Marshal modified its argument")

	for _, v := range []any{
		struct{ M map[string]big.Int }{map[string]big.Int{"a": n}},
		map[string]map[string]sum{"a": {"b": {n}}},
		struct{ envelope }{envelope{Body: n}},
		struct{ *envelope }{&envelope{Body: n}},
	} {
		_, err := Marshal(v)
		require.ErrorContains(t, err, "store a pointer", "%T", v)
	}
}

func TestUnmarshalMapKeys(t *testing.T) {
	var nested struct{ M []map[uint32]int }
	require.ErrorContains(t, Unmarshal([]byte(`{"M":[{"4294967297":1}]}`), &nested), "4294967297")
	var m map[uint32]int
	require.NoError(t, Unmarshal([]byte(`{"4294967295":1}`), &m))
	require.Equal(t, map[uint32]int{math.MaxUint32: 1}, m)
}

// appending shows how often a value was decoded into.
type appending []string

func (a *appending) UnmarshalJSON(data []byte) error {
	*a = append(*a, string(data))
	return nil
}

func TestUnmarshalBase64(t *testing.T) {
	for _, text := range []string{"QQ==", "QUI=", "QUJD", "QQ=", "QUJDQQ=", "QUJD=", "=", "QQ", `A\/=`, `A\/==`, `QQ\u003d`, `QQ\u003D\u003D`} {
		rec := []byte(`{"name":"abc=","bytes":"` + text + `"}`)
		var got, want order
		wantErr := json.Unmarshal(rec, &want)
		require.Equal(t, wantErr == nil, Unmarshal(rec, &got) == nil, text)
		require.Equal(t, string(want.Bytes), string(got.Bytes), text)
	}
}

func TestUnmarshalDecodesOnce(t *testing.T) {
	type target struct {
		A       appending
		M       map[int]int
		Default int
	}
	type mismatch struct {
		A appending
		N int
	}
	rec := []byte(`{"A":1,"M":{"01":2},"N":"x"}`)
	for _, c := range [][2]any{
		{&target{}, &target{}}, {&target{Default: 5}, &target{Default: 5}},
		{&mismatch{}, &mismatch{}}, {&mismatch{N: 5}, &mismatch{N: 5}},
	} {
		require.Equal(t, json.Unmarshal(rec, c[0]), Unmarshal(rec, c[1]))
		require.Equal(t, c[0], c[1])
	}
}
