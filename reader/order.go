package reader

import (
	"context"
	"sort"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// Order describes how well the records of a log are sorted by time. A record is out
// of order if an earlier record has a later timestamp.
type Order struct {
	Records     uint64        // records read
	Timeless    uint64        // records without a timestamp
	First, Last time.Time     // earliest and latest timestamps
	Late        uint64        // out-of-order records
	MostRecords uint64        // greatest LateRecord.Behind; compare with TimeRange.Slack
	MostTime    time.Duration // greatest lag behind an earlier record; compare with TimeRange.SlackTime
	Places      []LateRecord  // the first 10 out-of-order records
}

// LateRecord describes an out-of-order record.
type LateRecord struct {
	Offset uint64
	Time   time.Time
	Latest time.Time // latest timestamp before this record
	Behind uint64    // distance in records from the first record with a later timestamp
}

const (
	// lateShown is the maximum number of out-of-order records that are listed.
	lateShown = 10

	// maxPeaks limits the saved timestamps to 1.5 MiB. Beyond that, older peaks are
	// thinned, and distances to them are slightly overestimated.
	maxPeaks = 64 << 10
)

// CheckOrder reads the whole log and measures how far its timestamps are out of
// order. Use it to choose the slack of a [TimeRange]. field names the timestamp
// field, as in TimeRange. progress, if not nil, is called periodically with record
// counts.
func (l *Log) CheckOrder(ctx context.Context, field string, progress func(done, total uint64)) (Order, error) {
	var o orderChecker
	start, next, err := l.Bounds(ctx)
	if err != nil {
		return o.Order, err
	}
	for rec, err := range l.Range(start, next) {
		if err == nil && rec.Offset%blockEntries == 0 {
			if err = context.Cause(ctx); progress != nil {
				progress(rec.Offset-start, next-start)
			}
		}
		if err != nil {
			return o.Order, err
		}
		o.Records++
		if t, ok := jsonl.Time(rec.Data, field); ok {
			o.take(stamp{rec.Offset, t})
		} else {
			o.Timeless++
		}
	}
	if err := l.skipEnd(l.opts.skip()); err != nil {
		return o.Order, err
	}
	if o.Records > 0 && o.Timeless == o.Records {
		return o.Order, l.newTimeSearch(ctx, &TimeRange{Field: field}, nil, start, next).noTime()
	}
	return o.Order, nil
}

// stamp is a record with a timestamp.
type stamp struct {
	offset uint64
	time   time.Time
}

type orderChecker struct {
	Order
	peaks []stamp // records that set a new latest timestamp, in order
}

func (o *orderChecker) take(st stamp) {
	if o.First.IsZero() || st.time.Before(o.First) {
		o.First = st.time
	}
	if len(o.peaks) == 0 || st.time.After(o.Last) {
		o.Last = st.time
		o.peaks = append(o.peaks, st)
		if len(o.peaks) > maxPeaks {
			o.thin()
		}
		return
	}
	if st.time.Equal(o.Last) {
		return
	}
	o.Late++
	late := LateRecord{Offset: st.offset, Time: st.time, Latest: o.Last, Behind: st.offset - o.firstAfter(st.time).offset}
	o.MostRecords = max(o.MostRecords, late.Behind)
	o.MostTime = max(o.MostTime, o.Last.Sub(st.time))
	if len(o.Places) < lateShown {
		o.Places = append(o.Places, late)
	}
}

// thin merges the older half of the peaks in pairs. Each pair keeps the earlier offset
// and the later time.
func (o *orderChecker) thin() {
	half := len(o.peaks) / 2
	kept := o.peaks[:0]
	for i := 0; i+1 < half; i += 2 {
		kept = append(kept, stamp{o.peaks[i].offset, o.peaks[i+1].time})
	}
	o.peaks = append(kept, o.peaks[half&^1:]...)
}

// firstAfter returns the first record that is later than t, which must be before o.Last.
func (o *orderChecker) firstAfter(t time.Time) stamp {
	return o.peaks[sort.Search(len(o.peaks), func(i int) bool { return o.peaks[i].time.After(t) })]
}
