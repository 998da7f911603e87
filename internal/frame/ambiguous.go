package frame

import "fmt"

// AmbiguousError is a warning that input was read as lines, although it may have
// another framing.
type AmbiguousError struct {
	Path  string
	Maybe Kind
}

// Error names the other framing.
func (e *AmbiguousError) Error() string {
	if e.Maybe == Array {
		return e.Path + ": the input is one JSON array on one line, so it is read as a single record"
	}
	return fmt.Sprintf("%s: each line is read as one record, but the input may be %v", e.Path, Format{Kind: e.Maybe})
}
