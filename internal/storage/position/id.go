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

// firstFinal is the lowest ID that a log gets when it is created. Lower IDs, whose hex form starts with 0, are
// provisional: they are for existing logs that had no ID.
const firstFinal = 1 << 60

// NewID returns a random ID for a new log.
func NewID() ID { return ID(fmt.Sprintf("%016x", firstFinal+rand.Uint64N(15*firstFinal))) }

// NewProvisionalID returns a random ID for an existing log that was created without one.
func NewProvisionalID() ID { return ProvisionalID(string(NewID())) }

// ProvisionalID returns the ID of a log that has none stored. It is derived from native, the backend's own identifier
// of the log, such as the creation time of a NATS stream.
func ProvisionalID(native string) ID { return ID("0" + Check([]byte(native))[1:]) }

// Provisional reports whether the ID was assigned to an existing log, rather than at its creation. A copy that was made
// before then gets a different ID, so a differing provisional ID does not prove that the log was replaced.
func (id ID) Provisional() bool { return strings.HasPrefix(string(id), "0") }

// MayBe reports whether id and other can belong to the same log, because they are equal or prove nothing.
func (id ID) MayBe(other ID) bool {
	return id == other || id == "" || other == "" || id.Provisional() && other.Provisional()
}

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

// VisibleID is like [ReadID], but also returns "" if the user may not open the ID file. A user may have been granted
// access to the log file by file, before it had an ID file, and must still be able to read it.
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
