package group

import (
	"slices"
	"sort"
)

// ranges is a set of numbers, stored as ascending, non-adjacent ranges [from, to).
type ranges [][2]uint64

// at returns the index of the first range that ends after n.
func (r ranges) at(n uint64) int { return sort.Search(len(r), func(i int) bool { return r[i][1] > n }) }

func (r ranges) has(n uint64) bool {
	i := r.at(n)
	return i < len(r) && r[i][0] <= n
}

func (r *ranges) add(n uint64) {
	if r.has(n) {
		return
	}
	i := r.at(n)
	before, after := i > 0 && (*r)[i-1][1] == n, i < len(*r) && (*r)[i][0] == n+1
	switch {
	case before && after:
		(*r)[i-1][1] = (*r)[i][1]
		*r = slices.Delete(*r, i, i+1)
	case before:
		(*r)[i-1][1] = n + 1
	case after:
		(*r)[i][0] = n
	default:
		*r = slices.Insert(*r, i, [2]uint64{n, n + 1})
	}
}

func (r *ranges) remove(n uint64) {
	if !r.has(n) {
		return
	}
	i := r.at(n)
	from, to := (*r)[i][0], (*r)[i][1]
	switch {
	case to-from == 1:
		*r = slices.Delete(*r, i, i+1)
	case from == n:
		(*r)[i][0]++
	case to == n+1:
		(*r)[i][1]--
	default:
		(*r)[i][1] = n
		*r = slices.Insert(*r, i+1, [2]uint64{n + 1, to})
	}
}

// all returns the numbers in ascending order.
func (r ranges) all() (out []uint64) {
	for _, x := range r {
		for n := x[0]; n < x[1]; n++ {
			out = append(out, n)
		}
	}
	return out
}

// extend adds [from, to), which must not begin before the end of the last
// range. It ignores an empty range.
func (r *ranges) extend(from, to uint64) {
	switch last := len(*r) - 1; {
	case from >= to:
	case last >= 0 && (*r)[last][1] == from:
		(*r)[last][1] = to
	default:
		*r = append(*r, [2]uint64{from, to})
	}
}

// missing counts the numbers in [from, to) that are not in the set.
func (r ranges) missing(from, to uint64) uint64 {
	n := to - min(from, to)
	for _, x := range r {
		if low, high := max(x[0], from), min(x[1], to); low < high {
			n -= high - low
		}
	}
	return n
}

// skip returns the first number that is at least from and is not in the set.
func (r ranges) skip(from uint64) uint64 {
	for _, x := range r[r.at(from):] {
		if x[0] > from {
			break
		}
		from = x[1]
	}
	return from
}
