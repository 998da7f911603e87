package recordfmt

import (
	"bytes"
	"strconv"

	"example.com/jlq/internal/record/jsonl"
)

// style is how a JSON value is written.
type style uint8

const (
	stored style = iota
	compact
	indented
)

// value is the raw, json or pretty format, which writes the whole record.
type value struct {
	opts  *Options
	style style
	brief *brief
	// log is the format that is used instead of this one if the first record looks like a log message of a service. It
	// is nil once that is ruled out.
	log *logView
	buf []byte
}

func (v *value) append(dst []byte, rec *Record) ([]byte, error) {
	if v.log != nil {
		decided := v.log.decide(rec)
		if v.log.chosen {
			return v.log.append(dst, rec)
		}
		if decided {
			v.log = nil
		}
	}
	switch {
	case v.brief.replaces(rec):
		return v.brief.append(dst, rec)
	case v.style == stored && !v.opts.Visible:
		return append(dst, rec.Data...), nil
	case v.style == stored && (v.opts.Palette == Palette{} || !rec.Checked && jsonl.CheckStrict(rec.json(), -1) != nil):
		return AppendVisible(dst, rec.Data), nil
	case v.style == stored:
		return AppendColored(dst, rec.Data, v.opts.Palette), nil
	case !v.opts.Visible:
		return v.style.append(dst, rec)
	}
	var err error
	v.buf, err = v.style.append(v.buf[:0], rec)
	if err != nil {
		return dst, err
	}
	return AppendColored(dst, v.opts.readable(v.style, v.buf), v.opts.Palette), nil
}

// readable returns JSON in the style s as it is to be shown. Only the pretty format on a terminal decodes escapes,
// because programs read the other output.
func (o *Options) readable(s style, text []byte) []byte {
	if s != indented || !o.Terminal || bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	return AppendReadable(make([]byte, 0, len(text)), text)
}

// append appends rec in the style compact or indented.
func (s style) append(dst []byte, rec *Record) ([]byte, error) {
	src, valid := rec.json(), rec.Checked
	switch {
	case s == indented && valid:
		return jsonl.AppendIndented(dst, src, indent)
	case s == indented:
		return jsonl.Indent(dst, src, indent)
	case valid:
		return jsonl.AppendCompact(dst, src), nil
	}
	return jsonl.Compact(dst, src)
}

// indent is one level of the pretty format.
const indent = "  "

// appendShown appends text, escaped for a terminal if Visible is set.
func (o *Options) appendShown(dst, text []byte) []byte {
	if o.Visible {
		return AppendVisible(dst, text)
	}
	return append(dst, text...)
}

// appendJSON is appendShown for valid JSON, which also gets colors.
func (o *Options) appendJSON(dst, text []byte) []byte {
	if o.Visible {
		return AppendColored(dst, text, o.Palette)
	}
	return append(dst, text...)
}

func (r *Record) appendOffset(dst []byte) []byte {
	if r.Offset == UnknownOffset {
		return append(dst, '?')
	}
	return strconv.AppendUint(dst, r.Offset, 10)
}

// appendID appends the id of the record as package topic writes it.
func (r *Record) appendID(dst []byte) []byte {
	if r.Topic != "" {
		dst = append(append(dst, r.Topic...), '-')
	}
	dst = append(strconv.AppendInt(dst, int64(r.Partition), 10), '@')
	return r.appendOffset(dst)
}
