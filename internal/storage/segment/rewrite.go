package segment

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"sort"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
)

// Splice replaces the bytes [Start, End) of a segment's records with Size other bytes.
type Splice struct {
	Start, End, Size int64

	// Bytes returns the new bytes. It may be called several times, so that only one splice is in memory at once.
	Bytes func() ([]byte, error)
}

// Rewrite replaces bytes of one segment. It is the one way in which stored records change without losing
// their offsets, whether the new bytes come from an erasure or from a copy.
//
// It locks the files as a [Conversion] does, which excludes conversions, repair and other rewrites.
// Readers and a trim can continue, and so can a writer if the segment is sealed.
type Rewrite struct {
	FS      vfs.FS
	Segment *Handle // the records as they are before Apply

	// Check is called before the records change. It must fail if the segment is trimmed.
	Check func() error
	// Step receives the number of bytes that were processed, and may cancel the rewrite.
	Step func(done int64) error

	locks    Locks
	original vfs.Info // describes the stored file, which may be compressed
	model    string   // if that file is missing, the path of the one that original describes instead
	atomic   bool     // the file must not be overwritten in place
}

// rewriteDelay is how much later a rewrite dates a file. The file keeps nearly its age, by which retention drops it.
// Yet its time must change, or a backup program would take a file of the same size for unchanged.
const rewriteDelay = time.Second

// LockRewrite locks and opens a segment. The caller sets Check and Step, and closes the result. The error matches
// [vfs.ErrLocked] if the segment is busy.
func (s Set) LockRewrite(p Pair) (_ *Rewrite, err error) {
	r := &Rewrite{FS: s.FS}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.Close())
		}
	}()
	found, err := lockCopies(s.FS, p, &r.locks)
	if err != nil {
		return nil, err
	}
	r.Segment, err = s.Open(p)
	if err != nil {
		return nil, err
	}
	// Another name of the file would be changed too, or would keep the old bytes.
	if err := RequireRegular(s.FS, r.Segment.Path()); err != nil {
		return nil, err
	}
	r.original = found[r.Segment.Path()]
	if _, both := found[p.Compressed()]; both && !r.Segment.IsCompressed {
		return r, r.dropCompressed()
	}
	return r, nil
}

// LockMissing is like [Set.LockRewrite] for a segment without a records file, which [Rewrite.Replace] then creates
// uncompressed. It gets the owner, mode and age of the file at the path model. The caller holds the writer's lock.
func (s Set) LockMissing(p Pair, model string) (_ *Rewrite, err error) {
	r := &Rewrite{FS: s.FS, Segment: &Handle{Pair: p}, model: model}
	found, err := lockCopies(s.FS, p, &r.locks)
	delete(found, p.temp())
	if err == nil && len(found) > 0 {
		err = &fs.PathError{Op: "rewrite", Path: p.Records, Err: ErrReplaced}
	}
	if err == nil {
		r.original, err = s.FS.Lstat(model)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// MayRewrite returns an error if a rewrite of the segment would fail for lack of permission, because its file is a link,
// or because it exists in two forms that differ. It changes nothing and takes no lock. A missing file is not an error.
func (s Set) MayRewrite(p Pair) error {
	err := s.eitherForm(func(compressed bool) error {
		if compressed {
			return RequireRegular(s.FS, p.Compressed())
		}
		return RequireRegular(s.FS, p.Records)
	})
	if err != nil {
		return ignoreMissing(err)
	}
	if err := s.RefuseAppendOnly("rewrite", p); err != nil {
		return err
	}
	for _, name := range []string{p.Records, p.Checksums()} {
		if err := vfs.CheckWrite(s.FS, name); err != nil {
			return err
		}
	}
	for _, name := range []string{p.Records, p.Compressed(), p.Search(), p.Evidence()} {
		if err := vfs.CheckRemove(s.FS, name); err != nil {
			return err
		}
	}
	return s.CompareForms(p)
}

// RefuseAppendOnly returns an error if the records file of one of the segments is append-only or immutable, in either
// form. op is a verb for the change that this would prevent.
func (s Set) RefuseAppendOnly(op string, pairs ...Pair) error {
	var names []string
	for _, p := range pairs {
		names = append(names, p.Records, p.Compressed())
	}
	return vfs.RefuseAppendOnly(s.FS, op, names...)
}

// CompareForms returns an error that matches [ErrCopiesDiffer] if the segment has an uncompressed file, which readers
// use, and also a compressed one that does not hold the same records.
func (s Set) CompareForms(p Pair) error {
	h, err := s.open(p, p.Records)
	if err != nil {
		return ignoreMissing(err)
	}
	defer h.Close() // The file was only read, so the error does not matter.
	c := Conversion{FS: s.FS, Pair: p, Step: func(int64) error { return nil }}
	return ignoreMissing(c.compare(h, p.Compressed(), ErrCopiesDiffer))
}

// dropCompressed removes the compressed file that a user or an interrupted conversion has left beside the same records.
// It would keep the old bytes. The effect of a power loss before each step:
//
//	sync the uncompressed file and its name   the compressed file still has the records
//	remove the compressed file                both forms are complete
//	sync the directory                        the compressed file may reappear, and is still equal
func (r *Rewrite) dropCompressed() error {
	h := r.Segment
	if err := (Set{FS: r.FS}).CompareForms(h.Pair); err != nil {
		return err
	}
	dir := vfs.Parent(h.Records)
	// A user may have created the uncompressed file without a sync.
	f, err := r.FS.Open(h.Records, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close(), r.FS.SyncDir(dir)); err != nil {
		return err
	}
	if err := r.FS.Remove(h.Compressed()); err != nil {
		return err
	}
	return r.FS.SyncDir(dir)
}

// Close releases the locks.
func (r *Rewrite) Close() (err error) {
	if r.Segment != nil && r.Segment.Rec != nil {
		err = r.Segment.Close()
	}
	return errors.Join(err, r.locks.Release())
}

// Apply durably replaces the bytes of the splices, which must be ascending and disjoint. Before that, it discards the
// search index and stores the renewed checksums, which describe blocks of the new bytes. Apply may be called once.
//
// If the file is uncompressed and no splice changes a size, it is overwritten in place. That needs no free space, and
// readers that have the file open see the change. A crash can then leave a mix of old and new bytes within the splices.
// Any other file is replaced atomically, in the same form. So is a file that belongs to another user.
func (r *Rewrite) Apply(splices []Splice, renewed checksum.Blocks) error {
	h := r.Segment
	if len(splices) == 0 && !r.atomic {
		return nil
	}
	if err := (Set{FS: r.FS}).RefuseAppendOnly("rewrite", h.Pair); err != nil {
		return err
	}
	if err := DiscardSearch(r.FS, h.Pair); err != nil {
		return err
	}
	if err := checksum.Renew(r.FS, h.Checksums(), renewed); err != nil {
		return err
	}
	write := r.overwrite
	if r.atomic || h.IsCompressed || slices.ContainsFunc(splices, func(s Splice) bool { return s.Size != s.End-s.Start }) {
		write = r.replace
	}
	err := write(splices)
	if errors.Is(err, errNotOwner) {
		err = r.replace(splices)
	}
	if err != nil {
		return err
	}
	// Another process may have indexed the old records meanwhile.
	return DiscardSearch(r.FS, h.Pair)
}

// Replace is like [Rewrite.Apply], but always replaces the file atomically. The splices apply to the first size bytes of
// old, which stands for a file that may be missing or undecodable.
func (r *Rewrite) Replace(old io.ReaderAt, size int64, splices []Splice, renewed checksum.Blocks) error {
	stored := r.Segment
	defer func() { r.Segment = stored }()
	r.Segment = &Handle{Pair: stored.Pair, Rec: substitute{stored.Rec, old}, RecInfo: vfs.Info{Size: size}, IsCompressed: stored.IsCompressed}
	r.atomic = true
	return r.Apply(splices, renewed)
}

// substitute is a Blob that reads its bytes from elsewhere.
type substitute struct {
	Blob
	content io.ReaderAt
}

// ReadAt implements [io.ReaderAt].
func (s substitute) ReadAt(p []byte, position int64) (int, error) {
	return s.content.ReadAt(p, position)
}

var errNotOwner = errors.New("only the owner of a file can keep its modification time")

// overwrite writes the splices into the uncompressed file. It also writes bytes that look right already, because after
// a failed sync they may be only in the page cache. If the file would lose its age, overwrite changes nothing and
// returns errNotOwner.
func (r *Rewrite) overwrite(splices []Splice) (err error) {
	if err := r.Check(); err != nil {
		return err
	}
	f, err := r.FS.Open(r.Segment.Records, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if info, err := f.Stat(); err != nil {
		return err
	} else if !info.Same(r.original) || info.Size != r.original.Size {
		return &fs.PathError{Op: "rewrite", Path: f.Name(), Err: ErrEdited}
	}
	// Setting the time that the file already has shows whether it can be set back after the writes.
	if err := f.SyncModTime(r.original.ModTime); errors.Is(err, fs.ErrPermission) {
		return errNotOwner
	} else if err != nil {
		return err
	}
	for _, s := range splices {
		if err := r.Step(s.Start); err != nil {
			return err
		}
		data, err := s.Bytes()
		if err != nil {
			return err
		}
		if _, err := f.WriteAt(data, s.Start); err != nil {
			return err
		}
	}
	return f.SyncModTime(r.original.ModTime.Add(rewriteDelay))
}

// replace writes the new records to a temporary file, and renames it over the stored one.
func (r *Rewrite) replace(splices []Splice) error {
	h := r.Segment
	content := &splicedBlob{Blob: h.Rec, splices: splices, size: h.RecInfo.Size, cached: -1}
	for _, s := range splices {
		content.starts = append(content.starts, s.Start+content.size-h.RecInfo.Size)
		content.size += s.Size - (s.End - s.Start)
	}
	src := &Handle{Pair: h.Pair, Rec: content, RecInfo: vfs.Info{Size: content.size}}
	c := Conversion{
		FS: r.FS, Pair: h.Pair, Undo: !h.IsCompressed,
		Check: func(int64) error { return r.Check() },
		Step:  func(done int64) error { return r.Step(done / 2) },
	}
	_, err := c.publish(&r.locks, src, r.original, r.original.ModTime.Add(rewriteDelay), cmp.Or(r.model, h.Path()), h.Path())
	return err
}

// splicedBlob reads records as they are after some splices. It never reads the bytes that those replace, which may be
// undecodable. It is not safe for concurrent use.
type splicedBlob struct {
	Blob
	splices []Splice
	starts  []int64 // the new position of each splice
	size    int64

	cached int // the index of the splice whose bytes are in data, or -1
	data   []byte
}

// ReadAt implements [io.ReaderAt].
func (b *splicedBlob) ReadAt(p []byte, position int64) (n int, err error) {
	for n < len(p) {
		at := position + int64(n)
		if at >= b.size {
			return n, io.EOF
		}
		i := sort.Search(len(b.starts), func(i int) bool { return b.starts[i] > at }) - 1
		if i >= 0 && at < b.starts[i]+b.splices[i].Size {
			if b.cached != i {
				b.cached = -1
				b.data, err = b.splices[i].Bytes()
				if err != nil {
					return n, err
				}
				b.cached = i
			}
			n += copy(p[n:], b.data[at-b.starts[i]:])
			continue
		}
		// Read the old bytes up to the next splice.
		old, end := at, b.size
		if i >= 0 {
			old = b.splices[i].End + at - (b.starts[i] + b.splices[i].Size)
		}
		if i+1 < len(b.starts) {
			end = b.starts[i+1]
		}
		part := p[n:][:min(int64(len(p)-n), end-at)]
		if err := readFull(b.Blob, part, old); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}
