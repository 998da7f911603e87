package batches

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// The functions of this file only read, and need no lock.

// Check reads the whole journal of the partition in dir, if there is one. A read that overlaps a
// write can see a part of it, so [ErrDamaged] counts only if it recurs.
func Check(fsys vfs.FS, dir string) error {
	j := NewJournal(fsys, dir, 0)
	if err := j.open(os.O_RDONLY); err != nil {
		return err
	}
	return errors.Join(j.scan(0, j.header.committed, func(Entry) {}), j.Close())
}

// Predict calls [segment.Intent.Predict] for the last segment of a partition. A journal that is
// damaged, or that the user may not read, has no intent.
func Predict(fsys vfs.FS, h *segment.Handle, recSize int64, meta *segment.Meta) (segment.Outcome, error) {
	j := NewJournal(fsys, filepath.Dir(h.Records), 0)
	if err := j.open(os.O_RDONLY); err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, fs.ErrPermission) {
		return segment.Outcome{}, err
	}
	outcome, err := j.Intent().Predict(h, recSize, meta)
	return outcome, errors.Join(err, j.Close())
}
