package inspect

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/store"
)

// GroupLag is the progress of one consumer group in one partition.
type GroupLag struct {
	Group string `json:"group"`
	group.PartitionLag
	AgeSeconds float64 `json:"age_seconds"` // age of the oldest unconsumed record
	Problem    string  `json:"problem,omitempty"`
}

// Lag returns the progress of the named groups, or of all groups if none is
// named, sorted by group and partition. logger receives warnings and may be nil.
func Lag(ctx context.Context, loc store.Location, logger *slog.Logger, names ...string) (rows []GroupLag, err error) {
	opts := &group.Options{Logger: logger}
	lags := map[string][]group.PartitionLag{}
	if len(names) == 0 {
		if lags, err = group.Lags(ctx, loc.Path(), opts); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		if loc.Can(store.Archival) {
			return nil, fmt.Errorf("%s: %w; a log in object storage has no groups", loc, group.ErrNotRegistered)
		}
		g, err := group.Open(loc.Path(), name, opts)
		if err != nil {
			return nil, err
		}
		lags[name], err = g.Lag(ctx)
		if err != nil {
			return nil, err
		}
	}
	now := time.Now()
	for _, name := range slices.Sorted(maps.Keys(lags)) {
		for _, l := range lags[name] {
			rows = append(rows, newGroupLag(name, l, now))
		}
	}
	return rows, nil
}

func newGroupLag(name string, l group.PartitionLag, now time.Time) GroupLag {
	row := GroupLag{Group: name, PartitionLag: l, AgeSeconds: l.Age(now).Seconds()}
	switch {
	case l.Err != nil:
		row.Problem = l.Err.Error()
	case l.Lost > 0:
		row.Problem = human.Count(l.Lost, "record") + " trimmed before being consumed"
	case l.Member == nil && l.Held:
		row.Problem = "the consumer crashed with records in flight"
	}
	return row
}

// GroupSummary is the progress of one consumer group over all its partitions.
type GroupSummary struct {
	Group      string        `json:"group"`
	Partitions int           `json:"partitions"`
	Lag        uint64        `json:"lag"`
	Members    int           `json:"members"` // the number of processes that hold a partition
	Ordered    bool          `json:"ordered,omitempty"`
	Age        time.Duration `json:"-"` // age of the oldest unconsumed record
}

// Summarize totals the result of [Lag] by group.
func Summarize(rows []GroupLag) (groups []GroupSummary) {
	type process struct {
		host string
		pid  int
	}
	members := map[process]bool{}
	for i, r := range rows {
		if i == 0 || rows[i-1].Group != r.Group {
			groups = append(groups, GroupSummary{Group: r.Group, Ordered: r.Ordered})
			clear(members)
		}
		if r.Member != nil && r.Member.PID > 0 {
			members[process{r.Member.Host, r.Member.PID}] = true
		}
		g := &groups[len(groups)-1]
		g.Partitions++
		g.Lag += r.Lag
		g.Members = len(members)
		g.Age = max(g.Age, Duration(r.AgeSeconds))
	}
	return groups
}

// Duration converts an AgeSeconds value. It saturates, because a record's
// timestamp can be further in the past than a Duration can express.
func Duration(seconds float64) time.Duration {
	if ns := seconds * float64(time.Second); ns < math.MaxInt64 {
		return time.Duration(ns)
	}
	return math.MaxInt64
}

// Alarm tracks whether a group is too far behind. It fires when either limit is
// exceeded, and clears when both values are at most ClearPercent of their limits.
// A group that hovers around a limit therefore fires it only once.
type Alarm struct {
	MaxLag       uint64        // 0 means no limit
	MaxAge       time.Duration // 0 means no limit
	ClearPercent uint64        // from 0 to 100
	Firing       bool
}

// Update applies a measurement and reports whether Firing changed.
func (a *Alarm) Update(g GroupSummary) (changed bool) {
	was, percent := a.Firing, uint64(100)
	if was {
		percent = a.ClearPercent
	}
	a.Firing = a.MaxLag > 0 && g.Lag > percentOf(a.MaxLag, percent) ||
		a.MaxAge > 0 && uint64(g.Age) > percentOf(uint64(a.MaxAge), percent)
	return a.Firing != was
}

// percentOf computes n*percent/100 without overflow.
func percentOf(n, percent uint64) uint64 { return n/100*percent + n%100*percent/100 }
