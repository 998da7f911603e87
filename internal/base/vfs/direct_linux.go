package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

var _ Director = osFS{}

func (o osFS) OpenDirect(name string) (File, error) {
	flag := os.O_RDWR
	if o.AppendOnly(name) {
		flag = os.O_RDONLY
	}
	f, err := o.wd.openHandle(name, flag|unix.O_DIRECT, 0)
	if err != nil {
		return nil, unsupported(err)
	}
	return &directFile{f}, nil
}

// directFile is a file opened with O_DIRECT.
type directFile struct{ *osFile }

// ReadAt makes only one system call, because a second read after a short one at the end of the file
// would not be aligned.
func (f *directFile) ReadAt(p []byte, off int64) (n int, err error) {
	err = f.control("read", func(fd int) error {
		n, err = unix.Pread(fd, p, off)
		return err
	})
	if err != nil {
		return 0, unsupported(err)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *directFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.osFile.WriteAt(p, off)
	return n, unsupported(err)
}

// unsupported makes EINVAL match errors.ErrUnsupported. File systems refuse O_DIRECT with it.
func unsupported(err error) error {
	if !errors.Is(err, unix.EINVAL) {
		return err
	}
	if pe, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: pe.Op, Path: pe.Path, Err: fmt.Errorf("%w (%w)", errors.ErrUnsupported, pe.Err)}
	}
	return err
}
