package seekable

import (
	"bufio"
	"bytes"
	"io"

	format "github.com/SaveTheRbtz/zstd-seekable-format-go/pkg"
	"github.com/klauspost/compress/zstd"
)

// Compress writes all of src to dst, followed by the seek table. After an error, dst
// holds an incomplete file.
func Compress(dst io.Writer, src io.Reader) error { return CompressFrames(dst, src, FrameBytes) }

// CompressFrames is like [Compress] with frames of up to frameBytes. Tests use it to get
// many frames from little data.
func CompressFrames(dst io.Writer, src io.Reader, frameBytes int) error {
	// A zstd frame of the single-segment kind always states its content size, which readers compare with the
	// seek table.
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithSingleSegment(true), zstd.WithWindowSize(FrameBytes))
	if err != nil {
		return err
	}
	w, err := format.NewWriter(dst, encoder)
	if err != nil {
		return err
	}
	frames := bufio.NewScanner(src)
	frames.Buffer(make([]byte, frameBytes), maxFrameBytes)
	frames.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		if len(data) == 0 || len(data) < frameBytes && !atEOF {
			return 0, nil, nil
		}
		n := bytes.LastIndexByte(data[:min(len(data), frameBytes)], '\n') + 1
		if n == 0 {
			n = bytes.IndexByte(data, '\n') + 1
		}
		if n == 0 {
			if n = len(data); n < maxFrameBytes && !atEOF {
				return 0, nil, nil
			}
		}
		return n, data[:n], nil
	})
	for n := 0; frames.Scan(); n++ {
		if n == maxFrames {
			return errTooManyFrames
		}
		if _, err := w.Write(frames.Bytes()); err != nil {
			return err
		}
	}
	if err := frames.Err(); err != nil {
		return err
	}
	return w.Close()
}
