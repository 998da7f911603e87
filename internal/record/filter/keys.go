package filter

import "strings"

// FirstKeys returns the top-level key of each field that the filter reads. For a function, it
// returns the name, such as [LevelField].
func (f *Filter) FirstKeys() (keys []string) {
	for _, field := range f.fields {
		keys = append(keys, FirstKey(field.name))
	}
	for _, c := range f.calls {
		keys = append(keys, c.name)
	}
	return keys
}

// FirstKey is like [Filter.FirstKeys] for a field in the syntax of [Fields.Add].
func FirstKey(field string) string {
	if strings.HasSuffix(field, "()") {
		return field
	}
	field, _, _ = strings.Cut(field, "[]")
	if path := loosePath(strings.TrimPrefix(field, ".")); len(path) > 0 {
		return path[0].key
	}
	return field
}
