package mirror

import (
	"context"
	"io/fs"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/topicfile"
)

// isCopy reports whether the log at e is known to be a mirror's destination. A restored log is one until another
// program appends to it.
func (j *job) isCopy(ctx context.Context, e endpoint) bool {
	paths, err := offsets.Locate(e.Location)
	if err != nil {
		return false
	}
	if last := mirrorfile.LastWriter(paths); last != mirrorfile.UnknownWriter {
		return last == mirrorfile.MirrorWriter
	}
	ledger, err := mirrorfile.Read(paths)
	if err != nil || ledger.Next == nil {
		return false
	}
	grown, err := j.hasGrown(ctx, newEndpoint(paths.Dir), *ledger.Next)
	return err == nil && !grown
}

// hasGrown reports whether the next offsets of all partitions of the log at e add up to more than next.
func (j *job) hasGrown(ctx context.Context, e endpoint, next uint64) (bool, error) {
	parts := []endpoint{e}
	if isTopic, err := e.isTopic(); err != nil {
		return false, err
	} else if isTopic {
		m, err := topicfile.Read(e.Location)
		if err != nil {
			return false, err
		}
		parts = nil
		for _, i := range m.All() {
			parts = append(parts, e.partition(i))
		}
	}
	// The copy opens the same logs later, and gives their warnings then.
	quiet := newJob(&Options{fs: j.fs, Logger: notice.NoLogger})
	var sum uint64
	for _, part := range parts {
		n, err := quiet.nextOffset(ctx, part)
		sum += n
		if err != nil || sum > next {
			return sum > next, err
		}
	}
	return false, nil
}

// isUpdate reports whether the destination is a copy already. An empty log that a user has created is not.
func (j *job) isUpdate(ctx context.Context) bool {
	hasRecords, err := j.hasGrown(ctx, j.to, 0)
	return hasRecords || isDamage(err) || j.isCopy(ctx, j.to)
}

// markCopy records the end of the destination in its ledger, unless partition.json shows that a mirror wrote it last.
func (j *job) markCopy() error {
	if _, ok := j.to.backend.(groupStore); !ok || !j.started.Load() {
		return nil
	}
	paths, err := offsets.Locate(j.to.Location)
	if err != nil || isPartition(paths) || mirrorfile.LastWriter(paths) == mirrorfile.MirrorWriter {
		return err
	}
	var next uint64
	for _, at := range j.positions() {
		next += at.next
	}
	ledger, err := mirrorfile.Read(paths)
	if err == nil && (ledger.Next == nil || *ledger.Next != next) {
		err = mirrorfile.Update(paths, func(l *mirrorfile.Ledger) { l.Next = &next })
	}
	return ignore(err, fs.ErrPermission) // A user may be allowed only to append.
}
