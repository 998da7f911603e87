package reader

import (
	"cmp"
	"log/slog"
	"math"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
)

// Options configures a [Log]. A nil pointer selects the defaults. [Open] copies the
// options.
type Options struct {
	optionsKey //lint:ignore U1000 private.Of uses it

	// MaxRecordBytes limits the size of one record. The default is 16 MiB, or the
	// writer's limit in partition.json if that is larger. A negative value means no
	// limit.
	MaxRecordBytes int

	// WholeLines ignores a last line without a newline in a plain file. Follow always
	// does so. Otherwise that line is a record, unless it is blank, or is unfinished JSON
	// in a file that has not been rotated.
	WholeLines bool

	// OnMismatch is the policy for records of a partition that do not match their checksum.
	// By default, a read fails before it returns them.
	OnMismatch MismatchPolicy

	// Notify receives each [Notice] in place of Logger, before the records that it concerns
	// are returned. Every read that meets the problem calls it, perhaps concurrently.
	Notify func(*Notice)

	// RejectNUL treats a record of a partition that contains a NUL byte as damaged, as
	// [MismatchFail] does, whatever the policy. Writers never store NUL, but a crash or disk
	// failure can. Plain files are not affected.
	RejectNUL bool

	// Skip is called for each run of damaged or oversized records that a sequence, a
	// [Pull] or WriteTo reaches. Reading continues after the run unless Skip returns an
	// error. If Skip is nil, the read fails. Reader.Next and Get always return the
	// error; see [Reader.Skip].
	Skip func(Damage) error

	// Counting receives progress, in bytes, while the unindexed lines of a plain file
	// are counted. The last call has position == size. It may be nil, and may be called
	// concurrently.
	Counting func(position, size int64)

	// Poll is how often Follow checks for records from another process when no file
	// notification arrives. The default is 100 ms, or a second where notifications
	// announce every append, as they do for a local log on Linux. On Windows and in a
	// bubble of [testing/synctest], Follow uses no notifications.
	Poll time.Duration

	// Logger receives events that the reader handles itself, such as a replaced file, an
	// ignored index, or a log that is not in time order. Nil discards them, except that
	// a warning of records that may be wrong, and the pauses of a follower, go to [slog.Default].
	Logger *slog.Logger

	// FS replaces the operating system's file system in jlq's own tests. Other programs leave it nil.
	FS vfs.FS

	skipLarge func(Damage) error // see ViewOptions.SkipLarge

	name          string // replaces the path of a temporary copy in messages
	pollGiven     bool   // the caller set Poll, so it applies even to a log that is watched
	unmapped      bool   // no read maps a segment into memory
	unmappedScans bool   // scans never map a segment into memory
	followedBlock *Lines // receives the blocks of a follower; see FollowInBlocks
	omitErased    bool   // blocks of lines leave out the erased records
	showUnerased  bool   // old bytes are delivered as stored, although a finished erasure lists them
	asStored      bool   // only the records that a writer has finished count; see AsStored
	anyLastLine   bool   // any bytes after the last newline of a plain file count as a record
	smallBlocks   bool   // every read uses the small blocks of a follower
	// omitFile selects files that a follower of a plain file does not take for a part of the log. It may be nil.
	omitFile func(path string) bool
	// origins supplies timestamps that decoding removed from the records of a stream, because they were in a text
	// prefix or in a wrapper such as Docker's. It may be nil.
	origins jsonl.Origins
	// loadZones supplies the stored times of blocks to searches by time. It may be nil.
	loadZones zoneLoader
}

// filled returns a copy of o with its defaults; o may be nil.
func (o *Options) filled() Options {
	var f Options
	if o != nil {
		f = *o
	}
	f.pollGiven = f.Poll > 0
	f.Poll, f.FS = cmp.Or(max(f.Poll, 0), defaultPoll), cmp.Or(f.FS, vfs.OS)
	f.Logger = cmp.Or(f.Logger, notice.NoLogger)
	return f
}

// mismatchPolicy returns OnMismatch, or the policy that its default stands for.
func (o *Options) mismatchPolicy() MismatchPolicy {
	if o.Skip != nil {
		return cmp.Or(o.OnMismatch, MismatchSalvage)
	}
	return cmp.Or(o.OnMismatch, MismatchFail)
}

// rejectsNUL reports whether a record with a NUL byte counts as damaged.
func (o *Options) rejectsNUL() bool {
	return o.RejectNUL || o.OnMismatch != MismatchWarn && o.OnMismatch != MismatchIgnore
}

// limit returns the maximum record size. batch is the writer's batch size limit in
// bytes, or 0 if unknown.
func (o *Options) limit(batch int64) int64 {
	switch {
	case o.MaxRecordBytes < 0:
		return math.MaxInt
	case o.MaxRecordBytes > 0:
		return int64(o.MaxRecordBytes)
	}
	return min(max(jsonl.DefaultMaxBytes, batch-1), math.MaxInt)
}

// MismatchPolicy says what a read does with records that differ from what was written.
// A checksum covers a block of about 64 KiB, so the policy applies to all records of the block.
// In local files, it also applies to a record with a NUL byte, which no writer stores.
type MismatchPolicy uint8

const (
	// MismatchDefault means MismatchFail, or MismatchSalvage for a read that skips damage.
	// A view keeps the policy of its log.
	MismatchDefault MismatchPolicy = iota
	// MismatchWarn returns the records after a [Notice].
	MismatchWarn
	// MismatchFail treats the records as damaged. The error is a partition.CorruptError.
	// It matches partition.ErrChecksum, unless the record itself is unreadable. Options.Skip
	// omits the block.
	MismatchFail
	// MismatchIgnore compares no checksums.
	MismatchIgnore
	// MismatchSalvage is MismatchFail, except in a block that has NUL bytes or is cut off within
	// a line. Such damage comes from a failing disk or an incomplete copy and moves no line, so the block's other
	// records are returned after a Notice.
	MismatchSalvage
)

const (
	// blockBytes is the read size for records files. It is large enough to amortize the
	// system call, and small enough for a block to stay in the L2 cache.
	blockBytes = 256 << 10

	// blockEntries is how many index entries are read at once.
	blockEntries = 4 << 10

	// followBytes and followEntries are the smaller read sizes of a follower. It keeps its buffers
	// while it waits, and a server has hundreds of followers. followBytes leaves room for alignment
	// in a buffer of 32 KiB.
	followBytes   = 31 << 10
	followEntries = 255

	defaultPoll = 100 * time.Millisecond
)
