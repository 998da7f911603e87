// Package charset turns the bytes of an input into text. An input that starts with the byte order mark of UTF-16 is
// converted to UTF-8. Any other input passes through byte for byte, so that its consumer sees invalid UTF-8 as it is.
//
// The conversion replaces an unpaired surrogate, or half a code unit at the end, with U+FFFD.
package charset

import (
	"bytes"
	"io"
	"math"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// decode is the one place where bytes become text. It drops a leading byte order mark, also that of UTF-8.
func decode(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Of returns the encoding that the byte order mark at the start of data names. It returns "" if data needs no conversion.
func Of(data []byte) string {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		return "UTF-16LE"
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		return "UTF-16BE"
	}
	return ""
}

// Reader supplies the text of a stream. It keeps the byte order mark of UTF-8, because positions count it. It is not
// safe for concurrent use.
type Reader struct {
	src      io.Reader
	started  bool // the first bytes have arrived
	encoding string
}

// NewReader returns a Reader for r. It reads nothing until Read is called.
func NewReader(r io.Reader) *Reader { return &Reader{src: r} }

// Encoding returns the result of [Of] for the stream. It is final once Read has returned data or an error.
func (r *Reader) Encoding() string { return r.encoding }

// Read returns the errors of the stream, and [ErrUnsupported] at the end of one that starts in UTF-16 and ends in UTF-8.
//
// Only a stream with a mark goes through the library, which copies all input in pieces of 4 KiB, and would hold back
// the line "1\n" of a live pipe until a third byte arrives.
func (r *Reader) Read(p []byte) (int, error) {
	n, err := r.src.Read(p)
	if r.started || n == 0 {
		return n, err
	}
	r.started = true
	if p[0] < 0xfe { // Every mark of UTF-16 starts with a byte that UTF-8 never has.
		return n, err
	}
	head := bytes.Clone(p[:n])
	for len(head) < 2 && err == nil {
		n, err = r.src.Read(p[:1])
		head = append(head, p[:n]...)
	}
	if err != nil {
		r.src = ended{err}
	}
	r.src = io.MultiReader(bytes.NewReader(head), r.src)
	r.encoding = Of(head)
	if r.encoding != "" {
		r.src = decode(&wholeUTF16{src: r.src})
	}
	return r.src.Read(p)
}

// ended repeats the error with which a stream has ended.
type ended struct{ err error }

func (e ended) Read([]byte) (int, error) { return 0, e.err }

// ReadAll returns up to limit bytes of the text of a small file that a person writes or saves, such as a key. The text has
// no leading byte order mark. No such file has a NUL byte unless it is in another encoding, so that gives [ErrUnsupported].
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(decode(r), limit))
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, ErrUnsupported
	}
	return text, nil
}

// Decode is like [ReadAll] for the whole content of a file. The result is a copy.
func Decode(data []byte) ([]byte, error) { return ReadAll(bytes.NewReader(data), math.MaxInt64) }

// ReadFile is like [ReadAll] for the whole file at path. Every error is an [*os.PathError].
func ReadFile(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := Decode(data)
	if err != nil {
		return nil, &os.PathError{Op: "read", Path: path, Err: err}
	}
	return text, nil
}
