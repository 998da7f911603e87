//go:build (amd64 || arm64) && !go1.28 && !jlq_nosonic

package codec

import (
	"bytes"
	"errors"
	"reflect"
	"runtime"
	"sync"
	"unicode/utf8"
	"unsafe"

	"github.com/bytedance/sonic"
	"github.com/bytedance/sonic/decoder"
	"golang.org/x/sys/cpu"
)

// sonicRuns reports whether the processor has every instruction in sonic's machine code. On amd64, sonic itself tests only
// for SSE and AVX2. Its code for either also uses PSHUFB, of SSSE3, and PCLMULQDQ. Its code for AVX2 uses POPCNT too.
// Virtual processors such as QEMU's default lack them.
var sonicRuns = runtime.GOARCH != "amd64" || cpu.X86.HasSSSE3 && cpu.X86.HasPCLMULQDQ && cpu.X86.HasPOPCNT

// encoder leaves sonic's option ValidateString off, because that would also rewrite the output of marshalers.
var encoder = sonic.Config{SortMapKeys: true, CompactMarshaler: true}.Froze()

func encode(v any) ([]byte, error) {
	if !sonicRuns {
		return encodeStd(v)
	}
	rec, err := encoder.Marshal(v)
	if err == nil && !utf8.Valid(rec) {
		return encodeStd(v) // replaces invalid UTF-8 in Go strings only
	}
	return rec, err
}

// decodeZero decodes rec, which is valid JSON, into the zero value that v points to. tr describes the type of v.
func decodeZero(rec []byte, v any, tr traits) error {
	if !sonicRuns {
		return decodeStd(rec, v)
	}
	if tr.parsedKeys {
		return decodeStd(rec, v) // sonic truncates integer map keys
	}
	if tr.base64 && hasShortPadding(rec) {
		return decodeStd(rec, v) // sonic accepts such base64, and writes its last byte beyond the slice that it has allocated
	}
	if !tr.aliases {
		// The decoder copies each string, so it can read the record in place.
		if decodeText(unsafe.String(unsafe.SliceData(rec), len(rec)), v) == nil {
			return nil
		}
		// An error of sonic can point into rec, so the decoding is repeated on a copy.
		reflect.ValueOf(v).Elem().SetZero()
	}
	err := decodeText(string(rec), v)
	if _, ok := errors.AsType[sonicError](err); !ok {
		return err
	}
	// encoding/json supplies the error, because sonic's errors span several lines and do not name the field.
	reflect.ValueOf(v).Elem().SetZero()
	return decodeStd(rec, v)
}

// hasShortPadding reports whether rec may contain base64 with incomplete padding: a string that ends with =
// although its length is not a multiple of 4.
// An escape hides a string's length, and can hide the = itself.
func hasShortPadding(rec []byte) bool {
	if bytes.Contains(rec, []byte(`\u003d"`)) || bytes.Contains(rec, []byte(`\u003D"`)) {
		return true
	}
	for {
		before, after, found := bytes.Cut(rec, []byte(`="`))
		if !found {
			return false
		}
		text := before[bytes.LastIndexByte(before, '"')+1:]
		if (len(text)+1)%4 != 0 || bytes.IndexByte(text, '\\') >= 0 {
			return true
		}
		rec = after
	}
}

// decoders saves the allocation that sonic.Unmarshal makes for each call.
var decoders = sync.Pool{New: func() any {
	d := decoder.NewDecoder("")
	d.CopyString() // Otherwise a string that the caller keeps would hold its whole record in memory.
	return d
}}

// decodeText decodes text with sonic, which validates neither its strings nor its end.
func decodeText(text string, v any) error {
	d := decoders.Get().(*decoder.Decoder)
	d.Reset(text)
	err := d.Decode(v)
	d.Reset("")
	decoders.Put(d)
	return err
}

// sonicError matches the errors of sonic, whose types have only these methods in common.
type sonicError interface {
	error
	Description() string
}
