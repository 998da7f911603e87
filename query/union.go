package query

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/jsonl"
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
// timestamp, and app.log* lists the newer file first.
func (r *run) sortOldestFirst() {
	const sampleRecords = 1000
	never := time.Unix(1<<60, 0)
	begins := map[*Source]time.Time{}
	for _, s := range r.source.sources() {
		if begins[s] = never; s.pipe() {
			continue
		}
		found := errors.New("found")
		stats, err := s.Run(r.ctx, &Query{Take: First(sampleRecords), OnBad: Skip}, func(rec *Record) error {
			if t, ok := jsonl.Time(rec.Data, r.Times.Field); ok {
				begins[s] = t
				return found
			}
			return nil
		})
		// The query itself reports any error that affects it.
		if err == nil && stats.Results > 0 && !r.timed() {
			r.notify(Event{Kind: Warning, Path: s.path, Err: fmt.Errorf("%s: the first records have no timestamp, so they are ordered before all others", s.path)})
		}
	}
	slices.SortStableFunc(r.inputs, func(a, b *input) int { return begins[a.source].Compare(begins[b.source]) })
}
