package erasure

import "slices"

// This file derives new entries and lists from existing ones.

// End returns the offset after the last listed record, or 0 for an empty list.
func (l *List) End() uint64 {
	if l == nil {
		return 0
	}
	return l.all.end()
}

func (e *Entry) end() (end uint64) {
	if n := len(e.Records); n > 0 {
		end = e.Records[n-1].To
	}
	if n := len(e.Masks); n > 0 {
		end = max(end, e.Masks[n-1].Offset+1)
	}
	return end
}

// Clip returns the part of l that concerns the offsets [from, to).
func (l *List) Clip(from, to uint64) *List {
	entries := l.Entries()
	for i, e := range entries {
		entries[i] = e.Within(from, to)
	}
	return NewList(entries...)
}

// Union returns the entries of both lists.
func Union(a, b *List) *List { return NewList(slices.Concat(a.Entries(), b.Entries())...) }

// Without returns the part of list that none of the others has.
func Without(list *List, others ...*List) *List {
	entries := list.Entries()
	for _, other := range others {
		for i, e := range entries {
			entries[i] = other.Unlisted(e)
		}
	}
	return NewList(entries...)
}

// Changed returns the offsets of all records that l erases or masks, in ascending order.
func (l *List) Changed() []Range {
	if l == nil {
		return nil
	}
	return l.all.Changed()
}

// Latest returns the last entry, or a zero one for an empty list.
func (l *List) Latest() Entry {
	if l == nil {
		return Entry{}
	}
	return l.entries[len(l.entries)-1]
}

// Unlisted returns the part of e that l does not list yet.
func (l *List) Unlisted(e Entry) Entry {
	if l == nil {
		return e
	}
	records := e.Records
	e.Records = nil
	for _, r := range records {
		for _, listed := range rangesWithin(l.all.Records, r.From, r.To) {
			if r.From < listed.From {
				e.Records = append(e.Records, Range{r.From, listed.From})
			}
			r.From = listed.To
		}
		if r.From < r.To {
			e.Records = append(e.Records, r)
		}
	}
	e.Masks = slices.DeleteFunc(slices.Clone(e.Masks), func(m Mask) bool {
		covers := func(listed Mask) bool { return listed.Start <= m.Start && m.End <= listed.End }
		return l.Erased(m.Offset) || slices.ContainsFunc(masksWithin(l.all.Masks, m.Offset, m.Offset+1), covers)
	})
	return e
}

// Finished returns l as it is once its pending entries are applied. They keep only what no finished entry lists, so
// that erasing a record again does not grow the list.
func (l *List) Finished() *List {
	done := l.WithoutPending()
	entries := l.Entries()
	for i, e := range entries {
		if e.Pending {
			e.Pending = false
			entries[i] = done.Unlisted(e)
		}
	}
	return NewList(entries...)
}

// Moved returns e with each of its offsets in [from, to) replaced by the result of move, or omitted if move reports
// false. move must keep the offsets in order.
func (e Entry) Moved(from, to uint64, move func(offset uint64) (uint64, bool)) Entry {
	moved, inside, after := e.Within(0, from), e.Within(from, to), e.Within(to, ^uint64(0))
	for _, r := range inside.Records {
		for offset := r.From; offset < r.To; offset++ {
			if now, ok := move(offset); ok {
				moved.Add(now)
			}
		}
	}
	for _, m := range inside.Masks {
		if now, ok := move(m.Offset); ok {
			moved.Masks = append(moved.Masks, Mask{now, m.Start, m.End})
		}
	}
	moved.Records = merge(append(moved.Records, after.Records...))
	moved.Masks = append(moved.Masks, after.Masks...)
	return moved
}

// With returns l with those parts of the finished entries that it lacks. A copy receives an erasure in parts, as its
// records arrive, so a part joins the entry that has its time and reason if it follows that entry's records.
func (l *List) With(parts ...Entry) *List {
	entries := l.Entries()
	for _, part := range parts {
		part = l.Unlisted(part)
		if part.Empty() {
			continue
		}
		first := part.Changed()[0].From
		i := slices.IndexFunc(entries, func(e Entry) bool {
			return e.Time.Equal(part.Time) && e.Reason == part.Reason && !e.Pending && e.end() <= first
		})
		if i < 0 {
			entries = append(entries, part)
			continue
		}
		entries[i].Records = merge(slices.Concat(entries[i].Records, part.Records))
		entries[i].Masks = slices.Concat(entries[i].Masks, part.Masks)
	}
	slices.SortStableFunc(entries, func(a, b Entry) int { return a.Time.Compare(b.Time) })
	return NewList(entries...)
}
