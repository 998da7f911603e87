package timesearch_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// Binary search finds the same offset as a test of every record, in a partition and in a plain file, as long as no
// record is further out of order than the slack.
func TestOffsetAt(t *testing.T) {
	rng := rand.New(rand.NewPCG(9, 9))
	// Blocks of 1,025 records in reverse: none is more than 1,024 places
	// from where it belongs.
	reversed := func(i int) (int, bool) { return 1024 - 2*(i%1025), true }
	cases := []struct {
		name string
		n    int
		f    func(i int) (int, bool)
	}{
		{"in order", 5000, func(int) (int, bool) { return 0, true }},
		{"one", 1, func(int) (int, bool) { return 0, true }},
		{"all equal", 3000, func(i int) (int, bool) { return -i, true }},
		{"steps", 5000, func(i int) (int, bool) { return -(i % 700), true }},
		{"reversed blocks", 1025 * 8, reversed},
		{"shuffled", 8000, func(int) (int, bool) { return rng.IntN(500), true }},
		{"one in ten has a time", 5000, func(i int) (int, bool) { return 0, i%10 == 3 }},
		{"one in 700 has a time", 8000, func(i int) (int, bool) { return 0, i%700 == 3 }},
		{"none in the middle", 9000, func(i int) (int, bool) { return 0, i < 1000 || i > 8000 }},
		{"none at the ends", 9000, func(i int) (int, bool) { return 0, i > 3000 && i < 6000 }},
	}
	for _, c := range testplan.Sample(t, cases, 2, testplan.All) {
		for _, name := range []string{"", "app.jsonl"} {
			t.Run(c.name+" "+name, func(t *testing.T) {
				records, times := stampedRecords(c.n, c.f)
				d := newDisk(t)
				d.pair(t, 0, text(records[:c.n/2]...))
				d.pair(t, uint64(c.n/2), text(records[c.n/2:]...))
				if c.n == 1 {
					d.pair(t, 0, text(records...))
				}
				d.write(t, "app.jsonl", text(records...))
				log := d.open(t, name, reader.Options{})
				for _, s := range []int{-5, 0, 1, c.n / 3, c.n / 2, c.n - 1, c.n, c.n + 9999, rng.IntN(c.n), rng.IntN(c.n)} {
					at := epoch.Add(time.Duration(s) * time.Second)
					for _, slack := range []uint64{0, wideSlack} {
						got, err := log.OffsetSince(t.Context(), reader.TimeRange{Since: at, Slack: slack})
						require.NoError(t, err)
						require.Equal(t, firstAt(times, at), got, "second %d, slack %d", s, slack)
					}
				}
			})
		}
	}
}

// A binary search reads less than an eighth of a log.
func TestOffsetSinceCost(t *testing.T) {
	testplan.From(t, testplan.CI)
	records, _ := stampedRecords(200_000, func(int) (int, bool) { return 0, true })
	d := newDisk(t)
	d.pair(t, 0, text(records...))
	log := d.open(t, "", reader.Options{})
	got, err := log.OffsetSince(t.Context(), reader.TimeRange{Since: second(123_456), Field: "ts", Slack: wideSlack})
	require.NoError(t, err)
	require.EqualValues(t, 123_456, got)
	require.Less(t, log.Stats().Bytes, uint64(len(text(records...))/8))
}

// A search uses the time field that the caller names. If no record has a time, it fails with advice.
// An empty log is not an error.
func TestOffsetAtField(t *testing.T) {
	d := newDisk(t)
	d.pair(t, 0, text(`{"ts":1000,"my":{"at":1}}`, `{"ts":2000,"created":"2024-01-01"}`, `{"created":"2024-01-02"}`))
	log := d.open(t, "", reader.Options{})
	got, err := log.OffsetAt(t.Context(), time.Date(2024, 1, 2, 0, 0, 0, 0, time.Local), "created")
	require.NoError(t, err)
	require.EqualValues(t, 2, got)
	_, err = log.OffsetAt(t.Context(), epoch, "creatde")
	require.ErrorIs(t, err, reader.ErrNoTime)
	require.ErrorContains(t, err, `"creatde"`)

	d.write(t, "none.jsonl", text(untimedRecords(1000)...))
	none := d.open(t, "none.jsonl", reader.Options{})
	_, err = none.OffsetAt(t.Context(), epoch, "")
	require.ErrorIs(t, err, reader.ErrNoTime)
	require.ErrorContains(t, err, "--time-field")
	_, err = none.OffsetSince(t.Context(), reader.TimeRange{Since: epoch, Slack: 1})
	require.ErrorIs(t, err, reader.ErrNoTime)

	d.write(t, "empty.jsonl", nil)
	got, err = d.open(t, "empty.jsonl", reader.Options{}).OffsetAt(t.Context(), epoch, "")
	require.NoError(t, err)
	require.Zero(t, got)
}

// If the caller skips damage, a search passes damaged records without reporting them, because the read that follows
// will. Otherwise the damage is an error.
func TestOffsetAtDamage(t *testing.T) {
	testplan.From(t, testplan.CI)
	records, times := stampedRecords(5000, func(int) (int, bool) { return 0, true })
	recs := text(records...)
	from, to := len(text(records[:1000]...)), len(text(records[:4000]...))
	clear(recs[from : to-1])
	d := newDisk(t)
	d.write(t, recordsName, recs)
	d.write(t, indexName, entries(text(records...)))
	told := 0
	skipping := d.open(t, "", reader.Options{Skip: func(reader.Damage) error { told++; return nil }})
	for _, offset := range []uint64{0, 500, 999, 4000, 4500, 4999} {
		at, err := skipping.OffsetAt(t.Context(), times[offset], "")
		require.NoError(t, err)
		require.Equal(t, offset, at)
	}
	at, err := skipping.OffsetAt(t.Context(), times[2000], "")
	require.NoError(t, err)
	require.Equal(t, uint64(4000), at)
	require.Zero(t, told)
	_, err = d.open(t, "", reader.Options{}).OffsetAt(t.Context(), times[2000], "")
	require.ErrorIs(t, err, jsonl.ErrNUL)
}

// A binary search finds the times on both sides of each boundary between segments. The amount that it reads depends on the
// number of records and on the slack, but not on the number of segments.
func TestOffsetAtSegments(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n, each = 100_000, 1000
	d := newDisk(t)
	stampedSegments(t, d, n, multiples(each, n/each)...)
	line := uint64(len(text(`{"n":99999,"ts":"2024-05-01T00:00:00Z"}`)))
	log := d.open(t, "", reader.Options{})
	for at := 0; at <= n; at += each {
		for _, want := range []int{at - 1, at, at + 1} {
			if want < 0 || want > n {
				continue
			}
			before := log.Stats()
			got, err := log.OffsetSince(t.Context(), reader.TimeRange{Since: second(want), Slack: wideSlack})
			require.NoError(t, err)
			require.EqualValues(t, want, got)
			after := log.Stats()
			read := (after.Bytes - before.Bytes) / line
			// 17 halvings find one in 100,000.
			require.LessOrEqual(t, read, uint64(17+wideSlack+2), "second %d", want)
			require.LessOrEqual(t, after.Blocks-before.Blocks, uint64(17+2+4), "second %d", want)
		}
	}
}

// multiples returns the first n multiples of each, starting with 0.
func multiples(each, n int) []int {
	bases := make([]int, n)
	for i := range bases {
		bases[i] = i * each
	}
	return bases
}

// A missing segment fails a search only if it lies just before the result, or for a binary search, within the slack
// before it.
func TestOffsetAtAway(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n, each = 50_000, 5000
	for _, away := range [][]int{{0}, {25_000}, {0, 5000, 10_000, 25_000, 30_000}, {20_000, 30_000}, {40_000}} {
		t.Run(fmt.Sprint(away), func(t *testing.T) {
			d := newDisk(t)
			stampedSegments(t, d, n, multiples(each, n/each)...)
			d.write(t, filename.Partition, meta(0, n-each))
			gone := map[int]bool{}
			for _, base := range away {
				pair := segment.PairAt(d.dir, uint64(base))
				require.NoError(t, os.Remove(pair.Records))
				require.NoError(t, os.Remove(pair.Index))
				gone[base] = true
			}
			log, _ := d.openNoting(t, "", reader.Options{})
			for at := 0; at <= n; at += 500 {
				slack := at / 500 % 3 / 2 * wideSlack
				got, err := log.OffsetSince(t.Context(), reader.TimeRange{Since: second(at), Slack: uint64(slack)})
				needed := gone[at/each*each] || gone[max(0, at-max(slack, 1))/each*each]
				if needed {
					e, ok := errors.AsType[*segment.SegmentAwayError](err)
					require.True(t, ok, "second %d: %d %v", at, got, err)
					require.True(t, gone[int(e.Base)], "%v", err)
					continue
				}
				require.NoError(t, err, "second %d", at)
				require.EqualValues(t, at, got)
			}
		})
	}
}

// Binary search selects the same records as a test of every record, as long as none is further out of order than the
// slack allows.
func TestBetween(t *testing.T) {
	testplan.SkipRace(t)
	rng := rand.New(rand.NewPCG(3, 4))
	cases := []struct {
		name      string
		n         int
		slack     uint64
		slackTime time.Duration
		f         func(i int) (int, bool)
	}{
		{"in order", 5000, 1, 0, func(int) (int, bool) { return 0, true }},
		{"one", 1, 1, 0, func(int) (int, bool) { return 0, true }},
		{"all equal", 3000, 1, 0, func(i int) (int, bool) { return -i, true }},
		{"reversed blocks", 1025 * 8, wideSlack, 0, func(i int) (int, bool) { return 1024 - 2*(i%1025), true }},
		{"shuffled", 8000, 500, 0, func(int) (int, bool) { return rng.IntN(500), true }},
		{"shuffled, by time", 8000, 0, 500 * time.Second, func(int) (int, bool) { return rng.IntN(500), true }},
		{"late ones", 8000, 3000, 0, func(i int) (int, bool) { return -(i / 7919) * 2900, true }},
		{"late ones, by time", 8000, 0, 2900 * time.Second, func(i int) (int, bool) { return -(i % 17 / 16) * 2900, true }},
		{"some without", 6000, 50, 0, func(i int) (int, bool) { return rng.IntN(50), i%10 > 2 }},
		{"none at the ends", 9000, 0, time.Minute, func(i int) (int, bool) { return 0, i > 3000 && i < 6000 }},
	}
	for _, c := range testplan.Sample(t, cases, 2, testplan.All) {
		t.Run(c.name, func(t *testing.T) {
			records, times := stampedRecords(c.n, c.f)
			d := newDisk(t)
			d.write(t, "app.jsonl", text(records...))
			log := d.open(t, "app.jsonl", reader.Options{})
			second := func() time.Time { return epoch.Add(time.Duration(rng.IntN(c.n+200)-100) * time.Second) }
			for range testplan.Count(1, 1, 5) {
				for _, r := range []reader.TimeRange{{Since: second()}, {Until: second()}, {Since: second(), Until: second()}, {}} {
					r.Slack, r.SlackTime = c.slack, c.slackTime
					if !r.Until.IsZero() && r.Until.Before(r.Since) {
						r.Since, r.Until = r.Until, r.Since
					}
					got, err := log.Between(t.Context(), &r)
					require.NoError(t, err)
					want := inTimes(times, &r)
					require.Equal(t, want, flat(got), "%s to %s", r.Since, r.Until)
					if !r.Since.IsZero() || !r.Until.IsZero() {
						parts, err := log.BetweenPositions(t.Context(), &r)
						require.NoError(t, err)
						requireLines(t, log, records, want, parts)
					}
				}
			}
		})
	}
}

// A search of a sorted file is exact even with very long lines, and with long runs of records without a time.
func TestBetweenRandom(t *testing.T) {
	testplan.From(t, testplan.CI)
	rng := rand.New(rand.NewPCG(7, 8))
	for round := range 6 {
		var records []string
		var times []time.Time
		second := 0
		for len(records) < 1500 {
			size := rng.IntN(200)
			if rng.IntN(50) == 0 {
				size = rng.IntN(90 << 10)
			}
			pad := strings.Repeat("x", size)
			for range 1 + rng.IntN(1+rng.IntN(20))*rng.IntN(2)*rng.IntN(40) {
				records, times = append(records, fmt.Sprintf(`{"pad":%q}`, pad[:min(size, 100)])), append(times, time.Time{})
			}
			second += rng.IntN(3)
			at := epoch.Add(time.Duration(second) * time.Second)
			records, times = append(records, fmt.Sprintf(`{"pad":%q,"time":%d}`, pad, at.UnixMilli())), append(times, at)
		}
		d := newDisk(t)
		d.write(t, "app.jsonl", text(records...))
		log := d.open(t, "app.jsonl", reader.Options{})
		for range 6 {
			from := rng.IntN(second+4) - 2
			r := reader.TimeRange{Since: epoch.Add(time.Duration(from) * time.Second), Until: epoch.Add(time.Duration(from+rng.IntN(second)) * time.Second), Slack: 1}
			if rng.IntN(3) == 0 {
				r.Slack, r.SlackTime = 0, time.Second
			}
			want := inTimes(times, &r)
			got, err := log.Between(t.Context(), &r)
			require.NoError(t, err)
			require.Equal(t, want, flat(got), "round %d, %s to %s", round, r.Since, r.Until)
			parts, err := log.BetweenPositions(t.Context(), &r)
			require.NoError(t, err)
			requireLines(t, log, records, want, parts)
		}
	}
}

// A binary search by byte position does not count the lines of a plain file, so it reads only a part of the file.
func TestBetweenPositionsCost(t *testing.T) {
	testplan.From(t, testplan.CI)
	records, times := stampedRecords(40_000, func(int) (int, bool) { return 0, true })
	for i := range records {
		records[i] = fmt.Sprintf(`{"pad":%q,%s`, strings.Repeat("x", 1000), records[i][1:])
	}
	d := newDisk(t)
	d.write(t, "app.jsonl", text(records...))
	log := d.open(t, "app.jsonl", reader.Options{})
	r := &reader.TimeRange{Slack: 100, Since: epoch.Add(10_000 * time.Second), Until: epoch.Add(10_010 * time.Second)}
	got, err := log.BetweenPositions(t.Context(), r)
	require.NoError(t, err)
	requireLines(t, log, records, inTimes(times, r), got)
	s := log.Stats()
	require.Less(t, s.Bytes+s.ScanBytes, uint64(len(text(records...))/3))
}

// In a sorted log, the result is a single span, and a binary search reads less than a fifth of the log.
func TestBetweenCost(t *testing.T) {
	testplan.From(t, testplan.CI)
	records, _ := stampedRecords(200_000, func(int) (int, bool) { return 0, true })
	d := newDisk(t)
	d.pair(t, 0, text(records...))
	log := d.open(t, "", reader.Options{})
	got, err := log.Between(t.Context(), &reader.TimeRange{Since: epoch.Add(100_000 * time.Second), Until: epoch.Add(150_000 * time.Second), Slack: wideSlack})
	require.NoError(t, err)
	require.Equal(t, []reader.Span{{From: 100_000, To: 150_000}}, got)
	require.Less(t, log.Stats().Bytes, uint64(len(text(records...))/5))
}

// A search is exact in any order. So is a binary search whose slack is just sufficient.
func TestTimeSearchModel(t *testing.T) {
	testplan.From(t, testplan.CI)
	rng := testplan.Rand(t)
	d := newDisk(t)
	for range testplan.Count(100, 100, 1000) {
		n, jitter, rarity, untimed := 1+rng.IntN(200), 1<<rng.IntN(9), 1+rng.IntN(20), rng.IntN(4)
		records, times := stampedRecords(n, func(i int) (shift int, ok bool) {
			if rng.IntN(rarity) == 0 {
				shift = rng.IntN(jitter) - jitter/2
			}
			return shift, i == n/2 || rng.IntN(4) >= untimed
		})
		d.write(t, "app.jsonl", text(records...))
		log, _ := d.openNoting(t, "app.jsonl", reader.Options{})
		order, err := log.CheckOrder(t.Context(), reader.TimeRange{}, nil)
		require.NoError(t, err)
		r := reader.TimeRange{Slack: order.MostRecords, SlackTime: order.MostTime * time.Duration(rng.IntN(2))}
		if rng.IntN(2) == 0 {
			r.Slack, r.SlackTime = 0, 0
		}
		for range 3 {
			a, b := second(rng.IntN(n+4)-2), second(rng.IntN(n+4)-2)
			for _, ends := range [][2]time.Time{{0: a}, {1: b}, {a, b}} {
				r.Since, r.Until, r.Scan = ends[0], ends[1], rng.IntN(8) == 0
				requireModel(t, log, records, times, r)
			}
		}
		require.NoError(t, log.Close())
	}
}

// Unreadable records fail a search only at a boundary. Unless the order is stated, it warns of those that it omits.
func TestTimeSearchPassesUnreadableRecords(t *testing.T) {
	records, _ := shifted(1000, 0, 0, 0)
	for _, cause := range []string{"missing", "NUL", "too large"} {
		d := newDisk(t)
		d.pair(t, 0, text(records[:100]...))
		d.pair(t, 101, text(records[101:]...))
		d.write(t, filename.Partition, meta(0, 101))
		if data := map[string]string{"NUL": "\x00", "too large": strings.Repeat("1", 200)}[cause]; data != "" {
			d.pair(t, 100, text(data))
		}
		for _, mode := range []string{"default", "slack", "scan"} {
			t.Run(fmt.Sprint(cause, " ", mode), func(t *testing.T) {
				log, notes := d.openNoting(t, "", reader.Options{RejectNUL: true, MaxRecordBytes: 100})
				r := &reader.TimeRange{Until: second(900), Scan: mode == "scan"}
				if mode == "slack" {
					r.Slack = 10
				}
				spans, err := log.Between(t.Context(), r)
				require.NoError(t, err)
				require.Equal(t, []reader.Span{{From: 0, To: 900}}, spans)
				require.Empty(t, notes.String())

				r.Since = second(800)
				spans, err = log.Between(t.Context(), r)
				require.NoError(t, err)
				require.Equal(t, []reader.Span{{From: 800, To: 900}}, spans)
				require.Equal(t, r.Slack == 0, strings.Contains(notes.String(), "unreadable records"))

				r.Since = second(100)
				_, err = log.Between(t.Context(), r)
				_, missing := errors.AsType[*segment.SegmentAwayError](err)
				require.True(t, missing || errors.Is(err, jsonl.ErrNUL) || errors.Is(err, jsonl.ErrTooLarge), err)
			})
		}
	}
}
