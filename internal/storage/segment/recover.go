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
	// Meta is the content of partition.json, or nil if that file is missing.
	Meta *Meta
	// Mode holds the new writer's sync mode, validation mode and batch size, which Recover saves
	// in partition.json. Its Start is used only if Meta is nil.
	Mode Meta

	Strict  func([]byte) error // validates a record that was written in strict mode
	MaxLine int                // the size limit of a record, in bytes
	Perm    fs.FileMode        // the permission of new files; 0 means that of the log's files

	// Erased, if not nil, reports whether the record at offset is listed as erased or masked, and so need not be valid.
	// Recovery meets such a record if partition.json is older than the erasure.
	Erased func(offset uint64) (bool, error)

	Intent Intent // the atomic append that was in flight; zero if there was none
	// Void durably clears Intent in the batch journal, the file that describes atomic appends.
	Void func() error

	// Postpone, if not nil, receives the syncs that Recover would do only for the sake of later changes to the log.
	// The caller must run them before it makes one.
	Postpone func(sync func() error)
}

// Recover prepares the partition in dir for appending. It returns the active segment, the offset
// of the next record, and a report of what it did. The caller holds the writer's locks.
//
// The parameter found lists the segments to check, in order. The first is the one that partition.json
// names or, without that file, the last that is not empty. Any others were left by interrupted rolls,
// or are newer than partition.json.
//
// Recover indexes complete lines after the last index entry, quarantines and truncates a torn tail (the remains of an
// interrupted write), repairs or rebuilds the index, and completes an interrupted roll. Damage below the durable
// watermark gives a [*CorruptError]. Recover reads all segments before it changes any, so damage or a read error leaves
// the files as they were. Only the missing files of a new first segment are created earlier.
//
// A power loss during a roll leaves one of these states:
//
//	power loss before      the directory holds                   Recover
//	creating the index     the old segment, synced               does nothing
//	creating the records   an index of at most entry 0           creates the records, completes the roll
//	the directory sync     either new file, both or neither      acts as in one of the adjacent rows
//	saving partition.json  an empty segment after the old one    saves partition.json
//	an append              the same, named in partition.json     starts there; the old one is sealed
//
// Recover itself may be interrupted. It repairs each segment in these steps. An intent is the batch
// journal's entry for an atomic append in flight, and is voided (cleared) if that batch is dropped.
//
//	step                        effect of a power loss before it
//	discard the search index    nothing has changed
//	quarantine the torn tail    the same, without a search index
//	truncate it                 the next recovery reuses the identical copy
//	void a dropped intent       the next recovery finds none of its bytes, and voids it
//	rewrite unsynced records    the same as after the original crash
//	repair the index            the next recovery derives it again
//	sync, if no step has yet    a killed recovery's truncation may be undone, and is repeated
//	sync the directory          a killed recovery's new index may be undone, and is derived again
//	save partition.json         the next recovery finds no damage, and saves it
//
// The unsynced records of an append-only file are synced and read back instead of rewritten, which leaves the same
// states. If such a file has a torn tail, Recover fails before the first step.
func Recover(fsys vfs.FS, dir string, found []Files, opts RecoverOptions) (*Active, uint64, Report, error) {
	c := chain{fsys: fsys, dir: dir, opts: opts}
	if err := c.classify(found); err != nil {
		return nil, 0, Report{}, err
	}
	if err := c.survey(); err != nil {
		return nil, 0, Report{}, err
	}
	report, err := c.repair()
	if err != nil {
		return nil, 0, Report{}, err
	}
	last := c.last()
	a, err := openActive(fsys, last.pair, last.found.end.pos, last.found.end.n)
	if err != nil {
		return nil, 0, Report{}, err
	}
	// The previous writer may have stored its last records without saving their checksums, so make the next save of
	// checksums include them. Leave them out if the index had to be rebuilt: the records may then have been edited, and
	// only a repair may give edited records new checksums.
	f := &last.found
	a.sums = &unsavedSums{maxLine: opts.MaxLine, from: f.end, to: f.end}
	if opts.Meta != nil && f.rebuild == "" && f.anchor.pos == f.checkFrom {
		a.sums.from = f.anchor
	}
	return a, last.next(), report, nil
}

// recovery holds the state of the recovery of one segment.
type recovery struct {
	fsys   vfs.FS
	dir    string
	pair   Pair
	opts   RecoverOptions
	rec    vfs.Info // identifies the records file that the survey read
	found  survey   // what the survey, the read-only first phase, found in the files
	sealed bool     // a later segment follows, so partition.json will not name this one
	synced bool     // this recovery has synced the records file, or created it empty
	report Report
}

// next returns the offset after the valid records.
func (r *recovery) next() uint64 { return r.pair.Base + r.found.end.n }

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
	r.synced = true
	// Without this sync, a power loss could lose the new files but keep a partition.json that names
	// them.
	return r.fsys.SyncDir(r.dir)
}

// checkNotLost is called if the segment has no records file. It fails if that file was moved or lost, but not if the
// segment was only half created. In that case the index is empty, and partition.json lists no durable records in the
// segment.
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

// survey inspects the files of the segment without changing them, and stores the result in r.found.
// It opens them for writing too, so that a permission error occurs before any change.
func (r *recovery) survey() error {
	rec, recInfo, err := openAppend(r.fsys, r.pair.Records)
	if err != nil {
		return err
	}
	defer rec.Close()
	s := surveyor{pair: r.pair, rec: rec, meta: r.opts.Meta, strict: r.opts.Strict, erased: r.opts.Erased, limit: r.opts.MaxLine, intent: r.opts.Intent}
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

// openRecords reopens the records file, and fails unless it has the given size and is the file that the survey, the
// read-only first phase of recovery, inspected. Data that another program saved or appended after the survey was not
// checked, and must not be truncated.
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

// unchanged returns an error unless f is the records file that recovery inspected in its first phase, and has the given
// size.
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

// repair changes the files of the segment according to r.found, the result of inspecting them. The order of the steps
// lets the next recovery continue after a power loss at any point: records are durable before their index entries, and
// both before the watermark.
func (r *recovery) repair() error {
	r.fillReport()
	// The search index describes records by position. New records will take the positions of those
	// that are truncated or were lost, so it must be discarded first.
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

// fillReport adds to r.report what the inspection of the segment's files has found.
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

// truncateTail copies the bytes after the last valid record to a quarantine file, and then truncates them.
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
	rec, err := r.openRecords(WriteFlag(r.fsys, r.pair.Records), f.end.pos)
	if err != nil {
		return err
	}
	defer rec.Close()
	from := rewriteFrom(r.opts.Meta, f.durable, f.end.pos, r.opts.MaxLine)
	r.synced = true
	if refusal := vfs.RefuseAppendOnly(r.fsys, "rewrite", rec.Name()); refusal != nil {
		return confirmAppendOnly(r.fsys, rec, from, f.end.pos, refusal)
	}
	r.report.Rewritten = f.end.pos - from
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

// rewriteFrom returns the position from which the records must be written again, because after a failed sync another sync
// alone may not make them durable. If partition.json exists (meta is not nil), the result is the parameter durable, which
// is the position of the durable watermark. Otherwise it is the lowest position that a writer can have left unsynced.
// Earlier bytes, such as those of a copied file, need only a sync.
func rewriteFrom(meta *Meta, durable, end int64, maxLine int) int64 {
	if meta == nil {
		return unsyncedFrom(end, maxLine)
	}
	return durable
}

// saveMeta writes the new writer's sync and validation modes and the durable watermark to partition.json, if they
// changed. That takes a sync for each partition, so a topic opens more slowly after such a change.
func (r *recovery) saveMeta() error {
	m := r.opts.Mode.Takeover(r.opts.Meta, Boundary{Base: r.pair.Base, Position: r.found.end.pos})
	if old := r.opts.Meta; old == nil || m != *old {
		if err := r.syncTruncation(); err != nil {
			return err
		}
		// A killed process may have created a segment, or renamed a rebuilt index into place, without syncing the directory.
		// A power loss could then undo that, but keep the partition.json that relies on it. If this recovery has created
		// the segment, it has synced the directory already.
		if !r.report.Created {
			if err := r.fsys.SyncDir(r.dir); err != nil {
				return err
			}
		}
		err := WriteMeta(r.fsys, r.dir, m, r.opts.Perm)
		if old == nil || !vfs.IsDiskFull(err) || m.Synced.Position < old.Synced.Position {
			return err
		}
		// The disk is full. A trim must still be able to open the log to free space. An old watermark in partition.json
		// is harmless, so the failure is only a warning if nothing but the watermark has changed.
		m.Synced.Position = old.Synced.Position
		if m != *old {
			return err
		}
		r.report.warn("the durable watermark was not updated", err)
	}
	// An editor may have saved one of the files by renaming a new file over it. Unless that rename
	// is durable, a power loss would undo it, and lose all later appends.
	return r.beforeChange(func() error { return r.fsys.SyncDir(r.dir) })
}

// beforeChange runs a sync that only later changes to the log need, unless the caller of Recover postpones it.
func (r *recovery) beforeChange(sync func() error) error {
	if r.opts.Postpone == nil {
		return sync()
	}
	r.opts.Postpone(sync)
	return nil
}

// syncTruncation syncs the records unless this recovery already has. An earlier recovery may have been killed between
// its truncation and its sync. A power loss would then bring back the truncated bytes, and the new durable watermark
// could point into them.
func (r *recovery) syncTruncation() error {
	if r.synced {
		return nil
	}
	rec, err := r.openRecords(WriteFlag(r.fsys, r.pair.Records), r.found.end.pos)
	if err != nil {
		return err
	}
	return errors.Join(rec.Sync(), rec.Close())
}
