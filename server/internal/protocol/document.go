package protocol

import (
	"bytes"
	"fmt"
	"net/http"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/wire"
)

// document is a request to the index API of Elasticsearch, which takes one event.
type document struct{ *bulk }

// Document begins a request that is stored like a [Bulk] request with one action.
func Document(req *http.Request) Exchange { return document{newBulk(req)} }

func (d document) Decode(body []byte, out *Events) error {
	body, err := wire.RepairUTF8(bytes.TrimSpace(jsonl.SkipBOM(body)), out.Reserve)
	if err != nil {
		return err
	}
	if err := out.Reserve(len(body)); err != nil {
		return err
	}
	if body, err = jsonl.Compact(nil, body); err != nil {
		return fmt.Errorf("the body is not one JSON document: %w", err)
	}
	return d.add(`"index"`, nil, body, out)
}

// Reply has no key "status" after a success, because rsyslog would take that for a failure.
func (d document) Reply(w http.ResponseWriter, events *Events) error {
	if len(events.Refused) > 0 {
		return d.Fail(w, http.StatusBadRequest, events.Refused[0].Reason)
	}
	return WriteElastic(w, http.StatusCreated, fmt.Appendf(nil, `{"_index":%s,"result":"created"}`, d.index.value))
}
