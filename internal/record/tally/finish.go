package tally

import (
	"iter"
	"runtime"
	"slices"
)

// Finish returns the groups ordered by time, descending count and value, and the number that it
// omitted. If top is positive, it keeps only that many of the largest groups in each time bucket.
// Without Options.By, it instead keeps that many of the largest buckets, and the group of records
// without a time. Finish may call Options.Abort. The table accepts no records afterwards.
func (t *Table) Finish(top int) (_ Sorted, omitted int) {
	t.Flush()
	t.addNumbers(t.pending)
	t.addPendingValues()
	t.observe()
	clear(t.shards[:])
	t.destinations = nil
	for group := range t.n {
		t.Total += t.entry(group).count
	}
	var order []ranked
	if top > 0 {
		order = t.largest(top)
	} else {
		order = make([]ranked, t.n)
		for group := range t.n {
			order[group].group = group
		}
	}
	t.sort(order, t.opts.Workers)
	return Sorted{t, order}, int(t.n) - len(order)
}

// largest returns the top largest groups of each time bucket, in any order. Without Options.By, it
// returns the top largest buckets and the group without a time.
func (t *Table) largest(top int) (kept []ranked) {
	// Each ranking is sorted and cut to top entries whenever it has twice as many.
	// Most groups then rank below its last entry and are never sorted.
	type ranking struct {
		groups []uint32
		cut    bool
	}
	rankings := map[string]*ranking{}
	for group := range t.n {
		name := bucketOf(t.key(group))
		if len(t.opts.By) == 0 {
			name = name[:1] // the buckets compete with each other
		}
		r := rankings[name]
		if r == nil {
			r = new(ranking)
			rankings[name] = r
		}
		if r.cut && t.byRank(group, r.groups[top-1]) > 0 {
			continue
		}
		r.groups = append(r.groups, group)
		if len(r.groups)/2 >= top {
			slices.SortFunc(r.groups, t.byRank)
			r.groups, r.cut = r.groups[:top], true
		}
	}
	for _, r := range rankings {
		slices.SortFunc(r.groups, t.byRank)
		for _, group := range r.groups[:min(top, len(r.groups))] {
			kept = append(kept, ranked{group: group})
		}
	}
	return kept
}

// Sorted is the groups of a finished table, in order. Disjoint ranges may be read concurrently.
type Sorted struct {
	table *Table
	order []ranked
}

// Len returns the number of groups.
func (s Sorted) Len() int { return len(s.order) }

// Range yields the groups [from, to) and their positions. It loads the memory of several groups at
// a time, so that their cache misses overlap.
func (s Sorted) Range(from, to int) iter.Seq2[int, Group] {
	return func(yield func(int, Group) bool) {
		for start := from; start < to; start += prefetchSize {
			batch, fetched := s.order[start:min(start+prefetchSize, to)], 0
			for _, r := range batch {
				e := s.table.entry(r.group)
				fetched += int(e.count) + e.length // an entry may span two cache lines, and so may its key
			}
			for _, r := range batch {
				key := s.table.key(r.group)
				fetched += int(key[0] + key[len(key)-1])
			}
			runtime.KeepAlive(fetched)
			for i, r := range batch {
				if !yield(start+i, s.table.group(r.group)) {
					return
				}
			}
		}
	}
}

// Unordered yields the groups in the order that is the fastest to read.
func (s Sorted) Unordered() iter.Seq[Group] {
	return func(yield func(Group) bool) {
		for i, r := range s.order {
			if len(s.order) == int(s.table.n) {
				r.group = uint32(i)
			}
			if !yield(s.table.group(r.group)) {
				return
			}
		}
	}
}
