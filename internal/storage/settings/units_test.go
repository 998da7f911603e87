package settings

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// A printed setting leaves no unit in doubt, and is read as the same value.
func TestTextRoundTrip(t *testing.T) {
	r := testplan.Rand(t)
	for range testplan.Count(300, 5000, 5000) {
		age := time.Duration(1+r.IntN(3000)) * []time.Duration{time.Millisecond, time.Second, time.Minute}[r.IntN(3)]
		want := Values{MaxBytes: 1 + r.Int64N(2*tinyBytes), MaxRecords: 1 + r.Uint64N(1000), MaxAge: age}
		var got Values
		for s, f := range want.fields(want.Among(all)) {
			text := want.Text(s)
			require.NotRegexp(t, `m$`, text)
			require.False(t, f.name == "keep-bytes" && LacksUnit(text), text)
			require.NoError(t, got.Set(s, text))
		}
		require.Equal(t, want, got)
	}
}

func TestStricter(t *testing.T) {
	c := Values{MaxBytes: 5, MaxRecords: 5, MaxSegments: 5, MaxAge: 5, MaxHeldBytes: 5}
	other := Values{MaxBytes: 5, MaxRecords: 6, MaxSegments: 4, MaxHeldBytes: 6, MaxHeldAge: 1}
	require.Equal(t, "keep-records,max-age,max-held-bytes", c.Stricter(all, other).String())
}
