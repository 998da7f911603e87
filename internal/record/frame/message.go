package frame

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"example.com/jlq/internal/record/jsonl"
)

const (
	dockerPartBytes = 16 << 10 // the size at which Docker splits a long line
	maxUnfinished   = 256      // the most split messages that are kept waiting, since their rest may never arrive
)

// message is a line of a program's output, or a part of one, in the envelope of Docker, journald or CRI.
type message struct {
	entry   []byte // the envelope as JSON; for a joined message, that of the first part
	text    []byte // the program's output, without JSON escapes
	origin  jsonl.Origin
	stream  string // identifies the output stream, whose consecutive parts are joined
	partial bool   // the stream's next entry continues text
	// short is set if the latest part is smaller than the size at which Docker splits long lines. The part may then be a
	// container's last output, which lacks a newline but has no continuation.
	short   bool
	omitted bool // journalctl printed null for the text
}

// split reports whether m is a part of a longer message, and not just a line without its newline.
func (m *message) split() bool {
	return m.partial && (!m.short || beginsObject(m.text) && asObject(m.text) == nil)
}

// record returns the application's record in m, or nil if its text is not structured. Text of key=value pairs is
// converted to a JSON object in buf, if it has at least two pairs and nothing else. In a journal, the pairs must include
// a level, because the entry's PRIORITY would otherwise be lost.
func (m *message) record(kind Kind, buf []byte) []byte {
	if object := asObject(m.text); object != nil || !beginsPair(m.text) {
		return object
	}
	object, pairs, bare := appendPairs(buf, bytes.TrimRight(m.text, blanks+"\n"))
	if pairs < 2 || bare > 0 || kind == Journald && jsonl.Detect(object).Level == 0 {
		return nil
	}
	return object
}

// criMessage parses a line that may have a CRI header.
func criMessage(line []byte) message {
	h := parseCRI(line)
	m := message{text: bytes.TrimSuffix(line[h.length:], []byte("\r")), stream: strconv.Itoa(h.stream), partial: h.partial}
	if h.length > 0 {
		m.origin.Time = stampTime(line[:bytes.IndexByte(line, ' ')], nil)
	}
	return m
}

// parseMessage extracts the message from an entry of Docker or journald, and reports whether entry has that format.
// The message's text is appended to buf.
func parseMessage(kind Kind, entry, buf []byte) (message, bool) {
	if kind == Docker {
		return parseDocker(entry, buf)
	}
	return parseJournal(entry, buf)
}

func parseDocker(entry, buf []byte) (m message, ok bool) {
	var log, stream []byte
	shipped := false // a collector has added members, and removed the newline
	ok = jsonl.Members(entry, func(key, value []byte) {
		switch string(key) {
		case "log":
			log = value
		case "stream":
			stream = value
		case "time":
			m.origin.Time, _ = jsonl.ValueTime(value)
		case "attrs":
			service, _ := jsonl.Field(value, "com.docker.compose.service")
			tag, _ := jsonl.Field(value, "tag")
			m.origin.Name = firstName(service, tag)
		default:
			shipped = true
		}
	})
	if !ok || !hasPrefix(log, `"`) || stream == nil {
		return m, false
	}
	text, ended := bytes.CutSuffix(jsonl.AppendUnescaped(buf, unquote(log)), newline)
	m.entry, m.text, m.stream = entry, text, string(stream)
	m.partial, m.short = !ended && !shipped, len(text) < dockerPartBytes
	return m, true
}

func parseJournal(entry, buf []byte) (m message, ok bool) {
	var text, container, userUnit, unit, identifier, partialID, streamID, pid, priority []byte
	ok = jsonl.Members(entry, func(key, value []byte) {
		switch string(key) {
		case "MESSAGE":
			text = value
		case "__REALTIME_TIMESTAMP":
			m.origin.Time, _ = jsonl.ValueTime(value)
		case "CONTAINER_NAME":
			container = firstValue(value)
		case "_SYSTEMD_USER_UNIT":
			userUnit = value
		case "_SYSTEMD_UNIT":
			unit = value
		case "SYSLOG_IDENTIFIER":
			identifier = firstValue(value)
		case "_LINE_BREAK":
			m.partial = m.partial || string(value) == `"line-max"`
		case "CONTAINER_PARTIAL_MESSAGE": // from the journald drivers of Docker and Podman
			m.partial = m.partial || string(value) == `"true"`
		case "CONTAINER_PARTIAL_ID":
			partialID = value
		case "_STREAM_ID":
			streamID = value
		case "_PID":
			pid = value
		case "PRIORITY":
			priority = value
		}
	})
	if !ok || text == nil {
		return m, false
	}
	m.entry, m.origin.Name = entry, firstName(container, userUnit, unit, identifier)
	// Without an ID, only the priority tells a container's stdout from its stderr.
	m.stream = cmp.Or(string(partialID), string(streamID))
	if m.stream == "" {
		m.stream = string(container) + string(pid) + string(priority)
	}
	m.text, ok = jsonl.AppendMessage(buf, text)
	m.omitted = string(text) == "null"
	return m, ok
}

// firstValue returns the first value of a journal field that may be repeated.
func firstValue(value []byte) []byte {
	if hasPrefix(value, `["`) {
		return value[1:jsonl.SkipString(value, 1)]
	}
	return value
}

// join adds m to the earlier parts of its message, if there are any. Once the message is complete, it appends its record to dst.
func (e *envelopes) join(dst []byte, m *message) ([]byte, error) {
	i := slices.IndexFunc(e.unfinished, func(u *message) bool { return u.stream == m.stream })
	if i >= 0 && !e.unfinished[i].continuesIn(m) {
		dst, i = e.finish(dst, i), -1
	}
	switch {
	case i >= 0:
		u := e.unfinished[i]
		u.text, u.short = append(u.text, m.text...), m.short
	case !m.partial:
		return e.appendMessage(dst, m), nil
	default:
		if len(e.unfinished) == maxUnfinished {
			dst = e.finish(dst, 0)
		}
		u := *m
		u.entry, u.text = bytes.Clone(m.entry), bytes.Clone(m.text)
		e.unfinished = append(e.unfinished, &u)
	}
	size := 0
	for _, u := range e.unfinished {
		size += len(u.entry) + len(u.text)
	}
	if size > e.limit {
		return dst, e.tooLarge("a split message")
	}
	if !m.partial {
		dst = e.finish(dst, i)
	}
	return dst, nil
}

// continuesIn reports whether next, of the same stream, is the rest of m. The rest is missing
// after a restart, under journalctl --reverse, and if journald has dropped it for being empty.
func (m *message) continuesIn(next *message) bool {
	if asObject(m.text) != nil {
		return len(bytes.Trim(next.text, blanks)) == 0
	}
	whole := !next.partial && asObject(next.text) != nil
	return !whole || !m.short && !next.origin.Time.Before(m.origin.Time)
}

// finish appends the record for the split message e.unfinished[i] to dst, and stops waiting for more of it.
func (e *envelopes) finish(dst []byte, i int) []byte {
	dst = e.appendMessage(dst, e.unfinished[i])
	e.unfinished = slices.Delete(e.unfinished, i, i+1)
	return dst
}

// appendMessage appends the application's record in m to dst. If the text of m is not structured, it appends the envelope
// instead, with the text of all parts as its message.
func (e *envelopes) appendMessage(dst []byte, m *message) []byte {
	if e.kind == Logfmt {
		return e.appendLogfmt(dst, m.text, m.origin)
	} else if object := m.record(e.kind, nil); object != nil {
		return e.appendRecord(dst, object, m.origin)
	}
	e.mark(dst, m.origin, nil)
	dst = append(dst, '{')
	jsonl.Members(m.entry, func(key, value []byte) {
		switch name := string(key); {
		case name == "log" && e.kind == Docker:
			dst = appendText(appendKey(dst, "message"), bytes.TrimSuffix(m.text, []byte("\r")))
		case name == "MESSAGE" && e.kind == Journald:
			dst = appendText(appendKey(dst, key), m.text)
		case name == "PRIORITY":
			dst = append(appendKey(dst, key), firstValue(value)...)
		default:
			dst = append(appendKey(dst, key), value...)
		}
	})
	return append(dst, "}\n"...)
}
