package query

import (
	"fmt"
	"regexp"
	"slices"
	"sync"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// callText matches the start of a function call. Its argument is empty or a path, or else the function is one of a filter
// or a sort. Keys such as count(*) and latency(ms) do not match.
var callText = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\w+\(\s*[.)]|(number|duration|size|version|level|time|pattern|source|exists|contains|startswith|endswith)\()`)
})

// refuseCalls fails if one of fields is a function call that would be taken for a key, which no record is likely to have.
func refuseCalls(fields ...string) error {
	for _, field := range fields {
		if callText().MatchString(field) && !slices.Contains([]string{filter.LevelField, filter.PatternField, filter.SourceField}, field) {
			return fmt.Errorf("%s is a function call, which is not supported here; compute the value with 'jlq cat --jq' and pipe the records in, or write a key of that name as .%s",
				field, jsonl.AppendQuoted(nil, field))
		}
	}
	return nil
}
