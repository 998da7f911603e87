package group

import (
	"context"
	"fmt"
	"time"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// A trim on a cluster holds no lock. It announces its new start in the offsets file, and then
// drops the records. A group that chooses an offset reads that file first. awaitTrim handles an
// announcement that it finds there, and avoidTrim one that arrives before the offset is stored.

// trimWait limits the wait for a trim that another process has announced in the offsets file. That process may have been
// killed, so the trim may never happen.
const trimWait = 3 * time.Second

// awaitTrim waits until log starts at or after announced, the offset to which a trim on a cluster
// is about to move the start. It gives up after trimWait.
func awaitTrim(ctx context.Context, log *reader.Log, announced uint64) error {
	for end := time.Now().Add(trimWait); announced > 0 && time.Now().Before(end); {
		start, next, err := log.Bounds(ctx)
		// Stop if the trim is done. Also stop if announced is beyond the log's end: it then comes from a deleted
		// log of the same name, and no trim will follow.
		if err != nil || start >= announced || next < announced {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(trimWait / 100):
		}
	}
	return nil
}

// floats reports whether a new member begins at the first record that it can read, without reporting the records that
// are trimmed while it starts. That applies only on a cluster, whose servers can expire records several times a second.
// The group must begin at the start of the log, and not be in the offsets file yet.
func (g *Group) floats(file offsets.File) bool {
	return file.Groups[g.name] == nil && g.opts.Start.kind == toStart && g.src.loc.Can(store.Replication)
}

// avoidTrim checks e.Next, the offset that was just computed for the target to. If a trim that began meanwhile will delete
// that record, it advances e.Next to the new start, or fails if the target is an exact offset. earlier and announced are
// the log's planned start according to the offsets file, before and after e.Next was computed.
func (to To) avoidTrim(e *offsets.Entry, earlier, announced uint64) error {
	switch {
	case announced == earlier || announced <= e.Next:
	case to.kind == toOffset:
		return fmt.Errorf("offset %d is being trimmed, and the log will start at offset %d", e.Next, announced)
	default:
		e.Next, e.Check = announced, ""
	}
	return nil
}
