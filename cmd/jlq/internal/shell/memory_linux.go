package shell

import (
	"os"

	"golang.org/x/sys/unix"
)

// memoryFile returns an empty file that exists only in memory. It is a variable so that tests can take the path of other systems.
var memoryFile = func() (*os.File, error) {
	fd, err := unix.MemfdCreate("jlq-stdin", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), "memfd:jlq-stdin"), nil
}

// growPipe tries to make a pipe hold size bytes.
func growPipe(fd, size int) {
	if size > 64<<10 {
		_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETPIPE_SZ, size) // After a failure, the write shows that the pipe is too small.
	}
}
