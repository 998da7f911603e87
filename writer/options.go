package writer

import (
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// SyncMode selects which failures an acknowledged record survives. The zero value
// is the safest mode.
type SyncMode uint8

// The durability modes.
const (
	// SyncAlways syncs before it acknowledges, so records survive a power loss.
	// Concurrent appends share one fdatasync.
	SyncAlways SyncMode = iota
	// SyncInterval syncs periodically. Records survive a process crash immediately,
	// and a power loss after the interval plus one fsync.
	SyncInterval
	// SyncOS syncs every 64 MiB and on Sync and Close. Unsynced records survive a
	// process crash but not a power loss.
	SyncOS
	// SyncBuffered buffers up to 256 KiB or 10 ms of records in memory. A process
	// crash loses them. Readers in the same process see them immediately.
	SyncBuffered
)

// String returns the name that partition.json and the command line use.
func (m SyncMode) String() string {
	if int(m) < len(segment.SyncNames) {
		return segment.SyncNames[m]
	}
	return fmt.Sprintf("SyncMode(%d)", m)
}

// ParseSync is the inverse of [SyncMode.String].
func ParseSync(name string) (SyncMode, error) {
	if i := slices.Index(segment.SyncNames[:], name); i >= 0 {
		return SyncMode(i), nil
	}
	return 0, fmt.Errorf("unknown sync mode %q; use always, interval, os or buffered", name)
}

// Validate selects how records are validated before they are written.
type Validate uint8

// The validation modes.
const (
	// Strict requires exactly one RFC 8259 JSON value in valid UTF-8, nested at most
	// 1,000 levels deep.
	Strict Validate = iota
	// Frame requires only a non-empty record without newlines or NUL bytes. Use it for
	// data that is known to be valid.
	Frame
)

// String returns the name that partition.json and the command line use.
func (v Validate) String() string {
	if int(v) < len(segment.ValidateNames) {
		return segment.ValidateNames[v]
	}
	return fmt.Sprintf("Validate(%d)", v)
}

// ParseValidate is the inverse of [Validate.String].
func ParseValidate(name string) (Validate, error) {
	if i := slices.Index(segment.ValidateNames[:], name); i >= 0 {
		return Validate(i), nil
	}
	return 0, fmt.Errorf("unknown validation mode %q; use strict or frame", name)
}

// Check returns nil if rec is a valid record of at most maxBytes bytes. A maxBytes
// of 0 means 16 MiB, and a negative one means no limit. The error is a
// [*example.com/jlq/partition.SyntaxError] or matches
// [example.com/jlq/partition.ErrTooLarge].
func (v Validate) Check(rec []byte, maxBytes int) error {
	if v == Frame {
		return jsonl.CheckFrame(rec, maxBytes)
	}
	return jsonl.CheckStrict(rec, maxBytes)
}

// Options configure a [Writer]. The zero value selects the safest settings.
// Programs set them through [example.com/jlq/partition.Options].
type Options struct {
	privateKey //lint:ignore U1000 private.Of uses it

	// Sync is the durability mode; the zero value is SyncAlways.
	Sync SyncMode
	// Interval is the time between syncs with SyncInterval; 0 means one second.
	Interval time.Duration
	// Validate is the validation mode; the zero value is Strict.
	Validate Validate
	// Compact accepts multi-line JSON and stores it without insignificant whitespace.
	Compact bool
	// MaxRecordBytes is the record size limit, at most 2 GiB; 0 means 16 MiB.
	MaxRecordBytes int
	// Batch is the batch size limit in bytes; 0 means 4 MiB. It is raised if necessary
	// to fit the largest record and its newline.
	Batch int64
	// TailCache is the size in bytes of the cache of recent records; 0 means 2 MiB,
	// and a negative value disables it. SyncBuffered always uses at least 512 KiB.
	// Unless the size is positive, the cache shrinks to 64 KiB after about a second without appends.
	TailCache int

	// SegmentBytes, SegmentRecords and SegmentAge limit the size and age of the active
	// segment; 0 means no limit. A record larger than SegmentBytes gets its own
	// segment.
	SegmentBytes   int64
	SegmentRecords uint64
	SegmentAge     time.Duration

	allowEmpty bool  // accept empty records, which a copy of another log may need
	tooLarge   error // the backend's error for a record above MaxRecordBytes, or nil
}

// defaultBatch is the default batch size limit in bytes.
const defaultBatch = 4 << 20

// BatchBytes returns the effective batch size limit: the larger of Batch and
// MaxRecordBytes+1, after applying their defaults.
func (o Options) BatchBytes() int64 {
	batch := o.Batch
	if batch <= 0 {
		batch = defaultBatch
	}
	return max(batch, min(int64(o.maxRecord()), math.MaxInt64-1)+1)
}

// minBufferedTail is the minimum size in bytes of the cache of recent records in the mode SyncBuffered. That mode keeps
// its unwritten records in the cache.
const minBufferedTail = 2 * bufferBytes

// tail returns the effective size of the cache of recent records, in bytes.
func (o Options) tail() int {
	tail := max(o.TailCache, 0)
	if o.TailCache == 0 {
		tail = segment.DefaultTail
	}
	if o.Sync == SyncBuffered {
		tail = max(tail, minBufferedTail)
	}
	return tail
}

func (o Options) maxRecord() int {
	if o.MaxRecordBytes <= 0 {
		return jsonl.DefaultMaxBytes
	}
	return o.MaxRecordBytes
}

func (o Options) interval() time.Duration {
	if o.Interval <= 0 {
		return time.Second
	}
	return o.Interval
}

// Check returns an error matching [fs.ErrInvalid] if an option is out of range.
func (o Options) Check() error {
	if int(o.Sync) >= len(segment.SyncNames) || int(o.Validate) >= len(segment.ValidateNames) {
		return fmt.Errorf("%w: unknown mode in Sync (%v) or Validate (%v)", fs.ErrInvalid, o.Sync, o.Validate)
	}
	if int64(o.MaxRecordBytes) >= segment.MaxBatch {
		return fmt.Errorf("%w: MaxRecordBytes is %d; the maximum is %d", fs.ErrInvalid, o.MaxRecordBytes, int64(segment.MaxBatch-1))
	}
	if o.SegmentBytes < 0 || o.SegmentAge < 0 {
		return fmt.Errorf("%w: SegmentBytes (%d) and SegmentAge (%v) must not be negative", fs.ErrInvalid, o.SegmentBytes, o.SegmentAge)
	}
	return nil
}
