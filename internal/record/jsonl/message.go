package jsonl

import "strconv"

// AppendMessage appends the text of a raw value such as Entry.Message, and reports whether the
// value holds text. Besides a string, it accepts the array of bytes that journalctl writes for text
// with control characters.
func AppendMessage(dst, raw []byte) (_ []byte, ok bool) { return appendJournalValue(dst, raw, true) }

// appendJournalValue appends the text of a string or of an array of bytes. If repeats is set, it
// also accepts an array of such values, which is how journalctl writes a repeated field, and puts
// each on its own line.
func appendJournalValue(dst, value []byte, repeats bool) (_ []byte, ok bool) {
	if value[0] != '[' {
		return AppendUnescaped(dst, unquote(value)), value[0] == '"'
	}
	start := len(dst)
	for element := range Elements(value) {
		if c, err := strconv.ParseUint(string(element), 10, 8); err == nil {
			dst = append(dst, byte(c))
			continue
		}
		if !repeats {
			return dst, false
		}
		if len(dst) > start {
			dst = append(dst, '\n')
		}
		if dst, ok = appendJournalValue(dst, element, false); !ok {
			return dst, false
		}
	}
	return dst, true
}

// isJournalText reports whether value is an array in which journalctl has encoded a message.
func isJournalText(f *knownField, value []byte) bool {
	if value[0] != '[' || f.key != "MESSAGE" {
		return false
	}
	_, ok := AppendMessage(nil, value)
	return ok
}
