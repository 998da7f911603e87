package filter

import "slices"

// joinSpellings makes the warnings treat paths such as .http.status and ."http.status" as one field, if the filter only
// tests them for equality with values other than null. The pair http.status=200 stands for such a filter. A log
// usually has one of the spellings, so the absence of the others says nothing.
func (f *Filter) joinSpellings() {
	findsValue := func(e *expr) bool {
		return (e.op == opEqual || e.op == opIn) && e.comparesWith(func(o *operand) bool { return !o.isPath && o.kind != kindNull })
	}
	for i := range f.fields {
		later := &f.fields[i]
		keys, indexes := splitPath(later.path)
		if len(keys) < 2 || indexes != nil || !later.always(findsValue) {
			continue
		}
		for _, first := range f.fields[:i] {
			if k, indexes := splitPath(first.path); indexes == nil && slices.Equal(k, keys) && first.always(findsValue) {
				later.bit = first.bit
				for _, u := range later.uses {
					u.field = first.bit
				}
				break
			}
		}
	}
}
