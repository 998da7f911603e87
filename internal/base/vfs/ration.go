package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
)

// ErrGone is matched by the error of a file of [Rationed] that cannot be opened again.
var ErrGone = errors.New("the file was removed or rewritten before it was read to its end")

// Rationed returns a file system in which any number of files can be open for reading. It
// returns fsys itself unless [IsOS] holds for that.
//
// Files keep their descriptors until they have used half of [OpenLimit], or less if that is very low.
// Further files share a few descriptors, and are opened again when they are read. Such a file is found after a rename
// within its directory. If it was removed or rewritten, reads fail with [ErrGone].
func Rationed(fsys FS) FS {
	if u, ok := fsys.(urlFS); ok {
		return rationedFS{u, descriptors}
	}
	return fsys
}

// rationedFS is a file system whose read-only files get their descriptors from a ration.
type rationedFS struct {
	urlFS
	*ration
}

// Unwrap returns the file system of which r is a view.
func (r rationedFS) Unwrap() FS { return r.urlFS }

var descriptors = newRation(OpenLimit())

// ration limits the descriptors of read-only files. The first files keep a
// descriptor of their own, and the others take turns at a few shared ones.
type ration struct {
	most  int64         // the limit on files with a descriptor of their own
	kept  atomic.Int64  // the number of such files now
	turn  atomic.Uint32 // counts the files that were assigned a shared descriptor, to spread them evenly
	seats []seat        // the shared descriptors

	mu sync.Mutex // guards renamed
	// renamed caches the paths, by device and inode, in the directory that was last searched for a renamed file.
	renamed map[[2]uint64]string
}

// seat is a descriptor that several files use in turn.
type seat struct {
	sync.Mutex
	owner *rationedFile
	file  File
}

func newRation(limit int) *ration {
	// Half of a very low limit would not suffice for the standard streams, the runtime and the shared descriptors.
	const reserved = 16
	limit = cmp.Or(limit, math.MaxInt32)
	return &ration{most: int64(max(0, min(limit/2, limit-reserved))), seats: make([]seat, min(limit/16+1, 32))}
}

// Open implements [FS].
func (r rationedFS) Open(name string, flag int, perm fs.FileMode) (File, error) {
	file, err := r.urlFS.Open(name, flag, perm)
	if err != nil || flag != os.O_RDONLY {
		return file, err
	}
	info, err := statOpened(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return r.admit(file, info)
}

// admit takes over a read-only file that was opened just now, and that info describes.
func (r rationedFS) admit(file File, info Info) (File, error) {
	f := &rationedFile{File: file, fsys: r.urlFS, ration: r.ration}
	if r.kept.Add(1) <= r.most {
		f.own.Store(&f.File)
		return f, nil
	}
	r.kept.Add(-1)
	var err error
	f.identity = &identity{stamp: info.Stamp()}
	if info.Mode.IsRegular() {
		f.born = BirthTime(r, file.Name(), info.Ino)
		f.head, err = headSum(file, info.Size)
	}
	f.seat = &r.seats[r.turn.Add(1)%uint32(len(r.seats))]
	return f, errors.Join(err, file.Close())
}

// rationedFile is a read-only file that either has its own descriptor, or shares one with other files
// and is reopened for a read if another file has used that descriptor since.
type rationedFile struct {
	// File is the handle with which the file was first opened, and may be closed by now. It is used only for its name,
	// for what was known at that time, and to refuse writes.
	File
	fsys   FS // where the file is opened again
	ration *ration
	own    atomic.Pointer[File] // the file's own descriptor; nil if it uses the shared one
	closed atomic.Bool
	seat   *seat // the shared descriptor; nil if the file has always had its own

	*identity // nil if the file has always had its own descriptor
}

// identity recognizes a file when it is reopened. The inode number is not enough, because a new file often gets that of a
// removed one.
type identity struct {
	stamp Stamp  // also has the device, the inode number and the size
	born  int64  // the creation time, from BirthTime
	head  uint32 // the checksum of the first KiB
}

var headBuffers = sync.Pool{New: func() any { return new([1 << 10]byte) }}

// headSum returns the checksum of the start of a file that had the given size.
func headSum(f File, size int64) (uint32, error) {
	buf := headBuffers.Get().(*[1 << 10]byte)
	defer headBuffers.Put(buf)
	head := buf[:min(size, int64(len(buf)))]
	n, err := f.ReadAt(head, 0)
	if err == io.EOF {
		err = nil
	}
	return crc32.ChecksumIEEE(head[:n]), err
}

func (f *rationedFile) ReadAt(p []byte, off int64) (n int, err error) {
	err = f.use(func(file File) (err error) { n, err = file.ReadAt(p, off); return err })
	return n, err
}

func (f *rationedFile) Stat() (info Info, err error) {
	err = f.use(func(file File) (err error) { info, err = file.Stat(); return err })
	return info, err
}

// use calls do with a descriptor of the file.
func (f *rationedFile) use(do func(File) error) error {
	if own := f.own.Load(); own != nil {
		return do(*own)
	}
	s := f.seat
	s.Lock()
	defer s.Unlock()
	if f.closed.Load() {
		return do(f.File) // reports that it is closed
	}
	if s.owner != f {
		s.vacate()
		file, err := f.reopen()
		if err != nil {
			return err
		}
		s.owner, s.file = f, file
	}
	return do(s.file)
}

func (s *seat) vacate() {
	if s.owner != nil {
		_ = s.file.Close() // it was only read
		s.owner, s.file = nil, nil
	}
}

// Keep gives a file of [Rationed] a descriptor of its own, so that it stays readable whatever
// happens to its name. It does nothing for any other value.
func Keep(file any) error {
	f, ok := file.(*rationedFile)
	if !ok {
		return nil
	}
	return f.use(func(file File) error {
		if !f.closed.Load() && f.own.CompareAndSwap(nil, &file) {
			f.seat.owner, f.seat.file = nil, nil
			f.ration.kept.Add(1)
		}
		return nil
	})
}

func (f *rationedFile) Close() error {
	if s := f.seat; s != nil {
		s.Lock()
		defer s.Unlock()
		if s.owner == f {
			s.vacate()
		}
	}
	if f.closed.Swap(true) {
		return &fs.PathError{Op: "close", Path: f.Name(), Err: fs.ErrClosed}
	}
	if own := f.own.Load(); own != nil {
		f.ration.kept.Add(-1)
		return (*own).Close()
	}
	return nil
}

// reopen opens the file under its old name, or under a new one in the same directory.
func (f *rationedFile) reopen() (File, error) {
	if file, err := f.openIfSame(f.Name()); file != nil || err != nil {
		return file, err
	}
	// One search serves all the files of a rotation.
	r, id := f.ration, [2]uint64{f.stamp.dev, f.stamp.ino}
	r.mu.Lock()
	defer r.mu.Unlock()
	if file, err := f.openIfSame(r.renamed[id]); file != nil || err != nil {
		return file, err
	}
	dir := filepath.Dir(f.Name())
	if target, err := filepath.EvalSymlinks(Reach(f.fsys, f.Name())); err == nil {
		dir = filepath.Dir(LocalPath(target))
	}
	names, err := f.fsys.List(dir)
	if Exhausted(err) { // after other errors, the file counts as gone
		return nil, err
	}
	r.renamed = map[[2]uint64]string{}
	for _, name := range names {
		if info, err := f.fsys.Stat(filepath.Join(dir, name)); err == nil {
			r.renamed[[2]uint64{info.Dev, info.Ino}] = filepath.Join(dir, name)
		}
	}
	if file, err := f.openIfSame(r.renamed[id]); file != nil || err != nil {
		return file, err
	}
	return nil, &fs.PathError{Op: "read", Path: f.Name(), Err: fmt.Errorf("%w, and too many files were in use to keep it open; try again, or %s", ErrGone, RaiseLimit())}
}

// openIfSame returns nil and no error if name is missing or is another file.
func (f *rationedFile) openIfSame(name string) (File, error) {
	file, info, err := reopenLike(f.File, f.fsys, name)
	if name == "" || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	same := info.Dev == f.stamp.dev && info.Ino == f.stamp.ino
	if same && f.stamp.Compare(info.Stamp()) != Unchanged {
		var head uint32
		head, err = headSum(file, f.stamp.size)
		same = err == nil && head == f.head && BirthTime(f.fsys, name, info.Ino) == f.born
	}
	if !same {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
