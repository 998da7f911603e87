package main

import (
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/human"
)

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int64{
		"1": 1, "4096": 4096, "64K": 64 << 10, "64k": 64 << 10, "64KiB": 64 << 10, "64KB": 64 << 10, "7B": 7,
		"16M": 16 << 20, "1G": 1 << 30, "1073741824": 1 << 30,
	} {
		var got sizeFlag
		require.NoError(t, got.Set(text), text)
		require.EqualValues(t, want, got, text)
	}
	for _, text := range []string{"", "0", "-1", "x", "1T", "2G", "1.5M", "M", "1KK", "99999999999999999999", "4096K4"} {
		require.ErrorContains(t, new(sizeFlag).Set(text), text, text)
	}
}

// TestJQMemoryFlag: --jq-memory accepts more than the limit of other sizes.
func TestJQMemoryFlag(t *testing.T) {
	var flags jqFlags
	cmd := new(cobra.Command)
	flags.add(cmd)
	f := cmd.Flag("jq-memory").Value
	require.Equal(t, "256M", f.String())
	for text, want := range map[string]int64{"64M": 64 << 20, "10G": 10 << 30, "2T": 2 << 40, "2TiB": 2 << 40, "2048G": 2 << 40} {
		require.NoError(t, f.Set(text))
		require.Equal(t, want, flags.memory)
	}
	require.ErrorContains(t, f.Set("9999999T"), "want 1 to 1048576T bytes")
	require.Error(t, f.Set("0"))
}

func TestAgeFlag(t *testing.T) {
	var f ageFlag
	require.Empty(t, f.String())
	for text, want := range map[string]time.Duration{
		"90s": 90 * time.Second, "7d": 7 * 24 * time.Hour, "1d12h": 36 * time.Hour, "50ms": 50 * time.Millisecond, "1w": 7 * 24 * time.Hour,
	} {
		require.NoError(t, f.Set(text))
		require.Equal(t, want, time.Duration(f), text)
	}
	for _, text := range []string{"", "0", "0s", "-1h", "1", "d", "1.5.d", "12h1d", "999999d", "9h9"} {
		require.ErrorContains(t, f.Set(text), text, text)
	}
}

func TestSizeText(t *testing.T) {
	for n, want := range map[int64]string{0: "0", 1: "1", 1000: "1000", 1024: "1K", 16 << 20: "16M", 1 << 30: "1G"} {
		require.Equal(t, want, human.Size(n))
	}
}

func TestGuardNegatives(t *testing.T) {
	root := newApp(nil, nil, nil).root()
	for _, test := range [][2][]string{
		{{"get", "x", "-1"}, {"get", "x", guard + "-1"}},
		{{"get", "-1", "x"}, {"get", guard + "-1", "x"}},
		{{"get", "x", "-10:-5"}, {"get", "x", guard + "-10:-5"}},
		{{"cat", "-o", "-10", "x"}, {"cat", "-o", "-10", "x"}},
		{{"cat", "--offset", "-10", "x"}, {"cat", "--offset", "-10", "x"}},
		{{"cat", "-ro", "-10", "x"}, {"cat", "-ro", "-10", "x"}},
		{{"cat", "-r", "-10"}, {"cat", "-r", guard + "-10"}},
		{{"cat", "-o=-10", "x"}, {"cat", "-o=-10", "x"}},
		{{"get", "x", "--", "-1"}, {"get", "x", "--", "-1"}},
		{{"get", "--no-newline", "x", "-1", "-2"}, {"get", "--no-newline", "x", guard + "-1", guard + "-2"}},
		{{"tail", "-5", "x"}, {"tail", "-n5", "x"}},
		{{"head", "x", "-5"}, {"head", "x", "-n5"}},
		{{"tail", "-n", "-5", "x"}, {"tail", "-n", "-5", "x"}},
		{{"-1"}, {"-1"}},
		{{}, {}},
	} {
		require.Equal(t, test[1], rewriteArgs(root, test[0]))
	}
}
