package partition

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

const (
	// eagerTimesBytes is how many bytes of new records start an update of the times at once, so that a bulk load leaves
	// little to Close. Fewer wait for searchPoll, because each update costs a sync.
	eagerTimesBytes = 16 * skipindex.BlockBytes

	// reviewTimes is the shortest time between two updates of all segments.
	reviewTimes = time.Minute
)

// timeKeeper stores the earliest and latest time of each block of a partition, in a search index without words. Missing
// times only make a search slower, so no failure is reported. An idle writer does no work.
type timeKeeper struct {
	*target
	live  *segment.Live
	grown wakeup // signals that a block is complete, or that a segment has begun

	end     int64        // the position after the last record that published has seen
	pending atomic.Int64 // the bytes by which the log has grown since the last successful update began
	due     atomic.Bool  // those bytes have completed a block

	// Only the background goroutine uses these, and then [Partition.Close] after that goroutine has ended.
	base  uint64 // the first offset of the active segment when the last successful update began, or at Open
	fresh uint64 // the next offset at that time
}

// keepsTimes reports whether the log gets times by default. Queries use a search index only on the real file system.
func (t *target) keepsTimes() bool {
	return !t.local.Plain && (vfs.IsOS(t.opts.FS) || t.opts.timesAnyFS)
}

// newTimeKeeper must be called before the writer of live starts. end is the position after the last record.
func newTimeKeeper(t *target, live *segment.Live, end int64) *timeKeeper {
	k := &timeKeeper{target: t, live: live, grown: make(wakeup, 1), end: end, base: live.Base(), fresh: live.Next()}
	live.OnPublish(k.published)
	return k
}

// published notes that the writer has added the records at the positions [from, to) of the active segment. It judges by
// positions, so that the small appends of many short-lived writers add up to a block.
func (k *timeKeeper) published(from, to int64) {
	if from < k.end {
		k.end = 0 // A new segment has begun.
	}
	k.pending.Add(to - k.end) // That includes what other writers of a shared log have added.
	k.end = to
	if from/skipindex.BlockBytes != to/skipindex.BlockBytes {
		k.due.Store(true)
		k.grown.signal()
	} else if from == 0 {
		k.grown.signal()
	}
}

// run keeps the times up to date until ctx ends. It reviews all segments soon after Open, and again from time to time
// while the log grows or an update fails.
func (k *timeKeeper) run(ctx context.Context) {
	var recent <-chan time.Time
	review, pause := time.After(searchPoll), reviewTimes
	for {
		all := false
		select {
		case <-ctx.Done():
			return
		case <-k.grown:
			if k.pending.Load() < eagerTimesBytes {
				if recent == nil {
					recent = time.After(searchPoll)
				}
				continue
			}
		case <-recent:
		case <-review:
			all, review = true, nil
		}
		recent = nil
		select {
		case indexerSlots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		begun := time.Now()
		succeeded := k.update(ctx, all, 1)
		<-indexerSlots
		if all { // The cost of a review grows with the number of segments.
			pause = min(max(reviewTimes, 100*time.Since(begun)), time.Hour)
		}
		if review == nil && !(all && succeeded) {
			review = time.After(pause)
		}
	}
}

// finish stores the times of the records that this writer has appended, and of a bounded part of any backlog, so that a
// log with only short-lived writers catches up too. It runs after the writer's lock is released, and takes no slot,
// because another partition may hold that for a long time.
func (k *timeKeeper) finish() {
	if k.due.Load() || k.live.Base() != k.base {
		k.update(context.Background(), false, 2)
	}
}

// update stores the times of the new records, or of all. New records that follow a backlog in their segment become part of
// that backlog, because the blocks of a segment are consecutive.
func (k *timeKeeper) update(ctx context.Context, all bool, workers int) (succeeded bool) {
	due, pending := k.due.Swap(false), k.pending.Load()
	base, next := k.live.Base(), k.live.Published()
	opts := skipindex.TimesOptions{Fresh: &k.fresh, Workers: workers}
	if !all {
		opts.Budget = pending + skipindex.MinBudget
	}
	if !k.updateTimes(ctx, opts) {
		if due {
			k.due.Store(true)
		}
		return false
	}
	k.pending.Add(-pending)
	k.base, k.fresh = base, next
	return true
}

// updateTimes runs [skipindex.UpdateTimes] on the log. It opens its own reader, because that of a partition is closed
// before the last update.
func (t *target) updateTimes(ctx context.Context, opts skipindex.TimesOptions) (succeeded bool) {
	opts.FS = t.opts.FS
	quiet := t.opts.storedReader()
	quiet.Logger = slog.New(slog.DiscardHandler)
	log, err := reader.Open(t.local.Path, quiet)
	if err == nil {
		err = errors.Join(skipindex.UpdateTimes(ctx, log, opts), log.Close())
	}
	if err != nil && ctx.Err() == nil {
		t.opts.Logger.Debug("cannot store the times of blocks; searches by time read their records", "log", t.local.Path, "error", err)
	}
	return err == nil
}
