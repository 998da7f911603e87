package mirror

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"syscall"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
)

// erasures holds the two lists of one partition.
type erasures struct {
	listed     *erasure.List // what was erased in the partition itself
	remembered *erasure.List // what was erased in a log that it was copied from, and that it may still hold
}

// backlog holds the erasures that a destination has not applied. Its lists are disjoint.
type backlog struct {
	direct    *erasure.List // the source has applied these, so the destination may have the last copy of the records
	inherited *erasure.List // the source only remembers these
}

func (b backlog) all() *erasure.List { return erasure.Union(b.direct, b.inherited) }

// backlogOf returns the erasures of source at the offsets [from, to) that dest has not finished.
func backlogOf(source, dest erasures, from, to uint64) backlog {
	applied := dest.listed.WithoutPending()
	return backlog{
		direct:    erasure.Without(source.listed.Clip(from, to), applied),
		inherited: erasure.Without(source.remembered.Clip(from, to), applied, source.listed),
	}
}

// sameBytes reports whether two lists erase the same bytes.
func sameBytes(a, b *erasure.List) bool {
	return erasure.Without(a, b) == nil && erasure.Without(b, a) == nil
}

// erasures returns the current lists of log. The results of two calls are equal unless a file has changed.
func (log *openLog) erasures() (erasures, error) {
	if log.plain {
		return erasures{}, nil
	}
	// A mirror lists an erasure before it stops remembering it, so reading in the opposite order misses none.
	if err := log.loadRemembered(); err != nil {
		return erasures{}, err
	}
	listed, err := private.Of(log.Log).Erasures()
	return erasures{listed, log.remembered}, err
}

// loadRemembered brings log.remembered up to date.
func (log *openLog) loadRemembered() error {
	if log.plain {
		return nil
	}
	file, err := log.at.Join(filename.Unapplied).Stat()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		log.remembered, file, err = nil, store.Info{}, nil
	case err == nil && !file.Unchanged(log.rememberedFile):
		log.remembered, err = erasure.LoadUnapplied(log.at.Location)
	}
	if err == nil {
		log.rememberedFile, log.rememberedAt = file, time.Now()
	}
	return err
}

// readBacklog returns the erasures that the destination has not applied at its offsets from on, and its own lists.
func (l *link) readBacklog(ctx context.Context, from uint64) (b backlog, dest erasures, err error) {
	dest.remembered, err = erasure.LoadUnapplied(l.to.Location)
	if err == nil {
		dest.listed, err = erasure.Load(l.to.Location)
	}
	if ignore(err, syscall.ENOTDIR) != nil { // The destination of a check may be a plain file.
		return b, dest, err
	}
	source, err := l.source.erasures()
	if err != nil {
		return b, dest, err
	}
	b = backlogOf(source, dest, from, l.next)

	// A source can lose its list, or drop trimmed records from it. So an erasure that only the destination remembers
	// stays valid until the source has the record again.
	forgotten := erasure.Without(dest.remembered.Clip(from, l.next), dest.listed.WithoutPending(), b.direct, b.inherited)
	gone, err := l.goneFrom(ctx, l.from, forgotten)
	if isDamage(err) {
		gone, err = forgotten, nil
	}
	b.direct = erasure.Union(b.direct, gone)
	return b, dest, err
}

// updateErasures deals with the erasures that the destination has not applied. It applies them if Options.Erasures is
// set, and remembers those that remain. before is the destination's next offset at the previous call.
func (l *link) updateErasures(ctx context.Context, before uint64) error {
	source, err := l.source.erasures()
	if err != nil {
		return err
	}
	arrived := source.listed.Changes(before, l.next) || source.remembered.Changes(before, l.next)
	if l.handled != nil && *l.handled == source && !arrived {
		return nil
	}
	var failed error
	if dest, ok := l.to.backend.(eraser); ok && l.Erasures {
		failed = dest.applyErasures(ctx, l)
	}
	b, err := l.rememberErasures(ctx)
	if !l.Erasures {
		l.warnOfBacklog(l.to, b)
	}
	if err := cmp.Or(failed, err); err != nil {
		return err
	}
	l.handled = &source
	return nil
}

// rememberErasures returns the erasures that the destination has not applied, and stores the confirmed ones there.
func (l *link) rememberErasures(ctx context.Context) (backlog, error) {
	b, dest, err := l.readBacklog(ctx, l.start)
	if err != nil {
		return backlog{}, err
	}
	list, err := l.confirmedPart(ctx, b, dest.remembered)
	if err != nil {
		return b, err
	}
	if sameBytes(list, dest.remembered) {
		return b, nil
	}
	if undone := erasure.Without(dest.remembered.Clip(l.start, l.next), list, dest.listed); undone != nil {
		l.warnOnce("the source again holds what was erased at "+offsetsText(undone)+", so the copy forgets that erasure; "+
			"if the source was restored from older files, repeat the erasure there", "log", l.to.String())
	}
	data, err := list.Encode()
	if err == nil {
		err = l.to.storeFile(ctx, filename.Unapplied, data)
	}
	if errors.Is(err, erasure.ErrTooMany) || errors.Is(err, store.ErrTooLarge) || errors.Is(err, fs.ErrPermission) {
		l.warnOnce("the copy cannot remember the latest erasures, so a restore from it brings their records back without a warning",
			"log", l.to.String(), "error", err)
		return b, nil
	}
	return b, err
}

// confirmedPart returns b without the erasures that the records of either log contradict. A restore cannot check that,
// because it has only one of the logs. The records of the erasures in remembered are not read again.
func (l *link) confirmedPart(ctx context.Context, b backlog, remembered *erasure.List) (*erasure.List, error) {
	// An erasure whose records cannot be read is kept, or a restore would bring them back without a warning.
	const unchecked = "cannot compare the latest erasures with the records, so the copy remembers them unchecked"
	direct := erasure.Without(b.direct, remembered)
	gone, err := l.goneFrom(ctx, l.from, direct)
	if isDamage(err) {
		l.warnOnce(unchecked, "log", l.to.String(), "error", err)
		gone = direct
	} else if err != nil {
		return nil, err
	}
	fresh := erasure.Union(gone, erasure.Without(b.inherited, remembered))
	others, err := l.otherRecords(ctx, fresh)
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx)
	} else if err != nil { // A bucket may have expired the records, or moved them to cold storage.
		l.warnOnce(unchecked, "log", l.to.String(), "error", err)
	}
	if others == nil && sameBytes(gone, direct) {
		return b.all().Finished(), nil
	}
	obsolete := erasure.Without(remembered, b.all())
	return erasure.Union(erasure.Without(remembered, obsolete), erasure.Without(fresh, others)).Finished(), nil
}
