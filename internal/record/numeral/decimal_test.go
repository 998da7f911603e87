package numeral

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAppendPlain(t *testing.T) {
	for raw, want := range map[string]string{
		"100": "100", "1e2": "100", "-100.00": "100", "0.10E+3": "100", "10.50": "10.5", "105e-1": "10.5", "5e-3": "0.005", "0.5": "0.5",
		"-0.0e9": "0", "1e400": "", "1e-400": "", "1e99999999999999999999": "",
	} {
		require.Equal(t, want, string(AppendPlain(nil, []byte(raw))), raw)
	}
}
