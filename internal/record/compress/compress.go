// Package compress detects and decompresses gzip, zstd, bzip2 and xz streams.
package compress

import (
	"bufio"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
	"github.com/ulikunitz/xz/lzma"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/record/frame"
)

// maxWindow bounds the history, in bytes, that a stream can make its decoder allocate.
// The highest presets need 64 MiB (xz -9) and 128 MiB (zstd --ultra -22).
const maxWindow = 512 << 20

// ErrWindow matches the error for data that may be valid, but whose decoder would need too much memory.
var ErrWindow = fmt.Errorf("its window is larger than the limit of %d MiB", maxWindow>>20)

var errTrailing = errors.New("other data follows the last member")

// IsExt reports whether ext is the usual file extension of a format that [NewReader] reads.
func IsExt(ext string) bool {
	return ext == ".gz" || ext == filename.ZstdExt || ext == ".bz2" || ext == ".xz"
}

// PlainName returns a file's name or path without the extension of a compression format, as app.log.1 for app.log.1.gz.
// It returns any other name unchanged.
func PlainName(name string) string {
	if ext := filepath.Ext(name); IsExt(ext) {
		return strings.TrimSuffix(name, ext)
	}
	return name
}

// NewReader returns a reader that decompresses r if it is compressed, and passes it
// through otherwise. Concatenated members are read as one stream.
//
// Damaged data yields what was decoded and then an error that matches
// [frame.ErrMalformed]. For truncated data it also matches [io.ErrUnexpectedEOF].
// Data that needs too much memory gives [ErrWindow]. Errors of r are returned unchanged.
//
// The format is detected by the first Read. The reader starts no goroutine and
// needs no Close.
func NewReader(r io.Reader) io.Reader { return &reader{raw: source{r: r}} }

// NewFileReader is like [NewReader] for a file that is read to its end, and whose reads never wait for more data. It
// reads gzip data in larger pieces, and fills the buffer of each Read, whereas the decoder returns at most 32 KiB at once.
// The decoders of the other formats gain nothing from that.
func NewFileReader(r io.Reader) io.Reader { return &reader{raw: source{r: r}, file: true} }

type reader struct {
	raw     source
	file    bool // the reader is from NewFileReader
	zstdIn  zstdInput
	format  string
	decoded io.Reader
	err     error
}

func (r *reader) Read(p []byte) (n int, err error) {
	if r.err != nil {
		return 0, r.err
	}
	if r.decoded == nil {
		r.decoded, err = r.open()
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
	}
	if err == nil {
		n, err = r.decoded.Read(p)
	}
	switch {
	case err == nil:
	case r.raw.err != nil && r.raw.err != io.EOF:
		r.err = r.raw.err
	case err == io.EOF:
		r.err = err
	case errors.Is(err, io.ErrUnexpectedEOF):
		r.err = fmt.Errorf("%w: the %s data is truncated (%w)", frame.ErrMalformed, r.format, err)
	case errors.As(err, new(*lzma.ErrDictSize)):
		r.err = fmt.Errorf("cannot read the xz data: %w; decompress it first with 'xz -dc'", ErrWindow)
	case errors.Is(err, zstd.ErrDecoderSizeExceeded), errors.Is(err, zstd.ErrWindowSizeExceeded) && r.zstdIn.atEndOfHeader():
		r.err = fmt.Errorf("cannot read the zstd data: %w; decompress it first with 'zstd -dc --long=31'", ErrWindow)
	default:
		r.err = fmt.Errorf("%w: the %s data is corrupt (%w)", frame.ErrMalformed, r.format, err)
	}
	return n, r.err
}

// open detects the format and returns its decoder. It reads only while the input could still become a
// magic number, so that a pipe whose first line is "1" does not block.
func (r *reader) open() (io.Reader, error) {
	in := bufio.NewReader(&r.raw)
	for n, more := 1, true; more; n++ {
		head, err := in.Peek(n)
		if err != nil {
			break // r.raw returns the error again on the next read
		}
		r.format, more = frame.Compression(head)
	}
	switch r.format {
	case "gzip":
		if r.file {
			in = bufio.NewReaderSize(in, 64<<10)
		}
		member, err := gzip.NewReader(in)
		return &gzipReader{in: in, member: member, fills: r.file}, err
	case "zstd":
		r.zstdIn.r = in
		if z, ok := zstdDecoders.Get().(*zstd.Decoder); ok {
			return z, z.Reset(&r.zstdIn)
		}
		return zstd.NewReader(&r.zstdIn, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecoderMaxMemory(maxWindow))
	case "bzip2":
		return bzip2.NewReader(in), nil
	case "xz":
		// DictCap is a limit on what a block may declare. The dictionary grows with the decoded data.
		return xz.ReaderConfig{DictCap: maxWindow}.NewReader(&xzInput{in: in})
	}
	return in, nil
}

// source remembers the first error of r and repeats it. The error distinguishes a failed read from
// damaged data. Repeating it matters for a terminal, which reports io.EOF only once.
type source struct {
	r   io.Reader
	err error
}

func (s *source) Read(p []byte) (n int, err error) {
	if s.err == nil {
		n, s.err = s.r.Read(p)
	}
	return n, s.err
}

// gzipReader reads concatenated gzip members as one stream. Unlike the library's multistream mode, it
// skips zero padding, and delivers the end of one member without waiting for the next.
type gzipReader struct {
	in     *bufio.Reader
	member *gzip.Reader
	ended  bool
	fills  bool // Read goes on until its buffer is full
}

func (g *gzipReader) Read(p []byte) (n int, err error) {
	for (n == 0 || g.fills) && err == nil && n < len(p) {
		if g.ended {
			if err := g.nextMember(); err != nil {
				return n, err
			}
		}
		g.member.Multistream(false)
		var more int
		more, err = g.member.Read(p[n:])
		n += more
		g.ended = err == io.EOF
		if g.ended {
			err = nil
		}
	}
	return n, err
}

func (g *gzipReader) nextMember() error {
	c, err := g.in.ReadByte()
	for err == nil && c == 0 {
		c, err = g.in.ReadByte()
	}
	if err != nil {
		return err
	}
	if c != 0x1f {
		return errTrailing
	}
	if err := g.in.UnreadByte(); err != nil {
		return err
	}
	if err := g.member.Reset(g.in); err != io.EOF {
		return err
	}
	return io.ErrUnexpectedEOF
}
