package mirror

import (
	"context"
	"errors"
	"fmt"

	"example.com/jlq/erase"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// listErased adds entries to the list of erasures of the open log.
func (f *files) listErased(ctx context.Context, entries []erasure.Entry) error {
	return private.Of(f.writer).ListErased(ctx, entries)
}

// applyErasures applies the erasures that the destination lacks, as far as the records of both logs bear them
// out. It also finishes the work of an interrupted call.
func (f *files) applyErasures(ctx context.Context, l *link) error {
	// Dead letters can outlive their records, so include the offsets that the destination has trimmed.
	b, dest, err := l.readBacklog(ctx, 0)
	if err != nil || b.all() == nil && dest.listed == nil {
		return err
	}
	if l.Follow { // A follower gets to an erasure that is in progress when it ends.
		b.direct = b.direct.WithoutPending()
	}
	// A damaged or misplaced list must not destroy the copy of a record that still exists.
	confirmed, err := l.goneFrom(ctx, l.from, b.direct)
	if err != nil {
		return l.source.damaged(err)
	}
	list := erasure.Union(confirmed, b.inherited)
	others, err := l.otherRecords(ctx, list)
	if err != nil {
		return err
	}
	list = erasure.Without(list, others)

	// This mirror is the writer, so Erase could not roll the active segment itself.
	if pairs := private.Of(f.writer.Log()).Files(); list.Changes(pairs[len(pairs)-1].Base, l.next) {
		if err := f.writer.Roll(); err != nil {
			return err
		}
	}
	earlier := dest.listed.WithoutPending().Clip(l.start, l.next)
	opts := erase.Options{AllowNetwork: l.AllowNetwork, Logger: l.Logger}
	unreached, err := private.Of(&opts).Repeat(ctx, l.to.Location, l.start, list)
	if err != nil {
		return l.damagedCopy(err)
	}
	for _, u := range unreached {
		l.warnOfUnreached(u.Name)
	}
	l.countErased(list, l.start, l.next)
	if err := l.warnOfReturned(ctx, earlier); err != nil {
		return err
	}
	if err := l.warnOfSource(ctx, erasure.Union(earlier, list)); err != nil {
		return err
	}

	if refused := erasure.Without(b.direct, confirmed); refused != nil {
		err = &segment.CorruptError{Path: l.from.Join(filename.Erasures).String(), Offset: spans(refused)[0].From, Position: -1,
			Err: fmt.Errorf("the source lists an erasure at %s that it has not carried out, so the copy keeps those records; run 'jlq verify %s'",
				offsetsText(refused), human.ShellPath(l.from.String()))}
	}
	if others != nil {
		err = errors.Join(err, diverged(l.from, l.to, "what it holds at %s is not what the source has erased there, so it is kept; "+
			"select the records with 'jlq erase %s'", offsetsText(others), human.ShellPath(l.to.String())))
	}
	if err != nil && l.Follow {
		l.warnOnce(err.Error())
		return nil
	}
	return err
}

// countErased adds the records in [from, to) that list changes to the result.
func (j *job) countErased(list *erasure.List, from, to uint64) {
	changed := list.Within(from, to)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.result.Erased += erasure.Count(changed.Changed())
}

// refuseDoubtfulErasures returns an error if Options.Erasures would destroy records of a destination that may not be a
// copy of the source. doubt is the reason why it may be another log, or "".
func (l *link) refuseDoubtfulErasures(ctx context.Context, doubt string) error {
	if !l.Erasures || doubt == "" {
		return nil
	}
	b, dest, err := l.readBacklog(ctx, l.start)
	fresh := erasure.Without(b.all(), dest.remembered)
	if err != nil || fresh == nil {
		return err
	}
	return diverged(l.from, l.to, "%s; nothing was erased at %s; if it is the copy, mirror once without --erasures, and then with it", doubt, offsetsText(fresh))
}

// spans returns ascending ranges that cover the records of list. Records that are close share a range, because each read
// has to check a whole block.
func spans(list *erasure.List) (ranges []erasure.Range) {
	const near = 256
	for _, r := range list.Changed() {
		if last := len(ranges) - 1; last >= 0 && r.From-ranges[last].To < near {
			ranges[last].To = r.To
		} else {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// goneFrom returns the part of list whose records are blank or masked in the files of the log at e, or trimmed from it.
func (l *link) goneFrom(ctx context.Context, e endpoint, list *erasure.List) (*erasure.List, error) {
	if list == nil {
		return nil, nil
	}
	// The log is opened again, because an earlier reader may have files open that the erasure has replaced.
	var opts reader.Options
	private.Of(&opts).ShowUnerased()
	log, err := l.read(e, &opts)
	if err != nil {
		return nil, err
	}
	defer log.Close() // it was only read
	start, end, err := log.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	entries := list.Entries()
	gone := make([]erasure.Entry, len(entries))
	for i, e := range entries {
		gone[i] = e.Within(0, start)
	}
	for _, r := range spans(list.Clip(start, end)) {
		for c := range log.scan(ctx, r.From, r.To) {
			if c.err != nil && !trimmed(c) && list.Changes(c.first, c.next) {
				return nil, c.err
			}
			for i, e := range entries {
				part := shownIn(e, c)
				if trimmed(c) {
					part = e.Within(c.first, c.next)
				}
				gone[i].Records = append(gone[i].Records, part.Records...)
				gone[i].Masks = append(gone[i].Masks, part.Masks...)
			}
		}
	}
	return erasure.NewList(gone...), nil
}

// warnOfUnreached names a file or directory of the destination that Options.Erasures leaves as it is.
func (j *job) warnOfUnreached(path string) {
	j.warnOnce("not erased, so it may still hold erased records: " + path)
}

// warnOfDeletedPartitions names the partitions that the source has deleted and whose files the destination still has.
// Their lists of erasures were deleted with them.
func (j *job) warnOfDeletedPartitions(deleted []int) error {
	for _, i := range deleted {
		dir := j.to.partition(i)
		if found, err := exists(dir.Location); err != nil {
			return err
		} else if found {
			j.warnOfUnreached(dir.String() + ", a partition that the source has deleted")
		}
	}
	return nil
}

// warnOfReturned names the records that the destination holds although it has applied their erasures, as after an old
// file was put back.
func (l *link) warnOfReturned(ctx context.Context, applied *erasure.List) error {
	gone, err := l.goneFrom(ctx, l.to, applied)
	if isDamage(err) {
		l.warnOnce("cannot confirm the earlier erasures of the copy: " + l.damagedCopy(err).Error())
		return nil
	}
	if returned := erasure.Without(applied, gone); err == nil && returned != nil {
		l.noticeOnce(notice.ErasedKept, l.to, "the copy again holds what it had erased at %s; run 'jlq repair %s'", offsetsText(returned), human.ShellPath(l.to.String()))
	}
	return err
}

// warnOfSource names the records that the source holds although the destination has applied their erasures. Otherwise
// a call with swapped arguments would seem to have erased them in the backup.
func (l *link) warnOfSource(ctx context.Context, applied *erasure.List) error {
	if l.lettersOf != nil {
		return nil // A copy masks more of a dead letter than its source, because it does not know the text.
	}
	start, end, err := l.source.Bounds(ctx)
	if err != nil {
		return err
	}
	source, err := l.source.erasures()
	if kept := erasure.Without(applied.Clip(start, end), source.listed); err == nil && kept != nil {
		l.noticeOnce(notice.ErasedKept, l.from, "the source still holds what %s has erased at %s; --erasures changes only the destination", l.to, offsetsText(kept))
	}
	return err
}
