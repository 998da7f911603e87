// Package lost keeps what a segment knew of the records that a repair has replaced with blank lines.
//
// Such a repair rebuilds the index and the checksums, which then describe the blank lines. The old lengths and checksums
// are the only [Evidence] of whether a copy has the acknowledged records, or others that were appended to it alone.
// Only a restore reads the evidence. It is stored in one optional file for each segment; see docs/reference/format.md.
//
// A checksum covers a block of about 64 KiB, so it cannot always be compared. A restore then calls the records unconfirmed:
//
//	case                                                      what is compared
//	the log and the copy both lack a record of the block      the lengths
//	a record of the block was erased after the repair         the lengths
//	0.9.0 or earlier has repaired other damage in the block   at most the lengths
//	the segment had lost both its index and its checksums     nothing
//	an earlier repair accepted an edit there                  nothing
//	0.9.0 or earlier accepted the loss                        nothing
//
// # Crash table
//
// The file is replaced atomically. A repair does that before it changes the segment, and so does an erasure:
//
//	a crash before this step              leaves
//	repair 1: save the evidence           the damage, with its index and checksums; maybe a temporary file
//	repair 2: quarantine, fill, reindex   the same, and the evidence, which a repeat keeps
//	erasure 1: drop the checksums         a pending erasure, whose repeat drops them; no restore uses them meanwhile
//	erasure 2: overwrite the records      a pending erasure
//	trim: remove the file                 a trimmed segment, whose files the next writer removes
package lost

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sort"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

const (
	format = 1

	// MaxLengths limits the lengths that are kept for one segment, and with them the memory of a repair. Later records
	// have only their checksums.
	MaxLengths = 1 << 21
	// maxFileBytes has room for MaxLengths separate runs, and for the blocks of a terabyte of records.
	maxFileBytes = 1<<31 - 1
)

// Evidence describes lost records of one segment. Records are numbered from the start of the segment. The zero value
// knows nothing.
type Evidence struct {
	Runs   []Run   `json:"runs,omitempty"`   // ascending and disjoint
	Blocks []Block `json:"blocks,omitempty"` // ordered by First
	// Edited lists records among which a repair has accepted an edit. A good copy can have them as they were
	// before or after it, so their new lengths and checksums are no evidence.
	Edited []Span `json:"edited,omitempty"`
}

// Span holds the records [First, Next).
type Span struct {
	First uint64 `json:"first"`
	Next  uint64 `json:"next"`
}

// Run holds the lengths of consecutive lines, in bytes and with their newlines.
type Run struct {
	First   uint64   `json:"first"`
	Lengths []uint32 `json:"lengths"`
}

// Next returns the number of the record after the run.
func (r Run) Next() uint64 { return r.First + uint64(len(r.Lengths)) }

// Block is the checksum of the records [First, Next), of which at least one is lost.
type Block struct {
	First uint64 `json:"first"`
	Next  uint64 `json:"next"`
	Bytes int64  `json:"bytes"`
	CRC   uint32 `json:"crc"`
	// Erased is the number of erased records and masks that the block had. Once it has more, the checksum is outdated.
	Erased uint64 `json:"erased,omitempty"`
}

// Matches reports whether lines are those that the block had.
func (b Block) Matches(lines []byte) bool {
	return int64(len(lines)) == b.Bytes && checksum.Update(0, lines) == b.CRC
}

// Empty reports whether e knows nothing.
func (e *Evidence) Empty() bool { return len(e.Runs)+len(e.Blocks)+len(e.Edited) == 0 }

// MayBeEdited reports whether a repair may have accepted an edit of one of the records [first, next).
func (e *Evidence) MayBeEdited(first, next uint64) bool {
	return slices.ContainsFunc(e.Edited, func(s Span) bool { return s.First < next && first < s.Next })
}

// Length returns the length of the line of record k, or 0 if it is unknown.
func (e *Evidence) Length(k uint64) int {
	i := sort.Search(len(e.Runs), func(i int) bool { return e.Runs[i].Next() > k })
	if i == len(e.Runs) || e.Runs[i].First > k {
		return 0
	}
	return int(e.Runs[i].Lengths[k-e.Runs[i].First])
}

// AddLength adds the length of record k, which must follow all records whose lengths e has.
func (e *Evidence) AddLength(k uint64, length uint32) {
	if len(e.Runs) == 0 || e.Runs[len(e.Runs)-1].Next() != k {
		e.Runs = append(e.Runs, Run{First: k})
	}
	last := &e.Runs[len(e.Runs)-1]
	last.Lengths = append(last.Lengths, length)
}

// Merge returns what older and newer know of the records below next. If both have the length of a record, that of
// newer counts, because a repair may have accepted an edit in between.
func Merge(older, newer Evidence, next uint64) (all Evidence) {
	runs := slices.Concat(older.Runs, newer.Runs)
	slices.SortFunc(runs, func(a, b Run) int { return cmp.Compare(a.First, b.First) })
	k, count := uint64(0), 0
	for _, run := range runs {
		for k = max(k, run.First); k < min(run.Next(), next) && count < MaxLengths; k++ {
			all.AddLength(k, uint32(cmp.Or(newer.Length(k), older.Length(k))))
			count++
		}
	}
	blocks := slices.Concat(newer.Blocks, older.Blocks)
	slices.SortStableFunc(blocks, func(a, b Block) int { return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(a.Next, b.Next)) })
	blocks = slices.CompactFunc(blocks, func(a, b Block) bool { return a.First == b.First && a.Next == b.Next })
	all.Blocks = slices.DeleteFunc(blocks, func(b Block) bool { return b.Next > next })
	for _, s := range slices.Concat(older.Edited, newer.Edited) {
		s.Next = min(s.Next, next)
		if s.First < s.Next && !slices.Contains(all.Edited, s) {
			all.Edited = append(all.Edited, s)
		}
	}
	return all
}

// document is the content of the file.
type document struct {
	Format int `json:"format"`
	// CRC is the checksum of the compact form of Lost. Without it, one changed digit would make a good copy look diverged.
	CRC  uint32          `json:"crc"`
	Lost json.RawMessage `json:"lost"`
}

// Load reads the evidence of a segment, and reports whether it has a file. An invalid file gives a
// [*segment.CorruptError], and a newer format an error that matches [segment.ErrNewerFormat].
func Load(fsys vfs.FS, pair segment.Pair) (e Evidence, exists bool, err error) {
	data, err := vfs.ReadFile(fsys, pair.Evidence(), maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return e, false, nil
	} else if err != nil {
		return e, true, err
	}
	e, err = parse(data)
	if errors.Is(err, segment.ErrNewerFormat) {
		return Evidence{}, true, &fs.PathError{Op: "read", Path: pair.Evidence(), Err: err}
	} else if err != nil {
		return Evidence{}, true, &segment.CorruptError{Path: pair.Evidence(), Offset: pair.Base, Err: err}
	}
	return e, true, nil
}

func parse(data []byte) (e Evidence, err error) {
	if len(data) == 0 { // The same name marks the index of a plain file, which a segment can have been.
		return e, nil
	}
	if err := segment.CheckFormat(data, format); err != nil {
		return e, err
	}
	var d document
	if err := human.Unmarshal(data, &d); err != nil {
		return e, err
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, d.Lost); err != nil {
		return e, errors.New(`the key "lost" is missing`)
	}
	if d.CRC != checksum.Update(0, compact.Bytes()) {
		return e, errors.New("the content does not match its checksum")
	}
	if err := human.Unmarshal(d.Lost, &e); err != nil {
		return e, err
	}
	next := uint64(0)
	for _, run := range e.Runs {
		if run.First < next || run.Next() <= run.First || slices.Contains(run.Lengths, 0) {
			return e, errors.New("a run of lengths is empty or out of order")
		}
		next = run.Next()
	}
	if slices.ContainsFunc(e.Blocks, func(b Block) bool { return b.Next <= b.First || b.Bytes <= 0 }) {
		return e, errors.New("a block is empty")
	}
	return e, nil
}

// Save durably replaces the evidence of a segment with e. perm is the mode of a new file. The caller excludes repairs
// and erasures.
func (e *Evidence) Save(fsys vfs.FS, pair segment.Pair, perm fs.FileMode) error {
	content, err := json.Marshal(e)
	if err != nil {
		return err
	}
	data, err := json.Marshal(document{Format: format, CRC: checksum.Update(0, content), Lost: content})
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(fsys, pair.Evidence(), append(data, '\n'), perm)
}

// DropChecksums durably removes the checksum of each block of a segment for which erases reports true, because it could
// confirm a guess of an erased record. erases receives the block's offsets [from, to). The lengths stay, as they do in
// the index. The caller excludes repairs and other erasures.
func DropChecksums(fsys vfs.FS, pair segment.Pair, erases func(from, to uint64) bool) error {
	// An interrupted Save leaves its content in one of two temporary files.
	for n := range 2 {
		temp := filename.Numbered(pair.Evidence()+filename.TempExt, n)
		_, err := fsys.Lstat(temp)
		if err == nil {
			err = errors.Join(fsys.Remove(temp), fsys.SyncDir(filepath.Dir(temp)))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	e, exists, err := Load(fsys, pair)
	// A damaged file may still hold a checksum, so it is replaced by one that knows nothing.
	if !exists || err != nil && !errors.As(err, new(*segment.CorruptError)) {
		return err
	}
	e.Blocks = slices.DeleteFunc(e.Blocks, func(b Block) bool { return erases(pair.Base+b.First, pair.Base+b.Next) })
	// Unchanged content is saved too, because an interrupted call may not have made it durable.
	return e.Save(fsys, pair, 0)
}
