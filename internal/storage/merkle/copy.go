package merkle

import (
	"io/fs"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
)

// HistoryText returns the part of an audit log's history file that the checkpoint c signs. It verifies the signature of
// c with the last public key in that history. That finds damage, but does not prove who signed. If the history or the
// checkpoint is damaged, the error matches [ErrMismatch].
func HistoryText(dir store.Location, c *Checkpoint) ([]byte, error) {
	_, text, err := signedHistory(dir, c)
	return text, err
}

func signedHistory(dir store.Location, c *Checkpoint) ([]Event, []byte, error) {
	events, text, err := HistoryAt(dir, c)
	if err != nil {
		return nil, nil, err
	}
	if key, err := ParsePublicKey(currentKey(events)); err != nil || c.Verify(key) != nil {
		return nil, nil, mismatch(dir.Join(filename.Checkpoint).String(), "the checkpoint has no valid signature by the key in its history")
	}
	return events, text, nil
}

// LoadCopy returns a Signer without a key, for bringing the copy of an audit log in dir up to the source's checkpoint c.
// The caller adds the records up to the end of c, and then calls [Signer.Accept]. old is the copy's own checkpoint, and
// start is its first offset. If old is nil or ends before start, the copy must already hold the hashes of the records
// below start. history is the text that c signs.
func LoadCopy(fsys vfs.FS, dir string, perm fs.FileMode, c, old *Checkpoint, history []byte, start uint64) (*Signer, error) {
	erased, err := ParseErased(history)
	if err != nil {
		return nil, err
	}
	head := old
	if head == nil || head.Next() < start {
		if start < c.First || start > c.Next() {
			return nil, mismatch(dir, "the log starts at offset %d, outside the signed records", start)
		}
		head = &Checkpoint{First: c.First, Size: int64(start - c.First)}
	}
	s, err := loadEdge(fsys, dir, perm, head)
	if err == nil {
		s.signed, s.authority.Erased = old, erased
	}
	return s, err
}

// Accept durably stores a checkpoint that another writer signed, with its history. The records must be durable
// and their index synced. If they do not have the root of c, the error matches [ErrMismatch]. The checkpoint
// is replaced after the hashes and the history, so a crash before that leaves the old one valid.
func (s *Signer) Accept(c *Checkpoint, history []byte) error {
	if err := s.Flush(); err != nil {
		return err
	}
	root, err := s.root(s.head.Size)
	if err != nil {
		return err
	}
	if root != c.Root || s.Next() != c.Next() {
		return mismatch(s.dir, "the records below offset %d do not match the checkpoint of their source", c.Next())
	}
	fsys := inherit(s.fs, s.dir)
	if s.signed == nil || s.signed.HistoryHash != c.HistoryHash {
		if err := vfs.ReplaceFile(fsys, filepath.Join(s.dir, filename.History), history, s.perm); err != nil {
			return err
		}
	}
	if err := vfs.ReplaceFile(fsys, filepath.Join(s.dir, filename.Checkpoint), c.Note, s.perm); err != nil {
		return err
	}
	return writeSpare(fsys, s.dir, c.Note, s.perm)
}
