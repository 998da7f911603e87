package protocol

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// field is one field of a protobuf message. Generated code would slow down the start of
// every command, and would allocate for each attribute.
type field struct {
	number protowire.Number
	kind   protowire.Type
	value  uint64 // of a varint, or of a fixed-size number
	bytes  []byte // of a string or a nested message
}

// nextField decodes the field that begins message.
func nextField(message []byte) (f field, rest []byte, err error) {
	var n int
	if f.number, f.kind, n = protowire.ConsumeTag(message); n >= 0 {
		switch message = message[n:]; f.kind {
		case protowire.VarintType:
			f.value, n = protowire.ConsumeVarint(message)
		case protowire.Fixed64Type:
			f.value, n = protowire.ConsumeFixed64(message)
		case protowire.Fixed32Type:
			var value uint32
			value, n = protowire.ConsumeFixed32(message)
			f.value = uint64(value)
		case protowire.BytesType:
			f.bytes, n = protowire.ConsumeBytes(message)
		default:
			n = protowire.ConsumeFieldValue(f.number, f.kind, message)
		}
	}
	if n < 0 {
		return field{}, nil, fmt.Errorf("invalid protobuf: %w", protowire.ParseError(n))
	}
	return f, message[n:], nil
}
