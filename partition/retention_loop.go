package partition

import (
	"context"
	"math"
	"sync/atomic"
	"time"
)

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
	policy := TrimPolicy{Retention: r.opts.Retention, brief: true, routine: true}
	for closing := false; ; {
		wait := time.Duration(math.MaxInt64)
		if policy.any() {
			plan, err := r.trimmer.trim(&policy, false)
			r.trimmer.logTrim(&plan, err)
			if err != nil || len(plan.Held) > 0 || plan.awaitsPolicy {
				wait = retryRetention
			}
		}
		if closing {
			return
		}
		if policy.MaxAge > 0 {
			wait = min(wait, max(policy.MaxAge/8, time.Millisecond), maxAgeRound)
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
// settings, that is once this writer has stored a record or has been open for idleStart, so a
// program that fails to append drops nothing. It returns false if quit is closed before then. It
// polls, so that it adds no work to appends.
func (r *retainer) awaitUse(quit <-chan struct{}) bool {
	if r.configured&^(SegmentLimits|SettingSearchIndex) == 0 {
		return true
	}
	used := func() bool {
		return r.appender.Stats().Records > 0 || r.opts.topicUsed != nil && r.opts.topicUsed.Load()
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
