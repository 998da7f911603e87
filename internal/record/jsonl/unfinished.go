package jsonl

import (
	"bytes"
	"encoding/json"
	"io"
)

// Unfinished reports whether line is the beginning of a JSON value that needs more bytes. It is false for a whole
// value, and for text that no further bytes could turn into JSON, such as "[ERROR] out of memory".
func Unfinished(line []byte) bool {
	return json.NewDecoder(bytes.NewReader(SkipBOM(line))).Decode(new(json.RawMessage)) == io.ErrUnexpectedEOF
}
