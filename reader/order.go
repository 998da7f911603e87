package reader

import (
	"context"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/timesearch"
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

// lateShown is the maximum number of out-of-order records that are listed.
const lateShown = 10

// CheckOrder reads the whole log and measures how far its timestamps are out of
// order. Use it to choose the slack of a [TimeRange]. field names the timestamp
// field, as in TimeRange. progress, if not nil, is called periodically with record
// counts.
func (l *Log) CheckOrder(ctx context.Context, field string, progress func(done, total uint64)) (Order, error) {
	var o Order
	var order timesearch.Order
	start, next, err := l.Bounds(ctx)
	if err != nil {
		return o, err
	}
	for rec, err := range l.Range(start, next) {
		if err == nil && rec.Offset%blockEntries == 0 {
			if err = context.Cause(ctx); progress != nil {
				progress(rec.Offset-start, next-start)
			}
		}
		if err != nil {
			return o, err
		}
		o.Records++
		t, ok := jsonl.Time(rec.Data, field)
		if !ok {
			o.Timeless++
			continue
		}
		if o.First.IsZero() || t.Before(o.First) {
			o.First = t
		}
		if behind, late := order.Add(rec.Offset, t); late {
			if o.Late++; len(o.Places) < lateShown {
				o.Places = append(o.Places, LateRecord{Offset: rec.Offset, Time: t, Latest: order.Last, Behind: behind})
			}
		}
		o.Last, o.MostRecords, o.MostTime = order.Last, order.MostRecords, order.MostTime
	}
	if err := l.skipEnd(l.opts.skip()); err != nil {
		return o, err
	}
	if o.Records > 0 && o.Timeless == o.Records {
		return o, l.searchOffsets(ctx, &TimeRange{Field: field}, start, next).NoTime()
	}
	return o, nil
}
