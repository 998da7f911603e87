package query

import (
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// Union returns a source that borrows several sources and reads them as one log, in the
// order that Query.Order selects. A source that is itself a union contributes its
// members. Each log keeps its own offsets, so a Range on several logs can only use times.
func Union(sources ...*Source) *Source {
	var members []*Source
	u := &Source{members: &members}
	for _, s := range sources {
		members = append(members, s.sources()...)
		u.plain, u.streamed = u.plain || s.plain, u.streamed || s.streamed
	}
	if u.path = fmt.Sprintf("%d logs", len(members)); len(members) == 1 {
		*u = *members[0]
		u.owned = nil
	}
	return u
}

// sources returns the members of a union, or else s itself.
func (s *Source) sources() []*Source {
	if s.members != nil {
		return *s.members
	}
	return []*Source{s}
}

// sortOldestFirst orders the inputs by the first timestamp of their sources, which
// decides ties in a merge. A rotation usually falls between records with the same
// timestamp, and app.log* lists the newer file first. It warns of sources that a merge
// cannot put in order.
func (r *run) sortOldestFirst() {
	const sampleRecords = 1000
	never := time.Unix(1<<60, 0)
	begins := map[*Source]time.Time{}
	for _, s := range r.source.sources() {
		if begins[s] = never; s.pipe() {
			continue
		}
		var last time.Time
		trend := 0 // rising steps minus falling ones
		stats, err := s.Run(r.ctx, &Query{Take: First(sampleRecords), OnBad: Skip}, func(rec *Record) error {
			if t, ok := jsonl.Time(rec.Data, r.Times.Field); ok && begins[s].Equal(never) {
				begins[s], last = t, t
			} else if ok {
				trend, last = trend+t.Compare(last), t
			}
			return nil
		})
		switch {
		case err != nil: // the query itself reports any error that affects it
		case stats.Results > 0 && begins[s].Equal(never) && !r.timed():
			r.warn(s.path, "the first records have no timestamp, so they are ordered before all others")
		case trend < 0:
			r.warn(s.path, "the log starts with its newest records, and merging does not sort it; reverse it first")
		}
	}
	slices.SortStableFunc(r.inputs, func(a, b *input) int { return begins[a.source].Compare(begins[b.source]) })
}
