//go:build (amd64 || arm64) && !go1.28 && !jlq_nosonic

package codec

import (
	"errors"
	"reflect"
	"unicode/utf8"

	"github.com/bytedance/sonic"
)

var (
	// ValidateString is off, because it would also rewrite the output of marshalers.
	encoder = sonic.Config{SortMapKeys: true, CompactMarshaler: true}.Froze()
	decoder = sonic.Config{CopyString: true, ValidateString: true}.Froze()
)

func encode(v any) ([]byte, error) {
	rec, err := encoder.Marshal(v)
	if err == nil && !utf8.Valid(rec) {
		return encodeStd(v) // replaces invalid UTF-8 in Go strings only
	}
	return rec, err
}

func decode(rec []byte, v any) error {
	// sonic truncates integer map keys. It also gets zero values only, because
	// nothing else can be restored for the second attempt.
	p := reflect.ValueOf(v)
	if p.Kind() != reflect.Pointer || p.IsNil() || !p.Elem().IsZero() || traitsOf(p.Type()).parsedKeys {
		return decodeStd(rec, v)
	}
	err := decoder.Unmarshal(rec, v)
	if _, ok := errors.AsType[sonicError](err); !ok {
		return err
	}
	// sonic's errors span several lines and do not name the field.
	p.Elem().SetZero()
	return decodeStd(rec, v)
}

// sonicError is the only method set that sonic's error types have in common.
type sonicError interface {
	error
	Description() string
}
