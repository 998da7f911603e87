package segment

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/checksum"
)

// maxUnsavedBlocks limits the number of checksums that a writer holds in memory. The checksums beyond the limit are
// computed from the records file when they are saved. A writer reaches the limit only if it often alternates with other
// writers, because each of its batches then starts a new block.
const maxUnsavedBlocks = 2 * MaxUnsynced / checksum.BlockBytes

// Checksums returns the path of the checksum file of a partition's segment.
func (p Pair) Checksums() string { return p.stem() + filename.ChecksumsExt }

// Evidence returns the path of the file in which a repair keeps the lengths and checksums of the segment's lost records.
func (p Pair) Evidence() string { return p.stem() + filename.EvidenceExt }

// unsavedSums holds the checksums that are not in the checksum file yet. They are
// computed from the writer's memory, so they also expose an edit that is made
// before they are saved.
type unsavedSums struct {
	maxLine int             // the size limit of a record, in bytes
	open    checksum.Blocks // the checksums of the records that were accepted since the last StageChecksums

	mu       sync.Mutex
	staged   checksum.Blocks // the checksums that the next SaveChecksums writes
	from, to lineEnd         // the range of records that it covers, including those of other writers
	unsynced bool            // checksums were saved since the checksum file was last synced
}

// AddChecksums computes the checksums of appended lines, and keeps them in memory. The parameter first is the offset of
// the first line, ends holds the position after each line, and json reports whether they passed strict validation. A
// plain file has no checksums.
func (a *Active) AddChecksums(first uint64, lines []byte, ends []int64, json bool) {
	if s := a.sums; s != nil && len(s.open) < maxUnsavedBlocks {
		s.open.Add(first-a.Base, lines, ends, json)
	}
}

// StageChecksums makes the next [Active.SaveChecksums] cover all records so far, which end at offset next.
func (a *Active) StageChecksums(next uint64) {
	s := a.sums
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.staged = append(s.staged, s.open...)
	s.open = s.open[:0]
	s.to = lineEnd{next - a.Base, a.end}
}

// SaveChecksums writes the checksums of the records that [Active.StageChecksums] selected, which must be durable. If
// sync is set, it syncs the checksum file. It may run concurrently with Write. After an error those records have no
// checksum, and appending can continue.
//
// A checksum is saved only after its records are durable, so a crash cannot cause a mismatch. If a
// writer dies before it saves, the next writer computes the missing checksums from the records file,
// unless it has to rebuild the index. Shared writers do the same for each other's records. An edit
// that was made before that computation is not detected.
func (a *Active) SaveChecksums(sync bool) (err error) {
	s := a.sums
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	staged, at := s.staged, s.from
	if at == s.to && !(sync && s.unsynced) {
		return nil
	}
	s.staged, s.from, s.unsynced = nil, s.to, !sync
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot save checksums (run 'jlq repair --add-checksums' to add the missing ones): %w", err)
		}
	}()

	// The checksum file is opened by path. If the log's directory was renamed, that path could belong to another log.
	if err := a.CheckIndexName(); err != nil {
		return err
	}
	if err := ignoreMissing(RequireRegular(a.fsys, a.Checksums())); err != nil {
		return err
	}
	f, err := checksum.Create(vfs.Like(a.fsys, a.Records, a.Index), a.Checksums())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	last, err := f.Last()
	if err != nil {
		return err
	}
	// Another writer may have saved the checksums of a part of the range, so start after its last block. If
	// the index disagrees with that block, the records were edited, and the block is ignored.
	if last.End > at.pos {
		indexed, err := indexedAt(a.idx, last.Next)
		if err != nil {
			return err
		}
		if indexed == last.End {
			at = lineEnd{last.Next, last.End}
		}
	}
	// Gaps between the staged blocks hold records of other writers. Compute their checksums from the records file.
	a.recMu.RLock()
	defer a.recMu.RUnlock()
	var blocks checksum.Blocks
	for _, b := range staged {
		if b.Start < at.pos {
			continue
		}
		if blocks, err = checksumRange(blocks, a.rec, at, b.Start, s.maxLine); err != nil {
			return err
		}
		blocks, at = append(blocks, b), lineEnd{b.Next, b.End}
	}
	if blocks, err = checksumRange(blocks, a.rec, at, s.to.pos, s.maxLine); err != nil {
		return err
	}
	if err := f.Append(last, blocks); err != nil || !sync {
		return err
	}
	return f.Sync()
}

// checksumRange reads the lines of rec from the line end from to the position end, and returns blocks extended by their
// checksums. A line longer than maxLine gets no checksum.
func checksumRange(blocks checksum.Blocks, rec io.ReaderAt, from lineEnd, end int64, maxLine int) (checksum.Blocks, error) {
	var (
		lines []byte
		ends  []int64
		json  = true
	)
	scanner := NewScanner(rec, from.pos, end, maxLine)
	for n := from.n; ; n++ {
		l, err := scanner.Next()
		if err != nil && err != io.EOF {
			return nil, err
		}
		usable := l.Whole && l.Data != nil
		if !usable || len(lines) >= checksum.BlockBytes {
			blocks.Add(n-uint64(len(ends)), lines, ends, json)
			lines, ends, json = lines[:0], ends[:0], true
		}
		if err == io.EOF {
			return blocks, nil
		}
		if usable {
			lines, ends = append(append(lines, l.Data...), '\n'), append(ends, l.End)
			json = json && jsonl.CheckStrict(l.Data, maxLine) == nil
		}
	}
}

// indexedAt returns entry n of an index, or -1 if there is no such entry.
func indexedAt(idx vfs.File, n uint64) (int64, error) {
	if idx == nil {
		return -1, nil
	}
	position, err := index.NewCursor(idx).At(n)
	if errors.Is(err, io.EOF) || position > math.MaxInt64 {
		return -1, nil
	}
	return int64(position), err
}

// OpenChecker returns a checker that compares the segment's records with their checksums. The caller closes it. step is
// called before each read of the records, and can stop the check by returning an error.
func (h *Handle) OpenChecker(fsys vfs.FS, step func(position int64) error) (*checksum.Checker, error) {
	size := func() (int64, error) {
		info, err := h.Rec.Stat()
		return info.Size, err
	}
	return checksum.OpenChecker(fsys, h.Checksums(), &stepped{h.Rec, step}, size)
}

// removeChecksums removes the checksum file of a segment and the evidence of its lost records, if they exist. Call it
// before creating a segment, which would otherwise inherit those of a lost segment with the same base.
func removeChecksums(fsys vfs.FS, pair Pair) error {
	return errors.Join(removeIfExists(fsys, pair.Checksums()), removeIfExists(fsys, pair.Evidence()))
}

func removeIfExists(fsys vfs.FS, name string) error {
	if found, err := exists(fsys, name); !found {
		return err
	}
	return ignoreMissing(fsys.Remove(name))
}
