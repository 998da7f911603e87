package partition

import (
	"context"
	"math"
	"time"
)

const (
	// retryRetention is the delay after a round that failed or found segments held.
	// Nothing signals that a hold was released, so the loop polls.
	retryRetention = 10 * time.Second

	// maxAgeRound is the longest time between two checks of segment ages.
	maxAgeRound = time.Minute

	// storeRound is how long a writer of a log without segments collects appends for one round.
	// minStoreRound is the shortest time between its checks of ages.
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

// run applies Options.Retention and Options.Compress until Close cancels ctx.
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
			if more, retry := r.compressor.round(ctx); more && !r.compressor.closed.Load() {
				continue
			} else if retry {
				wait = min(wait, retryRetention)
			}
		}
		select {
		case <-time.After(wait):
		case <-r.wakeup:
		case <-ctx.Done():
			// A final round makes the result independent of when Close is called.
			closing = true
		}
	}
}

// runStore is retentionLoop for a log without segments. It waits before its first
// round, so a short-lived writer runs only the one in Close. Each round reads the stored
// settings again, because a log can have too many writers to restart after a limit is raised.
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
		} else if limits = current; limits.any() {
			plan, err = r.trimmer.trim(&TrimPolicy{Retention: limits, brief: true, background: true, routine: true}, false)
		}
		r.trimmer.logTrim(&plan, err)
		if last {
			return
		}
		if wait = math.MaxInt64; err != nil || len(plan.Held) > 0 || plan.awaitsPolicy {
			wait = retryRetention
		}
	}
}

// idleStart is how long a writer that stores nothing delays stored retention and
// compression. Without a limit, the records of an idle service would never expire.
const idleStart = time.Minute

// awaitUse blocks until background retention and compression may start; see
// [Config]. It returns false if quit was closed and no record has been stored.
// It polls, so that appends pay nothing for it.
func (r *retainer) awaitUse(quit <-chan struct{}) bool {
	if r.configured&^(SegmentLimits|SettingSearchIndex) == 0 {
		return true
	}
	used := func() bool { return r.appender.Stats().Records > 0 }
	idle := time.After(idleStart)
	for delay := time.Millisecond; !used(); delay = min(2*delay, time.Second) {
		select {
		case <-time.After(delay):
		case <-idle:
			return true
		case <-quit:
			// Buffered records count once they are flushed. Close reports a failure.
			return used() || r.opts.Sync == SyncBuffered && r.appender.Sync() == nil && used()
		}
	}
	return true
}
