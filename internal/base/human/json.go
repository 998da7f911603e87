package human

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Unmarshal is [json.Unmarshal] for a file that a person may have edited. For a value of the wrong type, the error names
// the key instead of a Go type.
func Unmarshal(data []byte, v any) error {
	err := json.Unmarshal(data, v)
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case !ok:
		return err
	case mismatch.Field == "":
		return fmt.Errorf("unexpected %s", mismatch.Value)
	}
	return fmt.Errorf("unexpected %s in %q", mismatch.Value, mismatch.Field)
}
