package partition

import (
	"cmp"
	"fmt"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/position"
)

// A log gets its ID under the lock of its directory:
//
//	a crash before this step     leaves                        the next Open
//	store the ID of a new log    no log, maybe an earlier ID   stores a new ID
//	create its first segment     an ID and no log              stores a new ID
//	store the ID of an old log   a log without an ID           stores a provisional ID
//
// No segment of a new log therefore lies beside the ID of a deleted one, which older releases leave behind.
// The directory is synced between the first two steps even if no earlier ID is visible. Otherwise a power
// loss could keep the segment, and lose its ID or restore one that was just removed.

// identifyNew stores the ID of a log that has no files yet. A mirror continues the history of its source.
func (o *fileOwner) identifyNew() error {
	id := position.NewID()
	if o.opts.mirror.on {
		id = cmp.Or(o.opts.mirror.id, position.NewProvisionalID())
	}
	// Replacing the ID of a deleted log would keep that file's owner and mode. Its keys must not count either.
	for _, name := range []string{filename.ID, filename.Batches} {
		if err := ignoreMissing(o.opts.FS.Remove(filepath.Join(o.path, name))); err != nil {
			return err
		}
	}
	return position.WriteID(o.opts.FS, o.path, id, o.opts.Mode.Perm())
}

// identifyExisting gives a recovered log an ID if it has none. A failure is only a warning,
// because the log works without an ID, and a full disk must not prevent a trim.
func (o *fileOwner) identifyExisting() {
	id, err := position.ReadID(o.opts.FS, o.path)
	if id == "" && err == nil {
		err = position.WriteID(o.opts.FS, o.path, position.NewProvisionalID(), o.opts.Mode.Perm())
	}
	if err != nil {
		o.warn(fmt.Sprintf("cannot give the log an ID: %v", err))
	}
}
