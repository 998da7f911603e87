package recordfmt

import (
	"bytes"
	"slices"
	"time"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// logView lays out the records of a service's log:
//
//	2026-11-30 10:00:00.123Z ERROR db: connection lost host=db-1 attempt=3 @db/pool.go:17
//
// Strings of several lines, such as stack traces, are indented below. A record that has neither a level nor a message is
// compact JSON, unless the user has named its fields, or has asked for this format on a terminal. A line that is not JSON
// is shown as it is.
type logView struct {
	opts      *Options
	brief     *brief
	chosen    bool          // the user asked for this format, or the first record suited it
	fields    filter.Fields // the fields that the user has named
	names     [][]byte      // their labels; nil if all fields are shown
	walker    walker
	sequences jsonl.Sequences
	clock     clock

	// These describe the current record.
	keys    *jsonl.Sequence // what is cached about records with the same keys; may be nil
	entry   jsonl.Entry
	rawTime []byte // nil if no field holds the time
	timed   bool
	at      time.Time
	shown   [5]*byte // the addresses of the time, level, message, logger and caller, which are not repeated as key=value
	escapes bool     // the record has a backslash
	hidden  bool     // the record has characters that must be escaped for a terminal
	unfolds bool     // the record's text may be in any value, so no string is cut and arrays show their strings of several lines
	begin   int      // the position in the output buffer at which the record's line starts

	path  []byte // the names of the enclosing objects, each followed by a dot
	key   []byte // a buffer for a key that is decoded and escaped for a terminal
	lines []byte // the indented lines to show below the record's own
	plain []byte // a buffer for a string without its escapes
	cut   []byte // a buffer for a value that is cut
	buf   []byte
}

// newLogView returns the log format for a user who has asked for it. If fields is not empty, only those are shown.
func newLogView(o *Options, b *brief, fields []string) (*logView, error) {
	v := &logView{opts: o, brief: b, chosen: true}
	for _, text := range distinct(fields) {
		if _, err := v.fields.AddPrinted(text); err != nil {
			return nil, err
		}
		v.names = append(v.names, AppendVisible(nil, []byte(ColumnName(text))))
	}
	return v, nil
}

// decide sets v.chosen if the first JSON record has a time, and a level or a message. It reports
// whether the decision has been made, which it has not while the lines are not JSON.
func (v *logView) decide(rec *Record) bool {
	if v.chosen || v.walker.load(rec) != nil {
		return v.chosen
	}
	v.chosen = v.look(rec) && v.timed
	return true
}

// look finds the time, level, message, logger and caller of rec, which v.walker must have loaded.
// If rec has neither a level nor a message, look returns false and does not search for the time.
func (v *logView) look(rec *Record) bool {
	text, s := v.walker.text, &v.walker.structure
	v.keys = v.sequences.Find(text, s)
	v.entry = v.keys.Detect(text, s)
	if v.entry.Level == 0 && v.entry.Message == nil {
		return false
	}
	v.findTime(rec)
	return true
}

// findTime finds the time of rec, which look must have seen.
func (v *logView) findTime(rec *Record) {
	text, s := v.walker.text, &v.walker.structure
	v.at, v.rawTime, _ = v.keys.FindTime(text, s, v.opts.TimeField)
	v.at, v.timed = rec.Origin.Rezone(v.at, v.rawTime, v.opts.TimeField), v.rawTime != nil
	if rec.Origin.Replaces(text, v.opts.TimeField, v.at, v.timed) {
		v.at, v.rawTime, v.timed = rec.Origin.Time, nil, true
	}
}

func (v *logView) append(dst []byte, rec *Record) ([]byte, error) {
	isJSON := v.walker.load(rec) == nil
	isEntry := isJSON && v.look(rec)
	switch {
	case isEntry:
	case v.brief.replaces(rec):
		return v.brief.append(dst, rec)
	case !isJSON:
		return v.opts.appendShown(dst, bytes.TrimSuffix(rec.json(), []byte("\r"))), nil
	case v.names != nil || v.opts.Format == "log" && v.opts.Terminal && hasMembers(v.walker.text):
		v.findTime(rec)
	default:
		v.buf = jsonl.AppendCompact(v.buf[:0], rec.json())
		v.plain = AppendReadable(v.plain[:0], v.buf)
		return v.opts.appendJSON(dst, v.plain), nil
	}
	var values [][]byte
	if v.names != nil {
		var err error
		if values, err = rec.find(&v.fields); err != nil {
			return dst, err
		}
		v.keepOnly(values)
	}
	v.unfolds = v.opts.Terminal && (!isEntry || v.names != nil)
	text := slices.Clip(v.walker.text) // appendShort reads up to the capacity, which must not include other records
	v.begin, v.lines = len(dst), v.lines[:0]
	v.escapes = !v.walker.structure.Plain(text)
	v.hidden = v.opts.Visible && visiblePrefix(text) < len(trimNewlines(text))
	v.shown[0] = first(v.rawTime)
	v.shown[1] = first(v.entry.RawLevel)
	if !isEntry {
		v.entry, v.shown[1] = jsonl.Entry{}, nil // an unknown level is a pair like any other
	}
	v.shown[2] = first(v.entry.Message)
	v.shown[3] = first(v.entry.Logger)
	v.shown[4] = first(v.entry.Caller)
	dst = v.appendHead(dst)
	dst = v.appendMessage(dst)
	if v.names == nil {
		dst = v.appendPairs(dst, text)
	} else {
		dst = v.appendFields(dst, values)
	}
	if caller := v.entry.Caller; caller != nil && string(caller) != `""` {
		dst = append(v.open(dst, metaText), '@')
		dst = v.close(v.opts.appendShown(dst, v.text(caller)), metaText)
	}
	switch {
	case len(dst) > v.begin || isEntry && v.names == nil:
		return append(dst, v.lines...), nil
	case len(v.lines) > 0:
		return append(dst, v.lines[1:]...), nil // without an empty first line
	}
	return append(dst, "{}"...), nil // as the other formats show a record that has none of the fields
}

// hasMembers reports whether a valid record is an object that is not empty.
func hasMembers(text []byte) bool {
	text = text[jsonl.SkipSpace(text, 0):]
	return bytes.HasPrefix(text, []byte("{")) && bytes.HasPrefix(text[jsonl.SkipSpace(text, 1):], []byte(`"`))
}

// keepOnly forgets the record's time, level, message, logger and caller, unless they are among values. They are
// detected in the whole record, because other fields can decide what they mean.
func (v *logView) keepOnly(values [][]byte) {
	named := func(raw []byte) bool {
		return raw != nil && slices.ContainsFunc(values, func(value []byte) bool { return first(value) == first(raw) })
	}
	v.timed = named(v.rawTime)
	if !named(v.entry.RawLevel) {
		v.entry.Level = 0
	}
	for _, part := range [...]*[]byte{&v.rawTime, &v.entry.RawLevel, &v.entry.Message, &v.entry.Logger, &v.entry.Caller} {
		if !named(*part) {
			*part = nil
		}
	}
}

// first returns the address of the first byte of raw, or nil if raw is empty. The address
// identifies a value within its record.
func first(raw []byte) *byte {
	if len(raw) == 0 {
		return nil
	}
	return &raw[0]
}

// open starts a part of the line, such as the time or the level. It appends a space unless the part
// is the first, and then the color of c.
func (v *logView) open(dst []byte, c class) []byte {
	if len(dst) > v.begin {
		dst = append(dst, ' ')
	}
	if color := v.opts.Palette[c]; color != "" {
		dst = append(dst, color...)
	}
	return dst
}

// close ends the color of a part.
func (v *logView) close(dst []byte, c class) []byte {
	if p := &v.opts.Palette; p[c] != "" {
		dst = append(dst, p[colorOff]...)
	}
	return dst
}

// levelStyles has labels of equal width, so that messages line up.
var levelStyles = [...]struct {
	label string
	class class
}{
	jsonl.LevelTrace:  {"TRACE", metaText},
	jsonl.LevelDebug:  {"DEBUG", metaText},
	jsonl.LevelInfo:   {"INFO ", infoText},
	jsonl.LevelNotice: {"NOTE ", infoText},
	jsonl.LevelWarn:   {"WARN ", warnText},
	jsonl.LevelError:  {"ERROR", errorText},
	jsonl.LevelFatal:  {"FATAL", errorText},
}

// appendHead appends time, level and logger.
func (v *logView) appendHead(dst []byte) []byte {
	if v.timed {
		dst = v.close(v.clock.append(v.open(dst, timeText), v.at, v.opts.Zone), timeText)
	}
	if v.entry.Level != 0 {
		style := &levelStyles[v.entry.Level]
		dst = v.close(append(v.open(dst, style.class), style.label...), style.class)
	}
	if logger := v.entry.Logger; logger != nil && string(logger) != `""` {
		dst = v.opts.appendShown(v.open(dst, metaText), v.text(logger))
		dst = v.close(append(dst, ':'), metaText)
	}
	return dst
}

// appendMessage appends the first line of the message, and puts the others below.
func (v *logView) appendMessage(dst []byte) []byte {
	raw := v.entry.Message
	if raw == nil {
		return dst
	}
	if v.cutsHuge(raw) {
		raw = v.cutString(raw)
	}
	if len(raw) > 2 && raw[0] == '"' && !v.hidden && !v.escapes {
		return v.close(append(v.open(dst, messageText), raw[1:len(raw)-1]...), messageText)
	}
	text := trimNewlines(v.text(raw))
	if i := bytes.IndexByte(text, '\n'); i >= 0 {
		v.below(text[i+1:])
		text = trimNewlines(text[:i])
	}
	if len(text) == 0 {
		return dst
	}
	return v.close(v.opts.appendShown(v.open(dst, messageText), text), messageText)
}

// below adds text to the lines that are shown under the record, and indents each line.
func (v *logView) below(text []byte) {
	for line := range bytes.Lines(text) {
		v.lines = append(v.lines, "\n        "...)
		line = trimNewlines(line)
		for i := bytes.IndexByte(line, '\t'); i >= 0; i = bytes.IndexByte(line, '\t') {
			v.lines, line = append(v.opts.appendShown(v.lines, line[:i]), "    "...), line[i+1:]
		}
		v.lines = v.opts.appendShown(v.lines, line)
	}
}

// text returns the unescaped content of a JSON string, or the text of a message that is not a
// string. The next call may overwrite the result.
func (v *logView) text(raw []byte) []byte {
	if raw[0] != '"' {
		v.plain, _ = jsonl.AppendMessage(v.plain[:0], raw)
		return v.plain
	}
	raw = raw[1 : len(raw)-1]
	if bytes.IndexByte(raw, '\\') < 0 {
		return raw
	}
	v.plain = jsonl.AppendUnescaped(v.plain[:0], raw)
	return v.plain
}

// trimNewlines is bytes.TrimRight(text, "\r\n") without the cost of building a set.
func trimNewlines(text []byte) []byte {
	for len(text) > 0 && (text[len(text)-1] == '\n' || text[len(text)-1] == '\r') {
		text = text[:len(text)-1]
	}
	return text
}
