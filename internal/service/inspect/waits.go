package inspect

import (
	"context"
	"fmt"
	"time"

	"example.com/jlq/internal/storage/position"
	"example.com/jlq/query"
)

// Waits remembers when the unconsumed records of one log were seen, by "GROUP/PARTITION". That gives
// an age to records without a usable timestamp. It is immutable, may be nil, and is stored as JSON.
type Waits map[string]wait

// wait records since when the unconsumed records of one consumer group in one partition have existed.
type wait struct {
	First int64 `json:"first"` // the lowest offset that may be unconsumed
	// Rotated means that the group's offsets refer to a plain file that another program has since rotated away.
	Rotated bool `json:"rotated,omitempty"`
	// Seen holds ascending pairs {offset, time}. The records below each offset existed at that time, which is in Unix
	// milliseconds.
	Seen [][2]int64 `json:"seen"`
	// End is a cursor after the records that were seen, used to detect a replaced log. It is "" for a plain file.
	End string `json:"end,omitempty"`
}

func waitKey(r GroupLag) string { return fmt.Sprint(r.Group, "/", r.Partition) }

// Observe raises the age of each row to the time that its oldest record is known to have waited,
// and returns what the next call needs. rows were measured before now.
func (w Waits) Observe(now time.Time, rows []GroupLag) Waits {
	next, ms := Waits{}, now.UnixMilli()+1 // rounding up never overstates an age
	for i, r := range rows {
		if r.Lag == 0 {
			continue
		}
		key := waitKey(r)
		// If a trim has passed the committed offset, the oldest unconsumed record is not known exactly. Assume that the
		// r.Acked records that the group has finished are the first retained ones, so that no age is overstated.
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

// observeIn is Observe for the log or topic s. It forgets what was seen in another history.
func (w Waits) observeIn(ctx context.Context, s *query.Source, now time.Time, rows []GroupLag) (Waits, error) {
	type question struct {
		partition int
		position.Position
	}
	answers := map[question]position.Result{} // groups ask the same questions
	var err error
	resume := func(q question) position.Result {
		if _, known := answers[q]; !known && err == nil {
			answers[q], err = Resume(ctx, s, q.partition, q.Position)
		}
		return answers[q]
	}

	valid := Waits{}
	for _, r := range rows {
		was := w[waitKey(r)]
		end, parseErr := position.Parse(was.End) // release 0.3.0 stores none
		if r.Lag > 0 && (parseErr != nil || !resume(question{r.Partition, end}).Diverged()) {
			valid[waitKey(r)] = was
		}
	}
	next := valid.Observe(now, rows)
	for _, r := range rows {
		if is, waiting := next[waitKey(r)]; waiting {
			is.End = resume(question{r.Partition, position.Position{Offset: r.Next}}).At().String()
			next[waitKey(r)] = is
		}
	}
	return next, err
}
