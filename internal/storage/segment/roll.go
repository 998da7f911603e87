package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// A roll seals the active segment and starts the next. The order of its steps lets recovery
// identify a crash between any two:
//
//	0  sync the old segment    it is complete, and recovery will not check it again
//	1  create <next>.index     an empty orphan index marks an interrupted roll
//	2  create <next>.jsonl     recovery completes a roll that left an empty segment
//	3  sync the directory      partition.json must not name files that a power loss can remove
//	4  save partition.json     from here on, recovery starts at the new segment
//	5  append                  last, because the old watermark does not cover these records
//
// The writer does steps 0 and 5, [Active.Next] steps 1 to 3, and the partition step 4.

// errTaken reports that another file has a name that a roll needs.
var errTaken = errors.New("a non-empty file already has the name of the next segment")

// Next creates the empty segment at base, with the permissions of a's files, and opens it for
// appending. It adds the lock of the new records file to locks, and makes the names durable.
// On failure it removes the new files if it can, and a is unchanged.
func (a *Active) Next(base uint64, locks *Locks) (*Active, error) {
	dir := filepath.Dir(a.Records)
	b := &Active{Pair: PairAt(dir, base), fsys: a.fsys, idxEnd: index.EntrySize, sums: &unsavedSums{maxLine: a.sums.maxLine}}
	err := b.create(a)
	if err == nil {
		err = locks.Take(b.fsys, b.Records)
	}
	if err == nil {
		err = b.LockedBy(locks)
	}
	if err == nil {
		err = b.fsys.SyncDir(dir)
	}
	if err == nil {
		err = b.Check(0)
	}
	if err != nil {
		return nil, errors.Join(err, b.Discard(locks))
	}
	return b, nil
}

// create creates both files. The index comes first, so that a records file never exists
// without one.
func (a *Active) create(old *Active) (err error) {
	a.idx, err = makeIndex(vfs.Like(a.fsys, old.Index), a.Pair)
	if err != nil {
		return err
	}
	a.idxInfo, err = a.idx.Stat()
	if err != nil {
		return err
	}
	if err := errors.Join(removeChecksums(a.fsys, a.Pair), DiscardSearch(a.fsys, a.Pair)); err != nil {
		return err
	}
	a.rec, err = vfs.Like(a.fsys, old.Records).Open(a.Records, os.O_RDWR|os.O_APPEND|os.O_CREATE|os.O_EXCL, 0)
	if err != nil {
		return err
	}
	a.recInfo, err = a.rec.Stat()
	return err
}

// makeIndex creates an index that holds entry 0. It reuses an index without records that an interrupted roll left.
func makeIndex(fsys vfs.FS, pair Pair) (vfs.File, error) {
	f, err := fsys.Open(pair.Index, os.O_RDWR|os.O_APPEND|os.O_CREATE|os.O_EXCL, 0)
	missing := int64(index.EntrySize)
	if errors.Is(err, fs.ErrExist) {
		f, missing, err = openEmptyIndex(fsys, pair)
	}
	if err != nil || missing == 0 {
		return f, err
	}
	if _, err := f.Write(make([]byte, missing)); err != nil {
		return nil, errors.Join(err, f.Close(), fsys.Remove(pair.Index))
	}
	return f, nil
}

// openEmptyIndex opens an existing index that lists no record and has no records file. missing is the number of
// unwritten bytes of entry 0.
func openEmptyIndex(fsys vfs.FS, pair Pair) (f vfs.File, missing int64, err error) {
	if recs, err := exists(fsys, pair.Records); recs || err != nil {
		return nil, 0, errors.Join(err, taken(pair.Records, recs))
	}
	f, info, err := openAppend(fsys, pair.Index)
	if err != nil {
		return nil, 0, err
	}
	entry := make([]byte, index.EntrySize)
	if info.Size <= index.EntrySize {
		err = readFull(f, entry[:info.Size], 0)
	}
	if err == nil {
		err = taken(pair.Index, info.Size > index.EntrySize || !allNUL(entry))
	}
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, index.EntrySize - info.Size, nil
}

func taken(name string, is bool) error {
	if !is {
		return nil
	}
	return &fs.PathError{Op: "roll", Path: name, Err: fmt.Errorf("%w: %w", errTaken, fs.ErrExist)}
}

// Discard closes and removes an empty segment that Next created. It removes the records file
// first, so a crash leaves an index that the next roll reuses. It keeps a file that another
// program has put at either path.
func (a *Active) Discard(locks *Locks) error {
	var errs []error
	if a.rec != nil {
		errs = append(errs, a.discard(a.rec, a.Records, a.recInfo), locks.Unlock(a.Records))
	}
	if a.idx != nil {
		errs = append(errs, a.discard(a.idx, a.Index, a.idxInfo))
	}
	return errors.Join(errs...)
}

func (a *Active) discard(f vfs.File, name string, opened vfs.Info) error {
	now, err := a.fsys.Lstat(name)
	// Remove the file only if it is the one that this roll created. opened is zero if Stat failed right after the
	// creation, and the file is then assumed to be the same.
	if err == nil && (now.Same(opened) || opened == vfs.Info{}) {
		err = a.fsys.Remove(name)
	}
	return errors.Join(ignoreMissing(err), f.Close())
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
