package index

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"example.com/jlq/internal/base/recount"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
)

// ErrLocked reports that a writer, in this or another process, has locked the records
// file or its index. Test for it with [errors.Is].
var ErrLocked = vfs.ErrLocked

// ErrForeignFormat reports that the lines of a file are not its records, as in gzip,
// UTF-16 or indented JSON. The message names the format. Test for it with [errors.Is].
var ErrForeignFormat = foreign.ErrFormat

// BuildFile creates or updates the index at indexPath for the JSON-lines file records.
// It indexes the lines that are complete when it starts.
//
// An index that passes [Trusted] is extended in place. Any other index, or one with
// several hard links, is rebuilt and replaced atomically. BuildFile does not write
// through a symbolic link. An error leaves the old index unchanged, except that an
// extension canceled through ctx keeps its entries, and the next call continues there.
// If the file has changed after its index but has no new lines, the index must also pass [Check].
//
// BuildFile returns [ErrLocked] if a writer has either file open, because that writer
// maintains the index, or if another BuildFile is running. It refuses a file of another
// format with [ErrForeignFormat], and an indexPath that holds records with [fs.ErrInvalid].
func BuildFile(ctx context.Context, records, indexPath string, opts *Options) (Report, error) {
	o := opts.withDefaults()
	if err := o.refuseRecords(records, indexPath); err != nil {
		return Report{}, err
	}
	lock, err := o.lock(records)
	if err != nil {
		return Report{}, err
	}
	defer lock.Close()
	shared, err := o.lockIndex(indexPath, lock.Info())
	if err != nil {
		return Report{}, err
	}
	defer shared.Close()
	p, err := openPair(o.FS, records, indexPath)
	if err != nil {
		return Report{}, err
	}
	defer p.close()
	if !o.Locked && !lock.Info().Same(p.recsInfo) {
		// The file was replaced between the lock and the open, so the open file is not
		// locked.
		return Report{}, p.recordsError(errReplaced)
	}
	use := foreign.ReadLines
	if o.Locked {
		use = foreign.AppendLines // the caller is a writer, which may store any line
	}
	if err := foreign.CheckOpen(ctx, records, p.recs, p.recsInfo.Size, p.idx, use); err != nil {
		return p.report(), err
	}
	r := p.report()
	why, err := p.rebuildReason(o.Unproven)
	if err == nil && why == "" {
		r, err = p.extend(ctx, &o)
		if err == nil && r.Added == 0 {
			why, err = p.findEdit(ctx, &o)
		}
	}
	if err == nil && why != "" {
		r, err = p.rebuild(ctx, &o, why)
	}
	if err != nil {
		return r, fmt.Errorf("index %s of %s: %w", indexPath, records, err)
	}
	return r, nil
}

// RemoveFile removes the index at indexPath, which must be a regular file. Like
// [BuildFile], it returns [ErrLocked] if a writer has the index or the records file open.
// If either file is missing, the error matches [fs.ErrNotExist]. If indexPath holds records,
// it matches [fs.ErrInvalid].
func RemoveFile(records, indexPath string, opts *Options) error {
	o := opts.withDefaults()
	if err := o.refuseRecords(records, indexPath); err != nil {
		return err
	}
	lock, err := o.lock(records)
	if err != nil {
		return err
	}
	defer lock.Close()
	if info, err := o.FS.Lstat(indexPath); errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, recount.Unmark(o.FS, indexPath)) // The index may have been deleted by hand.
	} else if err != nil {
		return err
	} else if !info.Mode.IsRegular() {
		return &fs.PathError{Op: "remove", Path: indexPath, Err: vfs.ErrNotRegular}
	}
	shared, err := o.lock(indexPath)
	if err != nil {
		return err
	}
	return errors.Join(o.FS.Remove(indexPath), recount.Unmark(o.FS, indexPath), shared.Close())
}

// refuseRecords fails if indexPath holds records, as it does if a caller has swapped the paths. Every entry of an index
// has a NUL byte, and no record has one. A file with the index's own name passes, so that any damage can be repaired.
func (o *Options) refuseRecords(records, indexPath string) error {
	if indexPath == Path(records) {
		return nil
	}
	f, info, err := vfs.OpenRegular(o.FS, indexPath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close() // it is only read
	head := make([]byte, min(info.Size, 512))
	if _, err := io.ReadFull(io.NewSectionReader(f, 0, info.Size), head); err != nil {
		return err
	}
	if records == Path(indexPath) || foreign.LinesName(indexPath) || len(head) > 0 && !slices.Contains(head, 0) {
		return fmt.Errorf("%w: %s holds records, not an index; pass the records file first and its index second", fs.ErrInvalid, indexPath)
	}
	return nil
}

// lock locks a file, unless the caller holds the locks. It rejects a directory, in
// which Windows would leave a lock file.
func (o *Options) lock(name string) (vfs.Lock, error) {
	if o.Locked {
		return noLock{}, nil
	}
	info, err := o.FS.Stat(name)
	if err == nil && !info.Mode.IsRegular() {
		err = &fs.PathError{Op: "lock", Path: name, Err: vfs.ErrNotRegular}
	}
	if err != nil {
		return nil, err
	}
	return o.FS.Lock(name)
}

// lockIndex excludes the writer of another records file with the same index: x and x.records
// share x.index.
func (o *Options) lockIndex(indexPath string, records vfs.Info) (vfs.Lock, error) {
	if o.Locked {
		return noLock{}, nil
	}
	info, err := o.FS.Stat(indexPath)
	if errors.Is(err, fs.ErrNotExist) {
		return noLock{}, nil
	}
	if err != nil || info.Same(records) { // openPair rejects the latter with a better message
		return noLock{}, err
	}
	return o.lock(indexPath)
}

// noLock is used if the caller holds the lock, or there is no file to lock.
type noLock struct{}

func (noLock) Info() vfs.Info { return vfs.Info{} }
func (noLock) Claim()         {}
func (noLock) Close() error   { return nil }

// rebuildReason returns why the index cannot be extended, or "".
func (p *pair) rebuildReason(unsynced int64) (string, error) {
	if p.idx == nil {
		return "there is no index", nil
	}
	size := p.recsInfo.Size
	problem, err := sample(p.idx, p.count(), p.recs, size)
	if problem == nil && err == nil {
		problem, err = newWindow(p.recs, size, trustLimit).checkOrderBack(p.idx, orderedFrom(p.count()), size-unsynced)
	}
	if err != nil {
		return "", err
	}
	if problem != nil {
		return problem.Text, nil
	}
	end, err := p.end()
	if err == nil && p.idxInfo.Links > 1 && end < size {
		return "the index has other hard links, which must not change", nil
	}
	return "", err
}

// findEdit returns the first problem of an index whose file has no new lines, or "". If such a file
// has changed after its index, it may have been edited where no sample looks.
func (p *pair) findEdit(ctx context.Context, o *Options) (string, error) {
	// A writer changes both files within one tick of the clock, and must not read the whole file at each open.
	order := p.recsInfo.ChangeTime.Compare(p.idxInfo.ChangeTime)
	if order < 0 || order == 0 && o.Locked || p.count() == 0 {
		return "", nil
	}
	for problem, err := range Check(ctx, p.idx, p.count(), p.recs, p.recsInfo.Size) {
		return problem.Text, err
	}
	return "", nil
}

// rebuild builds a new index and renames it over the old one.
func (p *pair) rebuild(ctx context.Context, o *Options, why string) (Report, error) {
	r := p.report()
	if err := p.refuseLink(); err != nil {
		return r, err
	}
	started := false
	replace := vfs.Replace
	if o.Perm != 0 {
		replace = vfs.ReplaceMode
	}
	err := replace(vfs.Like(p.fs, p.indexPath, p.recordPath), p.indexPath, o.Perm, func(w io.Writer) error {
		started = true
		b := NewBuilder(w, 0, true)
		if err := p.scan(ctx, o, b, 0); err != nil {
			return err
		}
		r.Records, r.End, r.Tail = b.Records(), b.End(), r.size-b.End()
		return p.checkUnchanged()
	})
	if !started && (errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)) {
		// The error itself names only a temporary file.
		err = fmt.Errorf("directory %s is not writable: %w", filepath.Dir(p.indexPath), err)
	}
	if err != nil {
		return p.report(), err
	}
	r.Added, r.Rebuilt, r.Reason = r.Records, true, why
	if p.needsRecount {
		return r, nil
	}
	return r, recount.Unmark(p.fs, p.indexPath)
}

// refuseLink fails if the index is a symbolic link. A rename would replace the link instead
// of its target, and jlq never writes through links.
func (p *pair) refuseLink() error {
	info, err := p.fs.Lstat(p.indexPath)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && info.Mode&os.ModeSymlink != 0:
		return p.indexError(errSymlink)
	}
	return err
}

var errSymlink = errors.New("is a symbolic link; remove it, or use the path of its target")

// scan feeds b the records between from and the size that the file had when it was opened,
// and flushes b.
func (p *pair) scan(ctx context.Context, o *Options, b *Builder, from int64) error {
	w := newWindow(p.recs, p.recsInfo.Size, blockSize)
	w.step = o.stepper(ctx, w.size)
	var lines jsonl.Survey
	for from < w.size {
		block, err := w.from(from)
		if err != nil {
			return err
		}
		if !p.needsRecount {
			lines.Add(block)
			if lines.Blank > 0 || lines.Misencoded {
				p.needsRecount = true
				if err := recount.Mark(p.fs, p.indexPath, p.recordPath); err != nil {
					return err
				}
			}
		}
		if _, err := b.Write(block); err != nil {
			return err
		}
		from += int64(len(block))
	}
	o.Progress(w.size, w.size)
	return b.Flush()
}
