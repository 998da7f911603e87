package reader

import (
	"bytes"
	"fmt"
	"math"

	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/storage/erasure"
)

// UnknownOffset is the offset of a record in a plain file whose preceding lines were
// not counted.
const UnknownOffset = math.MaxUint64

// Earliest is a start offset that means the first retained record. Unlike offset 0,
// it remains valid after a trim. It is resolved when reading starts, and again if a
// trim removes that record before it is read. A trim that removes unread records
// later is still an error. Get, GetInto and Locate do not accept Earliest.
const Earliest uint64 = 3 << 62 // far from any valid offset, even after an underflow

// Record is one record of a log.
//
// Data is valid only until the next iteration, or the next call to a method of the
// [Reader]. To keep it, use [Record.Clone], [Record.Decode] or Options.Retain.
// Builds with the race detector overwrite expired data with 0xCC to expose mistakes.
//
// Data excludes the newline, has no spare capacity, and must not be modified. It
// includes any carriage return or byte order mark.
type Record struct {
	Offset   uint64 // sequence number in the log, or UnknownOffset
	Position int64  // byte position in the records file; negative on a cluster
	Data     []byte
}

// Clone returns a copy of r that owns its Data.
func (r Record) Clone() Record {
	r.Data = bytes.Clone(r.Data)
	return r
}

// Decode unmarshals Data as JSON into v. Nothing in v refers to Data. A leading byte
// order mark is skipped. To decode a whole log, [Values] is faster.
//
// For an erased record, which is a line of spaces, the error matches [ErrErased]. Decode
// sees only Data, so it reports the same for any other such line, as a repair leaves in
// place of a lost record. [Values] and [Log.Get] tell the two apart.
func (r Record) Decode(v any) error {
	err := codec.Unmarshal(r.Data, v)
	if err != nil && erasure.IsBlank(r.Data) {
		return fmt.Errorf("%w (or is blank for another reason): %w", ErrErased, err)
	}
	return err
}
