package recordfmt

import (
	"regexp"
	"sync"
)

// harmless matches what may follow +, - or @ in a cell: nothing, a word or a
// number. None of them can call a function or name another document.
var harmless = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([\pL\pM\pN_]*|(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?)$`)
})

// isFormula reports whether a spreadsheet could run text as a formula.
func isFormula(text []byte) bool {
	if len(text) == 0 {
		return false
	}
	switch text[0] {
	case '=', '\t', '\r': // a spreadsheet may skip a tab or CR before a formula
		return true
	case '+', '-', '@':
		return !harmless().Match(text[1:])
	}
	return false
}
