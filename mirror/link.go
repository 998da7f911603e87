package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// link is the state of copying or checking one partition. It belongs to one goroutine.
type link struct {
	*job
	from, to   endpoint
	number     int // the partition's number in its topic
	partitions int // number of partitions in the destination's topic.json; 0 outside a topic
	// preparing is set if the link only creates or checks the destination, and a later link copies to it.
	preparing bool

	source *openLog
	// rotated holds the older files of a plain-file source that another program has renamed, and that were already
	// examined for a warning. It is nil before the first examination.
	rotated map[rotatedVersion]bool

	// These fields describe the destination.
	start, next uint64             // its first and next offsets
	unpublished uint64             // how many of its last records stay hidden from readers until their checkpoint is stored
	destID      position.ID        // its ID
	lastCheck   string             // short hash of its last record; "" if that was never read
	signed      *merkle.Checkpoint // its checkpoint, or nil
	// frontier is the right edge of the Merkle tree of signed, which is enough to extend that tree. It is nil until
	// this link stores a checkpoint.
	frontier *merkle.Frontier
	hashing  bool // the link stores the hashes of new records; set for a cluster that has lost no earlier hashes

	signedErased  merkle.Erased  // the signed erasures of the source, as of the checkpoint that is being copied
	sourceNext    uint64         // the next offset of the source at the last update
	readable      uint64         // with Options.SkipExpired, the first offset of the source that can be read
	skipReason    string         // why the records below readable cannot be read
	unsignedSince time.Time      // since when the record at next has awaited a signature; zero if it has not
	identity      store.Identity // the identity of the source when it was opened

	// erasedAhead holds the erasures that a local destination listed past its end when it was opened.
	erasedAhead *erasure.List

	keys     keyed     // the keyed batches among the records that are being copied
	keysLost bool      // the source is known to have idempotency keys that cannot be copied
	handled  *erasures // the lists of the source that were last applied or remembered; nil before that
}

// run copies the partition once, or until ctx ends if the job follows.
func (l *link) run(ctx context.Context) error {
	var began time.Time
	err := l.limited(ctx, func() error {
		began = time.Now()
		err := l.openAndCopy(ctx)
		if err == nil {
			err = l.noteUnreadable()
		}
		// This comes last, so that a backup with a hole still gets the new records.
		if dest, ok := l.to.backend.(directory); ok && err == nil {
			err = dest.checkComplete(ctx, l)
		}
		if err != nil || !l.Follow {
			// Close the logs before l.limited lets the next partition start, or a topic could have thousands of them open
			// at once.
			return l.close(err)
		}
		return nil
	})
	if err != nil || !l.Follow {
		return err
	}
	if l.starting.Add(-1) == 0 {
		l.pause.End()
		l.repeats.Store(nil)
	}
	return l.close(l.to.follow(ctx, l, began))
}

// openAndCopy opens both logs, and copies what the source has now.
func (l *link) openAndCopy(ctx context.Context) error {
	if dest, ok := l.to.backend.(lifecycle); ok {
		return dest.openAndCopy(ctx, l)
	}
	if err := l.begin(ctx); err != nil {
		return err
	}
	return l.update(ctx, !l.Follow) // a follower copies again soon, so it need not wait for a signature
}

// begin opens both logs unless they are open, and prepares the destination for new records.
func (l *link) begin(ctx context.Context) error {
	if l.source == nil {
		if err := l.open(ctx); err != nil {
			return err
		}
	}
	l.started.Store(true)
	if l.SkipExpired && l.empty() {
		if err := l.findReadable(ctx); err != nil {
			return err
		}
	}
	return l.to.backfill(ctx, l)
}

// update copies the records and erasures that the source has now. With awaitSignature, it waits for the last records of
// an audit log to be signed.
func (l *link) update(ctx context.Context, awaitSignature bool) error {
	before := l.next
	err := l.catchUp(ctx)
	for end := l.sourceNext; awaitSignature && err == nil && l.next < min(end, l.sourceNext); {
		if err := sleep(ctx, retry); err != nil {
			return err
		}
		// An error in reading the checkpoint is left for catchUp to report.
		if c, _, _ := l.sourceCheckpoint(); l.Follow && c != nil && c.Next() >= end {
			// The remaining records are signed now. They were unsigned when this update began, so they are recent
			// enough to wait for the next update.
			break
		}
		err = l.catchUp(ctx)
	}
	if isDamage(err) {
		// Damage stops every run at the same record, so the erasures of the records before it cannot wait.
		b, rememberErr := l.rememberErasures(ctx)
		l.warnOfBacklog(l.to, b)
		return cmp.Or(l.explainUnreadable(ctx, err), rememberErr)
	}
	if err != nil {
		return l.explainUnreadable(ctx, err)
	}
	return l.reconcile(ctx, before)
}

// report updates the job's progress for this partition, after records of size bytes in total were
// stored.
func (l *link) report(records, size int) {
	l.advance(l.number, progress{l.next, l.sourceNext, l.next - l.unpublished, l.identity.Log}, records, size)
}

// followEach copies each new record at once, until an error occurs or ctx ends. It calls check at intervals, unless
// that is nil.
func (l *link) followEach(ctx context.Context, check func(context.Context) error) error {
	var waiter reader.Waiter
	defer waiter.Close() // it only watches files, so an error loses nothing
	for checked, reported := time.Now(), l.next; ; {
		err := waiter.Wait(ctx, nil, poll, reader.Place{Log: l.source.Log, Next: l.next})
		due := time.Since(checked) >= poll
		if err == nil && due {
			if check != nil {
				err = check(ctx)
			}
			checked = time.Now()
		}
		if err == nil {
			err = l.reopenReplaced(ctx)
		}
		if err == nil {
			err = l.limited(ctx, func() error { return l.catchUp(ctx) })
		}
		// What adds no record is looked for only at intervals, because on a cluster that takes several requests.
		if err == nil && due {
			err = l.limited(ctx, func() error { return l.reconcile(ctx, reported) })
			reported = l.next
		}
		if err != nil {
			return err
		}
	}
}

// reconcile handles what appending does not copy: erasures of earlier records, and idempotency keys that the
// destination cannot take. before is the destination's next offset at the previous call.
func (l *link) reconcile(ctx context.Context, before uint64) error {
	if l.next > before {
		if err := l.warnOfKeys(ctx); err != nil {
			return err
		}
	}
	return l.updateErasures(ctx, before)
}

// reopenReplaced fails if the source was moved or deleted, and reopens it and compares the logs again if it was
// replaced. Without this check, the reader would keep the old files open and stay idle.
func (l *link) reopenReplaced(ctx context.Context) error {
	if !l.source.local() {
		return nil // other backends detect a replacement at each read
	}
	identity, err := l.from.Identify(ctx)
	for began := time.Now(); errors.Is(err, fs.ErrNotExist) && time.Since(began) < l.patience; {
		if err := sleep(ctx, retry); err != nil {
			return err
		}
		identity, err = l.from.Identify(ctx)
	}
	if err != nil || identity == l.identity {
		return err
	}
	err = l.source.Close()
	l.source = nil
	if err != nil {
		return err
	}
	if err := l.openSource(ctx); err != nil {
		return err
	}
	return l.compare(ctx, true)
}

// close closes both logs. It returns err if that is not nil, and otherwise the first error in
// closing. A shortage is joined with an error in closing the destination, because no pause may follow a failed sync.
func (l *link) close(err error) error {
	var failed error
	if dest, ok := l.to.backend.(directory); ok {
		failed = dest.close()
	}
	if failed != nil && vfs.Shortage(err) {
		err = errors.Join(err, failed)
	}
	err = cmp.Or(err, failed)
	if l.source != nil {
		err = cmp.Or(err, l.source.Close())
	}
	l.source = nil
	return err
}

func (l *link) openSource(ctx context.Context) (err error) {
	l.identity, err = l.from.Identify(ctx)
	if err != nil {
		return err
	}
	l.source, err = l.read(l.from, &reader.Options{WholeLines: l.Follow})
	return err
}

// open opens both logs, creates the destination if necessary, and checks that it can be continued.
func (l *link) open(ctx context.Context) error {
	if err := l.openSource(ctx); err != nil {
		return err
	}
	start, _, err := l.source.Bounds(ctx)
	if err != nil {
		return err
	}
	if err := l.to.open(ctx, l, start); err != nil {
		return err
	}
	return l.compare(ctx, true)
}

// catchUp copies the records and the checkpoint that the source has now.
//
// A trim of the source does no harm while the destination is empty, because the copy can start later. But the trim can
// remove records, or hashes of an audit log, while they are being read, which fails the attempt. catchUp then begins
// again.
func (l *link) catchUp(ctx context.Context) error {
	const attempts = 10
	for attempt, start := 1, l.next; ; attempt++ {
		err := l.copyNew(ctx)
		gone, ok := errors.AsType[*partition.RangeError](err)
		overtaken := ok && gone.Start > l.next // a trim dropped records that are not copied yet
		mayBeTrim := overtaken || errors.Is(err, merkle.ErrMismatch)
		copyBegun := !l.empty()
		lastAttempt := attempt == attempts
		switch {
		case overtaken && copyBegun:
			return l.gap(gone.Start)
		case overtaken && lastAttempt:
			return fmt.Errorf("%s: retention drops its records faster than they are read; keep them longer, and run the mirror again", l.from)
		case !mayBeTrim, copyBegun, lastAttempt:
			return err
		}
		now, _, boundsErr := l.source.Bounds(ctx)
		if boundsErr != nil || now == start {
			return cmp.Or(boundsErr, err)
		}
		start = now
	}
}

// copyNew makes one attempt to copy the new records of the source. It copies signed records first,
// with their checkpoint, and then any records that need not wait for a signature.
func (l *link) copyNew(ctx context.Context) error {
	// The checkpoint is read first, so that the bounds include its records.
	c, history, err := l.sourceCheckpoint()
	if err != nil {
		return err
	}
	start, end, err := l.resume(ctx)
	if err == nil && l.lastCheck == "" && !l.empty() && start < l.next && l.next < end {
		// The destination's last record is not compared yet, because the source did not reach that offset when it was
		// opened.
		err = l.compare(ctx, true)
	}
	if err != nil {
		return err
	}
	if err := l.adoptID(ctx); err != nil {
		return err
	}
	l.sourceNext = max(end, l.next)
	l.report(0, 0)
	if end > max(l.next, start) {
		l.warnOfRotated(ctx)
		if err := l.syncSource(end); err != nil {
			return err
		}
		if err := l.loadInherited(); err != nil {
			return err
		}
		if dest, ok := l.to.backend.(keyStore); ok {
			l.keys, err = dest.keysToCopy(ctx, l, l.next, end)
			if err != nil {
				return err
			}
			defer func() { l.keys = nil }()
		}
	}
	// Unlike later erasures, those from before 'audit init' are part of what the first checkpoint signs.
	if c != nil && l.signed == nil && l.Erasures && !l.empty() {
		if err := l.updateErasures(ctx, l.next); err != nil {
			return err
		}
	}
	before := l.next
	if c != nil {
		err = l.copySigned(ctx, c, history)
		if l.erasedDuringCopy(err) {
			return l.copyNew(ctx)
		}
	}
	if err == nil && (l.signed == nil || l.giveUpOnSignature(l.next > before)) {
		err = l.copyUnsigned(ctx, end)
	}
	if err != nil {
		return err
	}
	return l.source.damaged(l.source.CheckEnd())
}

// syncSource makes the records of the source below end durable, so that a power loss cannot take copied records from it.
func (l *link) syncSource(end uint64) error {
	err := private.Of(l.source.Log).SyncBefore(end)
	if errors.Is(err, fs.ErrPermission) {
		l.Logger.Warn("cannot sync the source, so the copy may include records that are not durable", "log", l.from.String(), "error", err)
		return nil
	}
	return err
}
