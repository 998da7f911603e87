package tally

import (
	"runtime"
	"slices"
)

// Exact percentiles need every number, so the groups of a table share a budget of numbers. Each Stats claims room for
// its numbers, but for at most a quota, and rounds them once it has more. Whenever the claims exceed the budget, the
// quota is halved, so small groups stay exact. Claims only grow as records are added, so the order of the records
// does not decide which groups are exact.

// minNumberQuota is the number of numbers that a group may keep even beyond the budget. A histogram of so few would
// save little memory.
const minNumberQuota = 4096

func (t *Table) resetNumberQuota() {
	t.numberQuota = uint64(max(t.budget, minNumberQuota))
	t.numbersClaimed = 0
}

// statsOf returns the statistics of a field in a group, creating them if necessary.
func (t *Table) statsOf(group, field uint32) *Stats {
	slot := t.stats[field].at(group)
	if *slot == nil {
		s := new(Stats)
		s.values = s.firstValues[:0]
		if len(t.spare) > 0 {
			s.values, t.spare = t.spare[0], t.spare[1:]
		}
		*slot = s
	}
	return *slot
}

// addNumbers adds each number to the statistics of its group. The groups are probably not in the processor's cache, so
// it loads several at a time, which lets the cache misses overlap.
func (t *Table) addNumbers(numbers []pendingNumber) {
	for batch := range slices.Chunk(numbers, prefetchSize) {
		var fetched int
		for i := range batch {
			if s := t.stats[batch[i].field].get(batch[i].group); s != nil {
				fetched += int(s.n) + s.min.exponent + len(s.values)
			}
		}
		runtime.KeepAlive(fetched)
		for i := range batch {
			t.addNumber(&batch[i])
		}
	}
}

func (t *Table) addNumber(p *pendingNumber) {
	s := t.statsOf(p.group, p.field)
	s.add(&p.number)
	t.claimNumbers(s, 1)
}

// claimNumbers counts the numbers that were just added to s against the budget and Options.MaxBytes.
func (t *Table) claimNumbers(s *Stats, added uint64) {
	t.numbersClaimed += min(s.n, t.numberQuota) - min(s.n-added, t.numberQuota)
	t.applyNumberQuota(s)
	for t.numbersClaimed > uint64(t.budget) && t.numberQuota > minNumberQuota {
		t.halveNumberQuota()
	}
}

func (t *Table) applyNumberQuota(s *Stats) {
	if s.n > t.numberQuota && !s.Estimated() {
		s.useHistogram()
	}
	t.grow(s.growth())
}

func (t *Table) halveNumberQuota() {
	t.numberQuota = max(t.numberQuota/2, minNumberQuota)
	t.numbersClaimed = 0
	for _, field := range t.stats {
		for group := range t.n {
			if s := field.get(group); s != nil {
				t.applyNumberQuota(s)
				t.numbersClaimed += min(s.n, t.numberQuota)
			}
		}
	}
}

// Stats returns the statistics of Options.Stats[field] in a group, or nil if the group has no numbers there.
func (groups Sorted) Stats(g *Group, field int) *Stats {
	return groups.table.stats[field].get(g.number)
}
