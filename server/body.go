package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
)

// Read reads the request body, with a new deadline for each call.
func (c *call) Read(p []byte) (int, error) {
	c.setDeadline(c.control.SetReadDeadline, true)
	return c.req.Body.Read(p)
}

// body returns the whole decompressed body, which may have up to limit bytes.
func (c *call) body(limit int, memory *quota) ([]byte, error) {
	if c.req.ContentLength > int64(limit) {
		return nil, bodyTooLarge(limit)
	}
	body, err := c.readDecompressed(http.MaxBytesReader(c.ResponseWriter, io.NopCloser(c), int64(limit)), limit, memory)
	switch {
	case hasType[*apiError](err):
		return nil, err
	case hasType[*http.MaxBytesError](err) || errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return nil, bodyTooLarge(limit)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, failure(http.StatusRequestTimeout, "no data of the body arrived for %v", c.server.opts.ClientTimeout)
	case err != nil:
		return nil, failure(http.StatusBadRequest, "cannot read the body: %v", err)
	}
	c.setDeadline(c.control.SetReadDeadline, false) // it would cancel a slow request
	return body, nil
}

func bodyTooLarge(limit int) error {
	return failure(http.StatusRequestEntityTooLarge, "the body is larger than %s; send smaller batches", human.Size(int64(limit)))
}

// readAll reads up to limit bytes, and reserves their memory first. most is the expected maximum.
func (c *call) readAll(r io.Reader, most, limit int, memory *quota) ([]byte, error) {
	var body []byte
	for {
		if len(body) == cap(body) {
			// The buffer grows with what has arrived, so a slow client holds little. The
			// spare byte shows the end of the body, or that it is too large.
			if len(body) > most { // middleware replaced the body
				most = limit
			}
			size := min(max(4*cap(body), 16<<10), most) + 1
			if err := c.reserveMemory(memory, size); err != nil { // the old buffer remains as garbage
				return nil, err
			}
			body = append(make([]byte, 0, size), body...)
		}
		n, err := r.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		switch {
		case len(body) > limit:
			return nil, bodyTooLarge(limit)
		case err == io.EOF:
			return body, nil
		case err != nil:
			return nil, err
		}
	}
}

// refuseBody fails unless the request has no body, or one that says nothing: generated clients send {} or null. Any other
// body may hold parameters, such as dry_run, without which the request would do what the client did not ask for.
func (c *call) refuseBody() error {
	if c.req.ContentLength == 0 {
		return nil
	}
	body, err := c.textBody(1<<10, &c.server.commandBytes)
	if err != nil && classify(err).status != http.StatusRequestEntityTooLarge {
		return err
	}
	if err == nil && saysNothing(jsonl.SkipBOM(body)) {
		return nil
	}
	return failure(http.StatusBadRequest, "this route takes no body, so nothing was done; put its parameters in the query string, as /openapi.yaml lists them")
}

// saysNothing reports whether body is blank, null or an empty object.
func saysNothing(body []byte) bool {
	var members map[string]json.RawMessage
	return len(bytes.TrimSpace(body)) == 0 || json.Unmarshal(body, &members) == nil && len(members) == 0
}

// decode reads a body of one JSON object into the struct that v points to.
func (c *call) decode(v any) error {
	body, err := c.textBody(1<<20, &c.server.commandBytes)
	if err != nil {
		return err
	}
	body = jsonl.SkipBOM(body)
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if decoder.Decode(v) != nil || len(bytes.TrimSpace(body[decoder.InputOffset():])) > 0 {
		return failure(http.StatusBadRequest, "invalid body: %s; see /openapi.yaml", bodyFault(body, reflect.TypeOf(v).Elem()))
	}
	return nil
}

// expectedValues describes the type of each field that a body can have.
var expectedValues = map[reflect.Type]string{
	reflect.TypeFor[bool]():     "true or false",
	reflect.TypeFor[string]():   "a string",
	reflect.TypeFor[[]string](): "an array of strings",
}

// bodyFault says why body does not decode into the struct type t, whose keys are the names of its fields. The errors of
// encoding/json name Go types, and differ between releases of Go.
func bodyFault(body []byte, t reflect.Type) string {
	if syntax, ok := errors.AsType[*jsonl.SyntaxError](jsonl.CheckText(body)); ok && !jsonl.IsBlank(body) {
		return fmt.Sprintf("expected one JSON object; at byte %d: %s", syntax.Position, syntax.Reason)
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(body, &members) != nil {
		return "expected one JSON object"
	}
	var known []string
	for field := range t.Fields() {
		known = append(known, strings.ToLower(field.Name))
	}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		i := slices.IndexFunc(known, func(name string) bool { return strings.EqualFold(name, key) })
		if i < 0 {
			return fmt.Sprintf("unknown key %q; this route accepts: %s", key, strings.Join(known, ", "))
		}
		if want := t.Field(i).Type; json.Unmarshal(members[key], reflect.New(want).Interface()) != nil {
			return fmt.Sprintf("%q must be %s", key, expectedValues[want])
		}
	}
	return "a key appears twice, and its first value has the wrong type" // members holds only the last value
}
