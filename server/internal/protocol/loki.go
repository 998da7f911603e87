package protocol

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// loki is a request to the push API of Grafana Loki.
type loki struct {
	merger
	req          *http.Request
	labels       []pair // the labels of the Loki stream that is being decoded
	metadata     []pair // the structured metadata of the entry that is being decoded
	buf, message []byte
}

// Loki begins a Loki push. Any content type but JSON stands for protobuf in a snappy block.
func Loki(req *http.Request) Exchange { return &loki{req: req} }

func (l *loki) Decode(body []byte, out *Events) error {
	l.budget.Reserve = out.Reserve
	decode := l.decodeProtobuf
	if l.isJSON() {
		decode = l.decodeJSON
	}
	err := l.decodeAgreed(out, func() error { return decode(body, out) })
	if err == nil && out.Count == 0 {
		return fmt.Errorf("the body has no entries; %w", errLokiShape)
	}
	return err
}

func (l *loki) isJSON() bool {
	return strings.HasPrefix(strings.ToLower(l.req.Header.Get("Content-Type")), "application/json")
}

// StartsWithLength reports whether the body of x is a snappy block. That starts with its length, which can have the
// same bytes as a byte order mark. No other valid body starts with those unless it is text.
func StartsWithLength(x Exchange) bool {
	l, ok := x.(*loki)
	return ok && !l.isJSON()
}

// add stores an entry. sent is zero if its timestamp, whose JSON is stamp, is not a time.
func (l *loki) add(sent time.Time, stamp, line, metadata []byte, out *Events) error {
	if !l.budget.Fits(len(line)) {
		return l.budget.Err
	}
	at, stamped := sent, sent.Unix() > 0 && sent.Year() <= 9999 // RFC 3339 ends there
	if !stamped {
		at = out.Received
	}
	l.metadata = readLabels(l.metadata[:0], metadata, "metadata")
	object := bytes.TrimSpace(line)
	isText := l.beginObject(object) != nil
	if isText && bytes.HasPrefix(object, []byte("{")) { // its only fault may be a byte that is not UTF-8
		isText = l.beginObject(l.budget.Repair(object)) != nil
	}
	if stamped {
		if err := l.replaceLocalTime(sent, l.sender, out); err != nil {
			return err
		}
	}
	own := l.putTime(at)
	for _, name := range [...]string{"level", "detected_level", "severity"} {
		l.putLevel(findPair(l.metadata, []byte(name)))
		l.putLevel(findPair(l.labels, []byte(name)))
	}
	if isText {
		l.message = l.quote(l.message[:0], line)
		l.putFree(l.message, "message")
	}
	// Loki's timestamp is kept if it is not the record's time. 0 means that there is none.
	if sent.IsZero() && stamp != nil {
		l.putFree(l.budget.Repair(stamp), "loki_ts")
	} else if sent.Unix() != 0 && !sent.Equal(own) {
		l.putFree(l.quoteTime(sent), "loki_ts")
	}
	l.putAll("metadata.", l.metadata)
	l.putAll("labels.", l.labels)
	if l.budget.Err != nil {
		return l.budget.Err
	}
	return out.Add(append(l.record, '}'))
}

// beginObject is like begin, but the object may span lines.
func (l *loki) beginObject(object []byte) error {
	if bytes.IndexByte(object, '\n') >= 0 {
		object, _ = jsonl.Compact(nil, object) // nil unless it is JSON
	}
	return l.begin(object)
}

// sender identifies the source of the current stream by its labels. It omits a level, which divides one file among
// several streams.
func (l *loki) sender() (s jsonl.Sender) {
	for _, label := range l.labels {
		if level, _ := jsonl.KeyRole(label.key); !level && string(label.key) != "detected_level" {
			s = s.With(label.key, label.value)
		}
	}
	return s
}

// Reply succeeds if anything was stored. After Loki's 400, winston-loki would repeat the batch for ever.
func (l *loki) Reply(w http.ResponseWriter, events *Events) error {
	status, refused := http.StatusOK, events.Refused
	switch {
	case len(refused) == 0:
		w.WriteHeader(http.StatusNoContent)
		return nil
	case len(events.Records) == 0:
		status = http.StatusBadRequest
	}
	return l.Fail(w, status, fmt.Sprintf("refused %d of %d entries; entry %d: %s", len(refused), events.Count, refused[0].Number+1, refused[0].Reason))
}

func (l *loki) Fail(w http.ResponseWriter, status int, message string) error {
	http.Error(w, message, status)
	return nil
}
