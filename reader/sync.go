package reader

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"syscall"

	"example.com/jlq/internal/storage/segment"
)

// SyncBefore makes the records below end durable, for a caller that is about to store something that it derived from
// them. That caller cannot leave this to the log's writer, which with SyncOS syncs only every 64 MiB. The log must hold
// the record before end. The error matches [fs.ErrPermission] if this user may not sync the file.
func (l *privateLog) SyncBefore(end uint64) error {
	if l.Remote() != nil {
		return nil // Other backends publish only durable records.
	}
	path := l.loc.Path()
	if !l.Local().Plain {
		// With the sync mode SyncAlways, the records are durable already. This holds even if an earlier writer used
		// another mode: the mode is read after end was, and a writer syncs the existing records before it changes the
		// mode.
		meta, ok, err := segment.ReadMeta(l.opts.FS, path)
		if err != nil || ok && meta.Sync == segment.SyncAlwaysName {
			return err
		}
		// Only the segment of the last record needs a sync, because each earlier one was synced when it was sealed.
		if path, _, _, err = (*Log)(l).Locate(end - 1); err != nil {
			return err
		}
	}
	flag := os.O_RDONLY
	if runtime.GOOS == "windows" { // Windows syncs only a file that is open for writing.
		flag = os.O_RDWR
	}
	f, err := l.opts.FS.Open(path, flag, 0)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	switch {
	case errors.Is(err, fs.ErrNotExist): // The segment was compressed meanwhile, so it was sealed and synced.
	case errors.Is(err, syscall.EROFS), errors.Is(err, syscall.EINVAL): // A read-only medium has nothing to sync.
	default:
		return err
	}
	return nil
}
