package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

// original gives the writer of an audit log in object storage access to the source's signed history and Merkle tree
// hashes. It implements [archive.Original].
type original struct{ endpoint }

func (o original) History(c *merkle.Checkpoint) ([]byte, error) {
	return merkle.HistoryText(o.Location, c)
}

func (o original) Hashes(level int, index int64, dst []byte) error {
	c, err := merkle.CheckpointAt(o.Location)
	if err != nil {
		return err
	}
	height, count := level*merkle.TileHeight, int64(len(dst)/tlog.HashSize)
	if index+count > c.Size>>height {
		return auditError(o.endpoint, "its checkpoint was replaced by an earlier one")
	}
	stored, err := o.hashes(c)
	if err != nil {
		return err
	}
	trusted := merkle.Trust(stored, o.String(), c)
	for i := range count {
		hash, err := trusted.Hash(height, index+i)
		if err != nil {
			return err
		}
		copy(dst[i*tlog.HashSize:], hash[:])
	}
	return nil
}

// update copies the records that the source has now. In object storage, it also rewrites the catalog, the object that
// lists the log's contents, so that the bucket's lifecycle rule does not delete an idle log. It then warns if records
// have expired.
func (l *link) update(ctx context.Context) error {
	before := l.next
	if err := l.copyPresent(ctx); isDamage(err) {
		// Damage stops every run at the same record, so the erasures of the records before it cannot wait.
		b, rememberErr := l.rememberErasures(ctx)
		l.warnOfBacklog(l.to.Location, b)
		return cmp.Or(l.explainUnreadable(ctx, err), rememberErr)
	} else if err != nil {
		return l.explainUnreadable(ctx, err)
	}
	if err := l.reconcile(ctx, before); err != nil {
		return err
	}
	dest, ok := l.to.backend.(*objects)
	if !ok {
		return nil
	}
	if err := dest.writer.Renew(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), dest.Error("write", err))
	}
	expired, err := archive.OldestExpired(ctx, dest.Location)
	if expired != nil {
		l.warnOnce("the copy has lost its oldest records: " + expired.Error())
	} else if err != nil && ctx.Err() == nil {
		l.warnOnce("cannot determine whether the oldest records of the copy have expired", "log", l.to.String(), "error", err)
	}
	return nil
}

// compareExpired compares the last record of a destination in object storage with the source, when
// that record itself cannot be read. It uses the record's hash in the destination's catalog, the object that lists the
// log's contents. start and end are the bounds of the source.
func (l *link) compareExpired(start, end uint64) error {
	dest, ok := l.to.backend.(*objects)
	if !ok || l.next <= start || l.next > end {
		return nil
	}
	want := dest.writer.CheckBefore(l.next)
	if want == "" { // a catalog written by release 0.3.0 lacks this hash
		if !l.empty() && l.signed == nil && l.next < end {
			l.warnOnce("the last records of the copy have expired or are cold, so they were not compared with the source", "log", l.to.String())
		}
		return nil
	}
	got, err := private.Of(l.source.Log).CheckBefore(l.next)
	if err == nil && got != "" && got != want {
		list, err := private.Of(l.source.Log).Erasures()
		if err != nil || list.Changes(l.next-1, l.next) {
			return err
		}
		return diverged(l.from, l.to, "the records at offset %d differ", l.next-1)
	}
	l.lastCheck = want
	return err
}

// warnOfDeleted is called for a destination that does not exist, and warns if an earlier run had copied records to it. It
// detects that by the offsets that the mirror has committed as a consumer group of the source, because a bucket without
// versioning keeps no trace of a deleted copy.
func (l *link) warnOfDeleted() {
	for key, e := range l.earlierHold {
		if _, number, err := offsets.ParseKey(key); err == nil && e.Next > 0 && (l.partitions == 0 || number == l.number) {
			l.warnOnce("an earlier copy was deleted or has expired; the new one gets only the records that the source still has", "log", l.to.String())
		}
	}
}

// positions returns the progress of each partition.
func (j *job) positions() map[int]progress {
	j.mu.Lock()
	defer j.mu.Unlock()
	return maps.Clone(j.at)
}

// renewTopic rewrites the catalogs of a topic in object storage, which are the objects that list its contents. That
// includes those of partitions without new records. The bucket's lifecycle rule would otherwise delete them, and the
// topic cannot be read without them. before holds each partition's progress at the previous call, and is updated.
func (j *job) renewTopic(ctx context.Context, before map[int]progress) error {
	if !j.to.Can(store.Archival) {
		return nil
	}
	m, err := j.to.topicMeta()
	if err != nil {
		return err
	}
	now, copied := j.positions(), false
	var quiet []int
	for _, i := range m.All() {
		at := now[i]
		if at.published != before[i].published {
			copied = true
		} else if at.published == at.end {
			quiet = append(quiet, i)
		}
	}
	if err := archive.Renew(ctx, j.to.Location, copied); err != nil {
		return err
	}
	err = j.each(ctx, &m, quiet, func(l *link, ctx context.Context) error {
		if _, linked := now[l.number]; linked && !copied {
			return nil // a partition that is being copied renews its own catalog every day
		}
		return j.limited(ctx, func() error { return archive.Renew(ctx, l.to.Location, copied) })
	})
	if err == nil {
		maps.Copy(before, now)
	}
	return err
}

// keepRenewing periodically rewrites the catalogs of a topic in object storage while the mirror follows its source, so
// that the bucket's lifecycle rule does not delete them. It returns when ctx ends.
func (j *job) keepRenewing(ctx context.Context, before map[int]progress) {
	for sleep(ctx, max(cmp.Or(j.MaxLag, DefaultMaxLag), poll)) == nil {
		if err := j.renewTopic(ctx, before); err != nil && ctx.Err() == nil {
			j.Logger.Warn("cannot renew the catalogs of the topic, so a lifecycle rule may expire them", "log", j.to.String(), "error", err)
		}
	}
}

// skipUnreadable lets an empty destination start after the source's expired or archived records, if Options.SkipExpired is
// set. Archived records are in a storage class that cannot be read directly.
func (l *link) skipUnreadable(ctx context.Context) error {
	if !l.SkipExpired || !l.from.Can(store.Archival) || !l.empty() {
		return nil
	}
	return l.findReadable(ctx)
}

// findReadable finds where the expired or archived records at the start of a source in object
// storage end. It stores that offset in l.readable, and their description in l.skipReason.
func (l *link) findReadable(ctx context.Context) error {
	d, err := l.source.archive().Unreadable(ctx)
	if d != nil {
		l.readable, l.skipReason = d.Offset+d.Records, d.Reason
	}
	return l.from.Error("read", err)
}

// archive returns the backend of log, which must be in object storage.
func (log *openLog) archive() store.Archive { return private.Of(log.Log).Remote().(store.Archive) }

// explainUnreadable adds advice to an error about an object of the source that is lost or in an
// archival storage class.
func (l *link) explainUnreadable(ctx context.Context, err error) error {
	if !l.from.Can(store.Archival) {
		return err
	}
	skippable := errors.Is(err, store.ErrCold)
	if isDamage(err) {
		d, _ := l.source.archive().Expired(ctx) // after an error, the message just lacks the advice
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
	if !l.from.Can(store.Archival) || l.start <= start {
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
func (c *checker) noteExpired(ctx context.Context, l *link, start uint64) (kept uint64, err error) {
	kept = l.start
	if !l.to.Can(store.Archival) {
		return kept, nil
	}
	log, err := l.to.OpenArchive(ctx)
	if err != nil {
		return 0, err
	}
	d, err := log.Expired(ctx)
	if err != nil {
		return 0, l.to.Error("read", err)
	} else if d != nil {
		c.add(Finding{Different, d.Path, d.Offset, d.Records, d.Reason})
		kept = d.Offset + d.Records
	}
	if kept >= start {
		return kept, nil
	}
	if d, err = log.Unreadable(ctx); d == nil {
		return kept, l.to.Error("read", err)
	}
	if d.Note {
		c.add(Finding{Identical, d.Path, d.Offset, d.Records, "not read: " + d.Reason})
	}
	return max(kept, min(start, d.Offset+d.Records)), nil
}
