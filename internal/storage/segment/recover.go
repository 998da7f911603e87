package segment

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// RecoverOptions configure [Recover].
type RecoverOptions struct {
	Meta    *Meta              // the content of partition.json; nil if it is missing
	Mode    Meta               // the new writer's modes; recovery sets Synced, and Start if there is a Meta
	Strict  func([]byte) error // validates a record in strict mode
	MaxLine int                // bytes of the largest record
	Perm    fs.FileMode        // of new files; 0 means that of the log, so create them through [vfs.Like]

	Intent Intent       // the atomic write that was in progress, if any
	Void   func() error // durably clears Intent
}

// Recover prepares a segment of dir for appending, and returns it with the offset of its next
// record. It adopts whole lines after the last index entry, quarantines and truncates a torn
// tail, and repairs or rebuilds the index. Damage below the durable watermark gives a
// [*CorruptError]. Neither that nor a read error changes any file.
//
// The effect of a power loss before each step:
//
//	discard the search index  nothing has changed
//	quarantine the torn tail  the same, without a search index
//	truncate it               the next recovery reuses the identical copy
//	void a dropped intent     the next recovery finds none of its bytes, and voids it
//	rewrite and sync          the same as after the original crash
//	repair the index          the next recovery derives it again
//	sync, if no step has      a killed recovery's truncation may be undone, and is repeated
//	save partition.json       the next recovery finds no damage, and saves it
//
// The caller holds the writer's locks.
func Recover(fsys vfs.FS, dir string, pair Pair, opts RecoverOptions) (*Active, uint64, Report, error) {
	return RecoverChain(fsys, dir, []Files{{Pair: pair, HasRecords: true, HasIndex: true}}, opts)
}

// recovery recovers one segment.
type recovery struct {
	fsys   vfs.FS
	dir    string
	pair   Pair
	opts   RecoverOptions
	rec    vfs.Info // the records file that was surveyed
	found  survey
	sealed bool // a later segment gets the durable watermark
	synced bool // the records were synced after the survey
	report Report
}

// create creates the files of a new or half-created segment. The index comes first, so that a
// records file never exists without one.
func (r *recovery) create() error {
	recs, err := exists(r.fsys, r.pair.Records)
	if err != nil || recs {
		return err
	}
	if err := r.checkNotLost(); err != nil {
		return err
	}
	if err := errors.Join(removeChecksums(r.fsys, r.pair), DiscardSearch(r.fsys, r.pair)); err != nil {
		return err
	}
	fsys := vfs.Like(r.fsys, filepath.Join(r.dir, filename.Partition))
	if err := createFile(fsys, r.pair.Index, r.opts.Perm); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := createFile(fsys, r.pair.Records, r.opts.Perm); err != nil {
		return err
	}
	r.report.Created = true
	// Otherwise a power loss could lose the names and keep a partition.json that refers to
	// them.
	return r.fsys.SyncDir(r.dir)
}

// checkNotLost fails if a segment's records file was moved or lost. A segment that was only
// half created has an empty index and no durable records.
func (r *recovery) checkNotLost() error {
	missing := &SegmentAwayError{Path: r.pair.Records, Base: r.pair.Base}
	if m := r.opts.Meta; m != nil && m.Synced.Base == r.pair.Base && m.Synced.Position > 0 {
		return missing
	}
	info, err := r.fsys.Stat(r.pair.Index)
	if err == nil && index.Count(info.Size) > 0 {
		return missing
	}
	return ignoreMissing(err)
}

func exists(fsys vfs.FS, name string) (bool, error) {
	_, err := fsys.Lstat(name)
	return err == nil, ignoreMissing(err)
}

func createFile(fsys vfs.FS, name string, perm fs.FileMode) error {
	f, err := fsys.Open(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	return f.Close()
}

// survey reads the segment. It opens the files for writing too, so that a permission error
// occurs before any change.
func (r *recovery) survey() error {
	rec, recInfo, err := openAppend(r.fsys, r.pair.Records)
	if err != nil {
		return err
	}
	defer rec.Close()
	s := surveyor{pair: r.pair, rec: rec, meta: r.opts.Meta, strict: r.opts.Strict, limit: r.opts.MaxLine, intent: r.opts.Intent}
	s.recSize, r.rec = recInfo.Size, recInfo
	idx, idxInfo, err := openAppend(r.fsys, r.pair.Index)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	default:
		defer idx.Close()
		s.idx, s.idxSize, s.hasIdx = idx, idxInfo.Size, true
	}
	err = s.run()
	r.found = s.survey
	return err
}

// openRecords reopens the records file, and fails unless it is the surveyed file with the
// given size. Data that another program saved or appended since was not checked, and must not
// be truncated.
func (r *recovery) openRecords(flag int, size int64) (vfs.File, error) {
	f, err := r.fsys.Open(r.pair.Records, flag, 0)
	if err != nil {
		return nil, err
	}
	if err := r.unchanged(f, size); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (r *recovery) unchanged(f vfs.File, size int64) error {
	info, err := f.Stat()
	switch {
	case err != nil:
		return err
	case !info.Same(r.rec):
		return &fs.PathError{Op: "recover", Path: r.pair.Records, Err: ErrReplaced}
	case info.Size != size:
		return &fs.PathError{Op: "recover", Path: r.pair.Records, Err: ErrForeignWrite}
	}
	return nil
}

// repair applies the result of the survey, in the order that [Recover] documents.
func (r *recovery) repair() error {
	r.fillReport()
	// New records will take the positions of those that are truncated or were lost.
	if f := &r.found; f.recSize > f.end.pos || f.indexed > f.end.n || f.rebuild != "" {
		if err := DiscardSearch(r.fsys, r.pair); err != nil {
			return err
		}
	}
	steps := []func() error{r.truncateTail, r.voidIntent, r.rewriteUnsynced, r.repairIndex, r.saveMeta}
	if r.sealed {
		steps[len(steps)-1] = r.syncTruncation
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// fillReport adds the result of the survey to the report.
func (r *recovery) fillReport() {
	f := &r.found
	base := r.pair.Base
	if m := r.opts.Meta; m != nil && f.end.n > 0 && r.opts.Mode.Validate == ValidateStrictName && m.Validate != ValidateStrictName {
		r.report.WasChecked = m.Validate
	}
	r.report.Warning = f.keptPart
	if f.rebuild != "" {
		r.report.IndexRebuilt, r.report.IndexReason = true, f.rebuild
		return
	}
	r.report.ZeroEntries = f.zeros
	if f.end.n > f.indexed {
		r.report.Adopted, r.report.AdoptedFrom = f.end.n-f.indexed, base+f.indexed
	} else if f.indexed > f.end.n {
		r.report.LostFrom, r.report.LostTo = base+f.end.n, base+f.indexed
	}
}

// truncateTail quarantines the torn tail and then truncates it.
func (r *recovery) truncateTail() error {
	f := &r.found
	if f.recSize == f.end.pos {
		return nil
	}
	rec, err := r.openRecords(os.O_RDWR, f.recSize)
	if err != nil {
		return err
	}
	defer rec.Close()
	r.report.TornBytes, r.report.TornWhy = f.recSize-f.end.pos, f.bad.Error()
	r.report.TornPath, err = Quarantine(r.fsys, r.pair, rec, f.end.pos, f.recSize, r.opts.Perm)
	if err != nil {
		return err
	}
	if err := r.unchanged(rec, f.recSize); err != nil {
		return err
	}
	if err := rec.Truncate(f.end.pos); err != nil {
		return err
	}
	r.synced = true
	return rec.Sync()
}

// rewriteUnsynced rewrites and syncs the bytes after the durable watermark, so that new
// records follow durable ones. After a failed fsync those bytes may be only in the page cache
// and marked clean, so a sync alone would not write them.
func (r *recovery) rewriteUnsynced() error {
	f := &r.found
	if f.durable >= f.end.pos {
		return nil
	}
	rec, err := r.openRecords(os.O_RDWR, f.end.pos)
	if err != nil {
		return err
	}
	defer rec.Close()
	from := rewriteFrom(r.opts.Meta, f.durable, f.end.pos, r.opts.MaxLine)
	r.report.Rewritten = f.end.pos - from
	r.synced = true
	return rewrite(r.fsys, rec, from, f.end.pos)
}

// rewrite overwrites the bytes [from, end) of a records file with themselves, and verifies
// that they reach the disk.
func rewrite(fsys vfs.FS, rec vfs.File, from, end int64) error {
	src := io.NewSectionReader(rec, from, end-from)
	if _, err := io.Copy(io.NewOffsetWriter(rec, from), src); err != nil {
		return err
	}
	if err := rec.Sync(); err != nil {
		return err
	}
	return ensureOnDisk(fsys, rec, from, end)
}

// MaxUnsynced is the number of unsynced bytes at which appends wait for a sync. A writer
// leaves at most that many, plus one batch.
const MaxUnsynced = 256 << 20

// unsyncedFrom returns the lowest position that any writer can have left unsynced, in a file
// that ends at end and has records of up to maxLine bytes.
func unsyncedFrom(end int64, maxLine int) int64 {
	return max(0, end-MaxUnsynced-max(defaultBatch, int64(maxLine)+1))
}

// rewriteFrom returns the start of the bytes that a sync alone may not make durable. Without
// partition.json, that is as far back as a writer's failed sync can reach. Earlier bytes,
// such as those of a copied file, need only a sync.
func rewriteFrom(meta *Meta, durable, end int64, maxLine int) int64 {
	if meta == nil {
		return unsyncedFrom(end, maxLine)
	}
	return durable
}

// saveMeta writes the new modes and durable watermark to partition.json, if they changed.
func (r *recovery) saveMeta() error {
	m := r.opts.Mode.Takeover(r.opts.Meta, Mark{Base: r.pair.Base, Position: r.found.end.pos})
	if old := r.opts.Meta; old == nil || m != *old {
		if err := r.syncTruncation(); err != nil {
			return err
		}
		err := WriteMeta(r.fsys, r.dir, m, r.opts.Perm)
		if old == nil || !vfs.IsDiskFull(err) || m.Synced.Position < old.Synced.Position {
			return err
		}
		// A watermark may lag, as it does while a writer runs. The writer that filled the
		// disk could not save its last one, and a trim must still be able to open the log.
		m.Synced.Position = old.Synced.Position
		if m != *old {
			return err
		}
		r.report.warn("the durable watermark was not updated", err)
	}
	// An editor may have replaced one of the files. If the new name is not durable, a power
	// loss would lose all later appends with it.
	return r.fsys.SyncDir(r.dir)
}

// syncTruncation syncs the records unless this recovery already has. An earlier recovery may
// have been killed between its truncation and its sync. A power loss would then restore the
// torn tail, and the new watermark could point into it.
func (r *recovery) syncTruncation() error {
	if r.synced {
		return nil
	}
	rec, err := r.openRecords(os.O_RDWR, r.found.end.pos)
	if err != nil {
		return err
	}
	return errors.Join(rec.Sync(), rec.Close())
}
