package mirror

import (
	"context"
	"errors"
	"fmt"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
)

// compareExpired compares the last record of a destination in object storage with the source, when
// that record itself cannot be read. It uses the record's hash in the destination's catalog, the object that lists the
// log's contents. start and end are the bounds of the source.
func (o *objects) compareExpired(l *link, start, end uint64) error {
	if l.next <= start || l.next > end {
		return nil
	}
	want := o.writer.CheckBefore(l.next)
	if want == "" { // a catalog written by release 0.3.0 lacks this hash
		if !l.empty() && l.signed == nil && l.next < end {
			l.warnOnce("the last records of the copy have expired or are cold, so they were not compared with the source", "log", l.to.String())
		}
		return nil
	}
	got, err := private.Of(l.source.Log).CheckBefore(l.next)
	if err == nil && got != "" && got != want {
		lists, err := l.source.erasures()
		if err != nil || erasure.Union(lists.listed, lists.remembered).Changes(l.next-1, l.next) {
			return err
		}
		return diverged(l.from, l.to, "the records at offset %d differ", l.next-1)
	}
	l.lastCheck = want
	return err
}

// findReadable finds where the expired or archived records at the start of a source in object
// storage end. It stores that offset in l.readable, and their description in l.skipReason. Archived records are in a
// storage class that cannot be read directly.
func (l *link) findReadable(ctx context.Context) error {
	if l.source.archive == nil {
		return nil
	}
	d, err := l.source.archive.Unreadable(ctx)
	if d != nil {
		l.readable, l.skipReason = d.Offset+d.Records, d.Reason()
	}
	return l.from.Error("read", err)
}

// explainUnreadable adds advice to an error about an object of the source that is lost or in an
// archival storage class.
func (l *link) explainUnreadable(ctx context.Context, err error) error {
	if l.source.archive == nil {
		return err
	}
	skippable := errors.Is(err, store.ErrCold)
	if isDamage(err) {
		d, _ := l.source.archive.Expired(ctx) // after an error, the message just lacks the advice
		skippable = d != nil && d.Offset+d.Records > max(l.next, l.readable)
	}
	switch {
	case !skippable && isDamage(err):
		return fmt.Errorf("%w; a copy cannot have a gap, but 'jlq cat --on-bad skip %s' prints the records that can be read", err, human.ShellQuote(l.from.String()))
	case !skippable, l.SkipExpired && l.empty():
		return err
	case l.empty():
		return fmt.Errorf("%w; to copy only the later records, add --skip-expired", err)
	}
	return fmt.Errorf("%w; to copy only the later records, use --skip-expired with a new destination", err)
}

// noteSkipped notes the records that Options.SkipExpired leaves out, if the destination lacks them.
// start is the first offset of the source. It returns the offset from which to read the source.
func (c *checker) noteSkipped(ctx context.Context, l *link, start uint64) (uint64, error) {
	if l.start <= start {
		return start, nil
	}
	if err := l.findReadable(ctx); err != nil {
		return 0, err
	}
	first := max(start, min(l.start, l.readable))
	c.addRange(Identical, l.from.String(), start, first, "not compared: the source begins with "+l.skipReason)
	return first, nil
}

// noteExpired reports the oldest records of a destination in object storage if they have expired, even if earlier versions
// of their objects remain. It returns the offset from which to read the destination, which is after those records. It is
// also after any records in an archival storage class that precede start, the first offset of the source.
func (o *objects) noteExpired(ctx context.Context, c *checker, l *link, start uint64) (kept uint64, err error) {
	kept = l.start
	log, err := o.OpenArchive(ctx)
	if err != nil {
		return 0, err
	}
	d, err := log.Expired(ctx)
	if err != nil {
		return 0, l.to.Error("read", err)
	} else if d != nil {
		c.add(Finding{Different, d.Path, d.Offset, d.Records, d.Reason()})
		kept = d.Offset + d.Records
	}
	if kept >= start {
		return kept, nil
	}
	if d, err = log.Unreadable(ctx); d == nil {
		return kept, l.to.Error("read", err)
	}
	if d.Note {
		c.add(Finding{Identical, d.Path, d.Offset, d.Records, "not read: " + d.Reason()})
	}
	return max(kept, min(start, d.Offset+d.Records)), nil
}
