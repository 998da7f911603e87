package rotation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
)

// IsCopy reports whether the file called original begins with the whole content of the file called
// name, so that name adds no record. That holds for an empty file, and in both directions for equal
// files. Either may be compressed, and an archive that is still being written counts as far as it
// goes. It reads up to the first difference.
func IsCopy(fsys vfs.FS, name, original string) (bool, error) {
	var texts [2]io.Reader
	for i, path := range []string{name, original} {
		file, info, err := vfs.OpenRegular(fsys, path)
		if err != nil {
			return false, err
		}
		defer file.Close() // read-only
		texts[i] = io.NewSectionReader(file, 0, info.Size)
		if compress.IsExt(filepath.Ext(path)) {
			texts[i] = compress.NewReader(texts[i])
		}
	}
	a, b := make([]byte, 16<<10), make([]byte, 16<<10)
	for {
		n, errA := io.ReadFull(texts[0], a)
		m, errB := io.ReadFull(texts[1], b[:n])
		if err := cmp.Or(unlessEnd(name, errA), unlessEnd(original, errB)); err != nil || !bytes.Equal(a[:n], b[:m]) {
			return false, err
		}
		if errA != nil {
			return true, nil
		}
	}
}

// unlessEnd returns err with the name of its file, unless it only reports where the file ends.
func unlessEnd(name string, err error) error {
	if err == nil || err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}
