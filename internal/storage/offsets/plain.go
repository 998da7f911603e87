package offsets

import (
	"encoding/json"
	"errors"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/rotation"
)

// PlainFile identifies the file to which a group's offset refers, in a log that another program rotates by renaming or
// copying files. If it is zero, only [Entry.Check] identifies that file.
type PlainFile struct {
	rotation.Fingerprint
	Rotations uint64   `json:"rotations,omitempty"` // the number of files that the group has finished
	Left      LeftFile `json:"left,omitzero"`
}

// LeftFile is the rotated file that a consumer group finished last. The program that writes the log may still have it
// open and append to it.
type LeftFile struct {
	rotation.Fingerprint
	Size int64  `json:"size"` // bytes that were consumed or reported as missed
	Next uint64 `json:"next"` // offset of the first record that was not consumed
}

func (d decoder) plainFile() (f PlainFile, err error) {
	var raw json.RawMessage
	if err := d.Decode(&raw); err != nil {
		return f, err
	}
	if err := human.Unmarshal(raw, &f); err != nil {
		return f, err
	}
	for _, m := range []rotation.Fingerprint{f.Fingerprint, f.Left.Fingerprint} {
		if m.HeadBytes < 0 || m.HeadBytes > rotation.MaxHeadBytes {
			return f, errors.New("head_bytes is out of range")
		}
	}
	return f, nil
}
