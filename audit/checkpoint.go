package audit

import (
	"errors"
	"fmt"
	"syscall"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
)

// Checkpoint returns the latest signed checkpoint of a partition. For a topic, it
// concatenates the checkpoints of all partitions, including hidden ones. It checks
// neither signatures nor records; [Verify] does.
func Checkpoint(path string) ([]byte, error) {
	dirs, _, err := partitions(store.Resolve(nil, path))
	if err != nil {
		return nil, err
	}
	if len(dirs) == 0 {
		return nil, fmt.Errorf("%s: the topic has no partitions, so it has no checkpoint", path)
	}
	var text []byte
	for _, dir := range dirs {
		c, err := durableCheckpoint(vfs.OS, dir)
		if err != nil {
			return nil, err
		}
		text = append(text, c.Note...)
	}
	return text, nil
}

// durableCheckpoint reads a checkpoint that is safe to publish. The writer may not
// have synced its rename yet, and a power loss would then look like a rollback.
func durableCheckpoint(fsys vfs.FS, dir string) (*merkle.Checkpoint, error) {
	c, err := merkle.ReadCheckpoint(fsys, dir)
	if err != nil {
		return nil, err
	}
	// Read-only media reject the sync and have nothing to lose.
	if err := fsys.SyncDir(dir); err != nil && !errors.Is(err, syscall.EROFS) && !errors.Is(err, syscall.EINVAL) {
		return nil, err
	}
	return c, nil
}
