package reader

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/timesearch"
)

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
