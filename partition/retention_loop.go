package partition

import (
	"context"
	"math"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/storage/settings"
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

// RetentionStats counts the work of [Options.Retention] and of explicit trims since
// the partition was opened.
type RetentionStats struct {
	Rounds   uint64 `json:"rounds"`          // retention checks and trims
	Segments uint64 `json:"segments"`        // segments dropped; 0 on a cluster
	Records  uint64 `json:"records"`         // records dropped
	Bytes    int64  `json:"bytes"`           // bytes of records dropped; see TrimPlan.Ranges
	Held     []Hold `json:"held,omitempty"`  // holds that kept segments in the last round
	Lost     uint64 `json:"lost,omitempty"`  // records dropped despite a hold
	Error    string `json:"error,omitempty"` // error of the last round, if any
}

// retentionState controls the background loops, and holds their statistics and those of all trims.
type retentionState struct {
	rolled  chan struct{}      // nil if the retention loop does not run
	stop    context.CancelFunc // ends the loops; nil if none runs
	running sync.WaitGroup
	started bool // the loop got past awaitUse; read it after running.Wait

	mu          sync.Mutex
	stats       RetentionStats
	compression CompressionStats
	search      SearchIndexStats
	// The last values that were logged, so that each is logged once.
	loggedError, loggedHolders      string
	loggedMisdated, loggedOverruled bool
}

// wake requests a round, because the log has rolled or, without segments, has grown.
func (r *retentionState) wake() {
	select {
	case r.rolled <- struct{}{}:
	default: // a round is pending, or no loop runs
	}
}

// retentionLoop applies Options.Retention and Options.Compress until Close cancels ctx.
func (p *Partition) retentionLoop(ctx context.Context) {
	if !p.awaitUse(ctx.Done()) {
		return
	}
	p.retention.started = true
	policy := TrimPolicy{Retention: p.opts.Retention, brief: true, routine: true}
	for closing := false; ; {
		wait := time.Duration(math.MaxInt64)
		if policy.any() {
			plan, err := p.trim(&policy, false)
			p.logTrim(&plan, err)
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
		if p.opts.Compress {
			if more, retry := p.compressSealed(ctx); more && !p.closed.Load() {
				continue
			} else if retry {
				wait = min(wait, retryRetention)
			}
		}
		select {
		case <-time.After(wait):
		case <-p.retention.rolled:
		case <-ctx.Done():
			// A final round makes the result independent of when Close is called.
			closing = true
		}
	}
}

// startStoreRetention starts the background retention of a log without segments, if it has limits.
func (p *Partition) startStoreRetention() error {
	limits, configured, err := p.storeLimits()
	if err != nil || !limits.any() {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	p.configured, p.retention.stop, p.retention.rolled = configured, stop, make(chan struct{}, 1)
	p.retention.running.Go(func() { p.storeRetentionLoop(ctx, limits) })
	return nil
}

// storeLimits returns Options.Retention with the settings that are stored now, and which those are.
func (p *Partition) storeLimits() (Retention, Setting, error) {
	o := p.opts
	if o.Override == AllSettings {
		return o.Retention, 0, nil
	}
	c, _, err := readConfig(p.loc)
	o.Override |= settings.NeedSegments
	configured := c.apply(&o)
	return o.Retention, configured, err
}

// storeRetentionLoop is retentionLoop for a log without segments. It waits before its first
// round, so a short-lived writer runs only the one in Close. Each round reads the stored
// settings again, because a log can have too many writers to restart after a limit is raised.
func (p *Partition) storeRetentionLoop(ctx context.Context, limits Retention) {
	if !p.awaitUse(ctx.Done()) {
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
		case <-p.retention.rolled:
			select {
			case <-due:
			case <-ctx.Done():
			case <-time.After(storeRound):
			}
		}
		last := ctx.Err() != nil
		var plan TrimPlan
		current, _, err := p.storeLimits()
		if err != nil {
			p.retention.count(&plan, err)
		} else if limits = current; limits.any() {
			plan, err = p.trim(&TrimPolicy{Retention: limits, brief: true, background: true, routine: true}, false)
		}
		p.logTrim(&plan, err)
		if last {
			return
		}
		if wait = math.MaxInt64; err != nil || len(plan.Held) > 0 || plan.awaitsPolicy {
			wait = retryRetention
		}
	}
}

// count adds a trim to the statistics.
func (r *retentionState) count(plan *TrimPlan, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.Rounds++
	r.stats.Held, r.stats.Error = plan.Held, errorText(err)
	if !plan.Done {
		return
	}
	segments, records, bytes := plan.Dropped()
	if !plan.Ranges {
		r.stats.Segments += uint64(segments)
	}
	r.stats.Records += records
	r.stats.Bytes += bytes
	lost := uint64(0)
	for _, l := range plan.Lost {
		lost = max(lost, l.Records) // the ranges overlap
	}
	r.stats.Lost += lost
}

// logTrim logs a background trim. It logs errors and holders only when they change.
func (p *Partition) logTrim(plan *TrimPlan, err error) {
	if plan.Done {
		segments, records, bytes := plan.Dropped()
		p.opts.Logger.Debug("retention dropped segments", "log", p.place.Path,
			"segments", segments, "records", records, "bytes", bytes, "start", plan.NewStart)
		for _, l := range plan.Lost {
			p.opts.Logger.Warn("retention dropped records that were still needed", "log", p.place.Path,
				"by", l.Name, "offset", l.Offset, "records", l.Records)
		}
	}
	var names []string
	for _, h := range plan.Held {
		names = append(names, h.Name)
	}
	r, holders := &p.retention, strings.Join(names, ", ")
	r.mu.Lock()
	newHolders, newError := holders != r.loggedHolders, errorText(err) != r.loggedError
	r.loggedHolders, r.loggedError = holders, errorText(err)
	newMisdated := plan.misdated && !r.loggedMisdated
	newOverruled := plan.overruled && !r.loggedOverruled
	r.loggedMisdated, r.loggedOverruled = plan.misdated, plan.overruled
	r.mu.Unlock()
	if newOverruled {
		p.opts.Logger.Warn("retention keeps segments, because its limits are stricter than the signed policy; run 'jlq config' for details", "log", p.place.Path, "base", plan.NewStart)
	}
	if newMisdated {
		p.opts.Logger.Warn("retention keeps expired segments, because an earlier segment has newer files; run 'jlq trim' for details",
			"log", p.place.Path, "base", plan.NewStart)
	}
	if newHolders && holders != "" {
		p.opts.Logger.Info("retention keeps segments that are still needed", "log", p.place.Path, "by", holders)
	}
	if newError && err != nil {
		p.opts.Logger.Warn("retention could not drop segments and will retry", "log", p.place.Path, "error", err)
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
