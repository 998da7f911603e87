package partition

import (
	"context"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/reader"
	"example.com/jlq/writer"
)

// SyncMode determines which failures an acknowledged record survives. See
// [writer.SyncMode].
type SyncMode = writer.SyncMode

// The durability modes. The zero value is SyncAlways.
const (
	SyncAlways   = writer.SyncAlways   // survives a power loss
	SyncInterval = writer.SyncInterval // survives a process crash, and a power loss after Options.Interval plus one fsync
	SyncOS       = writer.SyncOS       // survives a process crash
	SyncBuffered = writer.SyncBuffered // can be lost until it is flushed, after 256 KiB or 10 ms
)

// Validate selects how records are validated. See [writer.Validate].
type Validate = writer.Validate

// The validation modes. The zero value is Strict.
const (
	Strict = writer.Strict // exactly one JSON value (RFC 8259) in valid UTF-8
	Frame  = writer.Frame  // any non-empty line without a NUL byte
)

// ParseSync parses "always", "interval", "os" or "buffered".
func ParseSync(name string) (SyncMode, error) { return writer.ParseSync(name) }

// ParseValidate parses "strict" or "frame".
func ParseValidate(name string) (Validate, error) { return writer.ParseValidate(name) }

// Options configure a partition. The zero value of each field selects its default,
// and a nil *Options means all defaults. [Open] copies the options.
//
// By default, an append is validated, and is durable when it returns. A read fails at a
// record that does not match its checksum, such as an edited one; see OnMismatch.
type Options struct {
	optionsKey //lint:ignore U1000 private.Of uses it

	// Sync is the durability mode. The default is [SyncAlways].
	Sync SyncMode

	// Interval is the time between syncs with [SyncInterval]. 0 means one second.
	Interval time.Duration

	// Validate is the validation mode. The default is [Strict].
	Validate Validate

	// MaxRecordBytes is the maximum size of a record, up to 2 GiB. 0 means 16 MiB.
	MaxRecordBytes int

	// SegmentBytes and SegmentRecords limit the size of a segment. SegmentAge limits
	// how long it is appended to after its first record. 0 means no limit, unless
	// [Retention] needs one. A batch that would exceed a limit starts a new segment.
	// Records are never split, so a record larger than SegmentBytes gets its own segment.
	//
	// If a new segment cannot be created, appends continue in the current one, and
	// the roll is retried after a second. Logger and [Partition.Stats] report the
	// error. Opening a plain file with a limit fails with [ErrNoSegments].
	SegmentBytes   int64
	SegmentRecords uint64
	SegmentAge     time.Duration

	// Retention limits how much the log keeps. The zero value keeps everything.
	// Opening a plain file with Retention fails with [ErrNoSegments].
	Retention Retention

	// Compress converts sealed segments to zstd files in the background, after Open
	// and after each roll. It never blocks appends. Close releases the lock and then
	// finishes the work, so run [Compress] first on a large existing log. Logger and
	// [Partition.Stats] report errors. It needs Retention, a segment limit or
	// calls to [Partition.Roll], and fails with [ErrNoSegments] for a plain file.
	Compress bool

	// SearchIndex maintains the log's search index in the background, which lets queries
	// skip blocks of records. It never blocks or fails an append. Up to 2 MiB at
	// the end stay unindexed until more records follow. Close releases the lock and then
	// indexes for up to two seconds; later writers continue any remaining work. Logger and
	// [Partition.Stats] report errors. It also works for a plain file.
	//
	// Without it, a partition of 16 MiB or more keeps only the earliest and latest time of each
	// block, for searches by time. Close releases the lock and then stores those of the records
	// that this writer has appended.
	SearchIndex bool

	// SigningKey signs the records of an audit log: within a second of an append, and
	// in Sync, Roll and Close. A shared writer signs each batch. Sync must be
	// [SyncAlways]. Open also signs any unsigned records; see [RecoveryReport].
	//
	// A new log outside a topic becomes an audit log. Opening any other ordinary log
	// with a key fails with [ErrNotAudit]; see [example.com/jlq/audit.Init]. Without the
	// key, an audit log can be opened, rolled and trimmed, but appends fail with
	// [ErrNoKey].
	//
	// If MaxAge and MaxRecords of Retention are the only limits of a new audit log, they are signed
	// as its policy. To change that, or to sign one later, use [example.com/jlq/audit.SignPolicy]. Anyone can edit
	// a stored limit, so Open fails with [fs.ErrInvalid] instead of creating an audit log that would use one.
	SigningKey *SigningKey

	// Override lists the settings whose option applies even if it is zero. For the
	// others, a zero option selects the value that is stored with the log; see
	// [Config]. With [AllSettings], Open does not read the stored settings.
	Override Setting

	// Compact stores multi-line JSON on one line instead of rejecting it.
	Compact bool

	// TailCache is the size in bytes of the cache of the active segment's recent records, which serves
	// followers in this process without file reads. 0 means 2 MiB, and a negative
	// value disables it. Memory is allocated as the cache fills. A shared writer has
	// no cache.
	//
	// Unless the size is positive, the cache shrinks to 64 KiB after about a second without appends.
	// If an editor overwrites the active segment in place, the writer can restore only cached records.
	TailCache int

	// Shared lets several processes append to the log. For each batch, a shared
	// writer takes the lock, catches up with the other writers, and runs recovery if
	// one of them crashed. Concurrent appends in one process are batched in every
	// sync mode. When an append returns, all processes can read its records.
	//
	// Shared cannot be combined with [SyncBuffered]. A writer that is not shared
	// blocks shared writers until it is closed.
	Shared bool

	// LockWait is how long a shared writer waits for the lock, in Open and in each
	// append. After that, the call stores nothing and fails with [ErrLocked].
	// Appends that are batched together use the deadline of the first. 0 means one
	// minute, and a negative value means no limit.
	LockWait time.Duration

	// Mode is the permission of new files. 0 means the permission of the log's
	// existing files, or 0600 for a new log. New directories also get the
	// corresponding execute bits.
	Mode fs.FileMode

	// NoCreate makes Open fail with [fs.ErrNotExist] instead of creating a log.
	NoCreate bool

	// AllowNetwork permits writing on a network file system, where locks and fsync
	// may be unreliable.
	AllowNetwork bool

	// Poll is how often a follower checks for records from another process, in
	// addition to file system notifications. 0 means 100 ms, or a second where
	// notifications announce every append, as they do for a local log on Linux.
	Poll time.Duration

	// Skip, if not nil, is called for each run of damaged records that Records,
	// Backward or Follow encounters. If it returns nil, reading continues past them.
	// Otherwise the iteration ends with its error. If Skip is nil, damage ends the
	// iteration with an error.
	Skip func(Damage) error

	// OnMismatch is the policy for records that do not match their checksum. By default,
	// a read fails before it returns them.
	OnMismatch reader.MismatchPolicy

	// Notify receives the notices of reads in place of Logger, as in [reader.Options].
	Notify func(*reader.Notice)

	// Logger receives events that no call reports, such as a recovery or a follower
	// restarting on a replaced file. nil disables logging, except as described at
	// Retention and in [reader.Options].
	Logger *slog.Logger

	// Progress, if not nil, is called with byte counts while Open builds a missing
	// index and during Verify. It runs on the caller's goroutine.
	Progress func(done, total int64)

	// FS replaces the operating system's file system in jlq's own tests. Other programs leave it nil.
	FS vfs.FS

	// These fields are set only while InitAudit opens the log.
	initAudit context.Context // the context of that call; nil for any other Open
	// member gives the partition's topic and its number there, for a partition that the topic does not list yet.
	member merkle.Member
	policy *merkle.Policy // the policy to sign; may be nil

	copiesConfig bool // the settings to store are those of another log
	signsBackup  bool // see SetSignsBackup

	waived func(offsets.Paths) ([]string, error) // returns the consumer groups for which no trim waits; may be nil

	// mirror holds the arguments of the OpenMirror call that opens the log, if any.
	mirror mirrorOptions

	parentSynced bool // the caller of Open syncs the directory above the log
	asStored     bool // reads end with the index, even after a crash
	postpone     bool // syncs that only a change to the log needs wait for that change

	topicUsed *atomic.Bool // is set before Close if another partition of the topic has stored a record; may be nil

	// batch is the maximum size of a batch in bytes, for tests. 0 means 4 MiB.
	batch int64
	// timesAnyFS, for tests, keeps the times of blocks on any file system.
	timesAnyFS bool
}

// withDefaults returns a copy of o with FS and Logger set.
func (o *Options) withDefaults() Options {
	var c Options
	if o != nil {
		c = *o
	}
	if c.FS == nil {
		c.FS = vfs.OS
	}
	if c.Logger == nil {
		c.Logger = notice.NoLogger
	}
	return c
}

// writer returns the options for the log's writer.
func (o *Options) writer() writer.Options {
	tail := o.TailCache
	if o.Shared {
		tail = -1 // a cache would lack the records of other processes
	}
	return writer.Options{
		Sync: o.Sync, Interval: o.Interval, Validate: o.Validate,
		Compact: o.Compact, MaxRecordBytes: o.MaxRecordBytes, Batch: o.batch, TailCache: tail,
		SegmentBytes: o.SegmentBytes, SegmentRecords: o.SegmentRecords, SegmentAge: o.SegmentAge,
	}
}

// reader returns the options for the log's reader.
func (o *Options) reader() *reader.Options {
	opts := &reader.Options{
		MaxRecordBytes: o.MaxRecordBytes, Poll: o.Poll, OnMismatch: o.OnMismatch, Notify: o.Notify,
		Skip: o.Skip, RejectNUL: o.Skip != nil, Logger: o.Logger, FS: o.FS,
	}
	private.Of(opts).UseZones(skipindex.LoadZones)
	if o.asStored {
		private.Of(opts).AsStored()
	}
	return opts
}

// AsStored makes [OpenReader] see only the records that the index lists, as it would while the log is locked.
func (o *privateOptions) AsStored() { o.asStored = true }

// storedReader returns the options for a reader that checks or changes the files, and so must see only what the index lists.
func (o *Options) storedReader() *reader.Options {
	opts := o.reader()
	private.Of(opts).AsStored()
	return opts
}

// filePerm is the permission of the first file of a new log.
func (o *Options) filePerm() fs.FileMode {
	if o.Mode == 0 {
		return 0o600
	}
	return o.Mode.Perm()
}
