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
	if err := loc.Need("open", store.Verification); err != nil {
		return nil, nil, err
	}
	path := loc.Path()
	if ok, err := isTopic(loc); err != nil {
		return nil, nil, err
	} else if !ok {
		return []string{path}, nil, nil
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

// isTopic reports whether loc is a topic or a partition. Anything else is an error.
func isTopic(loc store.Location) (bool, error) {
	if !loc.Can(store.Segments) {
		ok, err := private.Of(&topic.Options{}).IsTopic(loc)
		if !ok && err == nil {
			_, err = loc.Stat()
		}
		return ok, err
	}
	fsys, path := loc.FS(), loc.Path()
	switch place, err := segment.Locate(fsys, path); {
	case errors.Is(err, segment.ErrTopic):
		return true, nil
	case err != nil:
		return false, err
	case place.Bare && segment.OwnedByPartition(fsys, path):
		return false, fmt.Errorf("%s is one file of a partition; use its directory, %s", path, filepath.Dir(path))
	case place.Bare:
		return false, fmt.Errorf("%s: %w: a plain file cannot be signed", path, ErrNotAudit)
	}
	return false, segment.CheckTopicLost(fsys, path)
}

// Checkpoint returns the latest signed checkpoint of a partition. For a topic, it
// concatenates the checkpoints of all partitions, including hidden ones. It checks
// neither signatures nor records; [Verify] does.
func Checkpoint(path string) ([]byte, error) {
	return eachCheckpoint(path, func(_ store.Location, c *merkle.Checkpoint) ([]byte, error) { return c.Note, nil })
}

// PlainCheckpoint is like [Checkpoint], but returns the form that witnesses accept: the origin, the
// size and the root, signed by the key of [WitnessKey]. It fails if jlq 0.2.0 signed the log last.
func PlainCheckpoint(path string) ([]byte, error) { return eachCheckpoint(path, plainForm) }

func plainForm(dir store.Location, c *merkle.Checkpoint) ([]byte, error) {
	if text := c.Plain(); text != nil {
		return text, nil
	}
	return nil, fmt.Errorf("%s: the log has no plain checkpoint, because an earlier version of jlq signed it last; "+
		"run 'jlq append LOG --signing-key FILE </dev/null' on the original log to sign it again", dir)
}

// WitnessKey returns a line with the public key that verifies [PlainCheckpoint], for each partition.
// It is the log's current key, with the partition's origin as its name. It comes from the log's
// history, so it is only as trustworthy as the log.
func WitnessKey(path string) ([]byte, error) {
	return eachCheckpoint(path, func(dir store.Location, c *merkle.Checkpoint) ([]byte, error) {
		key, err := merkle.WitnessKey(dir, c)
		return fmt.Appendln(nil, key), err
	})
}

// eachCheckpoint concatenates the results of format for the latest checkpoint of each partition.
func eachCheckpoint(path string, format func(store.Location, *merkle.Checkpoint) ([]byte, error)) ([]byte, error) {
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
		part, err := format(store.Resolve(nil, dir), c)
		if err != nil {
			return nil, asMismatch(err)
		}
		text = append(text, part...)
	}
	return text, nil
}

// durableCheckpoint reads a checkpoint that is safe to publish. The writer may not
// have synced its rename yet, and a power loss would then look like a rollback.
func durableCheckpoint(fsys vfs.FS, dir string) (*merkle.Checkpoint, error) {
	loc := store.Resolve(fsys, dir)
	c, err := merkle.CheckpointAt(loc)
	if err != nil || !loc.Can(store.Segments) {
		return c, asMismatch(err)
	}
	// Read-only media reject the sync and have nothing to lose.
	if err := fsys.SyncDir(dir); err != nil && !errors.Is(err, syscall.EROFS) && !errors.Is(err, syscall.EINVAL) {
		return nil, err
	}
	return c, nil
}
