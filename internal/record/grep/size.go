package grep

import (
	"fmt"
	"regexp/syntax"
	"strings"
)

// CheckSize fails for a regular expression that is too large even to parse. The parser takes kilobytes for each
// Unicode class.
func CheckSize(pattern string) error {
	const maxBytes, maxClasses = 256 << 10, 1000
	switch {
	case len(pattern) > maxBytes:
		return fmt.Errorf("longer than %d KiB; give each alternative as a pattern of its own", maxBytes>>10)
	case strings.Count(pattern, `\p`)+strings.Count(pattern, `\P`) > maxClasses:
		return fmt.Errorf(`more than %d Unicode classes such as \pL; repeat a class with + or {n}`, maxClasses)
	}
	return nil
}

// MaxSteps limits the size of a regular expression, as [Steps] counts it. Package regexp allows ten times as much, with
// which a short text such as a{999}a{999}… takes hundreds of megabytes.
const MaxSteps = 300_000

// ErrTooManySteps is the reason for refusing a regular expression that exceeds [MaxSteps].
var ErrTooManySteps = fmt.Errorf("more than %d steps; use smaller counts in {n}, or fewer alternatives", MaxSteps)

// Steps estimates the size of the program for re: one step for each character and operator, with the repetitions
// written out. A large class, such as that of all letters, counts as several.
func Steps(re *syntax.Regexp) int {
	const boundsPerStep = 32
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune)
	case syntax.OpCharClass:
		return 1 + len(re.Rune)/boundsPerStep
	case syntax.OpRepeat:
		return max(re.Min, re.Max, 1) * Steps(re.Sub[0])
	}
	steps := 1
	for _, sub := range re.Sub {
		steps += Steps(sub)
	}
	return steps
}
