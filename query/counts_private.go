package query

import (
	"slices"

	"example.com/jlq/internal/base/private"
)

// privateCounts lets other packages of this module read the groups of a result, whether they are in
// Counts.Groups or are built on demand.
type (
	privateCounts Counts
	countsKey     = private.Key[*privateCounts]
)

func (*privateCounts) Bind(c *Counts) *privateCounts { return (*privateCounts)(c) }

// Len returns the number of groups of records that were counted, including those that are built only on demand.
func (c *privateCounts) Len() int {
	if c.deferred == nil {
		return len(c.Groups)
	}
	return c.deferred.Len()
}

// Slice sets part to a copy of c that has only the groups [from, to). If part holds an earlier slice
// of c, its memory is reused. Calls for disjoint ranges may be concurrent.
func (c *privateCounts) Slice(part *Counts, from, to int) {
	groups := part.Groups
	*part = Counts(*c)
	if c.deferred == nil {
		part.Groups = c.Groups[from:to]
		return
	}
	part.Groups, part.deferred = slices.Grow(groups[:0], to-from)[:to-from], nil
	part.describe(part.Groups, *c.deferred, from)
}

// EachValues passes the Values of each group to visit, in any order. visit must not keep the slice.
func (c *privateCounts) EachValues(visit func([]string)) {
	for i := range c.Groups {
		visit(c.Groups[i].Values)
	}
	if c.deferred != nil {
		var values []string
		for group := range c.deferred.Unordered() {
			values = group.AppendValues(values[:0])
			visit(values)
		}
	}
}
