package server

import (
	"bufio"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
)

// readDecompressed reads the body from r, and removes its Content-Encoding. The result may have up to limit bytes.
func (c *call) readDecompressed(r io.Reader, limit int, memory *quota) ([]byte, error) {
	sent := limit
	if c.req.ContentLength >= 0 {
		sent = int(c.req.ContentLength)
	}
	isLoki := strings.HasSuffix(c.req.Pattern, "/loki/api/v1/push")
	encoding := strings.ToLower(c.req.Header.Get("Content-Encoding"))
	if encoding == "snappy" && isLoki {
		encoding = "" // Loki's protobuf is in a snappy block, with or without this header
	}
	switch encoding {
	case "", "identity":
		return c.readAll(r, sent, limit, memory)
	case "gzip", "x-gzip":
		plain, err := gzip.NewReader(r)
		if err != nil {
			return nil, err
		}
		return c.readAll(plain, limit, limit, memory)
	case "deflate", "zlib": // the OpenTelemetry Collector sends either name
		return c.readDeflate(r, isLoki, limit, memory)
	case "snappy":
		block, err := c.readAll(r, sent, limit, memory)
		if err != nil {
			return nil, err
		}
		return c.decodeSnappy(block, limit, memory)
	case "zstd":
		frames, err := c.readAll(r, sent, limit, memory)
		if err != nil {
			return nil, err
		}
		return c.decodeZstd(frames, limit, memory)
	}
	return nil, failure(http.StatusUnsupportedMediaType, "the content encoding %q is not supported; use gzip, deflate, snappy, zstd or none", encoding)
}

// readDeflate reads a zlib stream, which is what HTTP calls deflate. With allowRaw, the stream may lack zlib's header and
// checksum. Loki's route needs both forms, because Loki expects the raw one, and Vector sends zlib there too.
func (c *call) readDeflate(r io.Reader, allowRaw bool, limit int, memory *quota) ([]byte, error) {
	source := bufio.NewReader(r) // given an io.ByteReader, the decompressors read nothing past their stream
	first, err := source.Peek(1)
	if err != nil {
		return nil, err
	}
	// In a raw stream, these bits would start a stored block whose padding is not zero, which no compressor writes.
	const methodMask, zlibMethod = 0x0f, 8
	var plain io.Reader
	if allowRaw && first[0]&methodMask != zlibMethod {
		plain = flate.NewReader(source)
	} else if plain, err = zlib.NewReader(source); err != nil {
		return nil, err
	}
	body, err := c.readAll(plain, limit, limit, memory)
	if err != nil {
		return nil, err
	}
	// The events of a second stream would be lost with the status 200.
	switch _, err := source.Peek(1); err {
	case io.EOF:
		return body, nil
	case nil:
		return nil, errors.New("data follows the end of the deflate stream; compress the whole body as one stream")
	default:
		return nil, err
	}
}

// decodeSnappy decodes snappy's block format, which states its decoded size first.
func (c *call) decodeSnappy(block []byte, limit int, memory *quota) ([]byte, error) {
	errNoBlock := errors.New("it is not a snappy block; send snappy without framing, or use gzip")
	size, err := snappy.DecodedLen(block)
	if err != nil {
		return nil, errNoBlock
	}
	if size > limit {
		return nil, bodyTooLarge(limit)
	}
	if err := c.reserveMemory(memory, size); err != nil {
		return nil, err
	}
	body, err := snappy.Decode(nil, block)
	if err != nil {
		return nil, errNoBlock
	}
	return body, nil
}

// zstdDecoders is the number of bodies that are decoded at a time. Each decoder keeps a window of
// many megabytes, which no quota counts.
const zstdDecoders = 2

// decodeZstd takes a complete body, so that a slow client cannot hold a decoder.
func (c *call) decodeZstd(body []byte, limit int, memory *quota) (_ []byte, err error) {
	d := <-c.server.decoders
	defer func() { c.server.decoders <- d }()
	if d == nil {
		const usualWindow = 32 << 20
		window := uint64(max(c.server.opts.MaxBodyBytes, usualWindow))
		if d, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(window)); err != nil {
			return nil, err
		}
	}
	source := bytes.NewReader(body)
	defer source.Reset(nil) // the idle decoder must not keep the body
	if err := d.Reset(source); err != nil {
		return nil, err
	}
	return c.readAll(d, limit, limit, memory)
}
