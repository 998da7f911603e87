package frame

import (
	"bytes"
	"regexp"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// Use is a set of things that a query takes from the records.
type Use uint8

// These are the things that can differ if a query reads the records inside envelopes, instead of the envelopes themselves.
const (
	UseCount  Use = 1 << iota // the number of records
	UseTime                   // their times
	UseLevel                  // their levels
	UseFields                 // members that the envelope does not have
	UseSource                 // their source()
	UseText                   // the text of a journal's messages; see [EncodedMessage]
)

// Examine reports whether line is an envelope, which is a wrapper that a logging tool has put around a record. It returns
// the kind of envelope, or Auto. uses says, for each kind, what a query takes from the records. If reading the line as
// that kind would change the query's result, reason says why. isBatch reports whether [Batches] would accept a line.
func Examine(line []byte, uses map[Kind]Use, isBatch func([]byte) bool) (kind Kind, reason string) {
	// Text searches come first, because every line of a log in an envelope is examined.
	switch line = bytes.Trim(jsonl.SkipBOM(line), blanks+"\n"); {
	case !hasPrefix(line, "{"):
		if jsonl.ResemblesLogfmt(line) {
			return Logfmt, uses[Logfmt].reason(^UseCount, "lines of key=value pairs are not JSON")
		}
	case bytes.Contains(line[:min(len(line), batchKeyBytes)], []byte(`"resourceLogs"`)):
		const batch = "each line is an OpenTelemetry batch, and is read as one record"
		if bytes.Count(line, []byte(`"logRecords"`)) == 1 && soleLogRecord(line) {
			// A batch of one record is counted correctly. Its time still counts as affected, because a search by time reads
			// only a few lines, and may never see a larger batch.
			return OTLP, uses[OTLP].reason(UseTime|UseFields|UseSource, batch)
		} else if isBatch(line) {
			return OTLP, uses[OTLP].reason(^Use(0), batch)
		}
	case bytes.Contains(line[:min(len(line), dockerKeyBytes)], []byte(`"log"`)) && bytes.Contains(line, []byte(`"stream"`)):
		mayBeSplit := !bytes.Contains(line, []byte(`\n","stream":"`))
		return Docker, examineMessage(Docker, uses[Docker], line, line[skip(line, len(`{"log"`), `: "`):], mayBeSplit)
	// A search that starts with a quote is slow in JSON, so one that starts with a rare letter precedes it.
	case MayBeJournal(line) && bytes.Contains(line, []byte(`"__REALTIME_TIMESTAMP"`)):
		_, text, _ := bytes.Cut(line, []byte(`"MESSAGE"`))
		mayBeSplit := bytes.Contains(line, []byte(`"line-max"`)) || bytes.Contains(line, []byte(`_PARTIAL_MESSAGE"`))
		return Journald, examineMessage(Journald, uses[Journald], line, text[skip(text, 0, `: "[`):], mayBeSplit)
	}
	return Auto, ""
}

// SkipPlain passes over up to limit whole lines at the start of lines in which [Examine] would find no envelope, and
// returns the rest and their number. It is much faster than Examine, but may stop earlier than necessary.
func SkipPlain(lines []byte, limit int) (rest []byte, n int) {
	for rest = lines; n < limit; n++ {
		line := rest[:bytes.IndexByte(rest, '\n')+1]
		mayBeBatch := bytes.IndexByte(line[:min(len(line), batchKeyBytes)], 'L') >= 0
		mayBeDocker := bytes.IndexByte(line[:min(len(line), dockerKeyBytes)], 'o') >= 0
		if !hasPrefix(line, "{") || mayBeBatch || mayBeDocker {
			break
		}
		rest = rest[len(line):]
	}
	if MayBeJournal(lines[:len(lines)-len(rest)]) {
		return lines, 0
	}
	return rest, n
}

// The key "resourceLogs" of an OpenTelemetry batch, and the key "log" of Docker, lie within this many bytes from the start
// of the line.
const batchKeyBytes, dockerKeyBytes = 24, 8

// MayBeJournal reports whether [Examine] could find an entry of journald among lines. It is much faster.
func MayBeJournal(lines []byte) bool { return bytes.Contains(lines, []byte("REALTIME_")) }

// reason returns text if u includes any use in affected, and otherwise "".
func (u Use) reason(affected Use, text string) string {
	if u&affected == 0 {
		return ""
	}
	return text
}

// examineMessage says why unwrapping an entry of Docker or journald would change a result that depends on use. It
// returns "" if it would not. text is the rest of the entry from the start of its message, still escaped. mayBeSplit says
// that the entry may be one part of a longer message.
func examineMessage(kind Kind, use Use, entry, text []byte, mayBeSplit bool) string {
	hidden, reason := UseLevel|UseFields, "MESSAGE holds JSON or logfmt, whose level and fields are not read"
	if kind == Docker {
		if reason = `the application's records are strings in Docker's "log" field`; hasPrefix(text, "{") {
			hidden = UseFields // the level is detected in the string
		}
	}
	structured := hasPrefix(text, "{") || hasPrefix(text, "123") || beginsPair(text)
	if !mayBeSplit && use&UseSource == 0 && (!structured || use&(hidden|UseTime) == 0) {
		return ""
	}
	m, ok := parseMessage(kind, entry, nil)
	record := m.record(kind, nil)
	// The application may run in a container that is in UTC, or in the zone of this machine.
	own, timed := jsonl.Time(record, jsonl.DetectedInUTC)
	local, _ := jsonl.Time(record, jsonl.TimeField{})
	differs := func(t time.Time) bool { return t.Sub(m.origin.Time).Abs() >= time.Minute }
	switch {
	case !ok:
	case m.split() && use&(UseCount|UseLevel|UseFields) != 0:
		return map[Kind]string{Docker: "Docker has split long records", Journald: "a long MESSAGE is split"}[kind] + ", and each part is read as one record"
	case m.origin.Name != "" && use&UseSource != 0:
		return "source() is the name of the log, not the unit or service of each entry"
	case record != nil && use&hidden != 0:
		return reason
	case timed && !m.origin.Replaces(record, jsonl.TimeField{}, own, timed) && differs(own) && differs(local):
		return use.reason(UseTime, "the time of an entry differs from that of the application's record in it")
	}
	return ""
}

// Unwrap returns the application's record in an entry of Docker or journald. It returns nil for any other kind, and
// if the message is text or is split.
func Unwrap(kind Kind, entry []byte) []byte {
	if kind != Docker && kind != Journald {
		return nil
	}
	m, ok := parseMessage(kind, bytes.Trim(jsonl.SkipBOM(entry), blanks+"\n"), nil)
	if !ok || m.split() {
		return nil
	}
	return m.record(kind, nil)
}

// MayEncodeMessage quickly reports whether any of the journal entries in lines may have a MESSAGE that is an array.
func MayEncodeMessage(lines []byte) bool {
	for {
		before, after, found := bytes.Cut(lines, []byte("["))
		if !found || bytes.HasSuffix(bytes.TrimRight(before, ": "), []byte(`"MESSAGE"`)) {
			return found
		}
		lines = after
	}
}

// EncodedMessage returns the text of a journal entry whose MESSAGE is an array, or else nil.
func EncodedMessage(entry []byte) []byte {
	_, rest, _ := bytes.Cut(entry, []byte(`"MESSAGE"`))
	if !hasPrefix(rest[skip(rest, 0, ": "):], "[") {
		return nil
	}
	m, _ := parseJournal(bytes.TrimSpace(entry), nil)
	return m.text
}

// soleLogRecord reports whether the first list of records in a batch has one element.
func soleLogRecord(line []byte) bool {
	_, rest, _ := bytes.Cut(line, []byte(`"logRecords"`))
	n := 0
	for range jsonl.Elements(rest[skip(rest, 0, ": "):]) {
		n++
	}
	return n == 1
}

// Owns reports whether the envelope k itself has a top-level member with that key.
func (k Kind) Owns(key string) bool {
	switch k {
	case Docker:
		return key == "log" || key == "stream" || key == "time" || key == "attrs"
	case Journald:
		return key == strings.ToUpper(key)
	}
	return k == OTLP && key == "resourceLogs"
}

// pageKey matches the keys that an API adds to each page of results, such as nextToken.
var pageKey = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)next|token|cursor|more|^(?:kind|apiVersion|metadata)$`)
})

// ListKey returns the key of the array in record that the kind Array would read as the records. It returns "" unless
// record looks like the response of an API, rather than like an event that has an array. alone says that record is the
// only one in its input. If it is not, its other members must all be those of a page of results, such as nextToken.
func ListKey(record []byte, alone bool) string {
	record = bytes.TrimSpace(jsonl.SkipBOM(record))
	if !hasPrefix(record, "{") {
		return ""
	}
	lists, _ := findLists(record, 0, 1)
	if len(lists) != 1 || lists[0].weak || !beginsObjectArray(record[lists[0].at:]) {
		return ""
	}
	entry, page := jsonl.Detect(record), lists[0].rank == namedList
	jsonl.Members(record, func(key, _ []byte) { page = page && (bytes.Equal(key, unquote(lists[0].key)) || pageKey().Match(key)) })
	if _, timed := jsonl.Time(record, jsonl.TimeField{}); timed || entry.Level != 0 || entry.Message != nil || !alone && !page {
		return ""
	}
	return string(unquote(lists[0].key))
}
