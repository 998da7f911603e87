package filter

import "unsafe"

// This file lets a query save the notes about a block, for later queries with the same expression.

// HasTime reports whether the expression has a time, such as @-3h. Its text then does not
// determine which records match.
func (f *Filter) HasTime() bool { return f.zone != nil }

// knownTo returns the facts that notes need not record. Complete notes are reused by other queries,
// so they cannot rely on what this query has learned.
func (w *Watch) knownTo(notes *Notes) *facts {
	if notes.Complete {
		return &w.given
	}
	return w.known.Load()
}

// WantsSamples reports whether w still collects sample records, from which it suggests a
// replacement for an absent field. Notes with Complete set hold no samples, so they must not be
// used until it returns false.
func (w *Watch) WantsSamples() bool { return w.known.Load()[present] != w.all && !w.sampled.Load() }

// Detach returns a copy of the findings in n, which must have Complete set, and their size in
// bytes. Any Watch of the same expression may observe a copy of the result.
func (n *Notes) Detach() (_ Notes, size int) {
	for _, found := range n.list {
		size += int(unsafe.Sizeof(found)) + len(found.example)
	}
	return Notes{levels: n.levels, patterns: n.patterns, list: n.list}, size + len(n.levels.first)
}
