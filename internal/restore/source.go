package restore

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// source reads the copy from which records are restored.
type source struct {
	log       *reader.Log
	erasures  *erasure.List // those of the copy, which may differ from the log's
	unapplied *erasure.List // erasures that the copy knows of, but whose records it still holds
	start     uint64        // the offset of the copy's first record
	end       uint64        // the offset after the copy's last record

	// sameLog is set if the copy is known to be of this log. Otherwise only checksums and signatures can show that.
	sameLog bool
	// diverged is set once the copy has contradicted the evidence of lost records. It has other records from there on.
	diverged bool
	// unsaved is set if the copy is a file named BASE.unsaved-OFFSET. The log's writer saves acknowledged records in
	// such a file when another program has edited or replaced the active segment.
	unsaved bool

	// checked omits the blocks that fail the copy's checksums. unchecked ignores those checksums, so that damage near a
	// record does not hide it. It is for bytes that the log's own checksums or signed hashes can confirm.
	checked, unchecked window
}

// refusal is the error for a source that is no copy of the log.
type refusal struct{ error }

func (refusal) Is(target error) bool { return target == fs.ErrInvalid }

func refuse(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

func openReader(fsys vfs.FS, path string, maxLine int) (*reader.Log, error) {
	opts := &reader.Options{FS: fsys, MaxRecordBytes: maxLine, Logger: slog.New(slog.DiscardHandler), Notify: func(*reader.Notice) {}}
	private.Of(opts).AsStored()
	return reader.Open(path, opts)
}

// openSource opens the copy, and refuses one of another log.
func (r *restorer) openSource() (_ *source, err error) {
	loc := r.From
	log, err := openReader(r.FS, loc.Path(), r.MaxLine)
	if errors.Is(err, segment.ErrTopic) {
		return nil, refuse("%s is a topic, but %s is one partition; name the copy of that partition, such as %s", loc, r.Local.Path, loc.Join("0"))
	} else if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, log.Close())
		}
	}()
	s := &source{log: log}
	own, err := store.Local(r.FS, r.Local.Path).Identify(r.ctx)
	if err != nil {
		return nil, err
	}
	var first uint64
	s.unsaved = private.Of(log).Local().Plain
	if s.unsaved {
		first, err = unsavedOffset(loc.Path())
		loc = loc.Dir()
	} else {
		s.erasures, err = erasure.Load(loc)
		if err == nil {
			s.unapplied, err = erasure.LoadUnapplied(loc)
		}
	}
	if err != nil {
		return nil, err
	}
	other, err := loc.Identify(r.ctx)
	if err != nil {
		return nil, err
	}
	sameDirectory := other.Instance == own.Instance
	bothHaveIDs := own.Log != "" && other.Log != ""
	switch {
	case sameDirectory && !s.unsaved:
		return nil, refuse("%s is the log itself; name a copy of it", loc)
	case sameDirectory, bothHaveIDs && other.Log == own.Log:
		s.sameLog = true
	case bothHaveIDs && !own.Log.Provisional() && !other.Log.Provisional():
		return nil, refuse("%s is not a copy of %s: its ID is %s instead of %s; in a topic, each partition needs its own copy", loc, r.Local.Path, other.Log, own.Log)
	}
	s.start, s.end, err = log.Bounds(r.ctx)
	s.start, s.end = s.start+first, s.end+first
	s.checked = r.newWindow(log, reader.MismatchFail, first)
	s.unchecked = r.newWindow(log, reader.MismatchIgnore, first)
	if err == nil && other.Log == "" && !s.unsaved {
		s.sameLog, err = r.sharesRecords(s)
	}
	return s, err
}

// sharesRecords reports whether the first records that both the log and s can read show that s is a copy of the log. They
// take the place of the ID, which a copy of the records files lacks. All must be equal, and several must be distinct.
func (r *restorer) sharesRecords(s *source) (bool, error) {
	const maxCompared, minDistinct = 1000, 10
	log, err := r.openLog()
	if err != nil {
		return false, ignoreLoss(err)
	}
	defer log.Close() // It was only read.
	view := r.newWindow(private.Of(log).WithMissingEnd(func(error) {}), reader.MismatchFail, 0).log
	start, end, err := view.Bounds(r.ctx)
	start, end = max(start, s.start), min(end, s.end)
	if err != nil || start >= end {
		return false, ignoreLoss(err)
	}
	compared, distinct := 0, map[uint32]bool{}
	for record, err := range view.Range(start, end) {
		if err != nil || compared == maxCompared {
			return len(distinct) >= minDistinct, ignoreLoss(err)
		}
		line, err := s.checked.line(record.Offset, min(end, record.Offset+maxCompared))
		if err != nil {
			return false, err
		}
		if isBlank(line) || isBlank(record.Data) {
			continue
		}
		if !bytes.Equal(r.erased(record.Offset, line)[:len(line)-1], record.Data) {
			return false, nil
		}
		compared++
		distinct[crc32.ChecksumIEEE(line)] = true
	}
	return len(distinct) >= minDistinct, nil
}

// ignoreLoss returns nil if err reports records that are damaged, lost or moved away, and otherwise err.
func ignoreLoss(err error) error {
	if errors.As(err, new(*segment.CorruptError)) || errors.As(err, new(*segment.SegmentAwayError)) || errors.Is(err, segment.ErrNotLog) {
		return nil
	}
	return err
}

// unsavedOffset returns the offset of the first record in a file named BASE.unsaved-OFFSET.
func unsavedOffset(path string) (uint64, error) {
	_, rest, _ := strings.Cut(filepath.Base(path), filename.UnsavedInfix)
	digits, _, _ := strings.Cut(rest, "-")
	offset, err := strconv.ParseUint(digits, 10, 63)
	if err != nil {
		return 0, refuse("%s is a plain file, which has no offsets of its own; name a copy of the log's directory, or a file BASE%sOFFSET", path, filename.UnsavedInfix)
	}
	return offset, nil
}

// windowBytes is roughly how many bytes of records are read ahead and kept in memory.
const windowBytes = 1 << 20

// window reads a log by offset, and keeps the latest run of records in memory.
type window struct {
	log   *reader.Log
	shift uint64 // the offset of log's record 0, which is not 0 if log is a plain file

	from, to uint64            // the range of offsets that was read last
	lines    map[uint64][]byte // the readable records in that range, by offset and with their newlines
}

func (r *restorer) newWindow(log *reader.Log, policy reader.MismatchPolicy, shift uint64) window {
	skip := func(reader.Damage) error { return nil }
	return window{log: log.View(r.ctx, reader.ViewOptions{OnMismatch: policy, Skip: skip, RejectNUL: true}), shift: shift}
}

// line returns the record at offset with its newline, or nil if it is absent or damaged. It reads ahead, but not past
// the offset limit. The caller must not modify the result.
func (w *window) line(offset, limit uint64) ([]byte, error) {
	if offset < w.shift || w.from <= offset && offset < w.to {
		return w.lines[offset], nil
	}
	w.from, w.to, w.lines = offset, max(limit, offset+1), map[uint64][]byte{}
	size := 0
	for record, err := range w.log.Range(w.from-w.shift, w.to-w.shift) {
		if err != nil && ignoreLoss(err) == nil {
			break // The remaining records are lost or moved away, and so count as absent.
		} else if err != nil {
			w.to = w.from
			return nil, err
		}
		at := record.Offset + w.shift
		w.lines[at] = append(append(make([]byte, 0, len(record.Data)+1), record.Data...), '\n')
		size += len(record.Data) + 64
		if size >= windowBytes {
			w.to = at + 1
			break
		}
	}
	return w.lines[offset], nil
}

// erased returns a clone of lines, which start at offset, with the log's erasures applied.
func (r *restorer) erased(offset uint64, lines []byte) []byte {
	lines = bytes.Clone(lines)
	r.erasures.Apply(offset, lines)
	return lines
}

// withheld reports whether line, which the copy has at offset, lacks bytes that the log has not erased. The copy may
// have erased them, or a repair may have left a blank line there.
func (r *restorer) withheld(offset uint64, line []byte) bool {
	switch {
	case r.erasures.Erased(offset):
		return false
	case isBlank(line):
		return true
	case !r.source.erasures.Changes(offset, offset+1):
		return false
	}
	// Apply the lists to NUL bytes, to see whether the copy's masks cover a byte that the log's do not.
	own := r.erased(offset, make([]byte, len(line)))
	both := bytes.Clone(own)
	r.source.erasures.Apply(offset, both)
	return !bytes.Equal(own, both)
}

func isBlank(lines []byte) bool { return len(bytes.TrimLeft(lines, " \n")) == 0 }
