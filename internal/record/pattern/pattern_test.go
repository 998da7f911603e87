package pattern

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

func of(t *testing.T, message string) (pattern string) {
	raw := Append(nil, jsonl.AppendQuoted(nil, message))
	require.NoError(t, jsonl.CheckStrict(raw, -1), "%q", message)
	require.NoError(t, json.Unmarshal(raw, &pattern))
	return pattern
}

func TestPattern(t *testing.T) {
	for want, messages := range map[string][]string{
		"":            {" \t\n"},
		"<n>":         {"0", "-5", "1,024.5", "1e-9", "2.10.0"},
		"<size>":      {"5MiB", "1.5kB"},
		"<duration>":  {"3.2ms", "15µs", "1h2m3.5s", "-2s", "30d"},
		"<ip>":        {"10.0.0.1", "::1", "2001:db8::ff", "::ffff:10.0.0.1"},
		"<ip>:<n>.":   {"10.0.0.1:443.", "[fe80::1]:80."},
		"to <email>.": {"to bob.x+1@mail.example.co.uk.", "to 7@example.com."},
		"<id>": {"req-8f3a2", "req-12345", "01ARZ3NDEKTSV4RRFFQ69G5FAV", "550e8400-e29b-41d4-a716-446655440000", "12345678-1234-1234-1234-123456789012",
			"0xff", "deadbeef", "1234567d", "api-7d9f8b-xkzpq", "02:08:20:d7:53:e0", "cus_N4x9", "HQTGWGPNH4"},
		"at <time>": {"at 2026-01-02", "at 2026-01-02T03:04:05.123+01:00", "at 2026-01-02 03:04:05,123", "at 2026-01-02T03:04Z", "at 3:04:05",
			"at 10/Oct/2000:13:55:36 -0700", "at Mon Jan  2 15:04:05", "at 1/2/2026"},
		"no <str> here":   {`no "a \" b" here`, "no 'it's' here", "no `a` here", "no `a' here", "no “a” here"},
		"user<n> on v<n>": {"user7 on v1.2.3", "user12345 on v9"},
		"用户<n>登录":         {"用户123登录"},
		"GET https://a.com:<n>/v1/u/<n>?<query> ok": {"GET https://a.com:8443/v1/u/12?q=x&y=1 ok"},
		"a b c": {" a\r\n\tb \x1b[0;32mc\x1b[0m\n"},
		"cut…":  {"cut\x1b[…", "cut\x1b[0;3…", "cut…\x1b[", "cut…\x1b[0"},

		`don't use utf8, HTTP2, s3-bucket or x86_64; the café's users' C:\dir isn't "std::bad?`: nil,
	} {
		for _, message := range append(messages, want) {
			require.Equal(t, want, of(t, message), message)
		}
	}
	require.Equal(t, strings.Repeat("é", maxBytes/2)+"…", of(t, strings.Repeat("é", maxBytes)))
	require.Equal(t, strings.Repeat("z", maxBytes)+"…", of(t, strings.Repeat("z", 2*maxBytes)))
}

func TestValuesDoNotChangeThePattern(t *testing.T) {
	r := testplan.Rand(t)
	values := []func() string{
		func() string { return fmt.Sprint(r.NormFloat64() * 1e4) },
		func() string { return fmt.Sprintf("%dms", r.IntN(5000)) },
		func() string { return fmt.Sprintf("req-%x%d", r.Uint32(), r.IntN(10)) },
		func() string { return fmt.Sprintf("%016x%016x", r.Uint64()|0xa<<60, r.Uint64()) },
		func() string { return fmt.Sprintf("10.%d.%d.1:%d", r.IntN(256), r.IntN(256), r.IntN(65536)) },
		func() string { return fmt.Sprintf("2001:db8::%x:%x", r.IntN(65536), r.IntN(65536)) },
		func() string { return fmt.Sprintf("2026-%02d-01T%02d:00:00Z", 1+r.IntN(12), r.IntN(24)) },
		func() string { return fmt.Sprintf("%q", string(rune(r.IntN(200)))) },
	}
	for range 2000 {
		var a, b string
		for range 1 + r.IntN(5) {
			form, value := []string{"got %s ", "k=%s, ", "(%s) ", "/a/%s; ", "x: %s. "}[r.IntN(5)], values[r.IntN(len(values))]
			a, b = a+fmt.Sprintf(form, value()), b+fmt.Sprintf(form, value())
		}
		pattern := of(t, a)
		require.Equal(t, pattern, of(t, b), "%s and %s", a, b)
		require.Equal(t, pattern, of(t, pattern), a)
	}
}

func FuzzPattern(f *testing.F) {
	for _, seed := range []string{`a "b\" [::1]:80 1h2m`, "Mon, 2 Jan 2026-01-02T03:04:05+01:00 \x1b[", "a@b.c ?q=1 “é” -1e+"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, message string) {
		require.LessOrEqual(t, len(of(t, strings.ToValidUTF8(message, ""))), maxBytes+len("<duration> …"))
	})
}
