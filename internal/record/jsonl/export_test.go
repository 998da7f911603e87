package jsonl

import "strings"

// Seeds adds the package's accepted and refused records to a fuzz target.
var Seeds = seeds

// RefusedValues returns the refused records that a decoder must refuse with the same error.
func RefusedValues() (records []string) {
	for _, c := range refused {
		if c.err != ErrNewline && c.err != ErrNUL && !strings.HasPrefix(c.rec, BOM) && c.rec != "" {
			records = append(records, c.rec)
		}
	}
	return records
}
