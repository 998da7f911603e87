package mirror

import (
	"context"

	"example.com/jlq/internal/base/private"
)

// A crash can leave acknowledged records after the end of the source's index. The source is read as any other reader sees
// it, so the copy gets the lines that recovery will keep, and the source is not changed.
//
//	after the last index entry                  the copy
//	valid lines                                 gets them once they are synced, so the source cannot reuse their offsets
//	a torn or invalid line, and those after it  gets none of those, because recovery drops them
//	all lines of an atomic append               gets them with their key, which the journal had before they were written
//	a part of an atomic append                  gets neither the lines nor the key
//	lines whose checksums are lost              gets them, as it does any valid record that has no checksum yet
//	signed lines                                gets them if they lead to the signed root
//	unsigned lines of an audit log              gets them after the usual wait for a signature
//	anything, while a writer holds the lock     gets none, because they may be rolled back
//	whole lines that cannot be read or synced   gets everything else, and Copy then fails; a follower only warns
//
// A crash of the mirror leaves the same states as with any other records.

// unreadable returns the damage if log has whole lines after its index that may be records, but cannot be read.
func (log *openLog) unreadable() error { return private.Of(log.Log).CheckUnindexed() }

// noteUnreadable makes the job fail at its end if the source has lines that cannot be read. Failing at once would keep
// the other partitions and the groups out of the copy.
func (l *link) noteUnreadable() error {
	err := l.source.unreadable()
	if !isDamage(err) {
		return err
	}
	l.leftOut.CompareAndSwap(nil, &err)
	return nil
}

// incomplete returns the first error that noteUnreadable has postponed, or nil.
func (j *job) incomplete() error {
	if err := j.leftOut.Load(); err != nil {
		return *err
	}
	return nil
}

// mayReach reports whether the source has records up to offset next after all, although its bounds ended before that.
// They may be lines that cannot be read, or that a writer is just recovering.
func (l *link) mayReach(ctx context.Context, next uint64) (bool, error) {
	lines, _, err := l.source.Behind()
	if err != nil {
		return false, err
	}
	_, end, err := l.source.Bounds(ctx)
	return end+lines >= next, err
}
