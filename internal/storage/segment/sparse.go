package segment

import (
	"bytes"
	"io"

	"example.com/jlq/internal/base/vfs"
)

// copyBlock is how many bytes copySparse copies at once, and so the size of the smallest hole that it leaves in a file.
const copyBlock = 64 << 10

var nulBlock [copyBlock]byte

// copySparse copies src to f and syncs it. It leaves holes for blocks of NULs, because a
// power loss can leave gigabytes of them that occupy no space on disk.
func copySparse(f vfs.File, src *io.SectionReader) error {
	buf := make([]byte, copyBlock)
	for pos := int64(0); pos < src.Size(); pos += copyBlock {
		b := buf[:min(copyBlock, src.Size()-pos)]
		if err := readFull(src, b, pos); err != nil {
			return err
		}
		if allNUL(b) {
			continue
		}
		if _, err := f.WriteAt(b, pos); err != nil {
			return err
		}
	}
	// Set the size, because the file is too short if the last block was skipped.
	if err := f.Truncate(src.Size()); err != nil {
		return err
	}
	return f.Sync()
}

// allNUL reports whether b contains only NULs. len(b) must not exceed copyBlock.
func allNUL(b []byte) bool { return bytes.Equal(b, nulBlock[:len(b)]) }

// leadingNULs counts the NULs at the beginning of b.
func leadingNULs(b []byte) int {
	const step = 4 << 10
	i := 0
	for len(b)-i >= step && allNUL(b[i:i+step]) {
		i += step
	}
	for i < len(b) && b[i] == 0 {
		i++
	}
	return i
}
