// Package protocol decodes the requests of log shippers to JSON lines, and encodes the
// responses that they expect. It opens no log.
package protocol

import (
	"errors"
	"net/http"
	"time"
)

// Exchange is one request of a shipper and its response. The server calls Decode, stores
// the records, and then calls Reply. After an error at any step, it calls Fail instead.
type Exchange interface {
	// Decode passes each event of the body to out.Add or out.Refuse, in order. The body is
	// free of its content encoding. An error refuses the whole request. It is an error of
	// out, or an [http.MaxBytesError], or matches [ErrMediaType], or else describes what is malformed.
	Decode(body []byte, out *Events) error
	// Reply reports that all events are durable, except for events.Refused.
	Reply(w http.ResponseWriter, events *Events) error
	// Fail reports that the request failed. Only the statuses 429 and 503 ask for a retry.
	Fail(w http.ResponseWriter, status int, message string) error
}

// ErrMediaType reports a Content-Type that the protocol does not have.
var ErrMediaType = errors.New("unsupported content type")

// Events holds the log events that one request of a shipper contains. Each event becomes a record or is
// refused. It is not safe for concurrent use.
type Events struct {
	Received time.Time // when the request arrived; it is the time of events that have none
	MaxBytes int       // the size limit for a body that the protocol decompresses itself
	// Reserve accounts for n bytes of memory. It must be called before each allocation whose size the client
	// controls. It fails if the request is too large, or if the server is busy.
	Reserve func(n int) error

	Count   int       // the number of events, including refused ones
	Records [][]byte  // JSON lines, without their newlines
	Numbers []int     // Numbers[i] is the number of the event of Records[i], counted from 0
	Refused []Refusal // in the order of the events
	// LocalTimes is set if a record keeps a time without a zone, although its shipper gave another one.
	LocalTimes bool

	free []byte // the unused end of the buffer into which records are copied
}

// Refusal is an event that is not stored, and that a retry would not store either.
type Refusal struct {
	Number int // the number of the event in its request, counted from 0
	Reason string
}

// Overhead is the memory, in bytes, that an event needs besides its record until it is stored.
const Overhead = 256

// Add copies the record of the next event. The server refuses the event later if the record
// is not valid JSON, or is too large for the log.
func (e *Events) Add(record []byte) error {
	if err := e.next(); err != nil {
		return err
	}
	if len(record) > len(e.free) {
		size := max(len(record), min(256<<10, 16<<10+len(e.Records)<<10))
		if err := e.Reserve(size); err != nil {
			return err
		}
		e.free = make([]byte, size)
	}
	n := copy(e.free, record)
	e.Records, e.Numbers, e.free = append(e.Records, e.free[:n:n]), append(e.Numbers, e.Count-1), e.free[n:]
	return nil
}

// Refuse skips the next event. The reason must be short, also if it quotes the event.
func (e *Events) Refuse(reason string) error {
	err := e.next()
	e.Refused = append(e.Refused, Refusal{e.Count - 1, reason})
	return err
}

func (e *Events) next() error {
	const step = 64 // saves an atomic operation for each event
	e.Count++
	if e.Count%step == 1 {
		return e.Reserve(step * Overhead)
	}
	return nil
}
