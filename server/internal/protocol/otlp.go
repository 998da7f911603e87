package protocol

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"example.com/jlq/internal/record/otlp"
)

const otlpProtobuf, otlpJSON = "application/x-protobuf", "application/json"
const partialSuccess, rejectedLogRecords, errorMessage, statusMessage = 1, 1, 2, 2 // field numbers of the responses

// otlpExchange is the Content-Type of a request.
type otlpExchange string

// OTLP begins an export of logs with OTLP/HTTP, in protobuf or JSON.
func OTLP(req *http.Request) Exchange {
	name, _, _ := strings.Cut(req.Header.Get("Content-Type"), ";")
	return otlpExchange(strings.ToLower(strings.TrimSpace(name)))
}

func (x otlpExchange) Decode(body []byte, out *Events) error {
	r := otlp.Reader{Received: out.Received}
	r.Reserve = out.Reserve
	switch {
	case x != otlpJSON && x != otlpProtobuf:
		return fmt.Errorf("%w %.100q; send %s or %s", ErrMediaType, string(x), otlpProtobuf, otlpJSON)
	case x == otlpProtobuf || len(body) == 0:
		r.Batch = body
	default:
		if err := out.Reserve(2 * len(body)); err != nil {
			return err
		}
		r.ReadJSON(body) // after an error, Next returns nothing
	}
	for line, _ := r.Next(); line != nil; line, _ = r.Next() {
		r.Err = out.Add(line)
	}
	out.LocalTimes = r.LocalTimes
	if r.Err == nil && r.Foreign && out.Count == 0 {
		return errors.New("the body is not OTLP logs; send no traces or metrics, and send JSON lines to /v1/logs/NAME/records")
	}
	return r.Err
}

// Reply writes an ExportLogsServiceResponse. In OTLP, a warning is a partial success that rejects no record.
func (x otlpExchange) Reply(w http.ResponseWriter, events *Events) error {
	var messages []string
	count := len(events.Refused)
	if count > 0 {
		first := events.Refused[0]
		messages = append(messages, fmt.Sprintf("log record %d: %s", first.Number+1, first.Reason))
	}
	if events.LocalTimes {
		messages = append(messages, LocalTimesWarning)
	}
	if len(messages) == 0 {
		return x.respond(w, http.StatusOK, nil, struct{}{})
	}
	message := strings.Join(messages, "; ")
	partial := protowire.AppendVarint(protowire.AppendTag(nil, rejectedLogRecords, protowire.VarintType), uint64(count))
	partial = appendText(partial, errorMessage, message)
	return x.respond(w, http.StatusOK, protowire.AppendBytes(protowire.AppendTag(nil, partialSuccess, protowire.BytesType), partial),
		map[string]any{"partialSuccess": map[string]string{"rejectedLogRecords": fmt.Sprint(count), "errorMessage": message}})
}

// Fail writes a google.rpc.Status. OTLP does not use its code.
func (x otlpExchange) Fail(w http.ResponseWriter, status int, message string) error {
	return x.respond(w, status, appendText(nil, statusMessage, message), map[string]string{"message": message})
}

// appendText appends a string field. Clients reject a response in which one is not UTF-8.
func appendText(dst []byte, number protowire.Number, text string) []byte {
	return protowire.AppendString(protowire.AppendTag(dst, number, protowire.BytesType), strings.ToValidUTF8(text, "?"))
}

// respond writes the one of two bodies that has the encoding of the request.
func (x otlpExchange) respond(w http.ResponseWriter, status int, message []byte, object any) (err error) {
	if x != otlpProtobuf {
		x = otlpJSON
		if message, err = json.Marshal(object); err != nil {
			return err
		}
	}
	w.Header().Set("Content-Type", string(x))
	w.WriteHeader(status)
	_, err = w.Write(message)
	return err
}
