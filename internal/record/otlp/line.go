package otlp

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
)

func (r *Reader) setResource(message, url []byte) {
	r.shared, r.resource, r.service = r.appendList(r.shared[:0], resource, message, 1), r.resource[:0], ""
	if rest := r.appendObject(r.body[:0], resource, message, 2, url); len(rest) > len("{}") {
		r.shared = append(append(append(separate(r.shared[:len(r.shared)-1]), `"resource":`...), rest...), '}')
	}
	jsonl.Members(r.shared, func(key, value []byte) {
		if r.reserve(len(r.shared) + 24*len(r.resource)) {
			r.resource = append(r.resource, [2][]byte{key, value})
		}
		if value[0] == '"' && len(value) > len(`""`) && (string(key) == "service.name" || string(key) == "k8s.pod.name" && r.service == "") {
			r.service = string(jsonl.AppendUnescaped(nil, unquote(value)))
		}
	})
}

// flatten writes a log record to r.line.
func (r *Reader) flatten(record []byte) jsonl.Origin {
	f := r.fields(record, logRecord)
	r.body = r.appendValue(r.body[:0], anyValue, f[bodyField])
	structured := r.structured()
	at, observed := unixNano(f[timeField]), unixNano(f[observedField])
	origin := jsonl.Origin{Name: r.service, Time: cmp.Or(at, observed, r.Received)}
	untimed := func(object []byte) bool {
		t, ok := jsonl.Time(object, "")
		return origin.Replaces(object, "", t, ok)
	}
	if at.IsZero() && untimed(structured) && untimed(r.appendList(r.line[:0], logRecord, record, attributesField)) {
		at, observed = origin.Time, time.Time{}
	}

	r.line, r.hashes, r.taken, r.copies = append(r.line[:0], '{'), [512]bool{}, append(r.taken[:0], '\n'), 1
	// own also takes the keys that detection would prefer, so that no attribute overrides the value.
	own := func(keys ...string) []byte {
		for _, key := range keys {
			claim(r, key)
		}
		return append(append(append(separate(r.line), '"'), keys[0]...), '"', ':')
	}
	if !at.IsZero() {
		r.line = append(at.AppendFormat(append(own("time", "ts"), '"'), time.RFC3339Nano), '"')
	}
	if n := number(integer, f[severityField]); f[levelField] == nil && n > 0 && n <= 24 {
		f[levelField] = severities[(n-1)/4]
	}
	if f[levelField] != nil {
		r.line = r.appendString(own("level", "@l", "levelname", "level_name", "LevelDisplayName", "levelno"), f[levelField])
	}
	if structured == nil && r.body[0] == '"' && len(r.body) > len(`""`) {
		r.line = append(own("message", "msg", "formattedMessage"), r.body...)
	} else if structured == nil && r.body[0] != '"' && r.body[0] != 'n' {
		r.line = append(own("body"), r.body...)
	}
	if !observed.IsZero() {
		r.line = append(observed.AppendFormat(append(own("observed_time"), '"'), time.RFC3339Nano), '"')
	}
	if len(r.scope) > len("{}") {
		r.line = append(own("scope"), r.scope...)
	}
	for n, key := range []string{2: "severity_number", 7: "droppedAttributesCount", "flags", "trace_id", "span_id", 12: "eventName"} {
		if key != "" && f[n] != nil {
			r.line = r.appendValue(own(key), schema[logRecord][n].kind, f[n])
		}
	}
	jsonl.Members(structured, func(key, value []byte) { r.line = append(r.key("body.", key), value...) })
	for n, pair := r.next(&record, logRecord); n > 0; n, pair = r.next(&record, logRecord) {
		if n == attributesField {
			key, value := r.pair(pair)
			r.body = r.appendString(r.body[:0], key)
			r.line = r.appendValue(r.key("attributes.", unquote(r.body)), anyValue, value)
		}
	}
	for _, member := range r.resource {
		r.line = append(r.key("resource.", member[0]), member[1]...)
	}
	r.line = append(r.line, '}')
	return origin
}

// structured returns the compact object that the body is or holds as a string, or nil.
func (r *Reader) structured() []byte {
	if r.body[0] == '{' {
		return r.body
	} else if r.body[0] != '"' || bytes.IndexByte(r.body, '{') < 0 {
		return nil
	}
	r.unescaped = jsonl.AppendUnescaped(r.unescaped[:0], unquote(r.body))
	text := bytes.TrimSpace(r.unescaped)
	if n, ok := jsonl.FirstValue(text); !ok || n < len(text) || text[0] != '{' {
		return nil
	}
	return jsonl.AppendCompact(r.body[:0], text)
}

// key returns the line with the start of a member. A key that is taken gets the prefix, and if
// that is taken too, a number.
func (r *Reader) key(prefix string, key []byte) []byte {
	if !r.reserve(len(r.line) + len(key)) {
		return r.line[:1]
	}
	line := append(separate(r.line), '"')
	start := len(line)
	if line = append(line, key...); !claim(r, line[start:]) {
		line = append(append(line[:start], prefix...), key...)
		for end := len(line); !claim(r, line[start:]); {
			r.copies++
			line = strconv.AppendInt(append(line[:end], '.'), int64(r.copies), 10)
		}
	}
	return append(line, '"', ':')
}

// claim reports whether a key is free, and takes it. To bound the time, it remembers only 8 KiB of keys.
func claim[T string | []byte](r *Reader, key T) bool {
	hash, end := 0, len(r.taken)
	if n := len(key); n > 0 {
		hash = (n*67 + int(key[0])*13 + int(key[n/2])*5 + int(key[n-1])) % len(r.hashes)
	}
	r.taken = append(append(r.taken, key...), '\n')
	free := !r.hashes[hash] || !bytes.Contains(r.taken[:end], r.taken[end-1:])
	if r.hashes[hash] = true; !free || len(r.taken) > 8<<10 {
		r.taken = r.taken[:end]
	}
	return free
}

// unixNano returns the zero time for a missing field.
func unixNano(value []byte) time.Time {
	if n := number(nanos, value); n != 0 {
		return time.Unix(int64(n/1e9), int64(n%1e9)).UTC()
	}
	return time.Time{}
}

// unquote returns the contents of a raw string, with its escapes, or any other value unchanged.
func unquote(raw []byte) []byte {
	if raw[0] == '"' {
		return raw[1 : len(raw)-1]
	}
	return raw
}

// maxDepth is more than the JSON encoding can hold. A deeper value is kept as its protobuf in base64.
const maxDepth = 334

// appendValue converts the value of a protobuf field to plain JSON.
func (r *Reader) appendValue(dst []byte, k kind, value []byte) []byte {
	if k == anyValue {
		message := value
		for n, content := r.next(&message, anyValue); n > 0; n, content = r.next(&message, anyValue) {
			k, value = schema[anyValue][n].kind, content
		}
	}
	if (k == arrayValue || k == kvlistValue) && r.depth >= maxDepth {
		k = blob
	}
	switch {
	case k == text:
		return r.appendString(dst, value)
	case !r.reserve(len(dst)) || k == anyValue || (k == id || k == blob) && !r.reserve(len(dst)+2*len(value)):
		return append(dst, "null"...)
	case k == id:
		return append(hex.AppendEncode(append(dst, '"'), value), '"')
	case k == blob:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), value), '"')
	case k == boolean:
		return strconv.AppendBool(dst, number(k, value) != 0)
	case k == integer || k == flags:
		return strconv.AppendInt(dst, int64(number(k, value)), 10)
	case k == double:
		x := math.Float64frombits(number(k, value))
		if math.IsNaN(x) || math.IsInf(x, 0) {
			return append(dst, [...]string{`"NaN"`, `"-Infinity"`, `"Infinity"`}[cmp.Compare(x, math.Inf(-1))+1]...)
		} else if x != 0 && (math.Abs(x) < 1e-6 || math.Abs(x) >= 1e21) {
			return strconv.AppendFloat(dst, x, 'e', -1, 64)
		}
		return strconv.AppendFloat(dst, x, 'f', -1, 64)
	case k == keyValue:
		key, value := r.pair(value)
		return r.appendValue(append(r.appendString(dst, key), ':'), anyValue, value)
	case k == entityRef:
		return r.appendObject(dst, k, value, 1, nil)
	}
	return r.appendList(dst, k, value, 1)
}

// appendList converts a repeated field of a message to an array, or to an object if it has keys.
func (r *Reader) appendList(dst []byte, k kind, message []byte, number int) []byte {
	element, brackets := schema[k][number].kind, "[]"
	if element == keyValue {
		brackets = "{}"
	}
	dst, r.depth = append(dst, brackets[0]), r.depth+1
	for n, value := r.next(&message, k); n > 0; n, value = r.next(&message, k) {
		if n == number {
			dst = r.appendValue(separate(dst), element, value)
		}
	}
	r.depth--
	return append(dst, brackets[1])
}

// appendObject converts the fields of a message from the number first on, and adds a schema URL.
func (r *Reader) appendObject(dst []byte, k kind, message []byte, first int, url []byte) []byte {
	dst = append(dst, '{')
	for n, value := range r.fields(message, k) {
		if n < first || value == nil {
			continue
		} else if dst = append(jsonl.AppendQuoted(separate(dst), schema[k][n].name), ':'); schema[k][n].repeated {
			dst = r.appendList(dst, k, message, n)
		} else {
			dst = r.appendValue(dst, schema[k][n].kind, value)
		}
	}
	if url != nil {
		dst = r.appendString(append(separate(dst), `"schemaUrl":`...), url)
	}
	return append(dst, '}')
}

// appendString writes a byte that is not UTF-8 as \xNN.
func (r *Reader) appendString(dst, text []byte) []byte {
	for dst = append(dst, '"'); r.reserve(len(dst) + len(text)); {
		n := 0
		for n < len(text) && text[n]-' ' < 0x80-' ' && text[n] != '"' && text[n] != '\\' {
			n++
		}
		if dst, text = append(dst, text[:n]...), text[n:]; len(text) == 0 {
			break
		} else if _, n = utf8.DecodeRune(text); text[0] == '\n' { // \u000a would make stack traces hard to read
			dst = append(dst, `\n`...)
		} else {
			dst, _ = jsonl.AppendEscaped(dst, text[:n], math.MaxInt)
		}
		text = text[n:]
	}
	return append(dst, '"')
}

// number decodes a field of a kind from boolean on. A missing one is 0.
func number(k kind, value []byte) (n uint64) {
	if k < flags {
		n, _ = binary.Uvarint(value)
	} else if len(value) == 4 {
		n = uint64(binary.LittleEndian.Uint32(value))
	} else if len(value) == 8 {
		n = binary.LittleEndian.Uint64(value)
	}
	return n
}

// separate appends a comma, unless dst ends in the start of an object or array.
func separate(dst []byte) []byte {
	if dst[len(dst)-1]|0x20 == '{' { // or [
		return dst
	}
	return append(dst, ',')
}
