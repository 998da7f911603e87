package mirror

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"io/fs"
	"math"
	"strings"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/rotation"
)

// headerLines is the most lines that a plain file and its rotated files are expected to have in common at their start.
// Once a copy has more records, comparing its last record with the source reveals a rotation. A follower then stops
// searching the directory for rotated files.
const headerLines = 32

// rotatedVersion identifies a rotated file by its size and modification time, which a rename keeps.
type rotatedVersion struct{ size, modified int64 }

// warnOfRotated warns if a rotated file, an older one that another program has renamed or copied from the source, also
// begins with all records of the destination. A plain file has no ID, so a copy that holds only a shared header could
// have been made from that file or from the current one.
func (l *link) warnOfRotated(ctx context.Context) {
	if !l.source.plain || l.rotated != nil && l.next > headerLines {
		return
	}
	path, examined := l.from.Path(), l.rotated
	l.rotated = map[rotatedVersion]bool{}
	var candidates []string
	siblings, err := rotation.Siblings(l.fs, path)
	for _, s := range siblings {
		version := rotatedVersion{s.Info.Size, s.Info.ModTime.UnixNano()}
		l.rotated[version] = true
		if examined[version] || l.empty() {
			continue
		}
		continues, readErr := l.continuesOtherwise(ctx, s)
		if continues {
			candidates = append(candidates, s.Path)
		}
		err = cmp.Or(err, ignore(readErr, fs.ErrNotExist))
	}
	if len(candidates) > 0 {
		notice.Log(l.Logger, notice.Newf(notice.RecordsMissed, path, "the records of %s are also the first lines of %s; if they were copied before a rotation, the copy lacks the rest of that file, so mirror it to another destination",
			l.to, strings.Join(candidates, ", ")))
	} else if err != nil && ctx.Err() == nil && !l.empty() && l.next <= headerLines {
		l.warnOnce("cannot tell whether the file was rotated since the last copy", "log", path, "error", err)
	}
}

// continuesOtherwise reports whether the rotated file s begins with the lines that were already
// copied, and is not just a backup of the current file.
func (l *link) continuesOtherwise(ctx context.Context, s rotation.Sibling) (bool, error) {
	file, err := rotation.Open(l.fs, l.from.Path(), s)
	if err != nil {
		return false, err
	}
	defer file.Close() // it was only read
	text := io.NewSectionReader(file, 0, math.MaxInt64)
	for c := range l.source.scan(ctx, 0, l.next) {
		lines, err := io.ReadAll(io.LimitReader(text, int64(len(c.lines))))
		if err = cmp.Or(c.err, err); err != nil || !bytes.Equal(lines, c.lines) {
			return false, err
		}
	}
	backup, err := rotation.IsCopy(l.fs, s.Path, l.from.Path())
	return err == nil && !backup, err
}
