// Package deadletter erases the copies of records that consumer groups keep as dead letters. A group stores those in a
// partition of their own, one JSON object on each line.
package deadletter

import (
	"encoding/json"
	"errors"
	"io/fs"

	"example.com/jlq/partition"
)

// MaxBytes is the limit on the line of a dead letter.
const MaxBytes = 64 << 20

// Letter has the fields of group.Letter that identify and hold the original record.
type Letter struct {
	LogID     string          `json:"log_id"`
	Offset    uint64          `json:"offset"`
	Record    json.RawMessage `json:"record"`     // the record, if it can be embedded as JSON
	RecordB64 []byte          `json:"record_b64"` // the record otherwise
	Lost      uint64          `json:"lost"`       // if not 0, the dead letter stands for that many unreadable records
	Left      bool            `json:"left"`       // the record was too large to include
	Check     string          `json:"check"`      // the hash of a record that was too large
}

// Data returns Record or RecordB64, whichever is set.
func (l *Letter) Data() []byte {
	if l.Record != nil {
		return l.Record
	}
	return l.RecordB64
}

// None reports whether err, from opening a dead-letter partition, means that no dead letter was stored. Its writer may
// have crashed before the first one.
func None(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, partition.ErrNotLog)
}
