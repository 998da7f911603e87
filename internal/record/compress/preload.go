package compress

import (
	"bytes"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"

	"example.com/jlq/internal/record/frame"
)

// zstdDecoders holds idle decoders, which saves allocating a window for each of many small files.
var zstdDecoders sync.Pool

// Preload is like [NewReader] for a file that is read together with many others. If the decompressed content
// takes less memory than a decoder would, Preload decodes all of it at once and keeps no decoder.
func Preload(file *io.SectionReader) io.Reader {
	head := make([]byte, min(file.Size(), 16<<10))
	n, _ := file.ReadAt(head, 0) // the decoder reports an error
	format, _ := frame.Compression(head[:n])
	limit := int64(2 << 20) // the usual window of zstd; xz and bzip2 need more
	switch format {
	case "":
		return NewReader(file)
	case "gzip":
		limit = 64 << 10
	case "bzip2":
		// This decoder allocates the megabytes that the header asks for, however short the content
		// is. A small file is therefore first tried with a header that asks for less, which either
		// fails or gives the same result.
		if int64(n) < file.Size() {
			break
		}
		if n > 3 && head[3] > '1' && head[3] <= '9' {
			head[3] = '1'
		}
		if content, err := preload(bytes.NewReader(head), limit); err == io.EOF {
			return content
		}
	}
	content, _ := preload(file, limit)
	return content
}

// preload decodes up to limit bytes of r at once, and returns a reader of the whole content. The error is
// io.EOF if the content was decoded to its end. The reader returns the same error after the decoded bytes.
func preload(r io.Reader, limit int64) (io.Reader, error) {
	decoder := &reader{raw: source{r: r}}
	start, _ := io.ReadAll(io.LimitReader(decoder, limit)) // decoder.err holds the error
	if decoder.err != nil {
		if z, ok := decoder.decoded.(*zstd.Decoder); ok && decoder.err == io.EOF && z.Reset(nil) == nil {
			zstdDecoders.Put(z)
		}
		decoder.decoded = nil
	}
	return io.MultiReader(bytes.NewReader(start), decoder), decoder.err
}
