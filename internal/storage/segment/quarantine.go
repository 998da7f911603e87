package segment

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// Before bytes of a records file are truncated or overwritten, they are copied to a
// quarantine file that is named for their position: 00000000000000000000.torn-8192, or
// app.jsonl.torn-8192 for a plain file. If that file exists with other content, the
// name gets the next free suffix "-n".

// tornStem returns the path prefix of the segment's quarantine files.
func (p Pair) tornStem() string { return p.stem() + filename.TornInfix }

// stem returns the path prefix of the segment's auxiliary files.
func (p Pair) stem() string {
	stem := p.Records
	if name := filename.Classify(filepath.Base(stem)); name.Kind == filename.Records && name.Base == p.Base {
		stem = strings.TrimSuffix(stem, filename.RecordsExt)
	}
	return stem
}

// QuarantinePath returns the path of the quarantine file for the bytes at position.
func (p Pair) QuarantinePath(position int64) string { return p.tornStem() + fmt.Sprint(position) }

// Quarantine durably copies the bytes [start, end) of the records file to a quarantine
// file and returns its path. It must succeed before those bytes are truncated or
// overwritten. An identical copy left by a crash is reused.
func Quarantine(fsys vfs.FS, pair Pair, rec io.ReaderAt, start, end int64, perm fs.FileMode) (string, error) {
	return saveCopy(fsys, pair.Records, pair.QuarantinePath(start), io.NewSectionReader(rec, start, end-start), perm)
}

// Padded reads the first Size bytes of R, followed by endless copies of Pad.
type Padded struct {
	R    io.ReaderAt
	Size int64
	Pad  byte
}

// ReadAt implements [io.ReaderAt].
func (z Padded) ReadAt(p []byte, off int64) (int, error) {
	want := int(min(max(z.Size-off, 0), int64(len(p))))
	copy(p[want:], bytes.Repeat([]byte{z.Pad}, len(p)-want))
	if want > 0 {
		if n, err := z.R.ReadAt(p[:want], off); n < want {
			return n, err
		}
	}
	return len(p), nil
}

// saveCopy durably copies src to the first free name that begins with stem, and returns that name. The copy gets the
// owner and group of the file at the path model.
func saveCopy(fsys vfs.FS, model, stem string, src *io.SectionReader, perm fs.FileMode) (string, error) {
	for i := 0; ; i++ {
		name := filename.Numbered(stem, i)
		done, err := saveAs(fsys, model, name, src, perm)
		if err != nil {
			return name, err
		}
		if done {
			return name, fsys.SyncDir(filepath.Dir(name))
		}
	}
}

// saveAs copies src to name. done is false if name exists and cannot be reused.
func saveAs(fsys vfs.FS, model, name string, src *io.SectionReader, perm fs.FileMode) (done bool, err error) {
	f, err := vfs.Like(fsys, model).Open(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, perm)
	if errors.Is(err, fs.ErrExist) {
		return reuse(fsys, name, src)
	}
	if err != nil {
		return false, err
	}
	if err := copySparse(f, src); err != nil {
		// Remove the partial copy, so that the next attempt can use the same name.
		return false, errors.Join(err, f.Close(), fsys.Remove(name))
	}
	return true, f.Close()
}

// reuse reports whether name holds exactly the bytes of src, and makes it durable if
// so. It rejects links, because their content can be changed or removed through another
// name.
func reuse(fsys vfs.FS, name string, src *io.SectionReader) (bool, error) {
	entry, err := fsys.Lstat(name)
	if err != nil || !entry.Mode.IsRegular() || entry.Links > 1 {
		return false, err
	}
	f, err := fsys.Open(name, os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size != src.Size() {
		return false, err
	}
	same, err := firstDifference(f, src, 0, info.Size)
	if err != nil || same < info.Size {
		return false, err
	}
	if err := f.Sync(); err != nil {
		return false, err
	}
	// Read the copy back from the disk. If an earlier sync of it failed, the sync above can succeed without writing it.
	ok, err := isOnDisk(fsys, f, 0, info.Size)
	if errors.Is(err, syscall.EIO) {
		return false, nil // The process whose sync failed has reported the error. The caller makes a new copy.
	}
	return ok, err
}

// QuarantinedRange is a quarantined byte range of a records file.
type QuarantinedRange struct {
	Path       string
	Start, End int64
}

// Quarantined lists the quarantined ranges of one records file.
type Quarantined []QuarantinedRange

// ListQuarantined lists the quarantine files of a segment, by position.
func ListQuarantined(fsys vfs.FS, pair Pair) (Quarantined, error) {
	stem := pair.tornStem()
	names, err := fsys.List(filepath.Dir(stem))
	if err != nil {
		return nil, err
	}
	var found Quarantined
	for _, name := range names {
		start, ok := tornPosition(name, filepath.Base(stem))
		if !ok {
			continue
		}
		path := filepath.Join(filepath.Dir(stem), name)
		info, err := fsys.Lstat(path)
		if err != nil {
			return nil, err
		}
		if info.Mode.IsRegular() {
			found = append(found, QuarantinedRange{path, start, start + info.Size})
		}
	}
	slices.SortStableFunc(found, func(a, b QuarantinedRange) int { return cmp.Compare(a.Start, b.Start) })
	return found, nil
}

// tornPosition parses the name of a quarantine file, which begins with stem. It returns the position in the records
// file from which the quarantined bytes were copied.
func tornPosition(name, stem string) (position int64, ok bool) {
	rest, ok := strings.CutPrefix(name, stem)
	if !ok {
		return 0, false
	}
	digits, again, numbered := strings.Cut(rest, "-")
	position, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || position < 0 {
		return 0, false
	}
	if numbered {
		_, err = strconv.ParseUint(again, 10, 64)
	}
	return position, err == nil
}

// Gap returns the quarantine file for the line [start, end) if a repair wrote that line to stand for a lost record, and
// "" otherwise. Such a line is blank and lies in a quarantined range. data is the line without its newline. If several
// files cover it, Gap picks the one whose range starts last, and among those the newest.
func (a Quarantined) Gap(data []byte, start, end int64) string {
	if len(a) == 0 || len(bytes.Trim(data, " ")) > 0 {
		return ""
	}
	path := ""
	for _, saved := range a {
		if saved.Start > start {
			break
		}
		if end <= saved.End {
			path = saved.Path
		}
	}
	return path
}
