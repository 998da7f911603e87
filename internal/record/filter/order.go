package filter

import (
	"bytes"
	"encoding/binary"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
	"example.com/jlq/internal/record/words"
)

// AppendOrder appends a key for a valid JSON value. [bytes.Compare] orders keys as [CompareValues]
// orders their values, so equal values have equal keys. No key is a prefix of another, and
// none begins with the byte 0 or 255.
func AppendOrder(dst, raw []byte) []byte {
	k := kindOf(raw)
	switch dst = append(dst, byte(k)+1); k {
	case kindNumber:
		return appendNumberOrder(dst, numeral.Parse(raw))
	case kindString:
		text := inside(raw)
		if bytes.IndexByte(text, '\\') < 0 { // only an escape can stand for a control character
			return append(append(dst, text...), 0)
		}
		return appendTextOrder(dst, jsonl.AppendUnescaped(make([]byte, 0, 128), text))
	case kindArray:
		for element := range jsonl.Elements(raw) {
			dst = AppendOrder(dst, element)
		}
		return append(dst, 0)
	case kindObject:
		members := membersOf(raw)
		for _, m := range members {
			dst = appendTextOrder(append(dst, 1), []byte(m.key))
		}
		dst = append(dst, 0)
		for _, m := range members {
			dst = AppendOrder(dst, m.value)
		}
	}
	return dst
}

// appendTextOrder appends text and a terminating 0. It escapes the bytes 0 and 1 in text, in a way
// that preserves their order.
func appendTextOrder(dst, text []byte) []byte {
	for _, c := range text {
		if c <= 1 {
			dst, c = append(dst, 1), c+1
		}
		dst = append(dst, c)
	}
	return append(dst, 0)
}

// appendNumberOrder appends a key that sorts as d does among numbers. It consists of the sign, the
// position of the decimal point, and the digits.
func appendNumberOrder(dst []byte, d numeral.Decimal) []byte {
	dst = append(dst, byte(d.Sign+1))
	if d.Sign == 0 {
		return dst
	}
	start := len(dst)
	if d.Huge == nil && -100 < d.Point && d.Point < 100 {
		dst = append(dst, byte(128+d.Point))
	} else {
		point := d.BigPoint()
		dst = append(binary.BigEndian.AppendUint32(append(dst, 255), uint32(point.BitLen())), point.Bytes()...)
		if point.Sign() < 0 {
			ReverseOrder(dst[start:])
		}
	}
	end := len(dst) // will be the end of the last digit that is not zero
	for _, digit := range d.Digits {
		if digit != '.' {
			dst = append(dst, digit)
			if digit != '0' {
				end = len(dst)
			}
		}
	}
	dst = append(dst[:end], 0)
	if d.Sign < 0 {
		ReverseOrder(dst[start:])
	}
	return dst
}

// ReverseOrder changes a key of [AppendOrder] in place, so that greater values come first.
func ReverseOrder(key []byte) {
	for i := range key {
		key[i] = ^key[i]
	}
}

// ValueWords is [Filter.Words] for the condition that a field equals a valid JSON value.
func ValueWords(raw []byte) *words.Need {
	o := operand{raw: raw, kind: kindOf(raw)}
	if o.kind == kindString {
		o.text = string(jsonl.AppendUnescaped(nil, inside(raw)))
	}
	return o.words()
}
