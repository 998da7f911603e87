package group

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/reader"
)

// omits reports whether rec is not delivered, because it was erased or is a blank line of a plain file. Any other blank
// line of a partition is delivered, because it is either a real record, which the validation mode writer.Frame allows,
// or stands in for a lost one. omits also masks in rec what was erased after the reader had loaded it.
func (s *stream) omits(rec *reader.Record) (omit bool, err error) {
	if s.plain {
		return jsonl.IsBlank(rec.Data), nil
	}
	if rec.Offset < s.erasures.staleTo {
		rec.Data, omit = s.claim.withErasures(s.erasures.list, rec.Offset, rec.Data)
		if omit {
			return true, nil
		}
	}
	return private.Of(s.claim.log).Erased(rec.Offset, rec.Data)
}

// mayOmit reports whether line may be blank or erased. The fast paths leave such a line to [stream.omits].
func (s *stream) mayOmit(line []byte) bool {
	if s.plain {
		return jsonl.IsBlank(line)
	}
	return len(line) > 0 && line[0] == erasure.Blank
}

// beforeBlank returns how many records in the reader's buffer can be delivered in a row, starting with the one that was
// just read. The argument most limits the count. It stops at a line that may be omitted, and in a plain file after about
// roundRobinBatch lines.
func (s *stream) beforeBlank(most uint64) uint64 {
	lines, positions := private.Of(s.cursor.r).Buffered()
	most = min(most, uint64(len(positions)-1))
	if !s.plain {
		for i := uint64(1); i < most; i++ {
			if lines[positions[i]-positions[0]] == erasure.Blank {
				return i
			}
		}
		return most
	}
	for i := uint64(1); i < most; i++ {
		// Stop at a blank line. Also stop after roundRobinBatch lines: delivery then moves to another partition,
		// so checking more of them would be wasted.
		if i > roundRobinBatch || jsonl.IsBlank(lines[positions[i]-positions[0]:positions[i+1]-1-positions[0]]) {
			return i
		}
	}
	return most
}

// matches reports whether a record passes Options.Tags and Options.Where. After an error, the
// caller makes the record a dead letter.
func (s *stream) matches(rec reader.Record) (bool, error) {
	if len(s.opts.Tags) > 0 {
		raw, found := tagField(rec.Data, s.opts.TagField)
		s.m.doubts.observeTag(rec.Data, found)
		if !found || !tagged(raw, s.opts.Tags) {
			return false, nil
		}
	}
	if s.opts.Where == nil {
		return true, nil
	}
	return s.opts.Where(rec.Data)
}

// tagField returns a field of a record. A name with dots is tried first as one key, and then as a path, which may
// start with a dot.
func tagField(data []byte, field string) (raw []byte, found bool) {
	raw, found = jsonl.Field(data, field)
	if !found && strings.Contains(field, ".") {
		return jsonl.Field(data, strings.Split(strings.TrimPrefix(field, "."), ".")...)
	}
	return raw, found
}

// tagged reports whether a JSON value is one of the tags, or an array that contains one.
func tagged(raw []byte, tags []string) bool {
	if raw[0] != '[' {
		return slices.Contains(tags, tagOf(raw))
	}
	var list []any
	if codec.Unmarshal(raw, &list) != nil {
		return false
	}
	return slices.ContainsFunc(list, func(v any) bool {
		text, ok := v.(string)
		return ok && slices.Contains(tags, text)
	})
}

// tagOf returns the content of a JSON string, or the source text of any other value.
func tagOf(raw []byte) string {
	if raw[0] != '"' {
		return string(raw)
	}
	if bytes.IndexByte(raw, '\\') < 0 {
		return string(raw[1 : len(raw)-1])
	}
	var text string
	if codec.Unmarshal(raw, &text) != nil {
		return strconv.Quote(string(raw)) // matches no tag
	}
	return text
}
