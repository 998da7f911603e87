package compress

import (
	"bytes"
	"io"

	"github.com/klauspost/compress/zstd"
)

const maxHeader = 18 // the largest size of a frame header, with its magic number

// zstdInput is the input of the zstd decoder. The library has the same error for a frame that asks for too large a window
// and for a corrupt block. Only the place at which it stopped reading tells them apart.
type zstdInput struct {
	r    io.Reader
	last []byte // the last bytes that were read, enough for a frame header
}

func (z *zstdInput) Read(p []byte) (int, error) {
	n, err := z.r.Read(p)
	z.last = append(z.last, p[max(0, n-maxHeader):n]...)
	z.last = append(z.last[:0], z.last[max(0, len(z.last)-maxHeader):]...)
	return n, err
}

// atEndOfHeader reports whether the input that was read ends with the header of a frame.
func (z *zstdInput) atEndOfHeader() bool {
	start := bytes.LastIndex(z.last, []byte("\x28\xb5\x2f\xfd"))
	var header zstd.Header
	return start >= 0 && header.Decode(z.last[start:]) == nil && start+header.HeaderSize == len(z.last)
}
