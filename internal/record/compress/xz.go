package compress

import (
	"bufio"
	"io"
)

// xzInput is the input of the xz decoder. It reports an end before the stream's footer as
// [io.ErrUnexpectedEOF], because the library accepts a stream that is cut at a block header as complete.
type xzInput struct {
	in     *bufio.Reader
	last   byte
	footer bool // the input so far ends in the footer's magic number and optional padding
}

func (x *xzInput) Read(p []byte) (int, error) {
	n, err := x.in.Read(p)
	for _, c := range p[:n] {
		x.footer, x.last = x.last == 'Y' && c == 'Z' || x.footer && c == 0, c
	}
	if err == io.EOF && !x.footer {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}
