package frame

import (
	"bytes"

	"example.com/jlq/internal/record/jsonl"
)

// envelope returns the quoted key and the position of the array if data begins like
// {"key":[. Otherwise the position is 0.
func envelope(data []byte) (key []byte, array int) {
	if !beginsObject(data) {
		return nil, 0
	}
	start := jsonl.SkipSpace(data, 1)
	n, ok := jsonl.FirstValue(data[start:])
	if colon := jsonl.SkipSpace(data, start+n); ok && hasPrefix(data[colon:], ":") {
		if array = jsonl.SkipSpace(data, colon+1); hasPrefix(data[array:], "[") {
			return data[start : start+n], array
		}
	}
	return nil, 0
}

// beginsBatch reports whether data begins with {"Records":[{…}]}, in which CloudTrail
// and Azure deliver their logs.
func beginsBatch(data []byte) bool {
	key, array := envelope(data)
	if !bytes.EqualFold(key, []byte(`"records"`)) || !beginsObjectArray(data[array:]) {
		return false
	}
	n, _ := jsonl.FirstValue(data[array:])
	return !hasPrefix(data[jsonl.SkipSpace(data, array+n):], ",")
}
