package vfs

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"
)

// searchOnly opens a directory for finding names in it, which needs no permission to list it.
const searchOnly = unix.O_PATH

// Sync uses fdatasync, which flushes the content and size but not the timestamps.
func (f *osFile) Sync() error { return f.control("sync", unix.Fdatasync) }

// StartSync implements [SyncStarter].
func (f *osFile) StartSync() error {
	err := f.control("sync", func(fd int) error { return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE) })
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EINVAL) {
		return nil // A sandbox may refuse the call, and Sync does not depend on it.
	}
	return err
}

// networkKinds maps the superblock magic numbers of network file systems to their names. On those,
// flock and mmap give weaker guarantees. FUSE counts as local, because its backend is unknown.
var networkKinds = map[uint32]string{
	unix.NFS_SUPER_MAGIC:  "nfs",
	unix.CIFS_SUPER_MAGIC: "cifs",
	unix.SMB_SUPER_MAGIC:  "smb",
	unix.SMB2_SUPER_MAGIC: "smb2",
	unix.AFS_SUPER_MAGIC:  "afs",
	unix.AFS_FS_MAGIC:     "afs",
	unix.CEPH_SUPER_MAGIC: "ceph",
	unix.V9FS_MAGIC:       "9p",
	unix.CODA_SUPER_MAGIC: "coda",
	unix.NCP_SUPER_MAGIC:  "ncp",
	0x0bd00bd0:            "lustre",
	0x47504653:            "gpfs",
}

func (o osFS) Network(dir string) (string, error) {
	var st unix.Statfs_t
	if err := retry(func() error { return unix.Statfs(o.wd.reach(dir), &st) }); err != nil {
		return "", &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return networkKinds[uint32(st.Type)], nil
}
