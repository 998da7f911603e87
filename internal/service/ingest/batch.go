package ingest

import (
	"errors"
	"fmt"
	"io/fs"
	"math"

	"example.com/jlq/topic"
)

// Batch is the records of one [Destination.Append]. Reusing a Batch reuses its buffers.
type Batch struct {
	Records [][]byte // without newlines; Append does not retain them
	// Keys is nil, or has an element for each record. An element that is not nil selects the record's partition in
	// a topic, in place of the field that Routing.Key names.
	Keys [][]byte
	// Sources is nil, or has an element for each record. An element that is not nil is the input from which its record was
	// built, without additions that differ between attempts, such as the current time. It stands in for the record when an
	// append with an idempotency key is compared with an earlier one, and when the field Routing.Key is read.
	Sources [][]byte
	Routing
	NoIDs bool // the caller does not need IDs, so Append may omit them

	// IDs receives the ID of each record, at least up to the last stored one. It is
	// [NotStored] for a record that a topic did not store. Outside a topic, only Offset is set.
	IDs []topic.ID

	keyed []topic.Keyed
	valid bool // Records have passed the validation of the log

	// sequence carries the state between the batches in which an [Appender] passes one atomic or idempotent input. It can
	// delay records until a later batch, so IDs may then belong to records of earlier batches.
	sequence  *sequence
	more      bool // the input continues after Records
	noOffsets bool // IDs only has to show which records are stored, so their offsets may be unknown
}

// partitionKey returns the key that routes record i, whose content is data, or nil if it has none.
func (b *Batch) partitionKey(i int, data []byte) (key []byte) {
	if b.Keys != nil && b.Keys[i] != nil {
		return b.Keys[i]
	}
	if b.Key != "" {
		key, _ = topic.FieldKey(data, b.Key) // nil if the field is missing
	}
	return key
}

// KeepTogether sets Keys so that the records into which one input line was split go to one partition of a topic, and so
// stay in order. lines holds the number of each record's input line.
func (b *Batch) KeepTogether(lines []int) {
	b.Keys = nil
	for i := 1; i < len(lines); i++ {
		if lines[i] != lines[i-1] {
			continue
		}
		if b.Keys == nil {
			b.Keys = make([][]byte, len(lines))
		}
		b.Keys[i-1], b.Keys[i] = splitKey, splitKey
	}
}

// NotStored takes the place of the ID of a record that was not stored.
var NotStored = topic.ID{Partition: -1}

// UnknownOffset is the offset in the ID of a record that an earlier append with the same idempotency key stored, if the
// log no longer remembers where.
const UnknownOffset uint64 = math.MaxUint64

// Routing selects where records go. By default, a topic distributes them round-robin.
type Routing struct {
	// Key is the field that selects a partition of a topic. Records without it are
	// distributed round-robin.
	Key string
	// Partition, if set, is the partition of a topic that receives all records.
	Partition *int
	// Expect, if set, is the offset that the first record must get. Otherwise nothing is
	// stored, and the error is a *partition.ConflictError.
	Expect *uint64

	// Atomic stores all records or none. They must go to one partition, and fit in one atomic batch.
	// Otherwise nothing is stored, and the error matches partition.ErrNotAtomic.
	Atomic bool
	// IdempotencyKey, if set, names the records of one [Destination.Append], or all input of an
	// [Appender]. A repeat stores only those that are missing, and reports the IDs of all. Other records
	// under the same key fail with an error that matches partition.ErrKeyReused.
	IdempotencyKey string
}

// sequenced reports whether the append is atomic or has an idempotency key. Such an append is stored through
// a [sequence].
func (r *Routing) sequenced() bool { return r.Atomic || r.IdempotencyKey != "" }

// The errors of a [Routing] that does not suit its destination.
var (
	ErrNeedsTopic     = fmt.Errorf("%w: a key or a partition number requires a topic", fs.ErrInvalid)
	ErrNeedsPartition = fmt.Errorf("%w: an expected offset requires a partition", fs.ErrInvalid)
	ErrHidden         = errors.New("hidden from producers")
)

// Result counts the records of any number of appends.
type Result struct {
	Stored   uint64
	Repeated uint64 // how many of Stored an earlier append with the same idempotency key had stored
	Again    uint64 // how many of Stored the earlier append had stored but the log had lost; readers may get them twice
	Unknown  bool   // a failed append may have stored more records than Stored; only reopening the log can tell

	// First and Next are set by appends to one partition. The newly stored records have offsets in [First, Next),
	// possibly among those of other writers. Repeated records may lie outside.
	First, Next uint64

	// PerPartition and Keyless are set by appends to a whole topic. They count the records stored in each
	// partition, and the records that lacked the field that selects a partition.
	PerPartition map[int]uint64
	Keyless      uint64

	// Only an [Appender] sets the remaining fields.
	Skipped uint64 // invalid records that were not stored
	Wrapped uint64 // lines that were not JSON, and were stored as text inside a record
	Split   uint64 // how many of Wrapped needed several records

	// Uncertain names the input lines of a failed batch that may be stored in part, such as "stdin:7 to 12". All
	// earlier records are stored, and no later ones. It is "" if the stored records are known to be a prefix of
	// the input, and for an input that is atomic or has an idempotency key.
	Uncertain string
}
