package settings

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

var goldenConfig = Values{
	SegmentBytes: 64 << 20, SegmentRecords: 1e6, SegmentAge: 90 * time.Minute,
	MaxBytes: 20 << 30, MaxRecords: 5e9, MaxSegments: 400, MaxAge: 365 * 24 * time.Hour,
	MaxHeldBytes: 1000, MaxHeldAge: 36 * time.Hour, Compress: true,
}

func TestConfigGolden(t *testing.T) {
	data, err := os.ReadFile("testdata/config-v1/jlq-config.json")
	require.NoError(t, err)
	require.Equal(t, string(data), string(Encode(goldenConfig)))
	for _, text := range []string{string(data), "\ufeff" + string(data) + "\r\n"} {
		c, err := Parse([]byte(text))
		require.NoError(t, err)
		require.Equal(t, goldenConfig, c)
	}
}

var invalidConfigs = map[string]string{
	``:                                `line 1: unexpected end`,
	"{\n\"compress\":true,\n}":        `line 3: `,
	`{} {}`:                           `after top-level value`,
	`null`:                            `one JSON object`,
	`[]`:                              `one JSON object`,
	`{"format":"1"}`:                  `format must be`,
	`{"future":1,"format":2}`:         `highest supported format`,
	`{"keep-bytes":1}`:                `did you mean "keep_bytes"`,
	`{"max_age":"9d","max_age":"1d"}`: `appears twice`,
	`{"max_age":30}`:                  `max_age: "30" is not a duration`,
	`{"max_age":""}`:                  `not a duration`,
	`{"max_age":"65535d2000000h"}`:    `not a duration`,
	`{"keep_bytes":"1.5G"}`:           `not a size`,
	`{"keep_bytes":"16777217T"}`:      `want 0 to`,
	`{"keep_records":1e6}`:            `not a number`,
	`{"keep_records":null}`:           `not a number`,
	`{"keep_segments":-1}`:            `not a number`,
	`{"compress":"yes"}`:              `not true or false`,
}

func TestConfigInvalid(t *testing.T) {
	for text, want := range invalidConfigs {
		_, err := Parse([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
}

func TestConfigRoundTrip(t *testing.T) {
	r := testplan.Rand(t)
	multiple := func(unit int64) int64 { return r.Int64() >> r.IntN(64) / unit * unit }
	age := func(unit time.Duration) time.Duration { return time.Duration(multiple(int64(unit))) }
	for range testplan.Count(300, 5000, 5000) {
		want := Values{
			multiple(1), r.Uint64(), age(1), multiple(1 << r.IntN(50)), r.Uint64N(3), r.Int(),
			age(24 * time.Hour), multiple(1024), age(time.Minute), r.IntN(2) == 0, r.IntN(2) == 0,
		}
		got, err := Parse(Encode(want))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func FuzzConfig(f *testing.F) {
	f.Add(Encode(goldenConfig))
	for text := range invalidConfigs {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := Parse(data)
		if err != nil {
			require.Zero(t, c)
			return
		}
		require.NotContains(t, fmt.Sprint(c), "-", "no setting is negative")
		again, err := Parse(Encode(c))
		require.NoError(t, err)
		require.Equal(t, c, again)
	})
}
