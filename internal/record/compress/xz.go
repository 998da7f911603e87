package compress

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/ulikunitz/xz/lzma"
)

// xzInput is the input of the xz decoder. It adds two checks that the library lacks. The library would
// accept a stream that is cut at a block header as complete, and would allocate any dictionary up to 4
// GiB.
type xzInput struct {
	in     *bufio.Reader
	last   byte
	footer bool // the input so far ends in the footer's magic number and optional padding
}

func (x *xzInput) Read(p []byte) (int, error) {
	// The library reads a block header's size byte, and then the rest in one call.
	if x.last > 0 && len(p) == 4*int(x.last)+3 {
		if header, err := x.in.Peek(len(p)); err == nil && dictionarySize(x.last, header) > maxWindow {
			return 0, ErrWindow
		}
	}
	n, err := x.in.Read(p)
	for _, c := range p[:n] {
		x.footer, x.last = x.last == 'Y' && c == 'Z' || x.footer && c == 0, c
	}
	if err == io.EOF && !x.footer {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// shrinkDictionary makes the first block of an xz file declare a dictionary of 128 KiB.
func shrinkDictionary(file []byte) {
	const start, code = 12, 10 // the size of the stream header, and the encoding of 128 KiB
	if len(file) <= start || file[start] == 0 || len(file) < start+4*int(file[start])+4 {
		return
	}
	header := file[start:][:4*int(file[start])+4]
	if fields := header[:len(header)-4]; dictionarySize(header[0], header[1:]) > 0 {
		fields[bytes.LastIndex(fields[:len(fields)-1], []byte{0x21, 1})+2] = code
		binary.LittleEndian.PutUint32(header[len(fields):], crc32.ChecksumIEEE(fields))
	}
}

// dictionarySize returns the dictionary size that an xz block header declares, or 0 if the data is not
// such a header. sizeByte is the header's first byte, and rest is the remainder.
func dictionarySize(sizeByte byte, rest []byte) int64 {
	fields, sum := rest[:len(rest)-4], rest[len(rest)-4:]
	if crc32.ChecksumIEEE(append([]byte{sizeByte}, fields...)) != binary.LittleEndian.Uint32(sum) {
		return 0
	}
	// The last filter is LZMA2: its ID, the length 1, and the encoded size.
	i := bytes.LastIndex(fields[:len(fields)-1], []byte{0x21, 1})
	if i < 0 {
		return 0
	}
	size, err := lzma.DecodeDictCap(fields[i+2])
	if err != nil {
		return 0 // the library rejects the header
	}
	return size
}
