package mirror

import (
	"context"
	"fmt"

	"example.com/jlq/erase"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
)

// applyErasures erases in the local destination what the source has listed in wanted, as far as its records bear
// that out. It also finishes the work of an interrupted call.
func (l *link) applyErasures(ctx context.Context, wanted *erasure.List) error {
	// Dead letters can outlive their records, so include the offsets that the destination has trimmed.
	entries, err := l.unapplied(wanted, 0)
	if err != nil {
		return err
	}
	confirmed, err := l.confirmErasures(ctx, entries)
	if err != nil {
		return err
	}
	list := erasure.NewList(confirmed...)
	// This mirror is the writer, so Erase could not roll the active segment itself.
	writer := l.to.backend.(*files).writer
	if pairs := private.Of(writer.Log()).Files(); list.Changes(pairs[len(pairs)-1].Base, l.next) {
		if err := writer.Roll(); err != nil {
			return err
		}
	}
	opts := erase.Options{AllowNetwork: l.AllowNetwork, Logger: l.Logger}
	unreached, err := private.Of(&opts).Repeat(ctx, l.to.Location, l.start, list)
	if err != nil {
		return l.damagedCopy(err)
	}
	for _, u := range unreached {
		l.warnOnce("not erased, so it may still hold erased records: " + u.Name)
	}
	held := list.Within(l.start, l.next)
	l.mu.Lock()
	l.result.Erased += erasure.Count(held.Changed())
	l.mu.Unlock()

	var refused []erasure.Entry
	for _, e := range entries {
		if e = list.Unlisted(e); !e.Empty() {
			refused = append(refused, e)
		}
	}
	if len(refused) == 0 {
		return nil
	}
	err = &segment.CorruptError{Path: l.from.Join(filename.Erasures).String(), Offset: refused[0].Changed()[0].From, Position: -1,
		Err: fmt.Errorf("the source lists an erasure at %s that it has not carried out, so the copy keeps those records; run 'jlq verify %s'",
			offsetsText(refused), human.ShellPath(l.from.String()))}
	if l.Follow {
		l.warnOnce(err.Error())
		return nil
	}
	return err
}

// confirmErasures returns the parts of entries whose records are blank or masked in the source, or trimmed from it. A
// damaged or misplaced list can then not destroy the copy of a record that still exists.
func (l *link) confirmErasures(ctx context.Context, entries []erasure.Entry) (confirmed []erasure.Entry, err error) {
	if len(entries) == 0 {
		return nil, nil
	}
	source, err := l.read(l.from, false) // l.source may have files open that the erasure has replaced
	if err != nil {
		return nil, err
	}
	defer source.Close() // it was only read
	start, end, err := source.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		shown := e.Within(0, start)
		retained := e.Within(start, end)
		for _, r := range retained.Changed() {
			for c := range source.scan(ctx, r.From, r.To) {
				part := shownIn(e, c)
				if trimmed(c) {
					part = e.Within(c.first, c.next)
				} else if c.err != nil {
					return nil, source.damaged(c.err)
				}
				shown.Records = append(shown.Records, part.Records...)
				shown.Masks = append(shown.Masks, part.Masks...)
			}
		}
		confirmed = append(confirmed, shown)
	}
	return confirmed, nil
}
