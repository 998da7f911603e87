package seekable

import (
	"bufio"
	"encoding/binary"
	"io"

	"github.com/klauspost/compress/zstd"
)

// maxStreamWindow is the largest zstd window that a Stream accepts, in bytes. The highest compression preset of zstd uses
// a window of this size.
const maxStreamWindow = 128 << 20

// Stream decodes a zstd file from its start, and needs no seek table. Its owner must close it.
type Stream struct {
	file    watchedReader
	decoder *zstd.Decoder
}

// watchedReader remembers an I/O error, which a decoder could report as damage.
type watchedReader struct {
	r   io.Reader
	err error
}

func (w *watchedReader) Read(p []byte) (int, error) {
	n, err := w.r.Read(p)
	if err != nil && err != io.EOF {
		w.err = err
	}
	return n, err
}

// NewStream returns a stream for a file of size bytes. Like Read, it fails with a [*DamageError]
// or an error of file.
func NewStream(file io.ReaderAt, size int64) (_ *Stream, err error) {
	if size < headerBytes {
		return nil, errNoTable
	}
	// An editor that takes the file for text adds a newline after the seek table. Skip that byte, which is not zstd
	// data.
	end := make([]byte, 5)
	if err := readFull(file, end, size-int64(len(end))); err != nil {
		return nil, err
	}
	if binary.LittleEndian.Uint32(end) == footerMagic && end[4] == '\n' {
		size--
	}
	s := &Stream{file: watchedReader{r: io.NewSectionReader(file, 0, size)}}
	s.decoder, err = zstd.NewReader(bufio.NewReader(&s.file),
		zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxStreamWindow), zstd.WithDecoderMaxMemory(maxStreamWindow))
	return s, err
}

// Read implements [io.Reader]. It returns io.EOF only if the whole file was decoded.
func (s *Stream) Read(p []byte) (int, error) {
	n, err := s.decoder.Read(p)
	switch {
	case s.file.err != nil:
		return n, s.file.err
	case err != nil && err != io.EOF:
		return n, badTable("it is missing, and the file cannot be decoded to its end: %v", err)
	}
	return n, err
}

// Close frees the decoder. It does not close the file.
func (s *Stream) Close() { s.decoder.Close() }
