package timesearch_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/reader"
)

// A search needs no order. A slack that is too small misleads it, unless Scan overrides that, but misleads no trim.
func TestOneMisplacedRecord(t *testing.T) {
	records, _ := shifted(20_000, 5100, 5101, 200_000)
	d := newDisk(t)
	d.pair(t, 0, text(records...))
	log, notes := d.openNoting(t, "", reader.Options{})
	since := second(15_000)
	for r, want := range map[reader.TimeRange]uint64{
		{Since: since}:                        5100,
		{Since: since, Slack: 10}:             15_000,
		{Since: since, Slack: 10, Scan: true}: 5100,
	} {
		offset, err := log.OffsetSince(t.Context(), r)
		require.NoError(t, err)
		require.Equal(t, want, offset)
		offset, err = log.TrimOffset(t.Context(), r)
		require.NoError(t, err)
		require.EqualValues(t, 5100, offset)
	}
	require.Contains(t, notes.String(), "offset 5101 is older")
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
			got, err := d.open(t, "app.jsonl", reader.Options{}).CheckOrder(t.Context(), reader.TimeRange{}, func(_, total uint64) { told = total })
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
