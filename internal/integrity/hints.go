package integrity

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// PartitionOf returns the partition directory that path is or belongs to, which is what
// verify and repair take. It returns "" for a plain file.
func PartitionOf(path string) (string, error) {
	switch place, err := segment.Locate(vfs.OS, path); {
	case err != nil:
		return "", err
	case !place.Bare:
		return path, nil
	case segment.OwnedByPartition(vfs.OS, path):
		return filepath.Dir(path), nil
	}
	return "", nil
}

// The hints below accompany damage that has been reported already, so a file that cannot be
// read just yields no hint.

// EditorHint returns the command that removes a byte order mark or carriage returns that an editor
// added to a segment of the partition in dir. It returns "" if the first line has neither.
func EditorHint(dir string, base uint64) string {
	h, err := segment.Set{FS: vfs.OS}.Open(segment.PairAt(dir, base))
	if err != nil {
		return ""
	}
	defer h.Close() // it was only read
	if h.IsCompressed {
		return "" // the commands below would destroy the file
	}
	line, err := bufio.NewReaderSize(io.NewSectionReader(h.Rec, 0, h.RecInfo.Size), 64<<10).ReadSlice('\n')
	if bytes.HasPrefix(line, []byte(jsonl.BOM)) {
		return fmt.Sprintf(`an editor added a byte order mark, and repair would discard the first record; remove the mark with: sed -i '1s/^\xef\xbb\xbf//' %s`, h.Records)
	}
	if err == nil && h.Idx != nil && bytes.HasSuffix(line, []byte("\r\n")) {
		if end, err := index.Entry(h.Idx, 1); err == nil && end == int64(len(line)-1) {
			return fmt.Sprintf(`an editor added a carriage return to each line; remove them with: sed -i 's/\r$//' %s`, h.Records)
		}
	}
	return ""
}

// UnsavedHints names the files in dir in which a writer kept records from before an edit.
func UnsavedHints(dir string) (hints []string) {
	names, _ := vfs.OS.List(dir) // fails for a plain file
	for _, name := range names {
		if strings.Contains(name, filename.UnsavedInfix) {
			hints = append(hints, filepath.Join(dir, name)+" holds original records from before an edit; 'jlq help repair' shows how to restore them")
		}
	}
	return hints
}

// Format returns a [*foreign.Error] if path is a regular file that use refuses. Any other
// path passes, because opening it as a log gives a better error.
func Format(path string, use foreign.Use) error {
	if info, err := vfs.OS.Stat(path); err != nil || !info.Mode.IsRegular() {
		return nil
	}
	return foreign.Check(context.Background(), vfs.OS, path, index.Path(path), use)
}
