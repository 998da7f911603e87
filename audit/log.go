package audit

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"syscall"

	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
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

// members returns the partitions of the log at loc. For a topic, dirs[k] is partition
// m.All()[k]. Otherwise m is nil.
func members(loc store.Location) (dirs []store.Location, m *topicfile.Meta, err error) {
	if err := loc.Need("open", store.Verification); err != nil {
		return nil, nil, err
	}
	if ok, err := isTopic(loc); err != nil {
		return nil, nil, err
	} else if !ok {
		return []store.Location{loc}, nil, nil
	}
	meta, err := topicfile.Read(loc)
	if err != nil {
		return nil, nil, err
	}
	for _, i := range meta.All() {
		dirs = append(dirs, loc.Join(strconv.Itoa(i)))
	}
	return dirs, &meta, nil
}

// partitions is members for an operation that signs, and returns the directories.
func partitions(loc store.Location) (dirs []string, m *topicfile.Meta, err error) {
	if err := loc.Need("open", store.Signing); err != nil {
		return nil, nil, err
	}
	all, m, err := members(loc)
	for _, dir := range all {
		dirs = append(dirs, dir.Path())
	}
	return dirs, m, err
}

// isTopic reports whether loc is a topic or a partition. Anything else is an error.
func isTopic(loc store.Location) (bool, error) {
	if !loc.Can(store.Segments) {
		ok, err := topicfile.Exists(loc)
		if !ok && err == nil {
			_, err = loc.Stat()
		}
		return ok, err
	}
	fsys, path := loc.FS(), loc.Path()
	switch local, err := segment.Locate(fsys, path); {
	case errors.Is(err, segment.ErrTopic):
		return true, nil
	case err != nil:
		return false, err
	case local.Plain && segment.OwnedByPartition(fsys, path):
		return false, fmt.Errorf("%s is one file of a partition; use its directory, %s", path, filepath.Dir(path))
	case local.Plain:
		return false, fmt.Errorf("%s: %w: a plain file cannot be signed", path, ErrNotAudit)
	}
	return false, segment.CheckTopicLost(fsys, path)
}

// Checkpoint returns the latest signed checkpoint of a partition. For a topic, it
// concatenates the checkpoints of all partitions, including hidden ones. It checks
// neither signatures nor records; [Verify] does.
func Checkpoint(path string) ([]byte, error) {
	return eachCheckpoint(store.Resolve(nil, path), func(_ store.Location, c *merkle.Checkpoint) ([]byte, error) { return c.Note, nil })
}

// PlainCheckpoint is like [Checkpoint], but returns the form that witnesses accept: the origin, the
// size and the root, signed by the key of [WitnessKey]. It fails if jlq 0.2.0 signed the log last.
func PlainCheckpoint(path string) ([]byte, error) {
	return eachCheckpoint(store.Resolve(nil, path), plainForm)
}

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
	return eachCheckpoint(store.Resolve(nil, path), func(dir store.Location, c *merkle.Checkpoint) ([]byte, error) {
		key, err := merkle.WitnessKey(dir, c)
		return fmt.Appendln(nil, key), err
	})
}

// eachCheckpoint concatenates the results of format for the latest checkpoint of each partition.
func eachCheckpoint(loc store.Location, format func(store.Location, *merkle.Checkpoint) ([]byte, error)) ([]byte, error) {
	dirs, _, err := members(loc)
	if err != nil {
		return nil, err
	}
	if len(dirs) == 0 {
		return nil, fmt.Errorf("%s: the topic has no partitions, so it has no checkpoint", loc)
	}
	var text []byte
	for _, dir := range dirs {
		c, err := durableCheckpoint(dir)
		if err != nil {
			return nil, err
		}
		part, err := format(dir, c)
		if err != nil {
			return nil, asMismatch(err)
		}
		text = append(text, part...)
	}
	return text, nil
}

// durableCheckpoint reads a checkpoint that is safe to publish.
func durableCheckpoint(loc store.Location) (*merkle.Checkpoint, error) {
	c, err := merkle.CheckpointAt(loc)
	if err != nil {
		return nil, asMismatch(err)
	}
	return c, syncCheckpoint(loc)
}

// syncCheckpoint makes a checkpoint that was read from loc safe to publish. The writer may not
// have synced its rename yet, and a power loss would then look like a rollback.
func syncCheckpoint(loc store.Location) error {
	if !loc.Can(store.Segments) {
		return nil
	}
	// Read-only media reject the sync and have nothing to lose.
	if err := loc.FS().SyncDir(loc.Path()); err != nil && !errors.Is(err, syscall.EROFS) && !errors.Is(err, syscall.EINVAL) {
		return err
	}
	return nil
}
