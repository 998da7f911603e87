package position

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// ID identifies a log and its copies. It has 16 hex digits, or is "" for a log without one.
type ID string

// firstFinal is the lowest ID that is not provisional. The hex form of a provisional ID starts with 0.
const firstFinal = 1 << 60

// NewID returns a random ID for a new log.
func NewID() ID { return ID(fmt.Sprintf("%016x", firstFinal+rand.Uint64N(15*firstFinal))) }

// NewProvisionalID returns a random ID for an existing log that was created without one.
func NewProvisionalID() ID { return ProvisionalID(string(NewID())) }

// ProvisionalID derives an ID from a backend's own identifier, such as the creation time of a stream.
func ProvisionalID(native string) ID { return ID("0" + Check([]byte(native))[1:]) }

// Provisional reports whether the ID was assigned after the log's history began. An earlier copy
// of the log gets another ID, so a provisional ID alone never shows that a log was replaced.
func (id ID) Provisional() bool { return strings.HasPrefix(string(id), "0") }

// Valid reports whether id has the form of an ID.
func (id ID) Valid() bool { return isDigest(string(id)) }

func isDigest(s string) bool {
	return len(s) == CheckDigits && strings.Trim(s, "0123456789abcdef") == ""
}

// ReadID returns the ID of the partition in dir. A missing or damaged file gives "", because
// the records must stay usable without it.
func ReadID(fsys vfs.FS, dir string) (ID, error) {
	data, err := vfs.ReadFile(fsys, filepath.Join(dir, filename.ID), 64)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, vfs.ErrTooLarge) {
		return "", nil
	}
	if id := ID(strings.TrimSpace(string(data))); id.Valid() {
		return id, nil
	}
	return "", err
}

// VisibleID is like [ReadID], but also returns "" if the user may not open the ID file. A reader's access may
// have been granted file by file, before the log had an ID.
func VisibleID(fsys vfs.FS, dir string) (ID, error) {
	id, err := ReadID(fsys, dir)
	if errors.Is(err, fs.ErrPermission) {
		return "", nil
	}
	return id, err
}

// WriteID atomically and durably sets the ID of the partition in dir. The caller must hold the
// partition's lock. If perm is 0, the file gets the owner and mode of partition.json.
func WriteID(fsys vfs.FS, dir string, id ID, perm fs.FileMode) error {
	fsys = vfs.Like(fsys, filepath.Join(dir, filename.Partition))
	return vfs.ReplaceFile(fsys, filepath.Join(dir, filename.ID), []byte(id+"\n"), perm)
}
