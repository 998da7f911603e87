package grep

import (
	"strings"

	"example.com/jlq/internal/record/words"
)

// maxWordPatterns bounds the memory of the result of Words. With more patterns, nearly
// every block of a search index would match one.
const maxWordPatterns = 10_000

// Words returns the words that a line has if [Compile] with the same arguments selects it. Unless opts.Stored is
// set, they may be those of a decoded form.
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
			if need == nil || len(choices) == maxWordPatterns {
				return nil
			}
			choices = append(choices, need)
		}
	}
	if opts.Stored {
		return words.Any(choices...)
	}
	return words.InAnyForm(words.Any(choices...))
}
