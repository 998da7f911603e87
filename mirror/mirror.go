package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
)

const (
	// maxCopying is the number of partitions that are copied at once.
	maxCopying = 8

	// defaultPatience is how long another process gets to finish its work: a writer to sign
	// its records, a mirror to copy them, or an editor to save a file.
	defaultPatience = 3 * time.Second

	// retry is how often the mirror checks whether another process has finished its work.
	retry = 50 * time.Millisecond

	// poll is how often a copy with Options.Follow checks for changes that add no record.
	poll = time.Second
)

// Options configure [Copy] and [Check]. A nil *Options selects the defaults.
type Options struct {
	// Follow continues with new records and partitions until the context ends.
	//
	// A following copy pauses while a disk is full or no file descriptor is free. It fails instead if it cannot open
	// the destination, if descriptors run out before it has first caught up, or if a sync fails.
	Follow bool

	// MaxLag is the longest that a record waits before it is copied to object storage, if Follow is set. A shorter one
	// makes more and smaller objects. Zero means [DefaultMaxLag]. Any other destination gets each record at once.
	MaxLag time.Duration

	// SkipExpired lets a new copy of a log in object storage start after the oldest records, if
	// they have expired or are in an archival storage class. The Logger receives their range.
	// They cannot be added to that copy later.
	SkipExpired bool

	// NoGroups copies or compares only the records. Otherwise consumer groups, dead letters and stored settings are
	// included wherever both logs can hold them, which object storage and a single partition of a topic cannot.
	//
	// Groups and settings that were changed in the destination stay as they are; see the package comment. Any other
	// group that cannot be copied causes an error after all else is copied. With Follow, it causes a warning to the
	// Logger instead, and is tried again.
	NoGroups bool

	// Groups insists on a copy of every group, as a migration needs. A log that cannot hold groups is refused, a group
	// that was changed in the destination causes a [*DivergedError], and the destination's retention waits for copied
	// groups too. The limits that were set in a backup are restored only with Groups. It cannot be combined with NoGroups.
	Groups bool

	// NoHold registers no consumer group with the source. Otherwise Copy registers one, so that retention keeps the
	// records that are not copied yet. It does so with Follow, for a destination in object storage, and whenever it
	// updates an existing copy, unless the source is a plain file or itself a mirror's destination. A local backup also
	// gets its group back in a restored source. The group remains after Copy returns; see [Result].
	// A group that exists already is advanced even with NoHold.
	NoHold bool

	// Erasures applies the source's erasures to the records that the destination already has, and to its dead letters
	// and quarantine files. The destination must be local. Otherwise those records stay, so that one mistake cannot
	// destroy a record and its backup. The Logger then receives their offsets, the destination remembers the erasures,
	// and Copy returns [ErrErasedKept] unless Follow is set.
	//
	// A record that is erased before it is copied arrives erased. So does one whose erasure the source only
	// remembers, as in a restore.
	Erasures bool

	// NoErasures keeps erased records without an error, and copies those whose erasure the source only remembers. That
	// undoes a mistaken erasure. It cannot be combined with Erasures.
	NoErasures bool

	// All copies or compares every log in or beneath a directory or prefix, or of a cluster whose path has no log
	// name. The destination is one of those too. The copy of a plain file has its name
	// without the extension. The Logger receives the entries that are not logs. Those include links to other
	// directories, and local backups of the source that lie within it.
	//
	// A log that fails does not stop the others. The error then joins one error for each such
	// log, as [errors.Join] does. With Follow, a failed log is reported only to LogDone, and is
	// tried again every ten seconds. A source without logs is an error, except with Follow.
	All bool

	// LogDone, if not nil, receives the outcome for each log that [Copy] handles with All. With Follow, it is called
	// whenever a log fails with a new error, and for each log without an error when Copy ends. Calls overlap neither
	// each other nor those of Progress.
	LogDone func(from, to string, r Result, err error)

	// AllowNetwork permits a destination on a network file system, where locks and fsync
	// may be unreliable.
	AllowNetwork bool

	// Progress, if not nil, receives the totals after each stored batch. Calls do not
	// overlap, and they delay the copy.
	Progress func(Result)

	// Checking, if not nil, receives the bytes read so far and an estimate of their total,
	// while records are read only to check them. The total grows when another pass over a
	// partition begins. Calls overlap neither each other nor those of Progress.
	Checking func(done, total int64)

	// Logger receives events that no call reports, such as a recovery, records that retention drops,
	// or a group that cannot be registered. Nil discards them, except that pauses and warnings of
	// damaged records or of a limit that is not applied go to [slog.Default].
	Logger *slog.Logger

	fs       vfs.FS        // for tests; nil means the operating system
	batch    int           // for tests; the most records in one append
	patience time.Duration // for tests; replaces defaultPatience

	following int // for tests; the most partitions that All follows at once
}

// Result describes one call of [Copy].
type Result struct {
	Records uint64 // records that were copied
	Bytes   int64  // their size, including newlines
	Behind  uint64 // records that were seen in the source and are not copied yet

	Erased uint64 // records that the source still holds or the destination held, and that were erased or masked in the destination

	// Group is the consumer group that holds records in the source for this destination,
	// or "". Delete the group when the destination is no longer updated.
	// With [Options.All], only the result of each log has it.
	Group string

	Groups      int    // the groups that the destination has as the source had them
	DeadLetters uint64 // the dead letters that were copied
	Logs        int    // with [Options.All], the logs that had no error
}

// ErrManyLogs reports a source that needs [Options.All]. It also matches [partition.ErrNotLog].
var ErrManyLogs = fmt.Errorf("%w, but a directory, cluster or prefix of logs", partition.ErrNotLog)

// ErrErasedKept reports a destination that is up to date, except that it holds records that were erased in the source.
// See [Options].Erasures.
var ErrErasedKept = errors.New("the copy is up to date, but still holds erased records")

// ErrNoHold reports a destination that is up to date, but for which the retention limit of the source does not wait.
// See [Options].NoHold.
var ErrNoHold = errors.New("the copy is up to date, but the consumer group that makes retention wait for it cannot be registered")

// DivergedError reports a destination that cannot be continued from the source.
type DivergedError struct {
	from, to string // the logs; in a topic, the partitions if their records differ
	reason   string // what differs, and at which offset
	Gap      bool   // no record differs, but the source has dropped records that the destination lacks
}

// Error implements error.
func (e *DivergedError) Error() string {
	if e.Gap {
		return fmt.Sprintf("%s cannot be updated from %s: %s", e.to, e.from, e.reason)
	}
	return fmt.Sprintf("%s has diverged from %s: %s", e.to, e.from, e.reason)
}

func diverged(from, to endpoint, format string, args ...any) error {
	return &DivergedError{from: from.String(), to: to.String(), reason: fmt.Sprintf(format, args...)}
}

// Copy brings the destination log, at the path to, up to date with the source log, at the path from. It appends the
// durable records that the destination lacks. It creates the destination if necessary, and holds its write lock. opts
// may be nil.
//
// It drops records from a local destination only by the retention limits that 'jlq config' has set there. Any other
// limit that no mirror has copied causes a warning that says how to confirm it.
//
// It checks each record before it stores it. A record that fails its checksum causes a
// [*partition.CorruptError]. In an audit log, records that do not lead to the signed root
// cause an error that matches [example.com/jlq/audit.ErrMismatch]. Records that no writer
// signs within three seconds are copied without that check, with a warning to the Logger.
//
// The records that a crash has left out of the source's index are copied too. If they cannot be read,
// Copy copies the rest and returns a [*partition.CorruptError], unless Follow is set.
//
// If the destination is not an earlier state of the source, the error is a
// [*DivergedError]. If ctx ends, the error is its cause. The result is valid even after
// an error. Its records are durable, and another call continues after them.
func Copy(ctx context.Context, from, to string, opts *Options) (Result, error) {
	j := newJob(opts)
	if err := j.checkOptions(); err != nil {
		return j.result, err
	}
	j.fs = vfs.Anchor(j.fs, from, to)
	j.from, j.to = newEndpoint(store.Resolve(j.fs, from)), newEndpoint(store.Resolve(j.fs, to))
	if _, ok := j.to.backend.(eraser); j.Erasures && !ok {
		return j.result, fmt.Errorf("%s: %w: records cannot be erased on a cluster or in object storage; "+
			"mirror to a new destination without --erasures, and then %s", j.to, fs.ErrInvalid, j.retirement())
	}
	var err error
	if j.All {
		err = j.copyAll(ctx)
	} else {
		err = j.copyLog(ctx)
	}
	return j.result, err
}

// copyLog copies one log or topic.
func (j *job) copyLog(ctx context.Context) (err error) {
	// If the destination is in object storage and unreachable, still register the mirror's consumer group in the
	// source, so that retention keeps the records for a later run.
	_, toBucket := j.to.backend.(lifecycle)
	outage := func(err error) bool { return toBucket && errors.Is(err, store.ErrUnavailable) }
	err = j.checkLogs()
	if dest, ok := j.to.backend.(directory); ok && err == nil {
		err = dest.chooseWriter(j)
	}
	if err != nil && !outage(err) {
		return err
	}
	stop := j.hold(j.needsHold(ctx))
	defer func() {
		if outage(err) {
			j.started.Store(true)
		} else if toBucket && j.result.Records == 0 && (errors.As(err, new(*DivergedError)) || errors.Is(err, archive.ErrUnconditional)) {
			// The destination holds a copy of another log, or cannot hold any. Count the copy as never started, so that
			// stop deletes the consumer group if this call created it.
			j.started.Store(false)
		}
		// A copy that the source can overtake is worse than one with erased records, of which the Logger was told.
		if unheld := stop(); unheld != nil && ignore(err, ErrErasedKept) == nil {
			err = unheld
		}
	}()
	if err != nil {
		return err
	}
	if j.withGroups {
		j.toBackup = !j.Groups && j.updatesBackup(ctx)
		err = j.copyWithGroups(ctx)
	} else if err = j.copyRecords(ctx); err == nil && !j.NoErasures {
		err = j.warnOfLetters(ctx)
	}
	if err == nil || ctx.Err() != nil { // A following copy ends only with its context.
		err = cmp.Or(err, j.markCopy())
	}
	if leftOut := j.incomplete(); leftOut != nil && !j.Follow && ctx.Err() == nil {
		return errors.Join(leftOut, err)
	}
	if err == nil && j.keepsErased.Load() && !j.NoErasures {
		return fmt.Errorf("%s: %w", j.to, ErrErasedKept)
	}
	return err
}

// copyRecords copies the records of a log or topic. After a shortage, a following job opens both logs again, and
// continues as a new run would.
func (j *job) copyRecords(ctx context.Context) error {
	j.pause = shortage.Pause{Logger: j.Logger, Log: j.to.String()}
	for {
		var err error
		if j.ofTopic {
			err = j.copyTopic(ctx)
		} else if err = j.checkSource(ctx); err == nil {
			j.starting.Store(1)
			err = (&link{job: j, from: j.from, to: j.to}).run(ctx)
		}
		if err == nil || !j.Follow || !j.started.Load() {
			return err
		}
		if err := j.pause.Wait(ctx, err); err != nil {
			return err
		}
		j.repeats.CompareAndSwap(nil, new(sync.Map))
	}
}

// checkLogs refuses a source or destination that is not one log or topic, or that contradicts the options. It sets
// j.ofTopic and j.withGroups.
func (j *job) checkLogs() error {
	if j.from.holdsLogs() && !topicfile.IsCopy(j.from.Location) {
		return j.from.Error("open", ErrManyLogs)
	}
	if err := j.checkGroupsOption(); err != nil {
		return err
	}
	inTopic := j.to.inTopic()
	if j.Groups && inTopic {
		return fmt.Errorf("%s: %w: the partitions of a topic share their groups and settings; mirror the whole topic, or omit --groups", j.to, fs.ErrInvalid)
	}
	j.withGroups = !j.NoGroups && !inTopic && j.bothHoldGroups()
	source, err := j.from.Identify(context.Background())
	if err != nil {
		return err
	}
	if dest, err := j.to.Identify(context.Background()); ignore(err, fs.ErrNotExist) != nil && !archive.IsLostTopic(err) {
		return err
	} else if err == nil && dest.Instance == source.Instance {
		return fmt.Errorf("%w: %s and %s are the same log; specify another destination", fs.ErrInvalid, j.from, j.to)
	}
	j.ofTopic, err = j.from.isTopic()
	return err
}

// checkOptions refuses options that contradict each other.
func (j *job) checkOptions() error {
	switch {
	case j.Groups && j.NoGroups:
		return fmt.Errorf("%w: Options.Groups and Options.NoGroups are both set", fs.ErrInvalid)
	case j.Erasures && j.NoErasures:
		return fmt.Errorf("%w: Options.Erasures and Options.NoErasures are both set", fs.ErrInvalid)
	}
	return nil
}

// checkGroupsOption refuses Options.Groups unless both ends hold groups.
func (j *job) checkGroupsOption() error {
	if j.Groups && !j.bothHoldGroups() {
		return fmt.Errorf("%w: object storage holds no groups or settings; omit --groups", fs.ErrInvalid)
	}
	return nil
}

// bothHoldGroups reports whether the backends of the source and the destination store groups and settings.
func (j *job) bothHoldGroups() bool {
	_, from := j.from.backend.(groupStore)
	_, to := j.to.backend.(groupStore)
	return from && to
}

func newJob(opts *Options) *job {
	j := &job{slots: make(chan struct{}, maxCopying), at: map[int]progress{}, warned: new(sync.Map)}
	if opts != nil {
		j.Options = *opts
	}
	j.fs, j.patience = cmp.Or(j.fs, vfs.OS), cmp.Or(j.patience, defaultPatience)
	j.Logger = cmp.Or(j.Logger, notice.NoLogger)
	return j
}

// child returns a job for other logs, which shares the limits and warnings of j.
func (j *job) child(from, to store.Location) *job {
	c := newJob(&j.Options)
	c.from, c.to, c.slots, c.warned = newEndpoint(from), newEndpoint(to), j.slots, j.warned
	c.All, c.Progress, c.Checking = false, nil, nil
	return c
}

// noticeOnce logs a notice about the log e, unless the same one was logged before.
func (j *job) noticeOnce(code notice.Code, e endpoint, format string, args ...any) {
	n := notice.Newf(code, e.String(), format, args...)
	if _, repeated := j.warned.LoadOrStore(n.Error(), true); !repeated {
		notice.Log(j.Logger, n)
	}
}

// warnOnce logs a warning, unless the same one was logged before. With Options.Follow, the same condition can recur at
// every update.
func (j *job) warnOnce(message string, args ...any) {
	if _, repeated := j.warned.LoadOrStore(fmt.Sprint(message, args), true); !repeated {
		j.Logger.Warn(message, args...)
	}
}

// checkSource refuses a source whose lines are not records.
func (j *job) checkSource(ctx context.Context) error {
	if source, ok := j.from.backend.(directory); ok {
		return source.refuseForeign(ctx)
	}
	return nil
}

// job is one call of Copy or Check.
type job struct {
	Options
	from, to    endpoint
	ofTopic     bool          // the source is a topic
	withGroups  bool          // groups, dead letters and settings are copied or compared too
	toBackup    bool          // the destination is a backup, to which copied groups and limits do not apply
	keepsErased atomic.Bool   // the destination was found to hold records or dead letters that were erased
	slots       chan struct{} // has an element for each partition that is being copied
	started     atomic.Bool   // the destination has passed its checks
	hasRecords  atomic.Bool   // a log of the destination was found with records

	leftOut atomic.Pointer[error] // why some records of the source are not copied; nil if all are

	// starting counts the partitions of a following job that have yet to catch up since they were opened. The last
	// one to do so ends the pause.
	starting atomic.Int64
	pause    shortage.Pause
	repeats  atomic.Pointer[sync.Map] // the messages of the destination's writers during the pause; nil outside one

	unmarking sync.Mutex // guards unmarked
	unmarked  bool       // the ledger of the destination no longer has its earlier end

	lettersOf *job // if this job is for dead letters, the job for their log

	earlierHold map[string]offsets.Entry // offsets of the mirror's group in the source before this call

	writer      partition.Options // the settings and mode for a local destination
	limits      ownLimits         // the retention limits that a local destination applies
	warned      *sync.Map         // the warnings that were already logged
	groupsTried atomic.Bool       // with Options.Follow, the groups were copied once, or that failed

	mu     sync.Mutex
	result Result
	at     map[int]progress // progress by partition number, which is 0 outside a topic

	checked, toCheck int64 // bytes read and expected in all, for Options.Checking; guarded by mu
}

// progress is how far the copy of one partition has come.
type progress struct {
	next, end uint64      // the next offsets of the destination and of the source
	published uint64      // readers of the destination see the records below this offset
	log       position.ID // the ID of the source
}

// advance stores the progress of a partition, adds records of size bytes in total to the result,
// and calls Options.Progress.
func (j *job) advance(number int, at progress, records int, size int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	old := j.at[number]
	j.at[number] = at
	j.result.Behind += (at.end - at.next) - (old.end - old.next)
	j.result.Records += uint64(records)
	j.result.Bytes += int64(size)
	if j.Progress != nil && records > 0 {
		j.Progress(j.result)
	}
}

// positions returns the progress of each partition.
func (j *job) positions() map[int]progress {
	j.mu.Lock()
	defer j.mu.Unlock()
	return maps.Clone(j.at)
}

// meter returns a function that reports to Options.Checking the progress of a read. total is the number of records to
// read. Each call adds the number and size of the records that were read. The size of the whole read is estimated from
// their average.
func (j *job) meter(total uint64) func(records uint64, size int) {
	var count uint64
	var done int64
	report := j.pass()
	return func(records uint64, size int) {
		count += records
		done += int64(size)
		if count > 0 {
			report(done, int64(float64(done)/float64(count)*float64(max(total, count))))
		}
	}
}

// pass returns a function with which one pass over a log reports how many bytes it has read, and how many it expects.
// Options.Checking receives the sums of all passes.
func (j *job) pass() func(done, total int64) {
	var lastDone, lastTotal int64
	return func(done, total int64) {
		if j.Checking == nil {
			return
		}
		j.mu.Lock()
		defer j.mu.Unlock()
		j.checked += done - lastDone
		j.toCheck += total - lastTotal
		lastDone, lastTotal = done, total
		j.Checking(j.checked, j.toCheck)
	}
}

// limited runs do when fewer than maxCopying other calls are running.
func (j *job) limited(ctx context.Context, do func() error) error {
	select {
	case j.slots <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-j.slots }()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return do()
}

// ignore returns err, or nil if err matches target.
func ignore(err, target error) error {
	if errors.Is(err, target) {
		return nil
	}
	return err
}

// sleep waits for d, or returns the cause if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
