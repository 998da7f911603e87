package protocol

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/wire"
)

// bulk is a request to the bulk API of Elasticsearch.
type bulk struct {
	merger
	req     *http.Request
	actions []string // the action name of each event, as a JSON string such as "index"
	index   pair     // the key "_index" and the index named in the URL, for actions that name none
	extra   []pair   // the keys and values of the current action's metadata
	longest int      // the size of the longest document so far, for which memory is already reserved
}

// Bulk begins an Elasticsearch bulk request. The path value "index" is the default of _index.
func Bulk(req *http.Request) Exchange { return newBulk(req) }

func newBulk(req *http.Request) *bulk {
	b := &bulk{req: req}
	b.index = pair{[]byte("_index"), b.quote(nil, []byte(req.PathValue("index")))}
	return b
}

// nextLine returns the first line that is not blank, and the quoted name and metadata if it is an action.
func nextLine(body []byte) (line []byte, action string, metadata, rest []byte) {
	line, rest, _ = bytes.Cut(bytes.TrimLeftFunc(body, isSeparator), []byte{'\n'})
	line = bytes.TrimSpace(line)
	firstKey := line[jsonl.SkipSpace(line, min(1, len(line))):]
	for _, name := range [...]string{`"index"`, `"create"`, `"update"`, `"delete"`} {
		members := 0
		isObject := bytes.HasPrefix(firstKey, []byte(name)) && jsonl.Members(line, func(_, value []byte) { metadata, members = value, members+1 })
		if isObject && members == 1 && metadata[0] == '{' && jsonl.CheckStrict(metadata, -1) == nil {
			return line, name, metadata, rest
		}
	}
	return line, "", nil, rest
}

// isSeparator reports whether c may stand before a line. Joined files can have a byte order mark on any line.
func isSeparator(c rune) bool { return unicode.IsSpace(c) || c == '\ufeff' }

// nextDocument returns the document of an action, or nil and all of body if it has none.
// A missing or broken line must not shift the pairs after it.
func nextDocument(action string, body []byte) (document, rest []byte) {
	document, looksLike, _, rest := nextLine(body)
	missing := action == `"delete"`
	if looksLike != "" && !missing { // a document may look like an action, but then no document follows it
		line, following, _, _ := nextLine(rest)
		missing = action == "" || looksLike == `"delete"` || following == "" && len(line) > 0
	}
	if missing {
		return nil, body
	}
	return document, rest
}

func (b *bulk) Decode(body []byte, out *Events) error {
	return b.decodeAgreed(out, func() error { return b.decodeActions(body, out) })
}

func (b *bulk) decodeActions(body []byte, out *Events) error {
	b.actions = b.actions[:0]
	body, err := wire.RepairUTF8(bytes.TrimFunc(body, isSeparator), out.Reserve)
	for len(body) > 0 && err == nil {
		_, action, metadata, rest := nextLine(body)
		document, rest := nextDocument(action, rest)
		b.actions = append(b.actions, cmp.Or(action, `"index"`))
		body, err = rest, b.add(action, metadata, document, out)
	}
	return err
}

// add stores or refuses the document of an action.
func (b *bulk) add(action string, metadata, document []byte, out *Events) error {
	if action != `"index"` && action != `"create"` {
		return out.Refuse(`expected the action "index" or "create"; a log cannot update or delete`)
	}
	if len(document) == 0 {
		return out.Refuse("the action has no document")
	}
	if grown := len(document) - b.longest; grown > 0 {
		b.longest = len(document)
		if err := out.Reserve(2 * grown); err != nil { // the added fields can make the record grow again
			return err
		}
	}
	if err := b.begin(document); err != nil {
		return out.Refuse("invalid document: " + err.Error())
	}
	b.extra = readLabels(b.extra[:0], metadata, "action")
	if len(b.index.value) > len(`""`) && findPair(b.extra, b.index.key) == nil {
		b.extra = append(b.extra, b.index)
	}
	// timereported and priority are of rsyslog's template, and most other shippers add @timestamp. The arrival is no
	// better than a guess.
	arrival := jsonl.Origin{Time: out.Received}
	reported, _ := jsonl.ValueTime(findPair(b.fields, []byte("timereported")))
	own, raw := jsonl.FindTime(document, jsonl.DetectedInUTC)
	stamp, rawStamp := own, findPair(b.fields, []byte("@timestamp"))
	stampWins := raw != nil && bytes.Equal(raw, rawStamp)
	if !stampWins {
		stamp, _ = jsonl.ValueTime(rawStamp)
	}
	if stampWins && reported.IsZero() {
		b.putLoggerTime(stamp, out)
	} else if shipped := cmp.Or(reported, stamp); jsonl.Plausible(shipped) {
		if err := b.replaceLocalTime(shipped, b.sender, out); err != nil {
			return err
		}
	}
	if !reported.IsZero() {
		b.putTime(reported)
	} else if arrival.Replaces(document, jsonl.TimeField{}, own, raw != nil) {
		b.putTime(out.Received)
	}
	b.putLevel(findPair(b.fields, []byte("priority")))
	b.putAll("action.", b.extra)
	return out.Add(append(b.record, '}'))
}

// putLoggerTime makes the logger's time count in a document whose detected time is stamp, the value of @timestamp. A
// shipper such as Filebeat adds that field with the time at which it read the line.
//
// The logger's time is copied to a field that detection prefers. @timestamp stays, so that a query warns if the two are
// far apart, and a trim does not rely on either.
func (b *bulk) putLoggerTime(stamp time.Time, out *Events) {
	logged, raw := jsonl.TimeBehindStamp(b.own)
	// A line is read after it was written, so a later time is that of something else. A day covers every zone.
	if raw == nil || logged.Sub(stamp) > 24*time.Hour {
		return
	}
	// A local time is copied as it is, because the copy must not claim a zone.
	value, offset := jsonl.LocalOffset(logged, raw, stamp)
	if value == nil {
		value = b.quoteTime(logged)
	} else if b.zoneAgreed(b.sender(), offset, out) {
		return
	}
	if !logged.Equal(stamp) {
		b.putFree(value, "time", "ts")
	}
}

// sender identifies the source of the current document by its index, and by the host and file that rsyslog or Filebeat
// adds. Plain keys such as host and file are not used, because an application may give them a new value in each line.
func (b *bulk) sender() jsonl.Sender {
	s := jsonl.Sender(0).With(b.index.key, findPair(b.extra, b.index.key))
	for _, name := range [...]string{"fromhost", "host.name", "log.file.path"} {
		value := findPair(b.fields, []byte(name))
		if value == nil {
			path := strings.Split(name, ".")
			value, _ = jsonl.Field(findPair(b.fields, []byte(path[0])), path[1:]...)
		}
		s = s.With([]byte(name), value)
	}
	return s
}

// Reply has an item for each action. Fluent Bit searches a long response for `"errors":false,"items":[`.
func (b *bulk) Reply(w http.ResponseWriter, events *Events) error {
	refused := events.Refused
	text := fmt.Appendf(nil, `{"took":0,"errors":%t,"items":[`, len(refused) > 0)
	for n, action := range b.actions {
		text = append(append(text, '{'), action...)
		if len(refused) > 0 && refused[0].Number == n {
			text = append(b.appendFailure(append(text, ':'), http.StatusBadRequest, refused[0].Reason), "},"...)
			refused = refused[1:]
		} else {
			text = append(text, `:{"status":201}},`...)
		}
	}
	return WriteElastic(w, http.StatusOK, append(bytes.TrimSuffix(text, []byte(",")), "]}"...))
}

// Fail cuts a retryable response short for rsyslog, which has no user agent and otherwise drops its batch.
func (b *bulk) Fail(w http.ResponseWriter, status int, message string) error {
	if b.req.UserAgent() == "" && (status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable) {
		w.Header().Set("Content-Length", "1000000")
	}
	return WriteElastic(w, status, b.appendFailure(nil, status, message))
}

func (b *bulk) appendFailure(dst []byte, status int, reason string) []byte {
	dst = fmt.Appendf(dst, `{"status":%d,"error":{"type":"jlq_exception","reason":`, status)
	return append(b.quote(dst, []byte(reason)), "}}"...)
}

// WriteElastic sends JSON with the header without which Elastic's clients reject a response.
func WriteElastic(w http.ResponseWriter, status int, text []byte) error {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Elastic-Product", "Elasticsearch")
	w.WriteHeader(status)
	_, err := w.Write(append(text, '\n'))
	return err
}
