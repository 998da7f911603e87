// Package merkle stores and signs the Merkle tree of an audit log. Hashing, proofs
// and signatures come from golang.org/x/mod/sumdb/tlog and note.
//
// The tree is that of RFC 6962, with one leaf for each record. It is stored in tiles, which are subtrees of 256 hashes.
// Its files are in the partition directory, and docs/reference/format.md specifies them:
//
//	BASE.hashes        the leaves of one segment, removed with that segment
//	audit.tilesN       the hashes of tree level 8*N, never removed
//	audit.edge-OFFSET  the trimmed leaves of the tile in which the log starts
//	audit.history      adoptions, key changes, authorizations, and the leaves of erased records
//	audit.checkpoint   the signed size and root, and the hash of the history
//	000…0.checkpoint   a spare copy of the checkpoint, for backups
//
// Replacing the checkpoint commits a change. Anything in the other files that the
// checkpoint does not cover is ignored, and later overwritten. A log without segments
// stores its hashes as [Parts].
package merkle

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

var (
	// ErrNotAudit means that an ordinary log was used as an audit log.
	ErrNotAudit = errors.New("not an audit log")
	// ErrNoKey means that an operation needs the signing key.
	ErrNoKey = errors.New("an audit log needs its signing key")
	// ErrWrongKey means that a checkpoint was signed with another key.
	ErrWrongKey = errors.New("wrong key")
	// ErrMismatch means that audit files are missing or malformed, or that the log
	// contradicts its checkpoint. An I/O error never matches it.
	ErrMismatch = errors.New("audit check failed")
)

// MismatchError is an [ErrMismatch] whose parts a report can show separately.
type MismatchError struct {
	Path   string // the file or directory; empty for a proof or a saved checkpoint
	Reason string
	Hashes bool // the mismatch is in the stored hashes, which a repair may be able to rebuild
}

// Error implements error.
func (e *MismatchError) Error() string {
	if e.Path == "" {
		return e.Reason
	}
	text := fmt.Sprintf("%s: %v: %s", e.Path, ErrMismatch, e.Reason)
	if e.Hashes {
		text += "; if the records are intact, 'jlq repair' rebuilds the hashes"
	}
	return text
}

// Unwrap returns [ErrMismatch].
func (e *MismatchError) Unwrap() error { return ErrMismatch }

// mismatch returns a [*MismatchError] about path, which may be empty.
func mismatch(path, format string, args ...any) error {
	return &MismatchError{Path: path, Reason: fmt.Sprintf(format, args...)}
}

// AsMismatch makes an error about a damaged object match [ErrMismatch]. It returns other errors unchanged.
func AsMismatch(err error) error {
	if d, ok := errors.AsType[*store.Damage](err); ok {
		return &MismatchError{Path: d.Path, Reason: d.Reason()}
	}
	return err
}

// blameHashes returns err. If it is a [*MismatchError], it first sets Hashes, so that the message suggests a
// repair.
func blameHashes(err error) error {
	if e, ok := errors.AsType[*MismatchError](err); ok {
		e.Hashes = true
	}
	return err
}

// required turns the error from reading a file that an audit log must have into a [*MismatchError], if the
// file is missing, too large or not a regular file. It returns other errors unchanged.
func required(path string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return mismatch(path, "the file is missing")
	case errors.Is(err, vfs.ErrTooLarge):
		return mismatch(path, "the file is too large")
	case errors.Is(err, vfs.ErrNotRegular):
		return mismatch(path, "the file is not a regular file")
	}
	return err
}

func leavesPath(dir string, base uint64) string { return segment.PairAt(dir, base).Hashes() }

func edgePath(dir string, offset uint64) string {
	return filepath.Join(dir, filename.EdgePrefix+strconv.FormatUint(offset, 10))
}

func tilesPath(dir string, level int) string {
	return filepath.Join(dir, filename.TilesPrefix+strconv.Itoa(level))
}

// inherit returns a view of fsys whose new files get the owner and mode of the log.
func inherit(fsys vfs.FS, dir string) vfs.FS {
	return vfs.Like(fsys, filepath.Join(dir, filename.Partition))
}
