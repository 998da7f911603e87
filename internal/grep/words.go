package grep

import (
	"strings"

	"example.com/jlq/internal/words"
)

// Words returns the words that a line has if [Compile] with the same arguments selects it.
func Words(patterns []string, opts Options) *words.Need {
	if opts.Invert {
		return nil
	}
	whole := opts.Word || opts.Line
	var choices []*words.Need
	for _, lines := range patterns {
		for pattern := range strings.SplitSeq(lines, "\n") {
			var need *words.Need
			switch {
			case !opts.Fixed:
				need = words.Regexp(pattern, whole)
			case whole:
				need = words.Template(pattern)
			default:
				need = words.Template(words.Wildcard + pattern + words.Wildcard)
			}
			if need == nil {
				return nil
			}
			choices = append(choices, need)
		}
	}
	return words.Any(choices...)
}
