package segment

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
)

// A writer does not sync an index entry before it acknowledges the record, so a power loss can leave acknowledged records
// after the end of the index. A kill or a copy of the files can leave lines there too. Until a writer has recovered the
// log, a reader finds the lines that recovery will keep, and holds their entries in memory. It writes nothing and takes no lock.
//
//	after the last index entry                  recovery               a reader
//	valid lines                                 indexes them           syncs and reads them
//	valid lines, then a torn or invalid one     drops from that one    syncs and reads the lines before it
//	all lines of an atomic append               indexes them           syncs and reads them
//	a part of an atomic append                  drops it               reads none of it
//	damage below the durable watermark          fails                  reports that it cannot read them
//	valid lines, after a changed block          indexes them           reports that it cannot read them
//	anything, once a writer claims the lock     has ended              reads none, because they may be rolled back
//
// A reader takes these steps:
//
//	step                          what it guards against
//	note the state of the files
//	test the writer's claim       lines that a running writer has yet to acknowledge or roll back
//	survey the lines              those that recovery would drop
//	check the last indexed block  old records that an inserted line has pushed beyond the index
//	sync the records              a power loss that removes records after they were read, so that their offsets are reused
//	compare the state             a writer that has started meanwhile, and has put new lines in place of a torn tail
//	start again after a change    a recovery that has changed the files, but has yet to index the lines
//
// A crash of the reader at any step changes nothing, except that the lines may have become durable.

// Unindexed holds the index entries that recovery would add to a segment. It is immutable.
type Unindexed struct {
	// Err says why the lines after the index cannot be read. There are then no entries.
	Err error

	rec, idx vfs.Info // the files when they were examined
	at       int64    // the position of entries in the index
	entries  []byte
}

// ErrWriting reports that a writer is at work, so the lines after the index are its to publish.
var ErrWriting = errors.New("a writer is running")

// ErrStale reports that the files have changed during a search, as in a recovery, so the caller must search again.
var ErrStale = errors.New("the files have changed")

// FindUnindexed returns the entries of the lines that recovery would keep after the first listed records of h. h is
// the last segment of a partition, and its Idx must be the index file itself. load returns the options of that
// recovery; only those that decide which lines stay are used. The result is nil if the index covers the file.
//
// A failure is stored in the result, because a failed sync must not be retried. The error is [ErrWriting], [ErrStale], or
// one that may pass, such as a lack of file descriptors.
func FindUnindexed(fsys vfs.FS, h *Handle, listed uint64, load func() (RecoverOptions, error)) (*Unindexed, error) {
	u := new(Unindexed)
	var err error
	u.rec, u.idx, err = statBoth(h)
	if err != nil {
		return nil, err
	}
	if end, err := index.Entry(h.Idx, index.Count(u.idx.Size)); err == nil && end == u.rec.Size {
		return nil, nil // An entry beyond the file may be garbage, so it is left to the survey.
	}
	claimed, err := fsys.Claimed(filepath.Dir(h.Records))
	if claimed {
		return nil, ErrWriting
	}
	// A shared writer may have just indexed the lines and released its lock. That is common, and the survey is costly.
	if err := u.confirm(h); err != nil {
		return nil, err
	}
	var opts RecoverOptions
	if err == nil {
		opts, err = load()
	}
	if err == nil {
		err = u.survey(h, listed, opts)
	}
	if err == nil && len(u.entries) > 0 {
		err = u.checkLastBlock(fsys, h, listed)
	}
	syncFailed := false
	if err == nil && len(u.entries) > 0 {
		err = syncForReader(fsys, h)
		syncFailed = err != nil
	}
	if vfs.Exhausted(err) || errors.Is(err, ErrWriting) || errors.Is(err, fs.ErrClosed) {
		return nil, err
	}
	if err != nil {
		u.Err, u.entries = err, nil
	}
	if changed := u.confirm(h); changed != nil && !syncFailed {
		return nil, changed
	}
	return u, nil
}

// confirm returns [ErrStale] if the files of h have changed since u noted their state. It returns [ErrWriting] if the
// records have grown, which no recovery causes.
func (u *Unindexed) confirm(h *Handle) error {
	rec, idx, err := statBoth(h)
	switch {
	case err != nil || u.noted(rec, idx):
		return err
	case rec.Size > u.rec.Size:
		return ErrWriting
	}
	return ErrStale
}

// noted reports whether rec and idx are the state of the files that u has noted.
func (u *Unindexed) noted(rec, idx vfs.Info) bool {
	return rec.Unchanged(u.rec) && idx.Unchanged(u.idx)
}

func statBoth(h *Handle) (rec, idx vfs.Info, err error) {
	if rec, err = h.Rec.Stat(); err == nil {
		idx, err = h.Idx.Stat()
	}
	return rec, idx, err
}

// survey runs the read-only phase of recovery, and sets the entries from the last one that it confirms.
func (u *Unindexed) survey(h *Handle, listed uint64, opts RecoverOptions) error {
	s := surveyor{pair: h.Pair, rec: h.Rec, idx: h.Idx, meta: opts.Meta, strict: opts.Strict, erased: opts.Erased, limit: opts.MaxLine, intent: opts.Intent}
	s.recSize, s.idxSize, s.hasIdx = u.rec.Size, u.idx.Size, true
	if err := s.run(); err != nil || s.end.n <= max(listed, s.verified.n) {
		return err
	}
	if s.verified.n < listed {
		// New entries would hide an edit from the reads that check the old ones.
		return fmt.Errorf("%w: %s", ErrIndexMismatch, s.rebuild)
	}
	u.at = int64(s.verified.n) * index.EntrySize
	u.entries = index.AppendEntry(nil, s.verified.pos)
	for lines := NewScanner(h.Rec, s.verified.pos, s.end.pos, 0); ; {
		l, err := lines.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		u.entries = index.AppendEntry(u.entries, l.End)
	}
}

// checkLastBlock returns [ErrChecksum] if the last checksum block that begins among the first listed records has changed.
// Among lines of equal length, an inserted line leaves every index entry at a newline, so only a checksum tells it
// from an append. It moves all later lines, so one block is enough.
func (u *Unindexed) checkLastBlock(fsys vfs.FS, h *Handle, listed uint64) error {
	var page checksum.Blocks
	f, err := checksum.Open(fsys, h.Checksums())
	if err == nil {
		page, err = f.Page(listed, false)
		err = errors.Join(err, f.Close())
	}
	if vfs.Exhausted(err) {
		return err // After any other error, reads go on without the checksums, and report that.
	}
	for _, b := range slices.Backward(page) {
		if b.First >= listed {
			continue
		}
		// The index knows where the block is now, even if it was rebuilt after an earlier edit.
		start, err := index.Entry(h.Idx, b.First)
		if err != nil {
			return err
		}
		if b.Len() > u.rec.Size-start {
			continue // A copy of a growing log can have checksums that are newer than its records.
		}
		data := make([]byte, b.Len())
		if _, err := io.ReadFull(io.NewSectionReader(h.Rec, start, b.Len()), data); err != nil || b.Matches(data) {
			return err
		}
		return fmt.Errorf("%s: %w", human.RecordRange(h.Base+b.First, b.Next-b.First), ErrChecksum)
	}
	return nil
}

// syncForReader makes the records of h durable.
func syncForReader(fsys vfs.FS, h *Handle) error {
	flag := os.O_RDONLY
	if runtime.GOOS == "windows" { // Windows syncs only a file that is open for writing.
		flag = os.O_RDWR
	}
	f, err := fsys.Open(h.Records, flag, 0)
	if err != nil {
		return err
	}
	err = f.Sync()
	if errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EINVAL) {
		err = nil // A read-only file system has nothing to sync, and some of them refuse the call.
	}
	return errors.Join(err, f.Close())
}

// Describes reports whether the files of h are as they were when u was made. The Idx of h must be the index file itself.
func (u *Unindexed) Describes(h *Handle) (bool, error) {
	rec, idx, err := statBoth(h)
	return err == nil && u.noted(rec, idx), err
}

// Outstanding reports whether the index file of h still lacks some of the entries of u.
func (u *Unindexed) Outstanding(h *Handle) (bool, error) {
	rec, idx, err := statBoth(h)
	if err != nil || len(u.entries) == 0 || !rec.Same(u.rec) || !idx.Same(u.idx) {
		return false, err
	}
	if idx.Size < u.end() {
		return true, nil
	}
	// A power loss can leave zeros in place of the entries.
	last := make([]byte, index.EntrySize)
	if _, err := h.Idx.ReadAt(last, u.end()-index.EntrySize); err != nil && err != io.EOF {
		return false, err
	}
	return string(last) != string(u.entries[len(u.entries)-index.EntrySize:]), nil
}

// Records returns the number of records up to the last entry of u, or 0 if u is nil or has no entries.
func (u *Unindexed) Records() uint64 {
	if u == nil {
		return 0
	}
	return index.Count(u.end())
}

// end returns the position in the index after the last entry of u.
func (u *Unindexed) end() int64 { return u.at + int64(len(u.entries)) }

// Extended returns a handle of the same open files, whose index also has the entries that more holds at the time of each
// read. more may hold nil. Closing either handle closes both.
func (h *Handle) Extended(more *atomic.Pointer[Unindexed]) *Handle {
	extended := *h
	extended.Idx = &extendedIndex{h.Idx, h, more}
	return &extended
}

// extendedIndex is an index file as it will be once recovery has written the missing entries.
type extendedIndex struct {
	Blob
	files *Handle
	more  *atomic.Pointer[Unindexed]
}

// added returns the entries to add, or nil if there are none for these files.
func (x *extendedIndex) added() *Unindexed {
	u := x.more.Load()
	if u == nil || len(u.entries) == 0 || !u.rec.Same(x.files.RecInfo) || !u.idx.Same(x.files.IdxInfo) {
		return nil
	}
	return u
}

// ReadAt implements [io.ReaderAt].
func (x *extendedIndex) ReadAt(p []byte, off int64) (n int, err error) {
	u := x.added()
	if u == nil || off >= u.end() || off+int64(len(p)) <= u.at {
		return x.Blob.ReadAt(p, off)
	}
	if off < u.at {
		if n, err = x.Blob.ReadAt(p[:u.at-off], off); int64(n) < u.at-off {
			return n, err
		}
	}
	n += copy(p[n:], u.entries[off+int64(n)-u.at:])
	if n == len(p) {
		return n, nil
	}
	rest, err := x.Blob.ReadAt(p[n:], u.end())
	return n + rest, err
}

// Stat describes the index file, with a size that includes the added entries.
func (x *extendedIndex) Stat() (vfs.Info, error) {
	u := x.added() // This comes first, because the entries are dropped once the file has them.
	info, err := x.Blob.Stat()
	if u != nil {
		info.Size = max(info.Size, u.end())
	}
	return info, err
}
