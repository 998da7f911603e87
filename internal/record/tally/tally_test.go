package tally

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

func canonical(text string) string { return string(appendCanonical(nil, []byte(text), new(decimal))) }

func TestCanonical(t *testing.T) {
	for want, spellings := range map[string][]string{
		`"A/😀"`:                             {`"\u0041\/\ud83d\ude00"`},
		`"\u000a\""`:                        {`"\n\u0022"`, `"\u000A\""`},
		`0`:                                 {`-0`, `0.00`, `0e9`},
		`100`:                               {`1e2`, `100.0`, `0.1E+3`},
		`1e31`:                              {"10" + zeros},
		"1" + zeros:                         {`1e30`},
		`-0.015`:                            {`-15e-3`, `-0.0150`},
		`9007199254740993`:                  {`9.007199254740993e15`},
		`1.5e999`:                           {`15e998`},
		`1e99999999999`:                     nil,
		`{"a":[1,true,null,{},[]],"b":"A"}`: {`{ "b":"\u0041", "a":[1.0, true, null, {}, []] }`},
	} {
		for _, text := range append(spellings, want) {
			require.Equal(t, want, canonical(text), text)
		}
	}
}

func FuzzCanonical(f *testing.F) {
	for _, seed := range []string{`-1.50e3`, `"\u0041\ud800"`, `{"b":[0.10],"a":null}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		raw, _ := jsonl.Field([]byte(text))
		if jsonl.CheckStrict(raw, -1) != nil {
			return
		}
		got := canonical(string(raw))
		require.NoError(t, jsonl.CheckStrict([]byte(got), -1))
		require.Equal(t, got, canonical(got))
		if typeOrder[raw[0]] == 0 {
			require.Zero(t, filter.CompareNumbers(raw, []byte(got)))
		}
	})
}

// maxExact is the budget of the tables of summarize.
const maxExact = 5000

// summarize merges tables that hold size numbers each.
func summarize(t *testing.T, numbers []string, size int) *Summary {
	opts := &Options{Stats: []string{"."}, MaxGroups: 1, MaxBytes: 1 << 30, Abort: func(err error) { t.Fatal(err) }}
	total, part := New(opts), New(opts)
	total.budget, part.budget = maxExact, maxExact
	total.Reset()
	for chunk := range slices.Chunk(numbers, size) {
		part.Reset()
		for _, n := range chunk {
			part.Add([]byte(n))
		}
		total.Merge(part)
	}
	require.Zero(t, total.Unusable[0])
	total.Finish(0)
	return total.stats[0].get(0).Summary()
}

func TestStatsAgainstExactArithmetic(t *testing.T) {
	testplan.From(t, testplan.CI)
	r := testplan.Rand(t)
	exact := func(n json.Number) *big.Rat {
		v, ok := new(big.Rat).SetString(string(n))
		require.True(t, ok, n)
		return v
	}
	float := func(n json.Number) float64 {
		v, err := n.Float64()
		require.NoError(t, err)
		return v
	}
	for name, draw := range map[string]func() string{
		"around zero":  func() string { return strconv.Itoa(r.IntN(5) - 2) },
		"prices":       func() string { return fmt.Sprintf("%.2f", r.ExpFloat64()*100) },
		"negative":     func() string { return fmt.Sprint(-r.ExpFloat64()) },
		"big integers": func() string { return fmt.Sprintf("%d%d", r.Int64()-1<<62|1, r.Uint64()) },
		"any size":     func() string { return fmt.Sprintf("%.6fe%d", r.NormFloat64(), r.IntN(600)-300) },
	} {
		large := []int{maxExact, maxExact + 1 + r.IntN(testplan.Count(500, 30000, 30000))}
		for _, n := range append([]int{1, 2, 100}, testplan.Sample(t, large, 1, testplan.All)...) {
			numbers, total := make([]string, n), new(big.Rat)
			for i := range numbers {
				numbers[i] = draw()
				total.Add(total, exact(json.Number(numbers[i])))
			}
			got := summarize(t, numbers, n)
			slices.SortFunc(numbers, func(a, b string) int { return filter.CompareNumbers([]byte(a), []byte(b)) })
			require.Equal(t, got, summarize(t, numbers, 1+r.IntN(n)), "%s: order and division must not matter", name)

			require.Equal(t, n > maxExact, got.Estimated, name)
			require.Zero(t, total.Cmp(exact(got.Sum)), name)
			require.Zero(t, exact(json.Number(numbers[0])).Cmp(exact(got.Min)), name)
			require.Zero(t, exact(json.Number(numbers[n-1])).Cmp(exact(got.Max)), name)
			mean, _ := total.Quo(total, big.NewRat(int64(n), 1)).Float64()
			require.Equal(t, mean, float(got.Mean), name)
			for p, value := range map[int]json.Number{50: got.P50, 95: got.P95, 99: got.P99} {
				want, limit := float(json.Number(numbers[int(math.Ceil(float64(n*p)/100))-1])), 0.0
				if n > maxExact {
					limit = 0.005 * math.Abs(want)
				}
				require.InDelta(t, want, float(value), limit, "%s: p%d of %d", name, p, n)
			}
		}
	}
}

func TestManyGroups(t *testing.T) {
	testplan.Concurrent(t)
	const n = maxPending + 100
	opts := &Options{By: []string{".[0]"}, Stats: []string{".[1]"}, MaxGroups: n, MaxBytes: 1 << 30, Abort: func(err error) { t.Fatal(err) }}
	total, part := New(opts), New(opts)
	for _, table := range []*Table{total, part, part} {
		part.Reset()
		for _, i := range testplan.Rand(t).Perm(n) {
			table.Add(fmt.Appendf(nil, "[%d,%[1]d]", i-50))
		}
		total.Merge(part)
	}
	groups, _ := total.Finish(0)
	require.Equal(t, n, groups.Len())
	for i, g := range groups.Range(0, groups.Len()) {
		require.Equal(t, fmt.Sprintln(i-50, 3, 3*(i-50)), fmt.Sprintln(g.AppendValues(nil)[0], g.Count, groups.Stats(&g, 0).Summary().Sum))
	}
}

func TestStatsAtTheLimitsOfFloat64(t *testing.T) {
	testplan.From(t, testplan.CI)
	const largest = "1.7976931348623157e308"
	require.Equal(t, &Summary{10000, "1.7976931348623157e312", largest, largest, largest, largest, largest, largest, true},
		summarize(t, slices.Repeat([]string{largest}, 10000), 5000))
	require.EqualValues(t, largest, summarize(t, slices.Repeat([]string{largest}, maxExact), 5000).P50)
	require.EqualValues(t, "5e-324", summarize(t, []string{"1e308", "5e-324", "-1e308"}, 1).Sum)
}

func TestClock(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		zone     string
		every    time.Duration
		at, want string
	}{
		{"UTC", 5 * time.Minute, "1969-12-31T23:59:59.9Z", "1969-12-31T23:55:00Z"},
		{"UTC", 11 * time.Minute, "1970-01-01T00:23:00Z", "1970-01-01T00:22:00Z"},
		{"UTC", time.Second / 4, "9999-01-01T00:00:00.6Z", "9999-01-01T00:00:00.5Z"},
		{"UTC", 7 * day, "1970-01-01T00:00:00Z", "1969-12-29T00:00:00Z"},
		{"Asia/Kathmandu", time.Hour, "2026-03-02T08:00:00Z", "2026-03-02T13:00:00+05:45"},
		{"Europe/Berlin", day, "2026-03-29T23:59:00+02:00", "2026-03-29T00:00:00+01:00"},
		{"Europe/Berlin", 7 * day, "2026-10-25T23:59:00+01:00", "2026-10-19T00:00:00+02:00"},
		{"Europe/Berlin", time.Hour, "2026-10-25T02:30:00+02:00", "2026-10-25T02:00:00+02:00"},
		{"Europe/Berlin", time.Hour, "2026-10-25T02:30:00+01:00", "2026-10-25T02:00:00+01:00"},
		{"Europe/Berlin", 2 * time.Hour, "2026-03-29T03:30:00+02:00", "2026-03-29T03:00:00+02:00"},
		{"America/Sao_Paulo", day, "2018-11-04T12:00:00-02:00", "2018-11-04T01:00:00-02:00"}, // no midnight
		{"America/Havana", day, "2023-11-05T12:00:00-05:00", "2023-11-05T00:00:00-04:00"},    // two midnights
		{"Africa/Monrovia", day, "1960-01-01T12:00:00Z", "1960-01-01T00:44:30Z"},
	} {
		zone, err := time.LoadLocation(c.zone)
		require.NoError(t, err)
		at, err := time.Parse(time.RFC3339, c.at)
		require.NoError(t, err)
		clock := NewClock(c.every, zone)
		require.Equal(t, c.want, Stamp(clock.Start(at)), "%+v", c)

		// Buckets must be contiguous around the same instant.
		for step := time.Duration(-100); step < 100; step++ {
			now := at.Add(step * c.every / 7)
			start, next := clock.Start(now), clock.Start(now.Add(c.every/7))
			fresh := NewClock(c.every, zone)
			require.Equal(t, fresh.Start(now), start, "earlier calls must not matter")
			fresh = NewClock(c.every, zone)
			require.Equal(t, fresh.Start(now.Add(c.every/7)), next)
			require.True(t, !start.After(now) && clock.Start(start).Equal(start) && (next.Equal(start) || next.After(now)), "%+v at %v", c, now)
		}
	}
}

func TestClockWithTimesOutOfOrder(t *testing.T) {
	r := testplan.Rand(t)
	for _, name := range []string{"UTC", "Europe/Berlin", "America/Havana", "America/Ciudad_Juarez", "America/Nuuk", "Australia/Lord_Howe", "Pacific/Apia"} {
		zone, err := time.LoadLocation(name)
		require.NoError(t, err)
		for _, every := range []time.Duration{1500 * time.Millisecond, 7 * time.Minute, time.Hour, 2 * time.Hour, 24 * time.Hour, 7 * 24 * time.Hour} {
			clock := NewClock(every, zone)
			for range 100 {
				center := time.Date([]int{1900 + r.IntN(200), 2022, 2023}[r.IntN(3)], 1, r.IntN(365), 0, 0, 0, 0, zone)
				if change, _ := center.ZoneBounds(); !change.IsZero() {
					center = change
				}
				for range 20 {
					at, fresh := center.Add(time.Duration(int64(r.Uint64())>>(9+r.IntN(16)))), NewClock(every, zone)
					if got, want := clock.Start(at), fresh.Start(at); !got.Equal(want) {
						t.Fatalf("in %s, the bucket of %v for %v starts at %v, not %v", name, every, at, got, want)
					}
				}
			}
		}
	}
}
