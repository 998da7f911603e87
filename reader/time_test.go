package reader

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/timesearch"
)

var epoch = time.Date(2024, 5, 1, 0, 0, 0, 0, time.UTC)

// The default slack and the sampling that TimeRange documents.
const maxLate, samples, sampleRecords = 2048, 64, 8

// stamped makes n records, one a second; each that f returns 0 for has no
// time, the others are that many seconds away from their place.
func stampedRecords(n int, f func(i int) (shift int, ok bool)) ([]string, []time.Time) {
	records, times := make([]string, n), make([]time.Time, n)
	for i := range records {
		shift, ok := f(i)
		if !ok {
			records[i] = fmt.Sprintf(`{"n":%d}`, i)
			continue
		}
		times[i] = epoch.Add(time.Duration(i+shift) * time.Second)
		records[i] = fmt.Sprintf(`{"n":%d,"ts":%q}`, i, times[i].Format(time.RFC3339))
	}
	return records, times
}

// TestOffsetAt finds times in logs of several kinds, by comparison with looking
// at every record.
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
				d := osDisk(t)
				d.pair(t, 0, text(records[:c.n/2]...))
				d.pair(t, uint64(c.n/2), text(records[c.n/2:]...))
				if c.n == 1 {
					d.pair(t, 0, text(records...))
				}
				d.write(t, "app.jsonl", text(records...))
				log := withoutScan(t, d.open(t, name, Options{}))
				for _, s := range []int{-5, 0, 1, c.n / 3, c.n / 2, c.n - 1, c.n, c.n + 9999, rng.IntN(c.n), rng.IntN(c.n)} {
					at := epoch.Add(time.Duration(s) * time.Second)
					got, err := log.OffsetAt(t.Context(), at, "")
					require.NoError(t, err)
					require.Equal(t, firstAt(times, at), got, "second %d", s)
				}
			})
		}
	}
}

// withoutScan returns a view in which a search fails if it cannot use binary search.
func withoutScan(t *testing.T, log *Log) *Log {
	return log.View(t.Context(), ViewOptions{Unordered: func(reason error) error { return reason }})
}

func firstAt(times []time.Time, at time.Time) uint64 {
	for i, t := range times {
		if !t.IsZero() && !t.Before(at) {
			return uint64(i)
		}
	}
	return uint64(len(times))
}

// TestOffsetAtProbes reads a small part of a large log.
func TestOffsetAtProbes(t *testing.T) {
	testplan.From(t, testplan.CI)
	records, _ := stampedRecords(200_000, func(int) (int, bool) { return 0, true })
	d := osDisk(t)
	d.pair(t, 0, text(records...))
	log := d.open(t, "", Options{})
	got, err := log.OffsetAt(t.Context(), epoch.Add(123_456*time.Second), "ts")
	require.NoError(t, err)
	require.EqualValues(t, 123_456, got)
	require.Less(t, log.Stats().Bytes, uint64(len(text(records...))/8))
}

// TestOffsetAtField asks for a field by name, and for one that is not there.
func TestOffsetAtField(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text(`{"ts":1000,"my":{"at":1}}`, `{"ts":2000,"created":"2024-01-01"}`, `{"created":"2024-01-02"}`))
	log := d.open(t, "", Options{})
	got, err := log.OffsetAt(t.Context(), time.Date(2024, 1, 2, 0, 0, 0, 0, time.UTC), "created")
	require.NoError(t, err)
	require.EqualValues(t, 2, got)
	_, err = log.OffsetAt(t.Context(), epoch, "creatde")
	require.ErrorIs(t, err, ErrNoTime)
	require.ErrorContains(t, err, `"creatde"`)

	d.write(t, "none.jsonl", text(numbered(0, 100_000)...))
	none := d.open(t, "none.jsonl", Options{})
	_, err = none.OffsetAt(t.Context(), epoch, "")
	require.ErrorIs(t, err, ErrNoTime)
	require.ErrorContains(t, err, "--time-field")
	require.Less(t, none.Stats().Bytes, uint64(4<<20))

	d.write(t, "empty.jsonl", nil)
	got, err = d.open(t, "empty.jsonl", Options{}).OffsetAt(t.Context(), epoch, "")
	require.NoError(t, err)
	require.Zero(t, got)
}

// TestOffsetAtErrors passes on what stops the search.
func TestOffsetAtErrors(t *testing.T) {
	records, _ := stampedRecords(1000, func(int) (int, bool) { return 0, true })
	d := osDisk(t)
	d.write(t, recordsName, text(records...))
	d.write(t, indexName, setEntry(entries(text(records...)), 501, 3))
	log := d.open(t, "", Options{})
	_, err := log.OffsetAt(t.Context(), epoch.Add(500*time.Second), "")
	require.ErrorIs(t, err, segment.ErrIndexMismatch)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = log.OffsetAt(ctx, epoch, "")
	require.ErrorIs(t, err, context.Canceled)
}

// TestOffsetAtDamage finds times behind a hole where damage is skipped, and
// tells nobody; where it is not, the damage is the error.
func TestOffsetAtDamage(t *testing.T) {
	testplan.From(t, testplan.CI)
	records, times := stampedRecords(5000, func(int) (int, bool) { return 0, true })
	recs := text(records...)
	from, to := len(text(records[:1000]...)), len(text(records[:4000]...))
	clear(recs[from : to-1])
	d := osDisk(t)
	d.write(t, recordsName, recs)
	d.write(t, indexName, entries(text(records...)))
	told := 0
	skipping := d.open(t, "", Options{Skip: func(Damage) error { told++; return nil }})
	for _, offset := range []uint64{0, 500, 999, 4000, 4500, 4999} {
		at, err := skipping.OffsetAt(t.Context(), times[offset], "")
		require.NoError(t, err)
		require.Equal(t, offset, at)
	}
	at, err := skipping.OffsetAt(t.Context(), times[2000], "")
	require.NoError(t, err)
	require.Equal(t, uint64(4000), at)
	require.Zero(t, told)
	_, err = d.open(t, "", Options{}).OffsetAt(t.Context(), times[2000], "")
	require.ErrorIs(t, err, jsonl.ErrNUL)
}

// stampedSegments writes n records with a time, one a second, in segments that
// begin with those bases.
func stampedSegments(t testing.TB, d disk, n int, bases ...int) {
	t.Helper()
	records, _ := stampedRecords(n, func(int) (int, bool) { return 0, true })
	for i, base := range bases {
		end := n
		if i+1 < len(bases) {
			end = bases[i+1]
		}
		d.pair(t, uint64(base), text(records[base:end]...))
	}
}

// TestOffsetAtSegments finds each time next to a joint of many segments, and
// counts what it reads: one record for each probe, and those before what the
// probes found, over all segments together.
func TestOffsetAtSegments(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n, each = 100_000, 1000
	d := osDisk(t)
	stampedSegments(t, d, n, multiples(each, n/each)...)
	line := uint64(len(text(`{"n":99999,"ts":"2024-05-01T00:00:00Z"}`)))
	log := d.open(t, "", Options{})
	_, err := log.OffsetAt(t.Context(), epoch, "") // only the first search samples the whole log
	require.NoError(t, err)
	for at := 0; at <= n; at += each {
		for _, want := range []int{at - 1, at, at + 1} {
			if want < 0 || want > n {
				continue
			}
			before := log.Stats()
			got, err := log.OffsetAt(t.Context(), epoch.Add(time.Duration(want)*time.Second), "")
			require.NoError(t, err)
			require.EqualValues(t, want, got)
			after := log.Stats()
			read := (after.Bytes - before.Bytes) / line
			// 17 halvings find one in 100,000; up to 10 samples check the order around it.
			require.LessOrEqual(t, read, uint64(17+10*sampleRecords+maxLate+2), "second %d", want)
			require.LessOrEqual(t, after.Blocks-before.Blocks, uint64(17+10+2+4), "second %d", want)
		}
	}
}

// multiples are the first n multiples of each.
func multiples(each, n int) []int {
	bases := make([]int, n)
	for i := range bases {
		bases[i] = i * each
	}
	return bases
}

// TestOffsetAtAway: a search says that a segment is away only where what it looks
// for may lie in that, or may have been displaced into it.
func TestOffsetAtAway(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n, each = 50_000, 5000
	for _, away := range [][]int{{0}, {25_000}, {0, 5000, 10_000, 25_000, 30_000}, {20_000, 30_000}, {40_000}} {
		t.Run(fmt.Sprint(away), func(t *testing.T) {
			d := osDisk(t)
			stampedSegments(t, d, n, multiples(each, n/each)...)
			d.write(t, filename.Partition, meta(0, n-each))
			gone := map[int]bool{}
			for _, base := range away {
				pair := segment.PairAt(d.dir, uint64(base))
				require.NoError(t, d.fs.Remove(pair.Records))
				require.NoError(t, d.fs.Remove(pair.Index))
				gone[base] = true
			}
			log := d.open(t, "", Options{})
			for at := 0; at <= n; at += 500 {
				got, err := log.OffsetAt(t.Context(), epoch.Add(time.Duration(at)*time.Second), "")
				// The records from at-2048 on are looked at, and where a segment
				// begins with the time, the one before must be known to be earlier.
				needed := gone[at/each*each] || gone[max(0, at-maxLate)/each*each]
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

// inTimes are the offsets of the records that are wanted, found by looking at
// all of them.
func inTimes(times []time.Time, r *TimeRange) (offsets []uint64) {
	in := r.Since.IsZero()
	for i, t := range times {
		if !t.IsZero() {
			in = r.Holds(t)
		}
		if in {
			offsets = append(offsets, uint64(i))
		}
	}
	return offsets
}

func flat(spans []Span) (offsets []uint64) {
	for _, s := range spans {
		for i := s.From; i < s.To; i++ {
			offsets = append(offsets, i)
		}
	}
	return offsets
}

// TestBetween finds exactly what is wanted, by comparison with looking at every
// record, as long as none is later than was said.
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
		{"in order", 5000, 0, 0, func(int) (int, bool) { return 0, true }},
		{"one", 1, 0, 0, func(int) (int, bool) { return 0, true }},
		{"all equal", 3000, 0, 0, func(i int) (int, bool) { return -i, true }},
		{"reversed blocks", 1025 * 8, 0, 0, func(i int) (int, bool) { return 1024 - 2*(i%1025), true }},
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
			d := osDisk(t)
			d.write(t, "app.jsonl", text(records...))
			log := withoutScan(t, d.open(t, "app.jsonl", Options{}))
			second := func() time.Time { return epoch.Add(time.Duration(rng.IntN(c.n+200)-100) * time.Second) }
			for range testplan.Count(1, 1, 5) {
				for _, r := range []TimeRange{{Since: second()}, {Until: second()}, {Since: second(), Until: second()}, {}} {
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

// requireLines reads parts of a file, in all ways, and wants the records there.
func requireLines(t *testing.T, log *Log, records []string, want []uint64, parts []Stretch) {
	t.Helper()
	var lines, blocks, pieces []string
	for _, s := range parts {
		for rec, err := range log.RecordsAt(s) {
			require.NoError(t, err)
			require.Equal(t, uint64(UnknownOffset), rec.Offset)
			lines = append(lines, string(rec.Data))
		}
		for b, err := range log.BlocksAt(s) {
			require.NoError(t, err)
			blocks = append(blocks, string(b.Data))
		}
		for piece := range log.PiecesAt(s) {
			for b, err := range piece {
				require.NoError(t, err)
				pieces = append(pieces, string(b.Data))
			}
		}
	}
	var expected []string
	for _, offset := range want {
		expected = append(expected, records[offset])
	}
	require.Equal(t, expected, lines)
	require.Equal(t, string(text(expected...)), strings.Join(blocks, ""))
	require.Equal(t, string(text(expected...)), strings.Join(pieces, ""))
}

// Logs in order, of lines of any length, with stretches of any length without times.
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
		d := osDisk(t)
		d.write(t, "app.jsonl", text(records...))
		log := withoutScan(t, d.open(t, "app.jsonl", Options{}))
		for range 6 {
			from := rng.IntN(second+4) - 2
			r := TimeRange{Since: epoch.Add(time.Duration(from) * time.Second), Until: epoch.Add(time.Duration(from+rng.IntN(second)) * time.Second), Slack: 1}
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

// A file without index is halved by its bytes, and no line is counted.
func TestBetweenPositionsCost(t *testing.T) {
	testplan.From(t, testplan.CI)
	records, times := stampedRecords(40_000, func(int) (int, bool) { return 0, true })
	for i := range records {
		records[i] = fmt.Sprintf(`{"pad":%q,%s`, strings.Repeat("x", 1000), records[i][1:])
	}
	d := osDisk(t)
	d.write(t, "app.jsonl", text(records...))
	log := d.open(t, "app.jsonl", Options{})
	r := &TimeRange{Slack: 100, Since: epoch.Add(10_000 * time.Second), Until: epoch.Add(10_010 * time.Second)}
	got, err := log.BetweenPositions(t.Context(), r)
	require.NoError(t, err)
	requireLines(t, log, records, inTimes(times, r), got)
	s := log.Stats()
	require.Less(t, s.Bytes+s.ScanBytes, uint64(len(text(records...))/3))
}

// The last line may lack its newline, and lines may be longer than any block.
func TestBetweenPositionsLines(t *testing.T) {
	d := osDisk(t)
	long := strings.Repeat("x", 3*blockBytes)
	records := []string{`{"ts":1}`, `{"ts":2,"x":"` + long + `"}`, `{"ts":3,"x":"` + long + `"}`, ``, `{"ts":4}`}
	d.write(t, "app.jsonl", []byte(strings.Join(records, "\n")))
	log := d.open(t, "app.jsonl", Options{})
	for since := range 6 {
		r := &TimeRange{Since: time.Unix(int64(since), 0)}
		parts, err := log.BetweenPositions(t.Context(), r)
		require.NoError(t, err)
		n := 0
		for _, s := range parts {
			for rec, err := range log.RecordsAt(s) {
				require.NoError(t, err)
				n++
				if len(rec.Data) > 0 {
					at, _ := jsonl.Time(rec.Data, "")
					require.True(t, r.Holds(at))
				}
			}
		}
		require.Equal(t, []int{5, 5, 4, 3, 1, 0}[since], n, since)
	}
}

// In a log whose times ascend there is one span, and little is read to find it.
func TestBetweenCost(t *testing.T) {
	testplan.From(t, testplan.CI)
	records, _ := stampedRecords(200_000, func(int) (int, bool) { return 0, true })
	d := osDisk(t)
	d.pair(t, 0, text(records...))
	log := d.open(t, "", Options{})
	got, err := log.Between(t.Context(), &TimeRange{Since: epoch.Add(100_000 * time.Second), Until: epoch.Add(150_000 * time.Second)})
	require.NoError(t, err)
	require.Equal(t, []Span{{100_000, 150_000}}, got)
	require.Less(t, log.Stats().Bytes, uint64(len(text(records...))/5))
}

// What is wrong is said as OffsetAt says it.
func TestBetweenErrors(t *testing.T) {
	d := osDisk(t)
	d.write(t, "none.jsonl", text(`{"n":1}`, `{"n":2}`))
	d.write(t, "empty.jsonl", nil)
	_, err := d.open(t, "none.jsonl", Options{}).Between(t.Context(), &TimeRange{Since: epoch})
	require.ErrorIs(t, err, ErrNoTime)
	_, err = d.open(t, "none.jsonl", Options{}).Between(t.Context(), &TimeRange{Since: epoch, Field: "n"})
	require.NoError(t, err)
	got, err := d.open(t, "empty.jsonl", Options{}).Between(t.Context(), &TimeRange{Since: epoch})
	require.NoError(t, err)
	require.Empty(t, got)
	for _, r := range []TimeRange{{Since: epoch}, {Until: epoch}} {
		_, err = d.open(t, "none.jsonl", Options{}).BetweenPositions(t.Context(), &r)
		require.ErrorIs(t, err, ErrNoTime)
		parts, err := d.open(t, "empty.jsonl", Options{}).BetweenPositions(t.Context(), &r)
		require.NoError(t, err)
		require.Empty(t, parts)
	}
}

func TestBetweenUnusualArguments(t *testing.T) {
	d := osDisk(t)
	lines := text(`{"ts":3}`, `{"ts":1}`, `{"ts":4}`)
	d.write(t, "app.jsonl", lines)
	log := d.open(t, "app.jsonl", Options{})
	spans, err := log.Between(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, []Span{{0, 3}}, spans)
	parts, err := log.BetweenPositions(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, []Stretch{{0, 27}}, parts)

	spans, err = log.Between(t.Context(), &TimeRange{Since: time.Unix(2, 0), Slack: math.MaxUint64})
	require.NoError(t, err)
	require.Equal(t, []Span{{0, 1}, {2, 3}}, spans)

	d.pair(t, 0, lines)
	_, err = d.open(t, "", Options{}).BetweenPositions(t.Context(), nil)
	require.ErrorContains(t, err, "cannot read a partition by byte range")
}

func second(n int) time.Time { return epoch.Add(time.Duration(n) * time.Second) }

// shifted returns n records, one per second, with those of [from, to) moved in time.
func shifted(n, from, to, seconds int) ([]string, []time.Time) {
	return stampedRecords(n, func(i int) (int, bool) {
		if i < from || i >= to {
			return 0, true
		}
		return seconds, true
	})
}

// openNoting opens a log and collects its warnings.
func (d disk) openNoting(t *testing.T, name string, opts Options) (*Log, *strings.Builder) {
	notes := new(strings.Builder)
	opts.Logger = slog.New(slog.NewTextHandler(notes, nil))
	return d.open(t, name, opts), notes
}

// requireModel compares the three searches of a plain file with a test of every record.
func requireModel(t *testing.T, log *Log, records []string, times []time.Time, r TimeRange) {
	t.Helper()
	spans, err := log.Between(t.Context(), &r)
	require.NoError(t, err)
	require.True(t, slices.Equal(inTimes(times, &r), flat(spans)), "%+v: %v", r, spans)

	positions := make([]int64, len(records)+1)
	for i, rec := range records {
		positions[i+1] = positions[i] + int64(len(rec)) + 1
	}
	var want []Stretch
	for _, s := range spans {
		want = append(want, Stretch{positions[s.From], positions[s.To]})
	}
	parts, err := log.BetweenPositions(t.Context(), &r)
	require.NoError(t, err)
	require.Equal(t, want, parts, "%+v", r)

	if !r.Since.IsZero() {
		offset, err := log.OffsetSince(t.Context(), r)
		require.NoError(t, err)
		require.Equal(t, firstAt(times, r.Since), offset, "%+v", r)
	}
}

// A small log is searched exactly in any order. So is a large one whose slack is just
// sufficient. Neither reports a scan.
func TestTimeSearchModel(t *testing.T) {
	testplan.From(t, testplan.CI)
	rng := testplan.Rand(t)
	d := osDisk(t)
	for range testplan.Count(100, 100, 1000) {
		n, jitter, rarity, untimed := 1+rng.IntN(200), 1<<rng.IntN(9), 1+rng.IntN(20), rng.IntN(4)
		records, times := stampedRecords(n, func(i int) (shift int, ok bool) {
			if rng.IntN(rarity) == 0 {
				shift = rng.IntN(jitter) - jitter/2
			}
			return shift, i == n/2 || rng.IntN(4) >= untimed
		})
		d.write(t, "app.jsonl", text(records...))
		log, notes := d.openNoting(t, "app.jsonl", Options{})
		order, err := log.CheckOrder(t.Context(), "", nil)
		require.NoError(t, err)
		r := TimeRange{Slack: order.MostRecords, SlackTime: order.MostTime * time.Duration(rng.IntN(2))}
		if rng.IntN(2) == 0 {
			log.smallBytes = timesearch.SmallBytes
			r.Slack, r.SlackTime = rng.Uint64N(r.Slack+1), r.SlackTime/2
		}
		for range 3 {
			a, b := second(rng.IntN(n+4)-2), second(rng.IntN(n+4)-2)
			for _, ends := range [][2]time.Time{{0: a}, {1: b}, {a, b}} {
				r.Since, r.Until, r.Scan = ends[0], ends[1], rng.IntN(8) == 0
				requireModel(t, log, records, times, r)
			}
		}
		require.NotContains(t, notes.String(), "scanning")
		require.NoError(t, log.Close())
	}
}

func TestProbeFindsDisorder(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n, slack = 12_000, 20
	rng := testplan.Rand(t)
	check := func(name string, at int, records []string, times []time.Time) {
		t.Run(name, func(t *testing.T) {
			d := osDisk(t)
			d.write(t, "app.jsonl", text(records...))
			var notes strings.Builder // a logger would not get the repeats
			log, _ := d.openNoting(t, "app.jsonl", Options{Notify: func(n *Notice) { notes.WriteString(n.Error()) }})
			requireModel(t, log, records, times, TimeRange{Since: second(at), Slack: slack})
			requireModel(t, log, records, times, TimeRange{Until: second(at), SlackTime: slack * time.Second})
			require.Equal(t, 5, strings.Count(notes.String(), "scanning"))

			d.pair(t, 0, text(records...))
			_, err := withoutScan(t, d.open(t, "", Options{})).Between(t.Context(), &TimeRange{Since: second(at), Slack: slack})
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

// Wherever a boundary lies among the repeated times, the result is exact.
func TestProbeFindsClockResets(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n, slack = 30_000, 50
	rng := testplan.Rand(t)
	for range testplan.Count(2, 2, 30) {
		at, by := 2000+rng.IntN(n-4000), slack+rng.IntN(2<<rng.IntN(10))
		records, times := shifted(n, at, n, -by)
		d := osDisk(t)
		d.write(t, "app.jsonl", text(records...))
		log := d.open(t, "app.jsonl", Options{})
		for _, before := range []int{1, rng.IntN(by), by - 1} {
			requireModel(t, log, records, times, TimeRange{Since: second(at - before), Slack: slack})
		}
	}
}

func TestUnorderedHook(t *testing.T) {
	records, _ := shifted(5000, 0, 1, 9000)
	d := osDisk(t)
	d.pair(t, 0, text(records...))
	log, notes := d.openNoting(t, "", Options{})
	result, calls := errors.New("stop"), 0
	view := log.View(t.Context(), ViewOptions{Unordered: func(reason error) error {
		require.ErrorContains(t, reason, "not in time order (offset 0 has 2024-05-01T02:30:00Z, but offset ")
		calls++
		return result
	}})
	r := &TimeRange{Since: second(4000)}
	_, err := view.Between(t.Context(), r)
	require.Same(t, result, err)
	result = nil
	for _, r.Scan = range []bool{false, true} {
		spans, err := view.Between(t.Context(), r)
		require.NoError(t, err)
		require.Equal(t, []Span{{0, 1}, {4000, 5000}}, spans)
		require.Equal(t, 2, calls)
	}
	require.Empty(t, notes.String())
}

func TestRecordBetweenSamples(t *testing.T) {
	records, _ := shifted(20_000, 5100, 5101, 200_000)
	d := osDisk(t)
	d.pair(t, 0, text(records...))
	log, notes := d.openNoting(t, "", Options{})
	r := TimeRange{Since: second(15_000)}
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

func TestSavedOrderCheck(t *testing.T) {
	defer func(size int) { timesearch.ZoneBytes = size }(timesearch.ZoneBytes)
	timesearch.ZoneBytes = 500
	records, times := shifted(5010, 5005, 5006, -5000)
	d := osDisk(t)
	d.pair(t, 0, nil)
	log := d.open(t, "", Options{})
	log.smallBytes = timesearch.SmallBytes
	r := TimeRange{Since: second(100), Slack: 10}
	stored := 0
	growAndSearch := func(n int) (bytesRead uint64) {
		d.append(t, recordsName, text(records[stored:n]...))
		d.append(t, indexName, entries(text(records[:n]...))[8*(stored+1):])
		stored = n
		before := log.Stats().Bytes
		spans, err := log.Between(t.Context(), &r)
		require.NoError(t, err)
		require.Equal(t, inTimes(times[:n], &r), flat(spans))
		return log.Stats().Bytes - before
	}
	first := growAndSearch(5000)
	require.Less(t, growAndSearch(5000), first/50)
	require.Less(t, growAndSearch(5005), first/50)
	require.Less(t, growAndSearch(5010), first/50)

	// A plain file is rewritten in place with the same number of records.
	d.write(t, "app.jsonl", text(records[:5000]...))
	log = d.open(t, "app.jsonl", Options{})
	log.smallBytes = timesearch.SmallBytes
	for _, from := range []int{0, 10} {
		d.write(t, "app.jsonl", text(records[from:][:5000]...))
		spans, err := log.Between(t.Context(), &r)
		require.NoError(t, err)
		require.Equal(t, inTimes(times[from:][:5000], &r), flat(spans))
	}

	// Then it is rewritten with more records, and finally it only grows.
	d.write(t, "app.jsonl", text(records[:5005]...))
	for _, n := range []int{5005, 5010} {
		d.append(t, "app.jsonl", text(records[5005:n]...))
		before := log.Stats().Bytes
		spans, err := log.Between(t.Context(), &r)
		require.NoError(t, err)
		require.Equal(t, inTimes(times[:n], &r), flat(spans))
		require.Equal(t, n == 5005, log.Stats().Bytes-before > first/2)
	}
}

// Unreadable records fail neither the check for order nor a scan, except at a boundary.
func TestTimeSearchPassesUnreadableRecords(t *testing.T) {
	records, _ := shifted(1000, 0, 0, 0)
	for _, cause := range []string{"missing", "NUL", "too large"} {
		d := osDisk(t)
		d.pair(t, 0, text(records[:100]...))
		d.pair(t, 101, text(records[101:]...))
		d.write(t, filename.Partition, meta(0, 101))
		if data := map[string]string{"NUL": "\x00", "too large": strings.Repeat("1", 200)}[cause]; data != "" {
			d.pair(t, 100, text(data))
		}
		for _, mode := range []string{"small", "large", "scan"} {
			t.Run(fmt.Sprint(cause, " ", mode), func(t *testing.T) {
				log, notes := d.openNoting(t, "", Options{RejectNUL: true, MaxRecordBytes: 100})
				if mode == "small" {
					log.smallBytes = timesearch.SmallBytes
				}
				r := &TimeRange{Until: second(900), Slack: 10, Scan: mode == "scan"}
				spans, err := log.Between(t.Context(), r)
				require.NoError(t, err)
				require.Equal(t, []Span{{0, 900}}, spans)
				require.Empty(t, notes.String())

				r.Since = second(800)
				spans, err = log.Between(t.Context(), r)
				require.NoError(t, err)
				require.Equal(t, []Span{{800, 900}}, spans)
				require.Equal(t, r.Scan, strings.Contains(notes.String(), "unreadable records"))

				r.Since = second(100)
				_, err = log.Between(t.Context(), r)
				require.True(t, isMissingSegment(err) || errors.Is(err, jsonl.ErrNUL) || errors.Is(err, jsonl.ErrTooLarge), err)
			})
		}
	}
}

func TestSavedSearchSeesARestoredSegment(t *testing.T) {
	defer func(size int) { timesearch.ZoneBytes = size }(timesearch.ZoneBytes)
	timesearch.ZoneBytes = 500
	restored, times := shifted(3000, 100, 900, 5000)
	for _, small := range []int64{0, timesearch.SmallBytes} {
		for _, inPlace := range []bool{false, true} {
			d := osDisk(t)
			stampedSegments(t, d, 3000, 0, 1000, 2000)
			require.NoError(t, os.Chtimes(d.path(recordsName), epoch, epoch))
			log, _ := d.openNoting(t, "", Options{})
			log.smallBytes = small
			r := TimeRange{Since: second(2990), Slack: 10}
			_, err := log.Between(t.Context(), &r)
			require.NoError(t, err)

			if !inPlace {
				require.NoError(t, os.Remove(d.path(recordsName)))
			}
			require.NoError(t, os.WriteFile(d.path(recordsName), text(restored[:1000]...), 0o600))
			spans, err := log.Between(t.Context(), &r)
			require.NoError(t, err)
			require.Equal(t, inTimes(times, &r), flat(spans))
		}
	}
}

// orderOf finds by comparing each record with all before it.
func orderOf(times []time.Time) (o Order) {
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
		late := LateRecord{uint64(i), t, latest, uint64(i - first)}
		o.MostRecords = max(o.MostRecords, late.Behind)
		o.MostTime = max(o.MostTime, latest.Sub(t))
		if len(o.Places) < lateShown {
			o.Places = append(o.Places, late)
		}
	}
	return o
}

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
			d := osDisk(t)
			d.write(t, "app.jsonl", text(records...))
			told := uint64(0)
			got, err := d.open(t, "app.jsonl", Options{}).CheckOrder(t.Context(), "", func(_, total uint64) { told = total })
			require.NoError(t, err)
			require.Equal(t, orderOf(times), got)
			require.Equal(t, uint64(2000), told)
		})
	}
}

func TestCheckOrderErrors(t *testing.T) {
	d := osDisk(t)
	d.write(t, "none.jsonl", text(`{"n":1}`, `{"n":2}`))
	d.write(t, "empty.jsonl", nil)
	_, err := d.open(t, "none.jsonl", Options{}).CheckOrder(t.Context(), "", nil)
	require.ErrorIs(t, err, ErrNoTime)
	o, err := d.open(t, "empty.jsonl", Options{}).CheckOrder(t.Context(), "", nil)
	require.NoError(t, err)
	require.Zero(t, o.Records)
}
