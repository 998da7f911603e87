package timesearch

import (
	"sort"
	"time"
)

// maxPeaks limits the timestamps that an Order keeps, to 1.5 MiB. Beyond that, the Order merges older timestamps in
// pairs, and so slightly overestimates how far a record is out of order.
const maxPeaks = 64 << 10

// stamp is the offset or byte position of a record, and its timestamp.
type stamp struct {
	offset uint64
	time   time.Time
}

// Order measures how far timestamps are out of order. The zero value is ready for use.
type Order struct {
	Last time.Time // latest timestamp
	// MostRecords is the greatest distance from a record back to the first one with a later timestamp. It has the unit of
	// the keys that are passed to Add: records or bytes.
	MostRecords uint64
	MostTime    time.Duration // the greatest time by which a record is older than one before it
	peaks       []stamp       // records that set a new latest timestamp, in order
}

// Add adds the next record. key is its offset or byte position, and t is its timestamp. If an earlier record has a later
// timestamp, late is true and distance is how far key is from the first such record.
func (o *Order) Add(key uint64, t time.Time) (distance uint64, late bool) {
	switch {
	case len(o.peaks) == 0 || t.After(o.Last):
		o.Last = t
		o.peaks = append(o.peaks, stamp{key, t})
		if len(o.peaks) > maxPeaks {
			o.thin()
		}
	case t.Before(o.Last):
		distance, late = key-o.firstAfter(t).offset, true
		o.MostRecords, o.MostTime = max(o.MostRecords, distance), max(o.MostTime, o.Last.Sub(t))
	}
	return distance, late
}

// thin saves memory by merging the older half of o.peaks in pairs. Each pair keeps the earlier offset and the later time,
// so that disorder is never underestimated.
func (o *Order) thin() {
	half := len(o.peaks) / 2
	kept := o.peaks[:0]
	for i := 0; i+1 < half; i += 2 {
		kept = append(kept, stamp{o.peaks[i].offset, o.peaks[i+1].time})
	}
	o.peaks = append(kept, o.peaks[half&^1:]...)
}

// firstAfter returns the first record that is later than t, which must be before o.Last.
func (o *Order) firstAfter(t time.Time) stamp {
	return o.peaks[sort.Search(len(o.peaks), func(i int) bool { return o.peaks[i].time.After(t) })]
}
