package erasure

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"strconv"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

const (
	format = 1

	// MaxItems limits the ranges and masks of one list, and with them the memory of every reader. Loading 500,000
	// of them takes about a second and 100 MB.
	MaxItems = 1 << 20
	// maxFileBytes has room for MaxItems with the largest offsets, and for their reasons.
	maxFileBytes = 96 << 20
)

// ErrTooMany is the error for a list that would exceed [MaxItems].
var ErrTooMany = fmt.Errorf("a partition can list only %d separate erased ranges and texts; trim the log, or copy the records to keep into a new log", MaxItems)

// document is the content of the file.
type document struct {
	Format int    `json:"format"`
	End    uint64 `json:"end"` // [List.End]; it precedes the entries, so that [Exceeds] need not read them
	// CRC is the checksum of the compact form of Entries, or nil. Without it, one changed digit would have a repair
	// erase another record.
	CRC     *uint32         `json:"crc"`
	Entries json.RawMessage `json:"erasures"`
}

// Exceeds reports whether the list of the local partition at dir names an offset from next on. It usually reads only
// the start of the file. Its errors are those of [Load].
func Exceeds(dir store.Location, next uint64) (bool, error) {
	f, _, err := vfs.OpenRegular(dir.FS(), dir.Join(filename.Erasures).Path())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	head, err := io.ReadAll(io.NewSectionReader(f, 0, 64))
	if err := errors.Join(err, f.Close()); err != nil {
		return false, err
	}
	var end uint64
	if _, err := fmt.Sscanf(string(head), `{"format":1,"end":%d,`, &end); err == nil && end <= next {
		return false, nil
	}
	list, err := Load(dir)
	return list.End() > next, err
}

// Load reads the list of the partition at dir. It returns nil if nothing was erased. An invalid file gives a
// [*segment.CorruptError], and a newer format an error that matches [segment.ErrNewerFormat].
func Load(dir store.Location) (*List, error) { return load(dir.Join(filename.Erasures)) }

// LoadUnapplied reads the erasures that the partition at dir remembers from the log that it was copied from. The partition
// still holds those records, unless its own list has them too. The results are as for [Load].
func LoadUnapplied(dir store.Location) (*List, error) {
	list, err := load(dir.Join(filename.Unapplied))
	if errors.As(err, new(*segment.CorruptError)) {
		err = fmt.Errorf("%w; the file lists erased records that this copy still holds; remove it to continue without that list", err)
	}
	return list, err
}

func load(file store.Location) (*List, error) {
	data, err := file.Read(maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	list, err := Parse(data)
	if errors.Is(err, segment.ErrNewerFormat) {
		return nil, file.Error("read", err)
	} else if err != nil {
		return nil, &segment.CorruptError{Path: file.String(), Err: err}
	}
	return list, nil
}

// Parse decodes the content of a list's file.
func Parse(data []byte) (*List, error) {
	if err := segment.CheckFormat(data, format); err != nil {
		return nil, err
	}
	var d document
	if err := human.Unmarshal(data, &d); err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, d.Entries); err != nil {
		return nil, errors.New(`the key "erasures" is missing`)
	}
	if d.CRC != nil && *d.CRC != checksum.Update(0, compact.Bytes()) {
		return nil, errors.New("the erasures do not match their checksum")
	}
	var entries []Entry
	if err := human.Unmarshal(d.Entries, &entries); err != nil {
		return nil, err
	}
	if err := Check(entries); err != nil {
		return nil, err
	}
	return NewList(entries...), nil
}

// Check returns an error unless the ranges and masks of each entry are valid.
func Check(entries []Entry) error {
	for i, e := range entries {
		if !e.ordered() {
			return fmt.Errorf("the ranges of erasure %d are empty or out of order", i+1)
		}
	}
	return nil
}

// ordered reports whether the ranges and masks of e are ascending, disjoint and not empty.
func (e *Entry) ordered() bool {
	var end uint64
	for _, r := range e.Records {
		if r.From < end || r.To <= r.From {
			return false
		}
		end = r.To
	}
	var last Mask
	for _, m := range e.Masks {
		if m.Offset < last.Offset || m.Offset == last.Offset && m.Start < last.End || m.Start < 0 || m.End <= m.Start || m.Offset > segment.MaxOffset {
			return false
		}
		last = m
	}
	return true
}

// Encode returns the content of the list's file. The error is [ErrTooMany] if [Load] would refuse it.
func (l *List) Encode() ([]byte, error) {
	entries, items := append([]Entry{}, l.Entries()...), 0
	for _, e := range entries {
		items += len(e.Records) + len(e.Masks)
	}
	if items > MaxItems {
		return nil, ErrTooMany
	}
	raw, err := json.Marshal(entries)
	if err != nil {
		return nil, err
	}
	// Marshaling a document would copy the entries three more times, and they can take tens of megabytes.
	head := fmt.Appendf(nil, `{"format":%d,"end":%d,"crc":%d,"erasures":`, format, l.End(), checksum.Update(0, raw))
	data := slices.Concat(head, raw, []byte("}\n"))
	if len(data) > maxFileBytes {
		return nil, ErrTooMany
	}
	return data, nil
}

// Save atomically and durably stores l as the list of the partition at dir. For a local partition, the caller
// holds the lock of the list.
func (l *List) Save(dir store.Location, perm fs.FileMode) error {
	data, err := l.Encode()
	if err != nil {
		return dir.Error("erase", err)
	}
	return dir.Like(dir.Join(filename.Partition).Path()).Join(filename.Erasures).Update(perm, func([]byte) ([]byte, error) { return data, nil })
}

// MarshalJSON encodes r as [FROM, TO].
func (r Range) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, "[%d,%d]", r.From, r.To), nil }

// UnmarshalJSON decodes [FROM, TO].
func (r *Range) UnmarshalJSON(data []byte) error {
	var n [2]uint64
	err := numbers(data, n[:])
	if err == nil {
		*r = Range{n[0], n[1]}
	}
	return err
}

// MarshalJSON encodes m as [OFFSET, START, END].
func (m Mask) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, "[%d,%d,%d]", m.Offset, m.Start, m.End), nil
}

// UnmarshalJSON decodes [OFFSET, START, END].
func (m *Mask) UnmarshalJSON(data []byte) error {
	var n [3]uint64
	err := numbers(data, n[:])
	if err == nil {
		*m = Mask{n[0], int(min(n[1], math.MaxInt)), int(min(n[2], math.MaxInt))}
	}
	return err
}

// numbers decodes an array of exactly len(n) offsets or positions from valid JSON. A list may have a million such
// arrays, and a call of package json for each would take most of the time to load it.
func numbers(data []byte, n []uint64) (err error) {
	rest, ok := bytes.CutPrefix(bytes.TrimSuffix(data, []byte("]")), []byte("["))
	if !ok || bytes.Count(rest, []byte(",")) != len(n)-1 {
		return fmt.Errorf("%.40q is not an array of %d numbers", data, len(n))
	}
	for i := range n {
		var digits []byte
		digits, rest, _ = bytes.Cut(rest, []byte(","))
		n[i], err = strconv.ParseUint(string(bytes.TrimSpace(digits)), 10, 64)
		if err != nil {
			return err
		}
		if n[i] > segment.MaxOffset+1 {
			return fmt.Errorf("%d exceeds the maximum offset", n[i])
		}
	}
	return nil
}
