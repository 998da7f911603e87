// Package compress detects and decompresses gzip and zstd streams.
package compress

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// No JSON text begins with one of these magic numbers.
const (
	gzipMagic = "\x1f\x8b"
	zstdMagic = "\x28\xb5\x2f\xfd"
)

// format returns the name of the format whose magic number begins head, or "".
func format(head string) string {
	switch {
	case strings.HasPrefix(head, gzipMagic):
		return "gzip"
	case strings.HasPrefix(head, zstdMagic):
		return "zstd"
	}
	return ""
}

// FileFormat returns "gzip" or "zstd" if path is a regular file in that format.
// It returns "" for anything else, including a file that cannot be read: the
// caller gets that error when it opens the file.
func FileFormat(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	head := make([]byte, len(zstdMagic))
	n, _ := io.ReadFull(f, head)
	return format(string(head[:n]))
}

// NewReader returns a reader that decompresses r if it is a gzip or zstd stream
// and passes it through otherwise. Concatenated members are read as one stream.
// A truncated stream ends with [io.ErrUnexpectedEOF].
//
// The format is detected by the first Read. The reader starts no goroutine and
// needs no Close.
func NewReader(r io.Reader) io.Reader { return &reader{raw: r} }

type reader struct {
	raw, decoded io.Reader
	err          error // from detection; sticky, because detection consumes input
}

func (r *reader) Read(p []byte) (int, error) {
	if r.decoded == nil && r.err == nil {
		if r.decoded, r.err = detect(r.raw); errors.Is(r.err, io.EOF) {
			r.err = io.ErrUnexpectedEOF
		}
	}
	if r.err != nil {
		return 0, r.err
	}
	return r.decoded.Read(p)
}

// detect reads only while the input could still become a magic number, so that
// a pipe whose first line is "1" does not block.
func detect(r io.Reader) (io.Reader, error) {
	buf := make([]byte, 4<<10)
	var n int
	var err error
	for err == nil && (strings.HasPrefix(gzipMagic, string(buf[:n])) || strings.HasPrefix(zstdMagic, string(buf[:n]))) {
		var more int
		more, err = r.Read(buf[n:])
		n += more
	}
	switch err {
	case nil:
		r = io.MultiReader(bytes.NewReader(buf[:n]), r)
	case io.EOF: // A terminal reports the end only once.
		r = bytes.NewReader(buf[:n])
	default:
		return nil, err
	}
	switch format(string(buf[:n])) {
	case "gzip":
		return gzip.NewReader(r)
	case "zstd":
		return zstd.NewReader(r, zstd.WithDecoderConcurrency(1))
	}
	return r, nil
}
