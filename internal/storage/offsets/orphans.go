package offsets

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/store"
)

// ForgetOrphans unregisters the groups of a [store.Log] that no longer exists, and returns their
// names. Call it before creating the log again: their offsets would skip its first records.
func ForgetOrphans(log store.Location) (groups []string, err error) {
	file := log.Join(filename.Offsets)
	orphaned, err := file.Read(maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	f, err := decode(orphaned)
	if err != nil {
		return nil, nil // An invalid file cannot make a group skip records: each group fails with its own error on reading it.
	}
	// Check that the log is missing only now, after reading the offsets. In the other order, another process could create
	// the log and commit to it in between, and its offsets would be erased.
	if _, err := log.OpenLog(context.Background()); !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	err = file.Update(0, func(old []byte) ([]byte, error) {
		if !bytes.Equal(old, orphaned) {
			groups = nil
			return old, nil // Another writer has created the log meanwhile.
		}
		groups = slices.Sorted(maps.Keys(f.Groups))
		return []byte(`{"format":1,"groups":{}}` + "\n"), nil
	})
	return groups, err
}
