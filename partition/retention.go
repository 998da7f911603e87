package partition

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/settings"
)

// Retention limits how much a log keeps. The zero value keeps everything.
//
// Retention drops whole sealed segments, oldest first. A size limit drops a
// segment only if the newer segments alone reach that limit. The log can
// therefore exceed a limit by one segment, plus the records appended during a
// round. If several limits are set, the strictest applies.
//
// The writer derives the segment limits that MaxBytes, MaxRecords and MaxAge need,
// unless [Options] sets them. A segment is then about an eighth of a large limit, or
// as large as a small one.
//
// The writer runs a round of retention in the background after Open, after each
// roll, periodically if MaxAge is set, and during Close. Dropped records cannot
// be recovered, and reading them returns a [*RangeError]. In an audit log with a signed
// policy, a round drops only what that policy allows too; see [Options.SigningKey].
//
// A log on a cluster has no segments, so the limits apply to single records, and MaxSegments
// is refused. Ages come from the servers' clocks. A round runs at most five seconds after an
// append, periodically if MaxAge is set, and during Close. It can keep about 3% more than
// MaxBytes. To apply a size limit, the writer reads each record back once to measure it.
type Retention struct {
	// MaxBytes is the number of bytes of records to keep. It excludes the index,
	// which takes 8 bytes per record. 0 means no limit.
	//
	// It counts uncompressed bytes. Compression therefore lowers disk use, and neither
	// undoing it nor a delay in it makes retention drop more records.
	MaxBytes int64
	// MaxRecords is the number of records to keep. 0 means no limit.
	MaxRecords uint64
	// MaxSegments is the number of segments to keep, including the active segment
	// unless it is empty. 0 means no limit. It needs a segment limit or calls to
	// [Partition.Roll]. Without such a limit, Open warns even if there is no Logger.
	MaxSegments int
	// MaxAge is how long to keep a segment after its last append. 0 means no limit.
	// A number without a unit, such as 28, is in nanoseconds. An age below a second is therefore refused with
	// [fs.ErrInvalid], unless it is a whole number of milliseconds.
	//
	// Age comes from the modification time of the records file, not from timestamps
	// in the records. If the segment's index and checksum file are both older, the
	// later of their times is used, so saving or touching the records has no effect.
	//
	// If that time is in the future, the time of the next segment with a valid time
	// is used. If there is none, the segment is kept. A missing segment, such as one
	// in cold storage, has no age, so MaxAge drops neither it nor any later segment.
	// Crash recovery rewrites the end of a segment, which resets its age.
	MaxAge time.Duration

	// Hold, if not nil, returns the records to keep despite the limits. It is called
	// before each round. If it fails, nothing is dropped.
	//
	// If Hold is nil, each consumer group that is registered with the log or its
	// topic holds the records that it has not consumed. See package group. Use
	// [HoldNothing] to ignore the groups.
	Hold HoldFunc

	// MaxHeldBytes and MaxHeldAge limit the effect of holds. A held segment that
	// exceeds one of the limits above is dropped once MaxHeldBytes of records follow
	// it, or once it is older than MaxHeldAge. The loss is reported in
	// [TrimPlan.Lost], in [RetentionStats] and to [Options.Logger]. 0 means no limit.
	MaxHeldBytes int64
	MaxHeldAge   time.Duration
}

// any reports whether any limit is set.
func (r *Retention) any() bool {
	return r.MaxBytes > 0 || r.MaxRecords > 0 || r.MaxSegments > 0 || r.MaxAge > 0
}

// check rejects negative limits.
func (r *Retention) check() error {
	if r.MaxBytes < 0 || r.MaxSegments < 0 || r.MaxAge < 0 {
		return fmt.Errorf("%w: retention limits must not be negative: MaxBytes %d, MaxSegments %d, MaxAge %v", fs.ErrInvalid, r.MaxBytes, r.MaxSegments, r.MaxAge)
	}
	if r.MaxHeldBytes < 0 || r.MaxHeldAge < 0 {
		return fmt.Errorf("%w: hold limits must not be negative: MaxHeldBytes %d, MaxHeldAge %v", fs.ErrInvalid, r.MaxHeldBytes, r.MaxHeldAge)
	}
	return nil
}

// values returns the limits of r as settings.
func (r *Retention) values() settings.Values {
	return settings.Values{
		MaxBytes: r.MaxBytes, MaxRecords: r.MaxRecords, MaxSegments: r.MaxSegments, MaxAge: r.MaxAge,
		MaxHeldBytes: r.MaxHeldBytes, MaxHeldAge: r.MaxHeldAge,
	}
}

// setValues replaces the limits of r with those of v.
func (r *Retention) setValues(v settings.Values) {
	r.MaxBytes, r.MaxRecords, r.MaxSegments, r.MaxAge = v.MaxBytes, v.MaxRecords, v.MaxSegments, v.MaxAge
	r.MaxHeldBytes, r.MaxHeldAge = v.MaxHeldBytes, v.MaxHeldAge
}

// Hold keeps the records from Offset on for the consumer called Name.
type Hold struct {
	Name   string `json:"name"`
	Offset uint64 `json:"offset"`
}

// HoldFunc returns the current holds on a log. They must not change until release
// is called, which happens once the outcome of the trim is durable. release may
// be nil.
type HoldFunc func() (holds []Hold, release func(), err error)

// HoldNothing is a [HoldFunc] that lets retention drop records that consumer
// groups have not consumed.
func HoldNothing() (holds []Hold, release func(), err error) { return nil, nil, nil }

const (
	// retryRetention is the delay before a background job tries again, after it has failed or found
	// segments held. Nothing signals that a hold was released, so retention polls.
	retryRetention = 10 * time.Second

	// maxAgeRound is the longest time between two checks of segment ages.
	maxAgeRound = time.Minute

	// storeRound is how long a writer on a cluster waits after an append before it applies
	// retention, so that one round covers many appends. minStoreRound is the shortest time between
	// two of its checks for expired records.
	storeRound    = 5 * time.Second
	minStoreRound = 250 * time.Millisecond
)

// retainer applies retention and compression in the background. Both run in one loop, so that
// compression spends no time on segments that retention is about to drop.
type retainer struct {
	*target
	trimmer    *trimmer
	compressor *compressor // nil without Options.Compress
	appender   appender    // reports whether this writer has stored a record
	configured Setting     // the options that came from the log's stored settings
	wakeup     wakeup      // signaled after a roll or, in a log without segments, an append
	started    bool        // the loop has begun its first round; read it only after the loop has ended
}

// run applies retention and compression to a local log until ctx ends. It runs a round at the
// start, after each roll, and periodically if an age limit is set or work remains. After ctx has
// ended, it applies retention once more.
func (r *retainer) run(ctx context.Context) {
	if !r.awaitUse(ctx.Done()) {
		return
	}
	r.started = true
	opened := r.opts.Retention
	policy := TrimPolicy{Retention: opened, brief: true, routine: true, reread: r.configured & settings.Limits}
	for closing := false; ; {
		wait := time.Duration(math.MaxInt64)
		if opened.any() {
			plan, err := r.trimmer.trim(&policy, false)
			r.trimmer.logTrim(&plan, err)
			if err != nil || len(plan.Held) > 0 || plan.awaitsPolicy {
				wait = retryRetention
			}
		}
		if closing {
			return
		}
		if opened.MaxAge > 0 {
			wait = min(wait, max(opened.MaxAge/8, time.Millisecond), maxAgeRound)
		}
		// Compression comes second, so that it spends no time on dropped segments.
		if r.compressor != nil {
			more, retry := r.compressor.round(ctx)
			if more && ctx.Err() == nil {
				continue
			}
			if retry {
				wait = min(wait, retryRetention)
			}
		}
		select {
		case <-time.After(wait):
		case <-r.wakeup:
		case <-ctx.Done():
			// Trim once more, so that what the log keeps does not depend on whether a round ran just before Close.
			closing = true
		}
	}
}

// runStore applies the retention limits to a log on a cluster until ctx ends, and then once more.
// It waits before its first round of trimming, so a short-lived writer trims only once, when it closes. Each round reads
// the stored settings again, because a log can have too many writers to restart them all after a
// limit is raised.
func (r *retainer) runStore(ctx context.Context, limits Retention) {
	if !r.awaitUse(ctx.Done()) {
		return
	}
	for wait := storeRound; ; {
		if limits.MaxAge > 0 {
			wait = min(wait, max(limits.MaxAge/8, minStoreRound), maxAgeRound)
		}
		due := time.After(wait)
		select {
		case <-due:
		case <-ctx.Done():
		case <-r.wakeup:
			select {
			case <-due:
			case <-ctx.Done():
			case <-time.After(storeRound):
			}
		}
		last := ctx.Err() != nil
		var plan TrimPlan
		current, _, err := r.storeLimits()
		if err != nil {
			r.trimmer.stats.countTrim(&plan, err)
		} else {
			limits = current
			if limits.any() {
				plan, err = r.trimmer.trim(&TrimPolicy{Retention: limits, brief: true, background: true, routine: true}, false)
			}
		}
		r.trimmer.logTrim(&plan, err)
		if last {
			return
		}
		wait = math.MaxInt64
		if err != nil || len(plan.Held) > 0 || plan.awaitsPolicy {
			wait = retryRetention
		}
	}
}

// idleStart is how long a writer that has appended nothing waits before it applies the retention and compression of the
// log's stored settings. If it waited indefinitely, the records of an idle service would never expire.
const idleStart = time.Minute

// SetTopicUsed makes used count like an append to this log. Short-lived writers of a topic would otherwise never trim
// a partition that gets no more records.
func (o *privateOptions) SetTopicUsed(used *atomic.Bool) { o.topicUsed = used }

// awaitUse blocks until background retention and compression may start. If they come from stored
// settings, that is once this writer has stored a record, has met a full disk or has been open for
// idleStart, so a program with invalid input drops nothing. It returns false if quit is closed
// before then. It polls, so that it adds no work to appends.
func (r *retainer) awaitUse(quit <-chan struct{}) bool {
	if r.configured&^(SegmentLimits|SettingSearchIndex) == 0 {
		return true
	}
	used := func() bool {
		full := r.trimmer.writer != nil && private.Of(r.trimmer.writer).NoSpace()
		return full || r.appender.Stats().Records > 0 || r.opts.topicUsed != nil && r.opts.topicUsed.Load()
	}
	idle := time.After(idleStart)
	for delay := time.Millisecond; !used(); delay = min(2*delay, time.Second) {
		select {
		case <-time.After(delay):
		case <-idle:
			return true
		case <-quit:
			// The statistics omit buffered records, so flush them and look again. If that fails, Close reports the error.
			return used() || r.opts.Sync == SyncBuffered && r.appender.Sync() == nil && used()
		}
	}
	return true
}

// trimNotices lists the lasting conditions that keep a background trim from dropping segments. They are saved so that
// each is logged only when it changes.
type trimNotices struct {
	err     string // the error of the trim; "" if it succeeded
	holders string // the names of the consumers that hold segments
	// misdated is set if a segment is kept because its files were modified recently, although a later segment has
	// expired.
	misdated bool
	// overruled is set if the signed policy of an audit log keeps segments that the retention limits would drop.
	overruled bool
}

// logTrim logs the outcome of a background trim. It logs a lasting condition, such as an error or a consumer that still
// needs old segments, only if that differs from the previous trim.
func (t *trimmer) logTrim(plan *TrimPlan, err error) {
	logger := t.opts.Logger
	if plan.Done {
		segments, records, bytes := plan.Dropped()
		logger.Debug("retention dropped segments", "log", t.local.Path,
			"segments", segments, "records", records, "bytes", bytes, "start", plan.NewStart)
		if plan.Unauthorized && !t.warnedUnsigned.Swap(true) {
			logger.Warn("retention dropped records without a signed policy, so 'jlq verify' fails; see --signing-key in 'jlq help config'", "log", t.local.Path)
		}
		for _, l := range plan.Lost {
			logger.Warn("retention dropped records that were still needed", "log", t.local.Path,
				"by", l.Name, "offset", l.Offset, "records", l.Records)
		}
	}
	var names []string
	for _, h := range plan.Held {
		names = append(names, h.Name)
	}
	now := trimNotices{err: errorText(err), holders: strings.Join(names, ", "), misdated: plan.misdated, overruled: plan.overruled}
	t.loggedMu.Lock()
	before := t.logged
	t.logged = now
	t.loggedMu.Unlock()
	if now.overruled && !before.overruled {
		logger.Warn("retention keeps segments, because its limits are stricter than the signed policy; run 'jlq config' for details", "log", t.local.Path, "base", plan.NewStart)
	}
	if now.misdated && !before.misdated {
		logger.Warn("retention keeps expired segments, because an earlier segment has newer files; run 'jlq trim' for details",
			"log", t.local.Path, "base", plan.NewStart)
	}
	if now.holders != before.holders && now.holders != "" {
		logger.Info("retention keeps segments that are still needed", "log", t.local.Path, "by", now.holders)
	}
	if now.err != before.err && err != nil {
		logger.Warn("retention could not drop segments and will retry", "log", t.local.Path, "error", err)
	}
}
