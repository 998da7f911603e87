package projection

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

const format = 1

// snapshot is the content of a snapshot's file, which is one line of JSON. There, the key "sum" follows the state.
type snapshot struct {
	Format      int               `json:"format"`
	Version     int               `json:"version"`
	Position    string            `json:"position"`
	Group       string            `json:"group"`
	Recent      map[uint64]string `json:"recent,omitempty"` // the hash of the lines from each of these offsets to Position
	Skipped     []uint64          `json:"skipped,omitempty"`
	Erasures    string            `json:"erasures,omitempty"`
	HoldsErased bool              `json:"holds_erased,omitempty"`
	State       json.RawMessage   `json:"state"`

	at position.Position // Position, once decodeSnapshot has parsed it
}

func (s *snapshot) origin() origin {
	return origin{at: s.at, skipped: s.Skipped, erasures: s.Erasures, holdsErased: s.HoldsErased}
}

// decode stores the state in the zero value that state points to. The error is of type [unusable].
func (s *snapshot) decode(version int, state any) error {
	if s.Version != version {
		return unusable(fmt.Sprintf("the snapshot has version %d instead of %d", s.Version, version))
	}
	if err := decodeState(s.State, state); err != nil {
		return unusable(fmt.Sprintf("the snapshot does not fit the type of the state: %v", err))
	}
	return nil
}

const sumKey = `,"sum":"`

// withSum completes body, which is a JSON object without its closing brace.
func withSum(body []byte) []byte {
	return fmt.Appendf(body, "%s%s\"}\n", sumKey, position.Check(body))
}

func (s *snapshot) encode() ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(s); err != nil {
		return nil, err
	}
	return withSum(bytes.TrimSuffix(b.Bytes(), []byte("}\n"))), nil
}

const errDamaged unusable = "the snapshot is damaged or was edited"

func decodeSnapshot(data []byte) (*snapshot, error) {
	body, sum, found := bytes.CutLast(data, []byte(sumKey))
	intact := found && string(bytes.TrimSpace(sum)) == position.Check(body)+`"}`
	if !intact && isOtherJSON(data) {
		return nil, fmt.Errorf("%w: this file is not a snapshot, and would be overwritten; name another file, or delete it", fs.ErrInvalid)
	}
	if !intact {
		return nil, errDamaged
	}
	s := new(snapshot)
	err := json.Unmarshal(data, s)
	if s.Format > format {
		return nil, fmt.Errorf("format %d: %w", s.Format, segment.ErrNewerFormat)
	}
	if err != nil || s.Format != format {
		return nil, errDamaged
	}
	s.at, err = position.Parse(s.Position)
	if err != nil {
		return nil, errDamaged
	}
	return s, nil
}

// isOtherJSON reports whether data is a JSON object of another program, such as its settings. Damage does not produce that.
func isOtherJSON(data []byte) bool {
	var keys map[string]json.RawMessage
	if json.Unmarshal(data, &keys) != nil {
		return false
	}
	return len(keys) > 0 && keys["position"] == nil && keys["sum"] == nil
}

// snapshotFile is the locked file of a snapshot, which need not exist.
type snapshotFile struct {
	fsys           vfs.FS
	path, absolute string
	lock           vfs.Lock
}

// snapshotPerm is the mode of new files. A state can reveal as much as the records do.
const snapshotPerm = 0o600

// lockSnapshot locks the snapshot at loc, which is for the partition at log. It creates any missing directory.
func lockSnapshot(loc, log store.Location) (*snapshotFile, error) {
	if !loc.Can(store.Segments) {
		return nil, loc.Error("open", fmt.Errorf("%w: a snapshot must be a local file", fs.ErrInvalid))
	}
	f := &snapshotFile{fsys: loc.FS(), path: followLinks(loc.FS(), loc.Path())}
	if info, err := f.fsys.Stat(f.path); err == nil && !info.Mode.IsRegular() {
		return nil, loc.Error("open", fmt.Errorf("%w; name a file for the snapshot", vfs.ErrNotRegular))
	}
	dir := filepath.Dir(f.path)
	if log.Can(store.Segments) && sameFile(f.fsys, dir, log.Path()) {
		return nil, loc.Error("open", fmt.Errorf("%w: keep the snapshot outside the directory of the log", fs.ErrInvalid))
	}
	if err := vfs.MakeDirs(f.fsys, dir, vfs.DirPerm(snapshotPerm)); err != nil {
		return nil, err
	}
	f.absolute = filepath.Join(realDir(vfs.Absolute(vfs.Reach(f.fsys, dir))), filepath.Base(f.path))
	// The snapshot itself cannot carry the lock, because each save replaces it.
	name := f.path + filename.LockExt
	file, err := f.fsys.Open(name, os.O_RDWR|os.O_CREATE, snapshotPerm)
	if err != nil {
		return nil, err
	}
	if err := file.Close(); err != nil {
		return nil, err
	}
	f.lock, err = f.fsys.Lock(name)
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("%w; give each projection its own snapshot", err)
	} else if err != nil {
		return nil, err
	}
	// What an interrupted save has left can include records that are erased later.
	if err := f.fsys.Remove(f.path + filename.TempExt); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

// followLinks returns the file that path names, because a save would replace a symbolic link. That file need not exist.
func followLinks(fsys vfs.FS, path string) string {
	const maxLinks = 40 // ends a cycle, which reading the snapshot then reports
	for range maxLinks {
		link := vfs.Reach(fsys, path)
		target, err := os.Readlink(link)
		if err != nil {
			break // It is not a link, or opening it fails too.
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(realDir(filepath.Dir(link)), target)
		}
		path = vfs.LocalPath(target)
	}
	return path
}

// realDir returns dir without symbolic links, or else as it is.
func realDir(dir string) string {
	if target, err := filepath.EvalSymlinks(dir); err == nil {
		return target
	}
	return dir
}

func sameFile(fsys vfs.FS, a, b string) bool {
	first, errFirst := fsys.Stat(a)
	second, errSecond := fsys.Stat(b)
	return errFirst == nil && errSecond == nil && first.Same(second)
}

// load reads the snapshot. The error is of type [unusable] if it is missing or damaged.
func (f *snapshotFile) load() (*snapshot, error) {
	data, err := vfs.ReadFile(f.fsys, f.path, math.MaxInt)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNoSnapshot
	} else if err != nil {
		return nil, err
	}
	s, err := decodeSnapshot(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.path, err)
	}
	return s, nil
}

// store atomically and durably replaces the snapshot.
func (f *snapshotFile) store(s *snapshot) error {
	data, err := s.encode()
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(f.fsys, f.path, data, snapshotPerm)
}

// sync makes the name of the snapshot durable.
func (f *snapshotFile) sync() error { return f.fsys.SyncDir(filepath.Dir(f.path)) }

func (f *snapshotFile) close() error { return f.lock.Close() }
