package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/store"
)

// DefaultMaxLag is the default of [Options].MaxLag.
const DefaultMaxLag = 10 * time.Minute

// followInRounds keeps copying a source's new records to object storage. It copies only as often as Options.MaxLag
// requires, because each update creates objects that stay for years. began is when the previous update started.
func (l *link) followInRounds(ctx context.Context, began time.Time) error {
	maxLag := cmp.Or(l.MaxLag, DefaultMaxLag)
	// Each iteration is one round of copying. The first gives no warning about lag, because the initial copy can take
	// any time.
	for first := true; ; first = false {
		// A record that arrives just after a round has begun is published only when the next round
		// ends. That round may be slower than the last one, so leave a margin.
		took := time.Since(began)
		if err := l.awaitRound(ctx, max(maxLag-maxLag/10-3*took, retry)); err != nil {
			return err
		}
		previous, before := began, l.next
		began = time.Now()
		if err := l.to.check(ctx); err != nil {
			return err
		}
		if err := l.reopenReplaced(ctx); err != nil {
			return err
		}
		if err := l.limited(ctx, func() error { return l.besideOthers(ctx, l.update) }); err != nil {
			return err
		}
		if time.Since(previous) > maxLag && l.next > before && !first {
			l.warnOnce("the copy was further behind than its maximum lag, because an update took too long", "log", l.to.String(), "max_lag", maxLag)
		}
	}
}

// awaitRound waits for d. If the source is a plain file that another program renames (rotates) meanwhile, it then
// copies the last lines of the old file.
func (l *link) awaitRound(ctx context.Context, d time.Duration) error {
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
	if err := l.to.check(ctx); err != nil {
		return err
	}
	l.source = &openLog{Log: pinned, at: source.at, plain: true}
	defer func() { l.source = source }()
	return l.limited(ctx, func() error { return l.catchUp(ctx) })
}

// besideOthers calls update, and repeats it if another mirror appended first. Object storage has no
// write lock, so two mirrors of one source can overlap, as runs from cron do. The one that loses a
// race continues after the other's records.
func (l *link) besideOthers(ctx context.Context, update func(context.Context) error) error {
	const attempts = 10 // consecutive conflicts without progress by either mirror
	err := update(ctx)
	for failed, reached := 0, l.next; l.to.Can(store.Archival) && errors.Is(err, store.ErrConflict); failed++ {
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
			err = update(ctx)
		}
	}
	return err
}
