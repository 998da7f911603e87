package partition

import (
	"cmp"
	"fmt"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/position"
)

// identifyNew durably stores the ID of a log that has no segments yet. A mirror, which is a copy of another log, gets
// that log's ID. The caller holds the lock of the directory, and creates the first segment afterwards:
//
//	a crash before this step   leaves                        the next Open
//	store the ID               no log, maybe an earlier ID   stores a new ID
//	create the first segment   an ID and no log              stores a new ID
//
// A segment of the new log therefore never lies beside the ID of a deleted log, which older
// releases leave behind. The directory is synced between the two steps even if no earlier ID is
// visible. Otherwise a power loss could keep the segment, and lose its ID or restore one that was
// just removed.
func (o *fileOwner) identifyNew() error {
	id := position.NewID()
	if o.opts.mirror.on {
		id = cmp.Or(o.opts.mirror.id, position.NewProvisionalID())
	}
	// Remove what a deleted log has left. Its ID file would pass its owner and mode to the new one,
	// and its idempotency keys and erasures do not apply to this log.
	for _, name := range []string{filename.ID, filename.Batches, filename.Erasures, filename.Unapplied} {
		if err := ignoreMissing(o.opts.FS.Remove(filepath.Join(o.local.Path, name))); err != nil {
			return err
		}
	}
	return position.WriteID(o.opts.FS, o.local.Path, id, o.opts.Mode.Perm())
}

// identifyExisting gives a recovered log an ID if it has none. The ID is marked as provisional, because the log did
// not get it at its creation. A failure is only a warning, because the log works without an ID, and a full disk must
// not prevent a trim. After a failure or a crash, the next Open tries again.
func (o *fileOwner) identifyExisting() {
	id, err := position.ReadID(o.opts.FS, o.local.Path)
	if id == "" && err == nil {
		err = position.WriteID(o.opts.FS, o.local.Path, position.NewProvisionalID(), o.opts.Mode.Perm())
	}
	if err != nil {
		o.warn(fmt.Sprintf("cannot give the log an ID: %v", err))
	}
}
