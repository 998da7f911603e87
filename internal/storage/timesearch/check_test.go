package timesearch_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/reader"
)

// The samples of a large log reveal the common kinds of disorder. The search then reports that it scans the log, and
// its result is exact.
func TestProbeFindsDisorder(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n, slack = 12_000, 20
	rng := testplan.Rand(t)
	check := func(name string, at int, records []string, times []time.Time) {
		t.Run(name, func(t *testing.T) {
			d := newDisk(t)
			d.write(t, "app.jsonl", text(records...))
			var notes strings.Builder // a logger would not get the repeats
			log, _ := d.openNoting(t, "app.jsonl", reader.Options{Notify: func(n *reader.Notice) { notes.WriteString(n.Error()) }})
			requireModel(t, log, records, times, reader.TimeRange{Since: second(at), Slack: slack})
			requireModel(t, log, records, times, reader.TimeRange{Until: second(at), SlackTime: slack * time.Second})
			require.Equal(t, 5, strings.Count(notes.String(), "scanning"))

			d.pair(t, 0, text(records...))
			_, err := withoutScan(t, d.open(t, "", reader.Options{})).Between(t.Context(), &reader.TimeRange{Since: second(at), Slack: slack})
			require.ErrorContains(t, err, "not in time order")
		})
	}
	for name, shift := range map[string]func(int) (int, bool){
		"reversed":            func(i int) (int, bool) { return n - 2*i, true },
		"reversed, few timed": func(i int) (int, bool) { return n - 2*i, i%300 == 150 },
		"shuffled":            func(i int) (int, bool) { return rng.IntN(n) - i, true },
		"interleaved, skewed": func(i int) (int, bool) { return i % 2 * 3600, true },
	} {
		records, times := stampedRecords(n, shift)
		check(name, n/2, records, times)
	}
	for _, c := range []struct {
		name                  string
		from, to, seconds, at int
	}{
		{"rotated, short newest file", 0, 1, n, n / 2},
		{"rotated, short oldest file", n - 1, n, -n, n / 2},
		{"two hosts", n / 2, n, -n / 2, n / 4},
		{"backfill near the start", 500, 502, -n, n / 2},
		{"backfill near the end", n - 502, n - 500, -n, n / 2},
		{"backfill in the middle", 3000, 3000 + n/samples + 5, -n, n / 2},
		{"clock reset between samples", 5000, n, -100, 4950},
	} {
		records, times := shifted(n, c.from, c.to, c.seconds)
		check(c.name, c.at, records, times)
	}
}

// After a clock was set back, some times occur twice. The result is exact wherever a bound lies among them.
func TestProbeFindsClockResets(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n, slack = 30_000, 50
	rng := testplan.Rand(t)
	for range testplan.Count(2, 2, 30) {
		at, by := 2000+rng.IntN(n-4000), slack+rng.IntN(2<<rng.IntN(10))
		records, times := shifted(n, at, n, -by)
		d := newDisk(t)
		d.write(t, "app.jsonl", text(records...))
		log := d.open(t, "app.jsonl", reader.Options{})
		for _, before := range []int{1, rng.IntN(by), by - 1} {
			requireModel(t, log, records, times, reader.TimeRange{Since: second(at - before), Slack: slack})
		}
	}
}

// The Unordered hook replaces the notice about a scan, and its error ends the search. It is not called if the caller
// asked for a scan.
func TestUnorderedHook(t *testing.T) {
	records, _ := shifted(5000, 0, 1, 9000)
	d := newDisk(t)
	d.pair(t, 0, text(records...))
	log, notes := d.openNoting(t, "", reader.Options{})
	result, calls := errors.New("stop"), 0
	view := log.View(t.Context(), reader.ViewOptions{Unordered: func(reason error) error {
		require.ErrorContains(t, reason, "not in time order (offset 0 has 2024-05-01T02:30:00Z, but offset ")
		calls++
		return result
	}})
	r := &reader.TimeRange{Since: second(4000)}
	_, err := view.Between(t.Context(), r)
	require.Same(t, result, err)
	result = nil
	for _, r.Scan = range []bool{false, true} {
		spans, err := view.Between(t.Context(), r)
		require.NoError(t, err)
		require.Equal(t, []reader.Span{{From: 0, To: 1}, {From: 4000, To: 5000}}, spans)
		require.Equal(t, 2, calls)
	}
	require.Empty(t, notes.String())
}

// A search can miss a misplaced record that lies between its samples, so it warns that it assumed the order. A trim
// and a scan test every record, and find it.
func TestRecordBetweenSamples(t *testing.T) {
	records, _ := shifted(20_000, 5100, 5101, 200_000)
	d := newDisk(t)
	d.pair(t, 0, text(records...))
	log, notes := d.openNoting(t, "", reader.Options{})
	r := reader.TimeRange{Since: second(15_000)}
	offset, err := log.OffsetSince(t.Context(), r)
	require.NoError(t, err)
	require.EqualValues(t, 15_000, offset, "the test needs a record that the samples miss")
	require.Contains(t, notes.String(), "time order was assumed")
	notes.Reset()

	offset, err = log.TrimOffset(t.Context(), r)
	require.NoError(t, err)
	require.EqualValues(t, 5100, offset)
	require.Contains(t, notes.String(), "offset 5101 is older")
	require.NotContains(t, notes.String(), "assumed")
	r.Scan = true
	offset, err = log.OffsetSince(t.Context(), r)
	require.NoError(t, err)
	require.EqualValues(t, 5100, offset)
}

// CheckOrder measures the same disorder as a comparison of each record with all earlier ones.
func TestCheckOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	for name, f := range map[string]func(i int) (int, bool){
		"in order":  func(int) (int, bool) { return 0, true },
		"all equal": func(i int) (int, bool) { return -i, true },
		"shuffled":  func(int) (int, bool) { return rng.IntN(40), rng.IntN(3) > 0 },
		"reversed":  func(i int) (int, bool) { return -2 * i, true },
		"a few":     func(i int) (int, bool) { return -(i % 199 / 198) * rng.IntN(300), true },
	} {
		t.Run(name, func(t *testing.T) {
			records, times := stampedRecords(2000, f)
			d := newDisk(t)
			d.write(t, "app.jsonl", text(records...))
			told := uint64(0)
			got, err := d.open(t, "app.jsonl", reader.Options{}).CheckOrder(t.Context(), "", func(_, total uint64) { told = total })
			require.NoError(t, err)
			require.Equal(t, orderOf(times), got)
			require.Equal(t, uint64(2000), told)
		})
	}
}

// orderOf measures disorder by comparing each time with all earlier ones.
func orderOf(times []time.Time) (o reader.Order) {
	var latest time.Time
	for i, t := range times {
		o.Records++
		if t.IsZero() {
			o.Timeless++
			continue
		}
		if o.First.IsZero() || t.Before(o.First) {
			o.First = t
		}
		if latest.IsZero() || !t.Before(latest) {
			latest, o.Last = t, t
			continue
		}
		o.Late++
		first := 0
		for times[first].IsZero() || !times[first].After(t) {
			first++
		}
		late := reader.LateRecord{Offset: uint64(i), Time: t, Latest: latest, Behind: uint64(i - first)}
		o.MostRecords = max(o.MostRecords, late.Behind)
		o.MostTime = max(o.MostTime, latest.Sub(t))
		if len(o.Places) < 10 {
			o.Places = append(o.Places, late)
		}
	}
	return o
}
