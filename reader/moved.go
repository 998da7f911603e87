package reader

import (
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/segment"
	"example.com/jlq/internal/vfs"
)

// directory is the partition directory in which a Reader has waited for new records.
type directory struct {
	info    vfs.Info
	checked time.Time // zero before the first wait
}

// checkDirectory returns an error if the partition was moved or replaced while the reader
// was at its end. The open files would never grow, and the offset means nothing in another
// log. Unless the end of the log has changed, it checks once a second.
func (r *Reader) checkDirectory(changed bool) error {
	l, d := r.log, &r.dir
	if l.place.Bare || l.live != nil || !changed && time.Since(d.checked) < time.Second {
		return nil
	}
	info, err := l.opts.FS.Stat(l.place.Path)
	if err != nil {
		return err
	}
	if !d.checked.IsZero() && !info.Same(d.info) {
		return &fs.PathError{Op: "read", Path: l.place.Path, Err: fmt.Errorf("%w; open the log again to read the new one", segment.ErrReplaced)}
	}
	d.info, d.checked = info, time.Now()
	return nil
}
