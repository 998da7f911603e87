package frame

import "fmt"

// AmbiguousError is a warning that input may have another framing than the one it was read with.
type AmbiguousError struct {
	Path  string
	Maybe Kind
}

// Error names the other framing.
func (e *AmbiguousError) Error() string {
	if e.Maybe == Array {
		return e.Path + ": a whole JSON array is read as a single record"
	}
	return fmt.Sprintf("%s: each line is read as one record, but the input may be %v", e.Path, Format{Kind: e.Maybe})
}
