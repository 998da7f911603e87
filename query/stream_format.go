package query

import (
	"bytes"
	"errors"
	"io"
	"math"
	"os"
	"sync"

	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/otlp"
)

// headBytes is how much of a pipe is kept to detect its format. Detection looks at 1 MiB of decoded text, which
// takes no more than this in any supported encoding.
const headBytes = 4 << 20

// WatchFormat returns a function that finds the format of one input, including that of the text inside a compressed
// stream. member is the index of the input in a union of sources, or 0 for a single source. Call WatchFormat before the
// query and the function after it, because a pipe shows its format only as it is read.
func (p *privateSource) WatchFormat(member int) func() (frame.Format, error) {
	s := (*Source)(p).sources()[member]
	if !s.pipe() {
		return func() (frame.Format, error) {
			if !s.streamed {
				return frame.Format{}, nil
			}
			return s.decodedFormat(io.NewSectionReader(s.file, 0, math.MaxInt64))
		}
	}
	// A file that can seek is simply read again later. Wrapping it in a TeeReader would keep the decoder from
	// recognizing a regular file, and from stopping at its current size.
	if file, ok := s.reader.(*os.File); ok {
		if start, err := file.Seek(0, io.SeekCurrent); err == nil {
			return func() (frame.Format, error) {
				return s.decodedFormat(io.NewSectionReader(file, start, math.MaxInt64-start))
			}
		}
	}
	head := new(pipeHead)
	if s.reader != nil {
		s.reader = io.TeeReader(s.reader, head)
	}
	return func() (frame.Format, error) {
		head.mu.Lock()
		defer head.mu.Unlock()
		return s.decodedFormat(bytes.NewReader(head.data))
	}
}

// decodedFormat returns the format of a stream that begins with raw.
func (s *Source) decodedFormat(raw io.Reader) (frame.Format, error) {
	text := frame.NewReader(compress.NewReader(raw), frame.Options{
		Kind: frame.Kind(s.opts.Framing), KeepPrefixes: s.opts.KeepPrefixes, Stored: true, MaxBytes: s.opts.MaxRecordBytes, Batches: new(otlp.Reader),
	})
	// Reading one byte is enough to decide the format. raw may be cut off anywhere, so ErrMalformed is
	// no failure.
	if _, err := text.Read(make([]byte, 1)); err != nil && err != io.EOF && !errors.Is(err, ErrMalformed) {
		return frame.Format{}, err
	}
	f := text.Format()
	f.Compression = s.format.Compression
	if s.opts.Framing == Python && f.Kind == frame.Lines {
		f.Kind = frame.Python
	}
	return f, nil
}

// pipeHead keeps the first headBytes that are written to it.
type pipeHead struct {
	mu   sync.Mutex // guards data, because a read of the pipe can outlast the query
	data []byte
}

func (h *pipeHead) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.data = append(h.data, p[:min(len(p), headBytes-len(h.data))]...)
	return len(p), nil
}
