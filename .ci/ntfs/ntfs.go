// .ci/wine adds this file to Go's package internal/syscall/windows, so that the names of open
// files behave under Wine 8 as they do on NTFS since Windows 10, version 1903:
//
//   - A file that is removed loses its name at once. Wine keeps the name while the file is open.
//   - A rename with POSIX semantics replaces an open file. Wine refuses that.
//   - A directory cannot be renamed while a file beneath it is open. Wine allows that.
//
// Wine still checks the sharing modes, because each file is first opened for deletion.

package windows

import (
	"internal/strconv"
	"internal/stringslite"
	"syscall"
	"unsafe"
)

// linux makes a system call of the host. It returns a negative number after a failure.
func linux(number uintptr, a, b *byte, c uintptr) int

const linuxRename, linuxUnlink, linuxReadlink = 82, 87, 89

var procUnixName = modkernel32.NewProc("wine_get_unix_file_name")

// hostPath returns the path of an open file on the host, or nil.
func hostPath(h syscall.Handle) *byte {
	path := make([]uint16, 4096)
	if _, err := GetFinalPathNameByHandle(h, &path[0], uint32(len(path)), 0); err != nil {
		return nil
	}
	name, _, _ := procUnixName.Call(uintptr(unsafe.Pointer(&path[0])))
	return (*byte)(unsafe.Pointer(name))
}

// gostring copies a string that ends with a zero byte.
func gostring(p *byte) string {
	var text []byte
	for ; p != nil && *p != 0; p = (*byte)(unsafe.Add(unsafe.Pointer(p), 1)) {
		text = append(text, *p)
	}
	return string(text)
}

const shareAll = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE

// unlink removes the name of an open file or directory.
func unlink(h syscall.Handle) error {
	if linux(linuxUnlink, hostPath(h), nil, 0) == 0 {
		return nil
	}
	return deleteatFallback(h)
}

// DeleteFile stands in for syscall.DeleteFile.
func DeleteFile(name *uint16) error {
	h, err := syscall.CreateFile(name, DELETE, shareAll, nil, syscall.OPEN_EXISTING, syscall.FILE_FLAG_OPEN_REPARSE_POINT, 0)
	if err != nil {
		return err
	}
	defer syscall.CloseHandle(h)
	return unlink(h)
}

// replace renames the open file h over the file that has the name in dir.
func replace(h, dir syscall.Handle, name string) error {
	attrs := &OBJECT_ATTRIBUTES{}
	if err := attrs.init(dir, name); err != nil {
		return err
	}
	var target syscall.Handle
	if err := NtOpenFile(&target, DELETE, attrs, &IO_STATUS_BLOCK{}, shareAll, FILE_NON_DIRECTORY_FILE); err != nil {
		return syscall.ERROR_ACCESS_DENIED
	}
	defer syscall.CloseHandle(target)
	if linux(linuxRename, hostPath(h), hostPath(target), 0) != 0 {
		return syscall.ERROR_ACCESS_DENIED
	}
	return nil
}

// holdsOpenFile reports whether h is a directory beneath which this process has a file open.
func holdsOpenFile(h syscall.Handle) bool {
	var info syscall.ByHandleFileInformation
	if syscall.GetFileInformationByHandle(h, &info) != nil || info.FileAttributes&syscall.FILE_ATTRIBUTE_DIRECTORY == 0 {
		return false
	}
	// Wine reaches drive C through a symbolic link, which the host has resolved in its open files.
	_, dir, onC := stringslite.Cut(gostring(hostPath(h)), "/dosdevices/c:")
	path := make([]byte, 4096)
	for fd := range 1024 {
		link := []byte("/proc/self/fd/" + strconv.Itoa(fd) + "\x00")
		n := max(0, linux(linuxReadlink, &link[0], &path[0], uintptr(len(path))))
		open := string(path[:n])
		if onC && stringslite.Index(open, "/drive_c"+dir+"/") >= 0 && !stringslite.HasSuffix(open, " (deleted)") {
			return true
		}
	}
	return false
}

// MoveFile stands in for Rename.
func MoveFile(from, to string) error {
	name, err := syscall.UTF16PtrFromString(from)
	if err != nil {
		return err
	}
	if h, err := syscall.CreateFile(name, 0, shareAll, nil, syscall.OPEN_EXISTING, syscall.FILE_FLAG_BACKUP_SEMANTICS, 0); err == nil {
		held := holdsOpenFile(h)
		syscall.CloseHandle(h)
		if held {
			return syscall.ERROR_ACCESS_DENIED
		}
	}
	return Rename(from, to)
}
