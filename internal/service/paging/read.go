package paging

import (
	"context"
	"errors"
	"maps"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/query"
)

// Item is a record of a page, or a gap. Its Data is valid only during the call that receives it.
type Item struct {
	query.Record
	From, To Point        // the points just before and just after the item in its log
	Gap      *query.Event // if not nil, the item stands for records that cannot be read
	Erased   bool         // the record was erased, so Data is blank
}

// Request describes a page.
type Request struct {
	Query query.Query // selects the records; Limit replaces its field Take
	At    Place       // where the page starts
	Limit uint64      // the most records in the page

	// Gaps adds an item to the page for each run of damaged, missing or oversized records that the query skips. Query must
	// then select every record and Limit must be at most MaxSerial, because a query otherwise reads ahead and reports gaps
	// out of order. When logs are merged, a gap directly follows the preceding item of its own log. Records lost at the end
	// of a log are reported by a query.Event, not an item.
	Gaps bool
}

// MaxSerial is the largest page that an unfiltered query reads without reading ahead.
const MaxSerial = 999

// Page locates the records of a read. The next page starts at End. A read from Start in the other
// direction gives the previous page.
type Page struct {
	Start, End Place
	More       bool // the range continues after End, although it may have no more matches
}

var errPageFull = errors.New("the page is full")

// Read calls each for the items of a page, on one goroutine at a time. The page ends early with a
// record for which each returns false. After an error, it covers the items that were delivered.
func (s *Snapshot) Read(ctx context.Context, r Request, each func(*Item) bool) (Page, error) {
	q := r.Query
	q.Take = query.First(r.Limit)
	start, err := s.Restrict(ctx, &q, r.At)
	if err != nil {
		return Page{}, err
	}
	page, finish := Page{Start: start, End: maps.Clone(start)}, s.End
	if q.Reverse {
		finish = s.Start
	}
	deliver := func(item *Item) bool {
		page.End[LogOf(&item.Record)] = item.To
		if q.Reverse {
			page.End[LogOf(&item.Record)] = item.From
		}
		return each(item)
	}
	if r.Gaps {
		private.Of(&q).SetOnGap(func(member int, position int64, e query.Event) {
			log := Log{member, e.ID.Partition}
			from, to := page.End[log], finish[log]
			if q.Reverse {
				from, to = to, from
			}
			gap := &Item{Record: query.Record{ID: e.ID, Source: member, Position: position}, Gap: &e}
			gap.From, gap.To = atByte(position), atByte(position+e.Bytes)
			// A run of damaged records can begin before the page's position, or end after the snapshot. If the offsets
			// are known, report only the part of it that is still to be read.
			if page.End[log].Counted() {
				gap.ID.Offset = max(from.Offset, e.ID.Offset)
				gap.From, gap.To = Point{Offset: gap.ID.Offset}, Point{Offset: min(to.Offset, e.ID.Offset+e.Records)}
			}
			if gap.From.compare(gap.To) < 0 {
				deliver(gap)
			}
		})
	}
	var item Item
	stats, err := s.Source.Run(ctx, &q, func(rec *query.Record) (err error) {
		item.Erased, err = private.Of(s.Source).Erased(rec)
		if err != nil {
			return err
		}
		item.Record, item.From = *rec, (Point{Offset: rec.ID.Offset})
		if !item.From.Counted() {
			item.From = atByte(rec.Position)
		}
		item.To = item.From.after(1, int64(len(rec.Data))+1)
		if !deliver(&item) {
			return errPageFull
		}
		return nil
	})
	if err == nil && stats.Results < r.Limit {
		for log, p := range finish {
			// A read by offsets may have passed an end that was only known in bytes.
			if p.Counted() || !start[log].Counted() {
				page.End[log] = p
			}
		}
		return page, nil
	}
	page.More = !maps.Equal(page.End, finish)
	if err == errPageFull {
		err = nil
	}
	return page, err
}

// LogOfEvent returns the log of s that an event is about.
func (s *Snapshot) LogOfEvent(e query.Event) (Log, bool) {
	for log := range s.End {
		if log.Partition != e.ID.Partition {
			continue
		}
		if in, err := s.Input(log); len(s.members) == 1 || err == nil && in.Path == e.Path {
			return log, true
		}
	}
	return Log{}, false
}
