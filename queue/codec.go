package queue

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"unicode/utf8"

	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/record/jsonl"
)

// Codec converts between values and records. A record is one JSON value on one
// line. A Codec must be safe for concurrent use.
type Codec[T any] interface {
	// AppendRecord appends the encoding of v to dst and returns the extended slice.
	// It returns an error if Decode could not restore v.
	AppendRecord(dst []byte, v T) ([]byte, error)
	// Decode returns the value of a record. It must not retain or modify record. If
	// it returns an error, the record becomes a dead letter.
	Decode(record []byte) (T, error)
}

// JSON returns the default codec, which follows the rules of encoding/json. A
// nil pointer, slice, map or interface is stored as null. Invalid UTF-8 in a
// string becomes U+FFFD; [Text] rejects it and [Bytes] preserves it.
//
// Marshalers with pointer receivers, such as that of big.Int, are also called.
// If that is impossible, the value is rejected. Decoding fails if the record
// does not match T.
func JSON[T any]() Codec[T] { return jsonCodec[T]{} }

type jsonCodec[T any] struct{}

func (jsonCodec[T]) AppendRecord(dst []byte, v T) ([]byte, error) {
	record, err := codec.Marshal(v)
	return append(dst, record...), err
}

func (jsonCodec[T]) Decode(record []byte) (v T, err error) {
	err = codec.Unmarshal(record, &v)
	return v, err
}

// Text returns a codec that stores a string as {"text":"…"}. It accepts any
// valid UTF-8, including the empty string and newlines. Decoding ignores other
// members of the object.
func Text() Codec[string] { return textCodec{} }

// errNotUTF8 is returned by the [Text] codec for a string that is not valid
// UTF-8.
var errNotUTF8 = errors.New("not UTF-8: use the Bytes codec")

type textCodec struct{}

func (textCodec) AppendRecord(dst []byte, v string) ([]byte, error) {
	if !utf8.ValidString(v) {
		return dst, errNotUTF8
	}
	quoted, err := codec.Marshal(v)
	if err != nil {
		return dst, err
	}
	dst = append(dst, `{"text":`...)
	return append(append(dst, quoted...), '}'), nil
}

func (textCodec) Decode(record []byte) (string, error) {
	var envelope struct {
		Text *string `json:"text"`
	}
	if err := codec.Unmarshal(record, &envelope); err != nil {
		return "", err
	}
	if envelope.Text == nil {
		return "", errors.New(`member "text" is missing or null`)
	}
	return *envelope.Text, nil
}

// Bytes returns a codec that stores a byte slice as {"base64":"…"}, in padded
// standard Base64. A nil slice is stored as {"base64":null} and stays distinct
// from an empty slice. Decoding ignores other members of the object.
func Bytes() Codec[[]byte] { return bytesCodec{} }

type bytesCodec struct{}

func (bytesCodec) AppendRecord(dst []byte, v []byte) ([]byte, error) {
	if v == nil {
		return append(dst, `{"base64":null}`...), nil
	}
	dst = append(dst, bytesPrefix...)
	dst = base64.StdEncoding.AppendEncode(dst, v)
	return append(dst, bytesSuffix...), nil
}

// The text that AppendRecord writes around the Base64 data.
const (
	bytesPrefix = `{"base64":"`
	bytesSuffix = `"}`
)

var strictBase64 = base64.StdEncoding.Strict()

// decodeCanonical decodes a record in exactly the form that AppendRecord writes, so only the
// Base64 alphabet needs checking. It rejects line ends, which the Base64 decoder would skip
// and JSON forbids.
func decodeCanonical(record []byte) (data []byte, ok bool) {
	text, hasPrefix := bytes.CutPrefix(record, []byte(bytesPrefix))
	text, hasSuffix := bytes.CutSuffix(text, []byte(bytesSuffix))
	if !hasPrefix || !hasSuffix || bytes.ContainsAny(text, "\r\n") {
		return nil, false
	}
	data = make([]byte, strictBase64.DecodedLen(len(text)))
	n, err := strictBase64.Decode(data, text)
	return data[:n], err == nil
}

func (bytesCodec) Decode(record []byte) ([]byte, error) {
	if data, ok := decodeCanonical(record); ok {
		return data, nil
	}
	return anyBytes(record)
}

// anyBytes decodes a record in any form, such as one that was written by hand.
func anyBytes(record []byte) ([]byte, error) {
	raw, ok := jsonl.Field(record, "base64")
	if err := jsonl.CheckStrict(record, -1); err != nil {
		return nil, err
	}
	switch {
	case !ok:
		return nil, errors.New(`member "base64" is missing`)
	case string(raw) == "null":
		return nil, nil
	}
	var text *string
	if err := codec.Unmarshal(raw, &text); err != nil {
		return nil, fmt.Errorf(`member "base64": %w`, err)
	}
	data, err := strictBase64.DecodeString(*text)
	if err != nil {
		return nil, fmt.Errorf(`member "base64": %w`, err)
	}
	return data, nil
}
