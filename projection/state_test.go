package projection

import (
	"encoding/json"
	"io/fs"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// hidden has an unexported field, and marshals itself.
type hidden struct{ n int }

func (h hidden) MarshalJSON() ([]byte, error)     { return json.Marshal(h.n) }
func (h *hidden) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &h.n) }

type oneWay struct{ N int }

func (oneWay) MarshalText() ([]byte, error) { return nil, nil }

// stamped replaces the marshalers that it would get from its embedded field.
type stamped struct {
	time.Time
	N int
}

func (s *stamped) MarshalJSON() ([]byte, error)    { return json.Marshal(s.N) }
func (s *stamped) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &s.N) }

type node struct{ Next *node }

type rich struct {
	entry
	Big      uint64
	Huge     map[string]*big.Int
	ByNumber map[int64][]float64
	ByText   map[netip.Addr]struct{}
	When     time.Time
	Raw      json.RawMessage
	Bytes    []byte
	Hidden   map[string]hidden
	Stamped  stamped
	List     *node
	//lint:ignore SA5008 The tag names the key "-", which must not be taken for an omitted field.
	Dash string `json:"-,"`
}

func TestStateRoundTrip(t *testing.T) {
	want := rich{
		entry{1}, math.MaxUint64, map[string]*big.Int{"a": new(big.Int).Lsh(big.NewInt(1), 100)},
		map[int64][]float64{math.MinInt64: {0.1, 1e300}}, map[netip.Addr]struct{}{netip.IPv6Loopback(): {}},
		time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC), json.RawMessage(`9007199254740993`), []byte{0xff},
		map[string]hidden{"<é>": {2}}, stamped{N: 3}, &node{&node{}}, `,"sum":"`,
	}
	s := newService(t, 1)
	for _, set := range []rich{want, {}} {
		p, err := Open(s.log, s.snapshot, func(state *rich, _ uint64, _ entry) error {
			*state = set
			return nil
		}, s.options())
		require.NoError(t, err)
		require.NoError(t, p.Wait(patient(t), 1))
		require.NoError(t, p.View(func(got *rich, _ uint64) { require.Equal(t, want, *got) }))
		require.NoError(t, p.Close())
	}
}

func TestRefusedTypes(t *testing.T) {
	for want, state := range map[string]any{
		".Users[…].n is not exported": struct{ Users map[string]*struct{ n int } }{},
		`.N has the tag json:"-"`: struct {
			N int `json:"-"`
		}{},
		".V[…] is an interface":  struct{ V []any }{},
		".F has the type func()": struct{ F func() }{},
		"has keys of type":       map[entry]int{},
		"but not unmarshal":      []oneWay{},
		".entry is not exported": struct{ *entry }{},
		"of an embedded field":   timed{},
		".N has the same name in": struct {
			entry
			N int
		}{},
	} {
		require.ErrorContains(t, checkType(reflect.TypeOf(state)), want)
	}
	_, err := Open("ledger", "total.json", func(*map[string]any, uint64, entry) error { return nil }, nil)
	require.ErrorIs(t, err, fs.ErrInvalid)
}

type timed struct {
	time.Time
	N int
}

func TestUnsavableValues(t *testing.T) {
	type state struct {
		Float  float64
		Names  map[string]string
		Same   map[string]string
		Items  []entry
		Last   *entry
		Looped *node
	}
	for want, change := range map[string]func(*state){
		"NaN":                           func(s *state) { s.Float = math.NaN() },
		".Names[…] is not valid UTF-8":  func(s *state) { s.Names["a"] = "é"[:1] },
		".Names has a key that is not":  func(s *state) { s.Names["\xff"] = "" },
		".Same shares a map":            func(s *state) { s.Same = s.Names },
		".Last shares a *projection.en": func(s *state) { s.Last = &s.Items[0] },
		".Looped.Next shares":           func(s *state) { s.Looped.Next = s.Looped },
	} {
		s := newService(t, 1)
		p, err := Open(s.log, s.snapshot, func(s *state, _ uint64, e entry) error {
			*s = state{Names: map[string]string{}, Items: []entry{e}, Looped: new(node)}
			change(s)
			return nil
		}, s.options())
		require.NoError(t, err)
		require.NoError(t, p.Wait(patient(t), 1))
		require.ErrorContains(t, p.Close(), want)
		require.NoFileExists(t, s.snapshot)
	}
}

func TestChangedType(t *testing.T) {
	s := newService(t, 1, 2)
	s.run(1, 2)
	type renamed struct{ Balance int }
	p, err := Open(s.log, s.snapshot, func(r *renamed, _ uint64, e entry) error {
		r.Balance += e.N
		return nil
	}, s.options())
	require.NoError(t, err)
	defer p.Close()
	require.NoError(t, p.Wait(patient(t), 2))
	require.NoError(t, p.View(func(r *renamed, _ uint64) { require.Equal(t, 3, r.Balance) }))
}
