package batches

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// Check reads the whole journal of the partition in dir, if there is one. It takes no lock, so it can see half
// of a concurrent write. [ErrDamaged] therefore means damage only if a second call returns it too.
func Check(fsys vfs.FS, dir string) error {
	j := NewJournal(fsys, dir, 0)
	if err := j.open(os.O_RDONLY); err != nil {
		return err
	}
	return errors.Join(j.scan(0, j.header.committed, func(Entry) {}), j.Close())
}

// ReadIntent returns the atomic append that is or was in flight in the partition in dir, or zero. Like recovery, it
// finds none in a damaged journal. It takes no lock and writes nothing.
func ReadIntent(fsys vfs.FS, dir string) (segment.Intent, error) {
	j := NewJournal(fsys, dir, 0)
	if err := j.open(os.O_RDONLY); err != nil && !errors.Is(err, ErrDamaged) {
		return segment.Intent{}, err
	}
	return j.Intent(), j.Close()
}

// Boundary returns an offset that is not inside an atomic batch of the partition in dir. end is the end of the log, as
// the caller has just read it. That is the result unless a batch ends later. Otherwise the result is the start of the
// batch in flight, or the end of the last completed one. Boundary takes no lock and writes nothing.
func Boundary(fsys vfs.FS, dir string, end uint64) (uint64, error) {
	j := NewJournal(fsys, dir, 0)
	err := j.open(os.O_RDONLY)
	if errors.Is(err, ErrDamaged) { // The read may have seen half of a concurrent write.
		err = j.open(os.O_RDONLY)
	}
	switch {
	case errors.Is(err, ErrDamaged): // No writer stores an atomic batch while the journal is damaged.
		return end, nil
	case err != nil:
		return 0, err
	case j.header.next <= end:
		return end, j.Close()
	case j.Intent() != segment.Intent{}:
		return j.Intent().First, j.Close()
	}
	return j.header.next, j.Close()
}

// Predict returns what recovery would do with an interrupted atomic append in h, the last segment of a
// partition. recSize is the size of its records file. Predict takes no lock and writes nothing. A journal that
// is damaged, or that the user may not read, is treated as having no such append.
func Predict(fsys vfs.FS, h *segment.Handle, recSize int64, meta *segment.Meta) (segment.Outcome, error) {
	intent, err := ReadIntent(fsys, filepath.Dir(h.Records))
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return segment.Outcome{}, err
	}
	return intent.Predict(h, recSize, meta)
}
