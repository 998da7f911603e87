package group

import "slices"

// share is the assignment of one member: all partitions in Own, plus a number of those in Free.
type share struct {
	Own []int // the one partition that this member asked for, unless an older member asked for it too
	Any int   // number of partitions to claim from Free
	// Free lists the partitions that no member asked for by number. The members that consume the whole topic divide
	// them among themselves.
	Free []int
}

// shareOf returns the partitions that the member with the ID self should hold. members must be sorted oldest
// first, so that every member computes the same assignment. If two members briefly see different lists, the
// partition locks still keep them from claiming the same partition.
func shareOf(self string, numbers []int, members []MemberInfo) share {
	var s share
	wanted := map[int]bool{}
	var others []string
	for _, m := range members {
		switch {
		case m.Only == nil:
			others = append(others, m.ID)
		case slices.Contains(numbers, *m.Only) && !wanted[*m.Only]:
			wanted[*m.Only] = true
			if m.ID == self {
				s.Own = append(s.Own, *m.Only)
			}
		}
	}
	for _, n := range numbers {
		if !wanted[n] {
			s.Free = append(s.Free, n)
		}
	}
	if rank := slices.Index(others, self); rank >= 0 {
		s.Any = len(s.Free) / len(others)
		if rank < len(s.Free)%len(others) {
			s.Any++
		}
	}
	return s
}

// surplus returns the partitions in held that the member must release. It keeps those in s.Own, and the first s.Any of
// those in s.Free.
func (s share) surplus(held []int) []int {
	var out []int
	kept := 0
	for _, n := range held {
		switch {
		case slices.Contains(s.Own, n):
		case slices.Contains(s.Free, n) && kept < s.Any:
			kept++
		default:
			out = append(out, n)
		}
	}
	return out
}

// missing returns what a member that has the partitions in held must still claim: every partition in own, and any
// count partitions from free.
func (s share) missing(held []int) (own, free []int, count int) {
	own = without(s.Own, held)
	free = without(s.Free, held)
	count = max(0, s.Any-(len(s.Free)-len(free)))
	return own, free, count
}

// without returns a copy of numbers with every element of the second slice removed.
func without(numbers, those []int) []int {
	return slices.DeleteFunc(slices.Clone(numbers), func(n int) bool { return slices.Contains(those, n) })
}
