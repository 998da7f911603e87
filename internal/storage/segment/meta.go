package segment

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
)

// Format is the version of the files that this package writes.
const Format = 1

// These are the names of the default modes in partition.json.
const (
	SyncAlwaysName     = "always"
	ValidateStrictName = "strict"
)

// SyncNames and ValidateNames list the modes that partition.json may name, indexed by the constants of package
// writer.
var (
	SyncNames     = [...]string{SyncAlwaysName, "interval", "os", "buffered"}
	ValidateNames = [...]string{ValidateStrictName, "frame"}
)

// defaultBatch is the batch limit in bytes if partition.json has none.
const defaultBatch = 16<<20 + 1

// MaxBatch is the largest batch limit in bytes. It also bounds the memory for one record.
const MaxBatch = 1<<31 + 1

// maxMetaBytes is the size limit of partition.json.
const maxMetaBytes = 1 << 20

// Meta is the content of partition.json: the modes and the durable watermark of the current
// or last writer. On disk it is one line of JSON:
//
//	{"format":1,"sync":"always","validate":"strict","batch":16777217,"start":0,"synced":{"base":0,"position":8192}}
//
// After a roll it also has "created":"2026-01-02T03:04:05.678Z", and during a trim
// "dropping":{"from":0,"to":5}. It is replaced atomically under the writer's lock.
type Meta struct {
	Format   int      `json:"format"`
	Sync     string   `json:"sync"`     // durability mode: always, interval, os, buffered
	Validate string   `json:"validate"` // strict or frame
	Batch    int64    `json:"batch"`    // the size limit of a batch in the sync mode always, in bytes
	Start    uint64   `json:"start"`    // first retained offset
	Synced   Boundary `json:"synced"`   // the durable watermark

	// Created is when the active segment was started or got its first record. It is set if
	// the log rolls by age or has rolled.
	Created time.Time `json:"created,omitzero"`

	// Unchecked is the end of the lines that were written with weaker validation than
	// Validate, or by an unknown writer.
	Unchecked Boundary `json:"unchecked,omitzero"`

	// Dropping covers the first offsets of the segments that a running or interrupted trim is removing. It is
	// saved with Start before the first removal, and cleared after the last. A segment before Start that it
	// does not cover was put there by a user, and stays.
	Dropping Span `json:"dropping,omitzero"`

	// Audit is set in an audit log, so that the loss of its checkpoint is noticed, and so that shared writers
	// learn of it without reading another file.
	Audit bool `json:"audit,omitzero"`

	// Mirror is set if a mirror chose the mode strict, and no other program has appended since. A copy of a log's
	// files also has that mode, and this tells the two apart.
	Mirror bool `json:"mirror,omitzero"`
}

// Span is a half-open range of offsets.
type Span struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// Contains reports whether the offset base is in s.
func (s Span) Contains(base uint64) bool { return s.From <= base && base < s.To }

// WithTrim returns m updated for a trim that is about to remove the segments in [from, start).
// Segments that an earlier trim could not remove stay in Dropping.
func (m Meta) WithTrim(from, start uint64) Meta {
	if m.Dropping != (Span{}) {
		from = min(from, m.Dropping.From)
	}
	m.Start, m.Dropping = start, Span{from, start}
	return m
}

// Boundary is a point between two lines of a partition: a byte position in the segment whose first offset is Base.
type Boundary struct {
	Base     uint64 `json:"base"`
	Position int64  `json:"position"`
}

// Strict reports whether the line at position in the segment whose first offset is base passed strict validation
// when it was written.
func (m *Meta) Strict(base uint64, position int64) bool {
	if m.Validate != ValidateStrictName || base < m.Unchecked.Base {
		return false
	}
	return base > m.Unchecked.Base || position >= m.Unchecked.Position
}

// WrongStart reports whether the start offset lies past the watermark and past all of files, which are the ascending
// segments of the log. No trim moves it there, so it says nothing about which segments are trimmed.
func (m *Meta) WrongStart(files []Files) bool {
	return len(files) > 0 && m.Start > max(m.Synced.Base, files[len(files)-1].Base)
}

// Takeover returns the metadata for a writer that has just opened a log. m holds that writer's sync and validation
// modes. The log's records are durable up to end. The parameter old is the previous metadata. If it is nil, the log
// starts at m.Start.
func (m Meta) Takeover(old *Meta, end Boundary) Meta {
	m.Format, m.Synced, m.Unchecked, m.Created = Format, end, Boundary{}, time.Time{}
	if m.Validate == ValidateStrictName {
		m.Unchecked = end
	}
	if old == nil {
		return m
	}
	m.Start, m.Dropping = old.Start, old.Dropping
	if old.Synced.Base == end.Base {
		m.Created = old.Created
	}
	// Batch, the size limit of a batch, also limits the size of a record. It must not shrink, or earlier records could
	// become unreadable. A larger value is safe: its only effect on recovery is that more bytes at the end of the file
	// count as possibly unacknowledged.
	m.Batch = max(m.Batch, old.Batch)
	if m.Validate == ValidateStrictName && old.Validate == ValidateStrictName {
		m.Unchecked = old.Unchecked.UpTo(end)
	}
	return m
}

// Rolled returns m updated for a new active segment whose first offset is base. All earlier records must be durable.
func (m Meta) Rolled(base uint64, now time.Time) Meta {
	m.Synced, m.Created = Boundary{Base: base}, Timestamp(now)
	return m
}

// Timestamp returns t as partition.json stores it: in UTC, to the millisecond.
func Timestamp(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }

// UpTo returns the earlier of m and end if they are in the same segment, and otherwise m.
func (m Boundary) UpTo(end Boundary) Boundary {
	if m.Base == end.Base {
		m.Position = min(m.Position, end.Position)
	}
	return m
}

// ReadMeta reads the partition.json of dir. ok is false if it is missing. An invalid file
// gives a [*CorruptError], and a newer format an error that matches [ErrNewerFormat].
func ReadMeta(fsys vfs.FS, dir string) (m Meta, ok bool, err error) {
	return new(MetaReader).Read(fsys, dir)
}

// MetaReader reads partition.json repeatedly, and parses it only if its bytes have changed.
// It is not safe for concurrent use.
type MetaReader struct {
	data []byte
	meta Meta
}

// Read reads the partition.json of dir. ok is false if it is missing. An invalid file gives a [*CorruptError],
// and a newer format an error that matches [ErrNewerFormat].
func (r *MetaReader) Read(fsys vfs.FS, dir string) (m Meta, ok bool, err error) {
	path := filepath.Join(dir, filename.Partition)
	data, err := vfs.ReadFile(fsys, path, maxMetaBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Meta{}, false, nil
	case errors.Is(err, vfs.ErrTooLarge):
		return Meta{}, false, &CorruptError{Path: path, Err: err}
	case err != nil:
		return Meta{}, false, err
	}
	m, err = r.parse(data)
	if errors.Is(err, ErrNewerFormat) {
		return Meta{}, false, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	if err != nil {
		return Meta{}, false, &CorruptError{Path: path, Err: err}
	}
	return m, true, nil
}

func (r *MetaReader) parse(data []byte) (Meta, error) {
	if r.data != nil && bytes.Equal(data, r.data) {
		return r.meta, nil
	}
	m, err := parseMeta(data)
	if err == nil {
		r.data, r.meta = data, m
	}
	return m, err
}

// CheckFormat checks the format version of a JSON file. A version higher than the parameter known gives an error that
// matches [ErrNewerFormat]. It decodes no other field, because a newer version may have
// changed their types.
func CheckFormat(data []byte, known int) error {
	var version struct {
		Format int `json:"format"`
	}
	if err := human.Unmarshal(data, &version); err != nil {
		return err
	}
	if version.Format > known {
		return fmt.Errorf("%w: format %d (the newest supported format is %d); upgrade jlq", ErrNewerFormat, version.Format, known)
	}
	if version.Format < 1 {
		return fmt.Errorf("invalid format version %d", version.Format)
	}
	return nil
}

func parseMeta(data []byte) (Meta, error) {
	var m Meta
	if err := CheckFormat(data, Format); err != nil {
		return m, err
	}
	if err := human.Unmarshal(data, &m); err != nil {
		return m, err
	}
	// Reject an unknown mode, which other code would take for one with weaker guarantees.
	if !slices.Contains(SyncNames[:], m.Sync) || !slices.Contains(ValidateNames[:], m.Validate) {
		return m, fmt.Errorf("unknown sync mode %q or validation mode %q", m.Sync, m.Validate)
	}
	if m.Batch == 0 {
		// Recovery assumes that all but the last Batch bytes were acknowledged. With 0, it would take every interrupted
		// write for damage to acknowledged records.
		m.Batch = defaultBatch
	}
	if m.Batch < 0 || m.Synced.Position < 0 || m.Unchecked.Position < 0 {
		return m, errors.New("negative batch or position")
	}
	if m.Batch > MaxBatch {
		return m, fmt.Errorf("batch size %d exceeds the maximum of %d bytes", m.Batch, int64(MaxBatch))
	}
	if m.Start > MaxOffset || m.Synced.Base > MaxOffset {
		return m, fmt.Errorf("start %d or base %d exceeds the maximum offset", m.Start, m.Synced.Base)
	}
	return m, nil
}

// WriteMeta replaces the partition.json of dir durably. The caller holds the
// writer's lock.
func WriteMeta(fsys vfs.FS, dir string, m Meta, perm fs.FileMode) error {
	data, err := m.encode()
	if err != nil {
		return err
	}
	fsys = vfs.Like(fsys, PairAt(dir, m.Synced.Base).Records)
	return vfs.ReplaceFile(fsys, filepath.Join(dir, filename.Partition), data, perm)
}

// WriteMetaOver durably replaces the partition.json of dir on a full disk. It overwrites spare, a file in dir
// that is not empty, and renames it to partition.json. That needs no free space unless the file system copies
// on write. If the write fails, spare keeps its content. A crash can leave spare with either content.
func WriteMetaOver(fsys vfs.FS, dir string, m Meta, spare string) error {
	data, err := m.encode()
	if err != nil {
		return err
	}
	if err := vfs.Overwrite(fsys, spare, data); err != nil {
		return err
	}
	if err := fsys.Rename(spare, filepath.Join(dir, filename.Partition)); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

func (m Meta) encode() ([]byte, error) {
	m.Format = Format
	data, err := json.Marshal(m)
	return append(data, '\n'), err
}
