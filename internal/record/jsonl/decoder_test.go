package jsonl_test

// These tests check that package codec refuses what this package does, with the same tables.

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/record/jsonl"
)

func TestUnmarshalBadSyntax(t *testing.T) {
	for _, rec := range jsonl.RefusedValues() {
		v := any("untouched")
		require.Equal(t, jsonl.CheckStrict([]byte(rec), 0), codec.Unmarshal([]byte(rec), &v), "%.60q", rec)
		require.Equal(t, "untouched", v)
	}
}

func FuzzUnmarshal(f *testing.F) {
	jsonl.Seeds(f)
	f.Fuzz(func(t *testing.T, d []byte) {
		var got, want any
		err := codec.Unmarshal(d, &got)
		require.Equal(t, jsonl.CheckText(jsonl.SkipBOM(d)) == nil && json.Unmarshal(jsonl.SkipBOM(d), &want) == nil, err == nil, "%v", err)
		if err == nil {
			require.Equal(t, want, got)
			_, err = codec.Marshal(got)
			require.NoError(t, err)
		}
	})
}
