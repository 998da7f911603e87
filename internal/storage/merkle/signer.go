package merkle

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// Signer extends the tree of one partition and signs it. It computes each root from
// hashes in memory that were checked against the last signature, so a change to the
// files cannot make it sign an inconsistent tree.
//
// The caller holds the writer's lock. A Signer holds no open files and is not safe for
// concurrent use. Flush and Sign may be retried after a write fails on a full disk.
// After any other error, discard the Signer.
type Signer struct {
	fs   vfs.FS
	dir  string
	perm fs.FileMode
	key  *Key

	signed    *Checkpoint // the checkpoint on disk; nil until the first is signed
	head      Checkpoint  // the next checkpoint, which is not signed yet
	history   []byte
	authority Authority // the result of replaying history

	base    uint64 // the first offset of the segment whose leaves are not flushed yet
	flushed int64  // number of leaves on disk
	// levels holds the newest hashes of each level of the tree: those after the last full tile (256 hashes) that was
	// flushed.
	levels levels
}

// Create returns the Signer of a new tree whose first leaf has offset first. The log
// becomes an audit log at the first call to Adopt. A perm of 0 means the log's mode.
func Create(fsys vfs.FS, dir string, perm fs.FileMode, key *Key, first uint64) *Signer {
	// The origin names the log in its checkpoints. The random suffix keeps two logs with the same key from looking like
	// conflicting versions of one log.
	origin := key.signer.Name() + "/" + strings.ToLower(rand.Text()[:12])
	return &Signer{fs: fsys, dir: dir, perm: perm, key: key, head: Checkpoint{Origin: origin, First: first}}
}

// Load returns a Signer that continues from the log's checkpoint c. The error matches
// [ErrWrongKey] unless key is the log's current key, and [ErrMismatch] if the audit
// files contradict c.
func Load(fsys vfs.FS, dir string, perm fs.FileMode, key *Key, c *Checkpoint) (*Signer, error) {
	if err := c.Verify(key.public); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	events, history, err := HistoryAt(store.Local(fsys, dir), c)
	if err != nil {
		return nil, err
	}
	// A valid signature does not prove that key is current, because a replaced key also signs the checkpoint that records
	// its replacement.
	if currentKey(events) != key.public.text {
		return nil, fmt.Errorf("%s: %w: %s was replaced by a key rotation", dir, ErrWrongKey, key)
	}
	s, err := loadEdge(fsys, dir, perm, c)
	if err != nil {
		return nil, err
	}
	s.key, s.signed, s.history, s.authority = key, c, history, replay(events)
	root, err := s.root(c.Size)
	if err != nil {
		return nil, err
	}
	if root != c.Root {
		return nil, wrongHashes(dir)
	}
	return s, nil
}

// loadEdge returns a Signer without a key that can extend the tree of c. For each level, it reads the hashes after the
// last full tile (256 hashes) from the files. It does not authenticate them.
func loadEdge(fsys vfs.FS, dir string, perm fs.FileMode, c *Checkpoint) (*Signer, error) {
	tree, err := OpenTree(fsys, dir, c)
	if err != nil {
		return nil, err
	}
	s := &Signer{fs: fsys, dir: dir, perm: perm, head: *c, flushed: c.Size}
	for level := range s.levels {
		n := c.Size >> (level * TileHeight)
		s.levels[level] = make([]byte, n%TileWidth*tlog.HashSize)
		if err := tree.Read(level, n-n%TileWidth, s.levels[level]); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Signed returns the last checkpoint, or nil before the first. It must not be modified.
func (s *Signer) Signed() *Checkpoint { return s.signed }

// Next returns the offset of the next record to add.
func (s *Signer) Next() uint64 { return s.head.Next() }

// Full reports whether the caller should call Flush or Sign to bound memory use.
func (s *Signer) Full() bool { return len(s.levels[0]) >= 8<<20 }

// Add hashes the next records, which must be durable and in the segment at base. Each
// line ends in a newline. Call Flush or Sign before moving on to another segment.
func (s *Signer) Add(base uint64, lines []byte) {
	s.base = base
	for line := range bytes.Lines(lines) {
		s.push(0, s.authority.Erased.Hash(s.Next(), line[:len(line)-1]))
		s.head.Size++
	}
}

// push appends a hash to a level. If that completes a tile of 256 hashes, it pushes the tile's root to the next level.
func (s *Signer) push(level int, hash tlog.Hash) {
	for ; ; level++ {
		hashes := append(s.levels[level], hash[:]...)
		s.levels[level] = hashes
		if len(hashes)%tileBytes != 0 {
			return
		}
		hash = TileRoot(hashes[len(hashes)-tileBytes:])
	}
}

// Join records in the next checkpoint that the log is the topic partition that m names.
func (s *Signer) Join(m Member) { s.head.Member = m }

// Adopt signs records that the writer did not append itself, but found unsigned in the log. It lists them in the audit
// history.
func (s *Signer) Adopt() error {
	if s.signed == nil {
		return s.signEvent(Event{Kind: EventInit, From: s.head.First, Key: s.key.public.text})
	}
	from, a := s.signed.Next(), &s.head.Adopted
	if from == s.Next() {
		return s.Sign()
	}
	if a.Records == 0 {
		a.From = from
	}
	a.Records, a.To = a.Records+s.Next()-from, s.Next()
	e := Event{Kind: EventAdopt, From: from}
	if s.signed.Closed {
		e.Change = ChangeAfterClose
	}
	return s.signEvent(e)
}

// Rotate makes next the log's key. Both keys sign the checkpoint that records this.
func (s *Signer) Rotate(next *Key) error {
	old := s.key
	if next.public.text == old.public.text {
		return s.Sign()
	}
	s.key = next
	return s.signEvent(Event{Kind: EventRotate, From: s.Next(), Key: next.public.text}, old.signer)
}

// signEvent sets the end of e's range to the end of the log, adds e to the audit history, and signs a checkpoint.
func (s *Signer) signEvent(e Event, cosigners ...note.Signer) error {
	e.To = s.Next()
	if err := s.addEvent(e); err != nil {
		return err
	}
	return s.sign(cosigners...)
}

// addEvent appends e to the audit history, the list of events whose hash the next checkpoint signs.
func (s *Signer) addEvent(e Event) error {
	e.Time = now()
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	s.history = append(append(s.history, line...), '\n')
	if len(s.history) > maxHistoryBytes {
		return fmt.Errorf("%s: the audit history is full; continue in a new log", s.dir)
	}
	s.head.HistoryBytes, s.head.HistoryHash = len(s.history), sha256.Sum256(s.history)
	s.authority.apply(e)
	return nil
}

func now() time.Time { return time.Now().UTC().Truncate(time.Second) }

// Sign durably replaces the checkpoint, unless nothing has changed and Policy.SignInterval does not yet ask for a new
// signature.
//
// The effect of a power loss before each step:
//
//	sync the index             the records are unsigned, and the next writer adopts them
//	write and sync the hashes  the same
//	replace the history        the same; the new hashes are ignored
//	replace the checkpoint     the same; the new event is ignored
//	overwrite the spare        the spare is the previous checkpoint, or invalid
func (s *Signer) Sign() error {
	next, last := &s.head, s.signed
	if next.Size == last.Size && next.Member == last.Member && next.HistoryBytes == last.HistoryBytes &&
		next.Closed == last.Closed && last.PlainSignature != "" && s.UntilDue() > 0 {
		return nil
	}
	return s.sign()
}

func (s *Signer) sign(cosigners ...note.Signer) (err error) {
	// Sync the index, or a power loss could hide signed records from readers, which looks like tampering. Records that
	// the writer found at startup need no sync here: their hashes are already on disk, and recovery has synced their
	// index.
	if s.head.Size > s.flushed {
		f, err := s.fs.Open(segment.PairAt(s.dir, s.base).Index, os.O_RDWR, 0)
		if err == nil {
			err = errors.Join(f.Sync(), f.Close())
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // A missing index will be rebuilt.
			return err
		}
	}
	if err := s.Flush(); err != nil {
		return err
	}
	c, fsys := s.head, inherit(s.fs, s.dir)
	if s.signed == nil || s.signed.HistoryBytes != c.HistoryBytes {
		if err := vfs.ReplaceFile(fsys, filepath.Join(s.dir, filename.History), s.history, s.perm); err != nil {
			return err
		}
	}
	c.Time = now()
	c.Marks = s.Policy().ageMarks(&c)
	c.ListsUnaccepted, c.Unaccepted = c.Adopted.Records > 0, s.authority.Unaccepted()
	c.Root, err = s.root(c.Size)
	if err != nil {
		return err
	}
	c.PlainSignature, err = s.key.signPlain(&c)
	if err != nil {
		return err
	}
	if c.Size >= TileWidth {
		c.TileRoot, err = s.root(c.Size - c.Size%TileWidth)
		if err != nil {
			return err
		}
	}
	c.Note, err = note.Sign(&note.Note{Text: c.text()}, append(cosigners, s.key.signer)...)
	if err != nil {
		return err
	}
	if err := vfs.ReplaceFile(fsys, filepath.Join(s.dir, filename.Checkpoint), c.Note, s.perm); err != nil {
		if pe, ok := errors.AsType[*fs.PathError](err); ok && pe.Path == filepath.Clean(s.dir) {
			// Only the directory sync failed. The checkpoint is already replaced, so the caller must not retry
			// this as a failed write.
			return &fs.PathError{Op: "sync", Path: pe.Path, Err: pe.Err}
		}
		return err
	}
	s.signed, s.head.Marks = &c, c.Marks
	return writeSpare(fsys, s.dir, c.Note, s.perm)
}

// root returns the root hash that the tree had when it had the given number of leaves. That number must not be below
// the last multiple of 256 leaves, because earlier leaves are no longer in memory. All leaves must have been flushed.
func (s *Signer) root(size int64) (tlog.Hash, error) {
	return tlog.TreeHash(size, tlog.HashReaderFunc(func(indexes []int64) (hashes []tlog.Hash, err error) {
		hashes = make([]tlog.Hash, len(indexes))
		for i, index := range indexes {
			tile := tlog.TileForIndex(TileHeight, index)
			hashes[i], err = tlog.HashFromTile(tile, s.levels[tile.L], index)
			if err != nil {
				return nil, err
			}
		}
		return hashes, nil
	}))
}

// Flush makes the added hashes durable without signing them.
func (s *Signer) Flush() error {
	// Check that the checkpoint on disk is still the one that s knows. The files below are opened by path, so if another
	// log has replaced the directory, the writes would damage that log.
	if s.signed != nil {
		c, err := ReadCheckpoint(s.fs, s.dir)
		if err != nil {
			return err
		}
		if c.text() != s.signed.text() {
			return mismatch(s.dir, "another program replaced the checkpoint while the log was open")
		}
	}
	created := false
	for level, hashes := range s.levels {
		index := s.flushed >> (level * TileHeight)
		added := hashes[index%TileWidth*tlog.HashSize:]
		if len(added) == 0 {
			break
		}
		path := tilesPath(s.dir, level)
		if level == 0 {
			path, index = leavesPath(s.dir, s.base), int64(s.head.First+uint64(s.flushed)-s.base)
		}
		created = created || index == 0 || s.flushed == 0
		f, err := inherit(s.fs, s.dir).Open(path, os.O_RDWR|os.O_CREATE, s.perm)
		if err != nil {
			return err
		}
		if _, err = f.WriteAt(added, index*tlog.HashSize); err == nil {
			err = f.Sync()
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	if created { // Without this sync, a power loss could keep the next checkpoint but lose the new hash file.
		if err := s.fs.SyncDir(s.dir); err != nil {
			return err
		}
	}
	s.flushed = s.head.Size
	s.dropFullTiles()
	return nil
}

func (s *Signer) dropFullTiles() {
	for level, hashes := range s.levels {
		s.levels[level] = append(hashes[:0], hashes[len(hashes)-len(hashes)%tileBytes:]...)
	}
}
