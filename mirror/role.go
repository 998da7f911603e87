package mirror

import (
	"context"
	"io/fs"
	"reflect"

	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
)

// isCopy reports whether the log at e is known to be a mirror's destination. A restored log is one until another
// program appends to it.
func isCopy(e endpoint) bool {
	paths, err := offsets.Locate(e.Location)
	if err != nil {
		return false
	}
	ledger, _ := mirrorfile.Read(paths) // Without it, partition.json may still tell.
	return ledger.Role(paths) == mirrorfile.Copy
}

// isUpdate reports whether the destination is a copy already. An empty log that a user has created is not.
func (j *job) isUpdate(ctx context.Context) bool {
	hasRecords, err := mirrorfile.HasGrown(ctx, j.to.Location, 0)
	return hasRecords || isDamage(err) || isCopy(j.to)
}

// updatesBackup reports whether the job keeps a backup of an original current. A run whose source is a copy may be a
// restore, which nobody repeats. It must be called before any record is copied.
func (j *job) updatesBackup(ctx context.Context) bool {
	return (j.Follow || j.isUpdate(ctx)) && !isCopy(j.from)
}

// markCopy records the end of the destination in its ledger.
func (j *job) markCopy() error {
	var next uint64
	for _, at := range j.positions() {
		next += at.next
	}
	return j.recordEnd(&next)
}

// unmarkCopy removes the end of the destination from its ledger, before the job first appends. The new records would
// otherwise pass for those of another program, and a trim would apply the copied limits.
func (j *job) unmarkCopy() error {
	j.unmarking.Lock()
	defer j.unmarking.Unlock()
	if j.unmarked || j.lettersOf != nil {
		return nil
	}
	err := j.recordEnd(nil)
	j.unmarked = err == nil
	return err
}

// recordEnd stores next in the ledger of the destination, unless partition.json shows that a mirror wrote it last.
func (j *job) recordEnd(next *uint64) error {
	if _, ok := j.to.backend.(groupStore); !ok || !j.started.Load() {
		return nil
	}
	paths, err := offsets.Locate(j.to.Location)
	if err != nil || isPartition(paths) || mirrorfile.LastWriter(paths) == mirrorfile.MirrorWriter {
		return err
	}
	ledger, err := mirrorfile.Read(paths)
	if err == nil && !reflect.DeepEqual(ledger.Next, next) {
		err = mirrorfile.Update(paths, func(l *mirrorfile.Ledger) { l.Next = next })
	}
	return ignore(err, fs.ErrPermission) // A user may be allowed only to append.
}
