package inspect

import (
	"fmt"
	"time"
)

// Waits remembers when the unconsumed records of one log were seen, by "GROUP/PARTITION". That gives
// an age to records without a usable timestamp. It is immutable, may be nil, and is stored as JSON.
type Waits map[string]wait

type wait struct {
	First   int64      `json:"first"`             // no earlier record is unconsumed
	Rotated bool       `json:"rotated,omitempty"` // the offsets refer to a rotated file
	Seen    [][2]int64 `json:"seen"`              // ascending next offsets, each with a time in Unix milliseconds
}

// Observe raises the age of each row to the time that its oldest record is known to have waited,
// and returns what the next call needs. rows were measured before now.
func (w Waits) Observe(now time.Time, rows []GroupLag) Waits {
	next, ms := Waits{}, now.UnixMilli()+1 // rounding up never overstates an age
	for i, r := range rows {
		if r.Lag == 0 {
			continue
		}
		key := fmt.Sprint(r.Group, "/", r.Partition)
		// After a trim, the acknowledged records may be the first that are retained.
		was, is := w[key], wait{First: int64(max(r.Committed, r.Start+min(r.Lost, 1)*r.Acked, r.RotatedOffset)), Rotated: r.Lag > r.Next}
		// After a seek back, or in another file or log, the offsets that were seen prove nothing.
		if n := len(was.Seen); is.First < was.First || was.Rotated && (!is.Rotated || is.First != was.First) || !is.Rotated && n > 0 && int64(r.Next) < was.Seen[n-1][0] {
			was.Seen = nil
		}
		is.Seen = [][2]int64{{is.First + 1, ms - int64(r.AgeSeconds*1000)}}
		for n, seen := range was.Seen {
			// Omitting a pair understates the ages of its records by less than a tenth.
			dense := len(is.Seen) > 1 && n+1 < len(was.Seen) && was.Seen[n+1][1]-is.Seen[len(is.Seen)-1][1] < (ms-was.Seen[n+1][1])/10
			if seen[0] > is.First {
				is.Seen[0][1] = min(is.Seen[0][1], seen[1])
			}
			if seen[0] > is.First+1 && !dense {
				is.Seen = append(is.Seen, seen)
			}
		}
		if !is.Rotated && int64(r.Next) > is.Seen[len(is.Seen)-1][0] {
			is.Seen = append(is.Seen, [2]int64{int64(r.Next), ms})
		}
		next[key], rows[i].AgeSeconds = is, max(r.AgeSeconds, float64(ms-1-is.Seen[0][1])/1000)
	}
	return next
}
