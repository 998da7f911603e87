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

// trimWait limits the wait for an announced trim, because its process may have been killed.
const trimWait = 3 * time.Second

// awaitTrim waits until log starts at or after the announced offset.
func awaitTrim(ctx context.Context, log *reader.Log, announced uint64) error {
	for end := time.Now().Add(trimWait); announced > 0 && time.Now().Before(end); {
		start, next, err := log.Bounds(ctx)
		if err != nil || start >= announced || next < announced { // the latter was for an earlier log of this name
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

// floats reports whether a new member begins at the first record that it can read, instead of
// reporting the records that are trimmed while it starts. That applies to a group that is not in
// file yet, on a cluster, whose servers can expire records several times a second.
func (g *Group) floats(file offsets.File) bool {
	return file.Groups[g.name] == nil && g.opts.Start.kind == toStart && g.src.loc.Can(store.Replication)
}

// avoidTrim treats e, which to has selected, as if the trim to offset announced had come first.
// earlier is the announcement from before that selection.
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
