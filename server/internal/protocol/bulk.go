package protocol

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"

	"example.com/jlq/internal/record/jsonl"
)

// bulk is a request to the bulk API of Elasticsearch.
type bulk struct {
	merger
	req     *http.Request
	actions []string // of each event
}

// Bulk begins an Elasticsearch bulk request. The path value "index" is the default of _index.
func Bulk(req *http.Request) Exchange { return &bulk{req: req} }

// nextLine returns the first line that is not blank, and the name and metadata if it is an action.
func nextLine(text []byte) (line []byte, action string, metadata, rest []byte) {
	line, rest, _ = bytes.Cut(bytes.TrimSpace(text), []byte{'\n'})
	line = bytes.TrimSpace(line)
	first, n := line[jsonl.SkipSpace(line, min(1, len(line))):], 0
	for _, name := range [...]string{`"index"`, `"create"`, `"update"`, `"delete"`} {
		if bytes.HasPrefix(first, []byte(name)) && jsonl.Members(line, func(_, value []byte) { metadata, n = value, n+1 }) &&
			n == 1 && metadata[0] == '{' && jsonl.CheckStrict(metadata, -1) == nil {
			return line, name, metadata, rest
		}
	}
	return line, "", nil, rest
}

func (b *bulk) Decode(body []byte, out *Events) error {
	body, err := repairUTF8(bytes.TrimSpace(jsonl.SkipBOM(body)), out)
	fields, index := []pair(nil), pair{[]byte("_index"), quoteText(nil, []byte(b.req.PathValue("index")))}
	for len(body) > 0 && err == nil {
		_, action, metadata, rest := nextLine(body)
		document, next, _, after := nextLine(rest)
		// A missing or broken line must not shift the pairs.
		paired := action != `"delete"` && (next == "" || action != "")
		if paired && next != "" { // a document may look like an action, but then no document follows it
			line, following, _, _ := nextLine(after)
			paired = next != `"delete"` && (following != "" || len(line) == 0)
		}
		if body, b.actions = rest, append(b.actions, cmp.Or(action, `"index"`)); paired {
			body = after
		}
		if action != `"index"` && action != `"create"` {
			err = out.Refuse(`expected the action "index" or "create"; a log cannot update or delete`)
		} else if !paired || len(document) == 0 {
			err = out.Refuse("the action has no document")
		} else if invalid := b.begin(document); invalid != nil {
			err = out.Refuse("invalid document: " + invalid.Error())
		} else {
			at, _ := jsonl.ValueTime(findPair(b.fields, []byte("timereported"))) // of rsyslog's template, like priority
			b.putTime(document, cmp.Or(at, out.Received))
			b.putLevel(findPair(b.fields, []byte("priority")))
			if fields = readLabels(fields[:0], metadata, "action"); len(index.value) > len(`""`) && findPair(fields, index.key) == nil {
				fields = append(fields, index)
			}
			b.putAll("action.", fields)
			err = out.Add(append(b.record, '}'))
		}
	}
	return err
}

// Reply has an item for each action. Fluent Bit searches a long response for `"errors":false,"items":[`.
func (b *bulk) Reply(w http.ResponseWriter, events *Events) error {
	text, refused := fmt.Appendf(nil, `{"took":0,"errors":%t,"items":[`, len(events.Refused) > 0), events.Refused
	for n, action := range b.actions {
		if text = append(append(text, '{'), action...); len(refused) > 0 && refused[0].Number == n {
			text, refused = append(appendFailure(append(text, ':'), http.StatusBadRequest, refused[0].Reason), "},"...), refused[1:]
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
	return WriteElastic(w, status, appendFailure(nil, status, message))
}

func appendFailure(dst []byte, status int, reason string) []byte {
	return append(quoteText(fmt.Appendf(dst, `{"status":%d,"error":{"type":"jlq_exception","reason":`, status), []byte(reason)), "}}"...)
}

// WriteElastic sends JSON with the header without which Elastic's clients reject a response.
func WriteElastic(w http.ResponseWriter, status int, text []byte) error {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Elastic-Product", "Elasticsearch")
	w.WriteHeader(status)
	_, err := w.Write(append(text, '\n'))
	return err
}
