package audit

import (
	"fmt"
	"strconv"

	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/storage/merkle"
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
	ErrUnsigned = proofs.ErrUnsigned
)

// members returns the partitions of the log at loc. For a topic, dirs[k] is partition
// m.All()[k]. Otherwise m is nil.
func members(loc store.Location) (dirs []store.Location, m *topicfile.Meta, err error) {
	if ok, err := merkle.IsTopic(loc); err != nil {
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
		c, err := merkle.DurableCheckpoint(dir)
		if err != nil {
			return nil, err
		}
		part, err := format(dir, c)
		if err != nil {
			return nil, merkle.AsMismatch(err)
		}
		text = append(text, part...)
	}
	return text, nil
}
