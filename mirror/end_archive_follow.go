package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/store"
)

// DefaultMaxLag is the default of [Options].MaxLag.
const DefaultMaxLag = 10 * time.Minute

// openAndCopy opens both logs, and copies what the source has now.
func (o *objects) openAndCopy(ctx context.Context, l *link) error {
	return l.besideOthers(ctx, func() error {
		if err := l.begin(ctx); err != nil {
			return err
		}
		return o.update(ctx, l)
	})
}

// update copies what the source has now, and renews the catalog, so that the bucket's lifecycle rule does not delete an
// idle log. It then warns if records have expired.
func (o *objects) update(ctx context.Context, l *link) error {
	if err := l.update(ctx, true); err != nil {
		return err
	}
	if err := o.writer.Renew(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), o.Error("write", err))
	}
	expired, err := archive.OldestExpired(ctx, o.Location)
	if expired != nil {
		l.warnOnce("the copy has lost its oldest records: " + expired.Error())
	} else if err != nil && ctx.Err() == nil {
		l.warnOnce("cannot determine whether the oldest records of the copy have expired", "log", o.String(), "error", err)
	}
	return nil
}

// follow copies only as often as Options.MaxLag requires, because each update creates objects that stay for years.
func (o *objects) follow(ctx context.Context, l *link, began time.Time) (err error) {
	plain := l.source.plain
	defer func() {
		if e, ok := errors.AsType[*DivergedError](err); ok && plain {
			e.reason += "; if the file was rotated, mirror the rotated file to this copy, and the new file to another prefix"
		}
	}()
	update := func() error { return o.update(ctx, l) }
	maxLag := cmp.Or(l.MaxLag, DefaultMaxLag)
	// Each iteration is one round of copying. The first gives no warning about lag, because the initial copy can take
	// any time.
	for first := true; ; first = false {
		// A record that arrives just after a round has begun is published only when the next round
		// ends. That round may be slower than the last one, so leave a margin.
		took := time.Since(began)
		if err := o.awaitRound(ctx, l, max(maxLag-maxLag/10-3*took, retry)); err != nil {
			return err
		}
		previous, before := began, l.next
		began = time.Now()
		if err := o.check(ctx); err != nil {
			return err
		}
		if err := l.reopenReplaced(ctx); err != nil {
			return err
		}
		if err := l.limited(ctx, func() error { return l.besideOthers(ctx, update) }); err != nil {
			return err
		}
		if time.Since(previous) > maxLag && l.next > before && !first {
			l.warnOnce("the copy was further behind than its maximum lag, because an update took too long", "log", l.to.String(), "max_lag", maxLag)
		}
	}
}

// awaitRound waits for d. If the source is a plain file that another program renames (rotates) meanwhile, it then
// copies the last lines of the old file.
func (o *objects) awaitRound(ctx context.Context, l *link, d time.Duration) error {
	source := l.source
	pinned, release, err := private.Of(source.Log).Pin()
	if err != nil {
		return err
	}
	defer release()
	if err := sleep(ctx, d); err != nil || !source.plain {
		return err
	}
	if now, err := l.from.Identify(ctx); err == nil && now == l.identity {
		return nil
	}
	// The file was rotated. Check the destination before copying the last lines: a conflict with another mirror makes
	// the caller reopen the source by name, and that name no longer leads to the old file.
	if err := o.check(ctx); err != nil {
		return err
	}
	l.source = &openLog{Log: pinned, at: source.at, plain: true}
	defer func() { l.source = source }()
	return l.limited(ctx, func() error { return l.catchUp(ctx) })
}

// besideOthers calls update, and repeats it if another mirror appended first. Object storage has no
// write lock, so two mirrors of one source can overlap, as runs from cron do. The one that loses a
// race continues after the other's records.
func (l *link) besideOthers(ctx context.Context, update func() error) error {
	const attempts = 10 // consecutive conflicts without progress by either mirror
	err := update()
	for failed, reached := 0, l.next; errors.Is(err, store.ErrConflict); failed++ {
		if l.next > reached {
			failed, reached = 0, l.next
		}
		if failed == attempts {
			return fmt.Errorf("%w; stop any other mirror to %s, and run this one again", err, l.to)
		}
		l.frontier = nil
		err = l.close(nil)
		if err == nil {
			err = sleep(ctx, retry)
		}
		if err == nil {
			err = l.open(ctx)
		}
		if err == nil {
			err = update()
		}
	}
	return err
}
