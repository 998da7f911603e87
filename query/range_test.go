package query

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// noon is now in the tests of times.
var noon = time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)

func utc(text string) Bound {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		panic(err)
	}
	return Bound{Kind: AtTime, Time: t}
}

func TestParseRange(t *testing.T) {
	start, end := Bound{Kind: AtStart}, Bound{Kind: AtEnd}
	at := func(n uint64) Bound { return Bound{Kind: AtOffset, N: n} }
	last := func(n uint64) Bound { return Bound{Kind: BeforeEnd, N: n} }
	for text, want := range map[string]Range{
		"start":                {From: start, To: end, Single: true},
		"end":                  {From: end, To: end, Single: true},
		"0":                    {From: at(0), To: end, Single: true},
		"18446744073709551615": {From: at(1<<64 - 1), To: end, Single: true},
		"-1":                   {From: last(1), To: end, Single: true},
		"-0":                   {From: last(0), To: end, Single: true},
		"5:9":                  {From: at(5), To: at(9)},
		"9:5":                  {From: at(9), To: at(5)},
		"5:":                   {From: at(5), To: end},
		":9":                   {From: start, To: at(9)},
		":":                    {From: start, To: end},
		"-10:-5":               {From: last(10), To: last(5)},
		"start:-1":             {From: start, To: last(1)},
		"3:end":                {From: at(3), To: end},

		"@now":                             {From: Bound{Kind: AtTime, Time: noon}, To: end, Single: true},
		"@-3h":                             {From: utc("2026-05-04T09:00:00Z"), To: end, Single: true},
		"@-1h30m:now":                      {From: utc("2026-05-04T10:30:00Z"), To: Bound{Kind: AtTime, Time: noon}},
		"@-1w1d:-2d":                       {From: utc("2026-04-26T12:00:00Z"), To: utc("2026-05-02T12:00:00Z")},
		"@2026-01-02":                      {From: utc("2026-01-02T00:00:00Z"), To: end, Single: true},
		"@2026-01-02:2026-01-03":           {From: utc("2026-01-02T00:00:00Z"), To: utc("2026-01-03T00:00:00Z")},
		"@2026-01-02:@2026-01-03":          {From: utc("2026-01-02T00:00:00Z"), To: utc("2026-01-03T00:00:00Z")},
		"@-3h:@now":                        {From: utc("2026-05-04T09:00:00Z"), To: Bound{Kind: AtTime, Time: noon}},
		"@2026-01-02:":                     {From: utc("2026-01-02T00:00:00Z"), To: end},
		"@:2026-01-02":                     {From: start, To: utc("2026-01-02T00:00:00Z")},
		"@2026-01-02T03:04:05Z":            {From: utc("2026-01-02T03:04:05Z"), To: end, Single: true},
		"@2026-01-02t03:04:05.25z":         {From: utc("2026-01-02T03:04:05.25Z"), To: end, Single: true},
		"@2026-01-02T03:04:05+02:00":       {From: utc("2026-01-02T03:04:05+02:00"), To: end, Single: true},
		"@2026-01-02T03:04:05":             {From: utc("2026-01-02T03:04:05Z"), To: end, Single: true},
		"@2026-01-02 03:04:05":             {From: utc("2026-01-02T03:04:05Z"), To: end, Single: true},
		"@2026-01-02T03:04":                {From: utc("2026-01-02T03:04:00Z"), To: end, Single: true},
		"@2026-01-02T03:04:05Z:":           {From: utc("2026-01-02T03:04:05Z"), To: end},
		"@2026-01-02T03:04:05Z:1767323100": {From: utc("2026-01-02T03:04:05Z"), To: utc("2026-01-02T03:05:00Z")},
		"@1767323100:2026-01-02T03:05:01Z": {From: utc("2026-01-02T03:05:00Z"), To: utc("2026-01-02T03:05:01Z")},
		"@2026-01-02T03:04:05+02:00:2026-01-02T03:04:06+02:00": {
			From: utc("2026-01-02T03:04:05+02:00"), To: utc("2026-01-02T03:04:06+02:00")},
		"@1700000000":                         {From: utc("2023-11-14T22:13:20Z"), To: end, Single: true},
		"@1700000000.125":                     {From: utc("2023-11-14T22:13:20.125Z"), To: end, Single: true},
		"@1700000000123":                      {From: utc("2023-11-14T22:13:20.123Z"), To: end, Single: true},
		"@1700000000123456":                   {From: utc("2023-11-14T22:13:20.123456Z"), To: end, Single: true},
		"@1700000000123456789":                {From: utc("2023-11-14T22:13:20.123456789Z"), To: end, Single: true},
		"@2026-01-02T03:04Z:2026-01-02T03:05": {From: utc("2026-01-02T03:04:00Z"), To: utc("2026-01-02T03:05:00Z")},
		"@02/Jan/2026:03:04:05 +0000":         {From: utc("2026-01-02T03:04:05Z"), To: end, Single: true},
		"@10:30":                              {From: utc("2026-05-04T10:30:00Z"), To: end, Single: true},
		"@10:30:11:30":                        {From: utc("2026-05-04T10:30:00Z"), To: utc("2026-05-04T11:30:00Z")},
		"@10:30:@11:30":                       {From: utc("2026-05-04T10:30:00Z"), To: utc("2026-05-04T11:30:00Z")},
		"@yesterday:today":                    {From: utc("2026-05-03T00:00:00Z"), To: utc("2026-05-04T00:00:00Z")},
		"@0":                                  {From: utc("1970-01-01T00:00:00Z"), To: end, Single: true},
	} {
		t.Run(text, func(t *testing.T) {
			got, err := ParseRange(text, noon)
			require.NoError(t, err)
			requireBound(t, want.From, got.From)
			requireBound(t, want.To, got.To)
			require.Equal(t, want.Single, got.Single)
		})
	}
}

func requireBound(t *testing.T, want, got Bound) {
	t.Helper()
	require.Equal(t, want.Kind, got.Kind)
	require.Equal(t, want.N, got.N)
	require.True(t, want.Time.Equal(got.Time), "want %v, got %v", want.Time, got.Time)
}

func TestParseRangeRefuses(t *testing.T) {
	for text, reason := range map[string]string{
		"":                       "start end N",
		"-":                      "start end N",
		"x":                      "start end N",
		"+1":                     "start end N",
		"1.5":                    "start end N",
		"0x10":                   "start end N",
		" 1":                     "start end N",
		"--1":                    "start end N",
		"1:2:3":                  "start end N",
		"1-2":                    "start end N",
		"18446744073709551616":   "does not fit in 64 bits",
		"@":                      "missing time after @",
		"@:":                     "is not a time",
		"@lately":                "is not a time",
		"@-5":                    "is not a duration",
		"@--5h":                  "is not a duration",
		"@-":                     "is not a duration",
		"@-9999999w":             "is not a duration",
		"@2026-13-01":            "is not a time",
		"@2026-01-02:@":          "is not a time",
		"@2026-01-03:2026-01-02": "the end (2026-01-02T00:00:00Z) is before the start (2026-01-03T00:00:00Z)",
		"@now:-3h":               "before the start",
		"@1.":                    "is not a time",
		"@.5":                    "is not a time",
		"@12345678901234567890":  "is not a time",
		"@2026":                  "looks like a year",
		"@10:30:11:3":            "is not a time",
		"@24:00":                 "is not a time",
	} {
		t.Run(text, func(t *testing.T) {
			_, err := ParseRange(text, noon)
			require.ErrorContains(t, err, reason)
			require.ErrorContains(t, err, text)
		})
	}
}

func FuzzParseRange(f *testing.F) {
	for _, seed := range []string{"start", "-10:-5", "@-3h:now", "@2026-01-02T03:04:05+02:00:1700000000", "@1e9", "@-1w-2d"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseRange(text, noon)
		if err != nil {
			return
		}
		if got.From.Kind == AtTime || got.To.Kind == AtTime {
			require.True(t, strings.Contains(text, "@"), "a time without @: %q", text)
		}
		require.False(t, got.Single && got.To.Kind != AtEnd)
	})
}
