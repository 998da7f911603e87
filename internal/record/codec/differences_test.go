//go:build (amd64 || arm64) && !go1.28 && !jlq_nosonic

package codec

import (
	"encoding/json"
	"math"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

type decodedText string

func (d *decodedText) UnmarshalText([]byte) error {
	*d = "decoded"
	return nil
}

// TestDocumentedDifferences fails when a release of sonic outdates the list in the package's documentation.
func TestDocumentedDifferences(t *testing.T) {
	if !sonicRuns {
		t.Skip("the processor lacks instructions that sonic needs")
	}
	type optional struct {
		F float64 `json:",omitempty"`
	}
	negativeZero := map[string]string{"amd64": `{"F":-0}`, "arm64": `{"F":0}`}[runtime.GOARCH]
	for want, value := range map[string]any{
		"\"\u2028\u2029\\u0008\\u000c\"": "\u2028\u2029\b\f",
		negativeZero:                     optional{math.Copysign(0, -1)},
		"{}":                             map[bool]int{},
	} {
		got, err := Marshal(value)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}

	requireOnlySonicGives(t, map[string]map[string]int{"a": {"x": 1, "y": 2}}, `{"a":{"x":1},"a":{"y":2}}`)
	requireOnlySonicGives(t, map[string]int{"a": 1}, `{"a":1,"a":null}`)
	requireOnlySonicGives(t, float32(1.0000002), `1.00000017881393432617187499`)
	requireOnlySonicGives(t, struct{ S, Σ int }{}, `{"ſ":1,"ς":2}`)

	var zero float64
	require.NoError(t, Unmarshal([]byte("-0"), &zero))
	require.False(t, math.Signbit(zero))

	type quoted struct {
		Text decodedText `json:",string"`
	}
	const record = `{"Text":"\"raw\""}`
	if runtime.GOARCH == "arm64" {
		require.Error(t, Unmarshal([]byte(record), new(quoted)))
	} else {
		requireOnlySonicGives(t, quoted{"raw"}, record)
	}
}

// requireOnlySonicGives requires that Unmarshal decodes record to want, and that encoding/json does not.
func requireOnlySonicGives[T any](t *testing.T, want T, record string) {
	t.Helper()
	var ours, standard T
	require.NoError(t, Unmarshal([]byte(record), &ours))
	require.NoError(t, json.Unmarshal([]byte(record), &standard))
	require.Equal(t, want, ours)
	require.NotEqual(t, want, standard)
}
