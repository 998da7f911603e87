package group

import "slices"

// share is the assignment of one member: all partitions in Own, plus a number of those in Free.
type share struct {
	Own  []int // the partition on which this member was opened, if it has priority for it
	Any  int   // number of partitions to claim from Free
	Free []int // partitions on which no member was opened, which the others share
}

// shareOf computes the share of one member. members must be sorted oldest first, so
// that all members reach the same assignment. While their views differ, the partition
// locks prevent duplicate claims.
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

// surplus returns the held partitions that the member must release, because they are not in its
// share or exceed the number that it may take from s.Free.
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

// missing returns the partitions to claim: all of own, and any count of free.
func (s share) missing(held []int) (own, free []int, count int) {
	own = without(s.Own, held)
	free = without(s.Free, held)
	count = max(0, s.Any-(len(s.Free)-len(free)))
	return own, free, count
}

// without returns a copy of numbers with the elements of those removed.
func without(numbers, those []int) []int {
	return slices.DeleteFunc(slices.Clone(numbers), func(n int) bool { return slices.Contains(those, n) })
}
