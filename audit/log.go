package audit

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// Errors to test for with [errors.Is].
var (
	// ErrNotAudit means that the log is not an audit log. See [Init].
	ErrNotAudit = merkle.ErrNotAudit
	// ErrNoKey means that the operation requires a signing key.
	ErrNoKey = merkle.ErrNoKey
	// ErrWrongKey means that the log or proof is not signed by the given key. [Verify]
	// instead reports a [KindSignature] problem, and its error matches ErrMismatch.
	ErrWrongKey = merkle.ErrWrongKey
	// ErrMismatch means that records, audit files or a proof are missing, malformed
	// or different from what was signed. An I/O error never matches it.
	ErrMismatch = merkle.ErrMismatch
	// ErrUnsigned means that no checkpoint covers a record yet.
	ErrUnsigned = errors.New("not signed yet")
)

// partitions returns the partition directories of the log at loc. For a topic,
// dirs[k] is partition m.All()[k]. Otherwise m is nil.
func partitions(loc store.Location) (dirs []string, m *topic.Meta, err error) {
	if err := loc.Need("open", store.Signing); err != nil {
		return nil, nil, err
	}
	fsys, path := loc.FS(), loc.Path()
	switch place, err := segment.Locate(fsys, path); {
	case errors.Is(err, segment.ErrTopic):
	case err != nil:
		return nil, nil, err
	case place.Bare && segment.OwnedByPartition(fsys, path):
		return nil, nil, fmt.Errorf("%s is one file of a partition; use its directory, %s", path, filepath.Dir(path))
	case place.Bare:
		return nil, nil, fmt.Errorf("%s: %w: a plain file cannot be signed", path, ErrNotAudit)
	default:
		return []string{path}, nil, segment.CheckTopicLost(fsys, path)
	}
	meta, err := private.Of(&topic.Options{}).ReadMeta(loc)
	if err != nil {
		return nil, nil, err
	}
	for _, i := range meta.All() {
		dirs = append(dirs, topic.PartitionPath(path, i))
	}
	return dirs, &meta, nil
}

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
