package ui

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"example.com/jlq/internal/base/vfs"
)

// Place is a line of a text file, for [Console.Edit].
type Place struct {
	File     string
	Position int64  // the byte position at which the line starts
	Line     uint64 // the line number, counted from 1; set only if Position is unknown
	TempDir  string // the directory of File, if that is a temporary copy
	Spooled  bool   // File is the temporary copy of a stream, which the owner of its log removes
}

// Close removes a temporary copy.
func (p Place) Close() error {
	if p.TempDir == "" {
		return nil
	}
	return os.RemoveAll(p.TempDir)
}

// line returns the number of the line. Counting is faster than the editor's own read of the file,
// and unlike an offset it stays right after damage has destroyed newlines.
func (p Place) line() (uint64, error) {
	if p.Line > 0 {
		return p.Line, nil
	}
	file, err := vfs.OpenOS(p.File)
	if err != nil {
		return 0, err
	}
	defer file.Close() // it was only read
	line, buf := uint64(1), make([]byte, 256<<10)
	for left := p.Position; left > 0; left -= int64(len(buf)) {
		buf = buf[:min(left, int64(len(buf)))]
		if _, err := io.ReadFull(file, buf); err != nil {
			return 0, fmt.Errorf("%s: cannot count the lines before position %d: %w", p.File, p.Position, err)
		}
		line += uint64(bytes.Count(buf, []byte{'\n'}))
	}
	return line, nil
}
