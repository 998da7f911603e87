package group

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/reader"
)

// Options configures a group. A nil *Options selects the defaults. [Open] copies
// the options.
type Options struct {
	privateKey //lint:ignore U1000 private.Of uses it

	// Start is the initial offset of a new group. The default is the first retained
	// record. A registered group resumes at its committed offsets.
	Start To

	// CreateOnReset makes [Group.Reset] register an unknown group at Start before
	// moving it, instead of returning [ErrNotRegistered]. [Group.PlanReset] plans
	// accordingly.
	CreateOnReset bool

	// CommitEvery is the interval between automatic commits. The default is one
	// second. If it is negative, a member commits only on request and on Close.
	CommitEvery time.Duration

	// BeforeCommit, if set, is called before each commit on the committing
	// goroutine. A consumer that acks records while their results are still buffered
	// can flush the buffer here. If it returns an error, nothing is committed, and
	// the next holder receives the records since the last commit again.
	BeforeCommit func() error

	// NoCommit consumes without writing any file, for read-only logs. The member
	// does not register the group, claim or share partitions, commit, or store dead
	// letters. The next run receives the same records.
	NoCommit bool

	// NoWait makes Join fail with a [*HeldError] if no partition is left for the new
	// member.
	NoWait bool

	// DrainTimeout limits how long a partition waits for its messages in flight before it is
	// released, in a rebalance or in Close. When it expires, the member logs a warning, and the
	// next holder gets those records again, even if they are still being processed.
	//
	// By default, the limit is one second, except while [Member.Handle] or [Member.HandleToEnd] runs.
	// A rebalance then waits without a limit. [Member.Close] then cancels the running calls after seven
	// seconds, and waits for eight in all. A DrainTimeout replaces both times.
	//
	// The wait is for messages, not for calls. A call that has already acked, nacked, dead-lettered or released
	// its message is canceled as soon as its partition is released, whatever the limit is.
	DrainTimeout time.Duration

	// MaxAttempts is the number of deliveries after which a failing record becomes a dead letter. The default is
	// 5; a negative value means no limit. The count is committed, so it survives a restart.
	//
	// A consumer crash counts as an attempt. Crashes alone make a dead letter only of a record that is found to cause
	// them, which can take a few more deliveries. If MaxAttempts is 1, any crash makes one of the first
	// unfinished record.
	MaxAttempts int

	// RetryFor, if positive, limits the retries of a nacked record by time instead of by MaxAttempts. The record is
	// retried until its retry delays add up to RetryFor. Set it to outlast an outage, because the default attempts take
	// three seconds in all.
	//
	// The time that the attempts themselves take does not count. After a restart or a handover, the record is retried at
	// once, but the delay that this cuts short counts in full.
	//
	// MaxAttempts still limits how often a record may crash its consumer. [Member.Handle] retries a panic for RetryFor too,
	// whereas [Member.HandleToEnd] and [Member.HandleTo] give a record up after MaxAttempts panics.
	RetryFor time.Duration

	// RetryDelay is the delay before the first retry. It doubles with each attempt,
	// up to RetryMax. Jitter shortens each delay by up to half. The defaults
	// are 200 ms and 30 s. Delays are not stored: after a restart, retries are due
	// at once. Records of a partition that wait equally long are retried in the
	// order of their nacks, or in offset order if several are due.
	RetryDelay, RetryMax time.Duration

	// MaxInFlight and MaxInFlightBytes limit the unfinished records of each
	// partition. The defaults are 1,024 and 64 MiB. Delivery blocks at either limit.
	// A record larger than MaxInFlightBytes is delivered alone.
	//
	// After repeated crashes, some records are delivered one at a time, and each
	// holds up the next for two seconds to a minute unless it is acked. A consumer that
	// collects batches should therefore also ack incomplete batches.
	MaxInFlight      int
	MaxInFlightBytes int64

	// MaxRecordBytes limits the size of a record; a larger record is an error. The
	// default is 16 MiB, or the limit of the log's writer if that is higher.
	MaxRecordBytes int

	// AutoAck acks an unacknowledged message when the next one is requested.
	// Breaking out of the loop does not ack the current message.
	AutoAck bool

	// Tags, if not empty, selects the records whose TagField equals one of the tags
	// or is an array that contains one. Other records are skipped and count as
	// consumed. The default TagField is "tag". [Open] refuses an empty tag.
	//
	// If no record that a member reads has TagField, notices say so
	// and name the offsets at which the member started. [Group.Reset] goes back to them.
	Tags     []string
	TagField string

	// Where, if set, selects the records to deliver. It must not retain data or call
	// methods of the member. If it returns an error, the record becomes a dead
	// letter, and Where runs again when that is redriven. Rejected records count as
	// consumed, without a notice.
	Where func(data []byte) (bool, error)

	// Decode, if set, computes Message.Value. It must not retain data. If it returns
	// an error, the record becomes a dead letter without retries and delivery
	// continues.
	Decode func(data []byte) (any, error)

	// SkipDamage writes a dead letter for each range of damaged records and
	// continues after it. By default, Messages yields an error and the partition
	// waits until it is repaired. A record that a repair has given up becomes such a dead
	// letter even without this option, unless the group is ordered.
	SkipDamage bool

	// OnMismatch is the policy for records that do not match their checksum, including
	// redriven dead letters. By default they count as damaged: no record of their block
	// is delivered, and the error matches [partition.ErrChecksum]. [reader.MismatchWarn]
	// delivers them after a notice. The policy of a partition given to [OpenOn] does not apply.
	OnMismatch reader.MismatchPolicy

	// Notify receives, in place of Logger, the notices about records that are delivered,
	// passed over, missed, searched by time or listed as dead letters. It may be called concurrently, and
	// repeatedly for one problem. It must not call methods of a member or a message.
	Notify func(*reader.Notice)

	// Workers is the number of messages that [Member.Handle] processes concurrently.
	// The default is 1, or GOMAXPROCS if Parallel is set.
	Workers int

	// Parallel lets [Member.Handle] process messages of the same partition concurrently
	// and out of order. The committed offset still never passes an unfinished record.
	//
	// Parallel also affects delivery after a consumer has crashed, even without Handle:
	// a record that is suspected of causing the crash may be delivered before earlier ones.
	Parallel bool

	// Ordered delivers a record only when all earlier records of its partition are finished. A retry therefore holds up its
	// partition. The other partitions continue, and [Member.Handle] works on up to Workers of them at once. Answer each
	// message before you wait for the next one of its partition. [Open] refuses Ordered together with Parallel.
	//
	// Where another member would write a dead letter, an ordered member ends the iteration with a [*StuckError], and the
	// record stays unconsumed. That happens after the last attempt, after an error of Where or Decode, and if a repair has
	// given up the record or it keeps crashing its consumer. Only [Message.Dead] and SkipDamage write a dead letter and go on.
	//
	// An ordered member also stops with a StuckError before records that were trimmed, or whose rotated file is gone. It
	// goes on after [Group.Reset].
	//
	// The group stays ordered until it is deleted. Every member then acts as if it had this option, even with Parallel. One
	// that was already running does so from its next write of the offsets file, such as a commit. A redriven dead letter has
	// no place in the order: it is delivered between two records, and becomes a dead letter again if it fails.
	Ordered bool

	// OnError receives each [*PartitionError] during [Member.Handle], one at a time. With
	// RetryFor, these include the repeated panics of a record, each of which wraps a [*PanicError].
	// By default these errors are logged.
	OnError func(error)

	// Member is the name shown in member lists. The default is the program name.
	Member string

	// Mode is the permission of new files. The default is the permission of the log.
	// New directories also get the matching search bits.
	Mode fs.FileMode

	// Poll is the interval at which a member checks for new records where file system
	// notifications cannot be relied on, as in a bubble of [testing/synctest]. The default is 100 ms.
	Poll time.Duration

	// Logger receives background events, such as rebalances and recovery from a
	// damaged offsets file. Each dead letter is a warning, and each earlier failed attempt has
	// the level [slog.LevelDebug]. Both have the record's offset and the error, but not the record.
	//
	// Nil disables logging, except that [slog.Default] gets those failures,
	// a checksum mismatch, a doubt about Tags or a start time, an expired DrainTimeout,
	// each job that Close cancels, and the reasons why delivery stands still.
	//
	// The failure of a record that itself holds a message about a failed record is not logged,
	// so that a service can consume its own log.
	Logger *slog.Logger

	// FS replaces the operating system's file system in jlq's own tests. Other programs leave it nil.
	FS vfs.FS

	leases     bool // the member passes its records on to HTTP clients
	unordered  bool // the member ignores that the group is ordered
	countsDead bool // the caller reports the number of dead letters
}

type privateKey = private.Key[*privateOptions]

// privateOptions has the functions that only this module calls.
type privateOptions Options

// Bind implements [private.Of].
func (*privateOptions) Bind(o *Options) *privateOptions { return (*privateOptions)(o) }

// Lease makes the options those of a server, which leases the records to its clients. The records cannot crash such a member.
func (o *privateOptions) Lease() { o.leases = true }

// Unorder makes the options those of a member that ignores the stored order of its group. The group stays ordered.
func (o *privateOptions) Unorder() { o.unordered = true }

// CountDead makes the options those of a caller that reports the number of dead letters itself. The member then warns only
// of a record that crashed its consumer, because nothing else shows that failure.
func (o *privateOptions) CountDead() { o.countsDead = true }

func (o *Options) withDefaults() Options {
	out := *cmp.Or(o, &Options{})
	out.CommitEvery = cmp.Or(out.CommitEvery, time.Second)
	out.MaxAttempts = cmp.Or(out.MaxAttempts, 5)
	out.RetryDelay = cmp.Or(out.RetryDelay, 200*time.Millisecond)
	out.RetryMax = cmp.Or(out.RetryMax, 30*time.Second)
	out.MaxInFlight = cmp.Or(max(out.MaxInFlight, 0), 1024)
	out.MaxInFlightBytes = cmp.Or(max(out.MaxInFlightBytes, 0), 64<<20)
	out.TagField = cmp.Or(out.TagField, "tag")
	out.Member = cmp.Or(out.Member, filepath.Base(os.Args[0]))
	out.Logger = cmp.Or(out.Logger, notice.NoLogger)
	out.OnMismatch = cmp.Or(out.OnMismatch, reader.MismatchFail)
	if out.Workers <= 0 && out.Parallel {
		out.Workers = runtime.GOMAXPROCS(0)
	}
	out.Workers = max(out.Workers, 1)
	if logger := out.Logger; out.OnError == nil {
		out.OnError = func(err error) {
			text := "cannot consume a partition"
			if _, panicked := errors.AsType[*PanicError](err); panicked {
				text = "a record keeps panicking, and is retried"
			}
			notice.OrDefault(logger).Error(text, "error", err)
		}
	}
	return out
}
