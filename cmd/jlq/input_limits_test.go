package main

import (
	"bytes"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each input is accepted at the limit that the manual states, and refused just beyond it.
func TestLimitsOfTypedInputs(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("app", []byte(`{"a":1}`+"\n"), 0o600))
	flag := func(name, before, unit, after string) func(int) []string {
		return func(n int) []string { return []string{name, before + strings.Repeat(unit, n) + after} }
	}
	for _, c := range []struct {
		args    func(n int) []string
		most    int
		refusal string
	}{
		{flag("--where", ".a", " ", ""), 256<<10 - 2, "longer than 256"},
		{flag("--where", ".a", "||.a", ""), 4095, "more than 4096 conditions"},
		{flag("--where", "", "a=1 ", ""), 128, "more than 128 pairs and words"},
		{func(n int) []string { return slices.Repeat([]string{"--where", ".a"}, n) }, 64, "more than 64 filters"},
		{flag("--where", ".a", `||.b=~"\\pL{999}"`, ""), 6, "more than 300000 steps"}, // A class counts by its size in Unicode 17.
		{flag("--grep", "", "a{1000}", ""), 299, "more than 300000 steps"},
		{flag("--grep", "", "a", ""), 256 << 10, "longer than 256 KiB"},
		{flag("--grep", "", `\pL`, ""), 1000, "more than 1000 Unicode classes"},
		{flag("--jq", ".", " ", ""), 32<<10 - 1, "longer than 32 KiB"},
		{flag("--jq", ".", "|.", ""), 999, "more than 1000 expressions"},
		{flag("--format", "%o", "%%", ""), 32<<10 - 1, "longer than 64 KiB"},
		{flag("--format", "", "%{a}", ""), 2000, "more than 2000 fields"},
		{flag("--fields", "a", ",a", ""), 1999, "more than 2000 fields"},
		{flag("--fields", "", "b", ""), 4096, "longer than 4096 bytes"},
		{flag("--sort", "a", ",a", ""), 1999, "more than 2000 fields"},
		{flag("--offset", "", "0", ":"), 1023, "longer than 1024 bytes"},
		{flag("--exclude", "", "b", ""), 4096, "longer than 4096 bytes"},
	} {
		run := func(n int) (int, string) {
			var stderr bytes.Buffer
			code := newApp(nil, io.Discard, &stderr).run(append([]string{"cat", "app"}, c.args(n)...))
			return code, stderr.String()
		}
		code, stderr := run(c.most)
		require.Contains(t, []int{0, exitMissing}, code, "%s: %.300s", c.refusal, stderr)
		code, stderr = run(c.most + 1)
		require.Contains(t, []int{exitUsage, exitFilter}, code, c.refusal)
		require.Contains(t, stderr, c.refusal)
		require.Less(t, len(stderr), 1000, "the error shows only a part of a long input")
	}
}
