package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/storage/store"
)

// The error codes of JetStream, from errors.json of nats-server.
const (
	codeAccountFull     jetstream.ErrorCode = 10002
	codeStarting        jetstream.ErrorCode = 10004
	codeNoPeers         jetstream.ErrorCode = 10005
	codeNotClustered    jetstream.ErrorCode = 10006 // also sent by a server that is starting
	codeNoLeader        jetstream.ErrorCode = 10008
	codeNotLeader       jetstream.ErrorCode = 10009
	codeServerFull      jetstream.ErrorCode = 10023
	codeTooManyStreams  jetstream.ErrorCode = 10027
	codeNoMessage       jetstream.ErrorCode = 10037
	codeCannotReserve   jetstream.ErrorCode = 10047
	codeMessageTooLarge jetstream.ErrorCode = 10054
	codeStreamExists    jetstream.ErrorCode = 10058
	codeNoStream        jetstream.ErrorCode = 10059
	codeWrongSequence   jetstream.ErrorCode = 10071
	codeSingleServer    jetstream.ErrorCode = 10074
	codeStoreFailed     jetstream.ErrorCode = 10077 // also sent when the stream has reached one of its limits
	codeNeedsMaxBytes   jetstream.ErrorCode = 10113
	codeOffline         jetstream.ErrorCode = 10118
	codeNoTier          jetstream.ErrorCode = 10120
	codeMaxBytesTooHigh jetstream.ErrorCode = 10122
	codeWriteInFlight   jetstream.ErrorCode = 10164
	codeQueueFull       jetstream.ErrorCode = 10167
	codeIncompleteBatch jetstream.ErrorCode = 10176
	codeBatchTooLarge   jetstream.ErrorCode = 10199
	codeTooManyBatches  jetstream.ErrorCode = 10210
)

// outageCodes lists the errors of a server that does not reach a leader.
var outageCodes = []jetstream.ErrorCode{codeStarting, codeNotClustered, codeNoLeader, codeNotLeader}

// transientCodes lists the errors, apart from outageCodes, after which a request is repeated. The
// text explains the error to the user if it lasts until the timeout.
var transientCodes = map[jetstream.ErrorCode]string{
	codeNoPeers:         "the replicas cannot be placed; start more servers, free space on them, or use fewer replicas",
	codeOffline:         "every server that stores the stream is down",
	codeQueueFull:       "the server is overloaded",
	codeTooManyBatches:  "the server is overloaded, or its max_inflight limits for batches are too low",
	codeIncompleteBatch: "the server did not receive all records of a batch in time",
}

// remedies says what to do about a refusal.
var remedies = map[jetstream.ErrorCode]string{
	codeAccountFull:     "the storage of the account is full; raise its limit, or free space with 'jlq trim'",
	codeServerFull:      "the storage of the server is full; raise its max_file_store",
	codeTooManyStreams:  "each partition needs a stream, and another for idempotency keys; raise the account's max_streams",
	codeCannotReserve:   "the storage of the account or server is used or reserved; raise its limit, or give the stream a lower size limit",
	codeMessageTooLarge: "a record exceeds the max_msg_size of the stream",
	codeNoTier:          "the account does not allow this number of replicas",
	codeMaxBytesTooHigh: "give the stream a lower size limit",
}

var (
	// errNoMessage reports that a stream exists, but lacks the requested message.
	errNoMessage = errors.New("no such message")
	// errStranger reports a reply that did not come from the expected stream.
	errStranger = errors.New("another program or stream answers the subjects of jlq")
	// errNoReply is the cause with which an attempt is canceled at its time limit.
	errNoReply = errors.New("no reply")
)

// transient marks the failure of one attempt that backend.retry repeats.
type transient struct{ error }

func (e transient) Unwrap() error { return e.error }

// refusal is an error reply after which a request is not repeated.
type refusal struct{ *jetstream.APIError }

func (e refusal) Unwrap() error { return e.APIError }

// Is makes full storage look like a full disk.
func (e refusal) Is(target error) bool {
	return target == syscall.ENOSPC && (e.ErrorCode == codeAccountFull || e.ErrorCode == codeServerFull || e.atStreamLimit())
}

func (e refusal) atStreamLimit() bool {
	return e.ErrorCode == codeStoreFailed && strings.HasPrefix(e.Description, "maximum")
}

func (e refusal) Error() string {
	text := fmt.Sprintf("the server refused the request: %s (error %d)", e.Description, e.ErrorCode)
	if remedy, ok := remedies[e.ErrorCode]; ok {
		return text + "; " + remedy
	} else if e.atStreamLimit() {
		return text + "; the stream has reached its limit, or has too little room for this batch; raise it with 'nats stream edit', or free space with 'jlq trim'"
	}
	return text
}

// errClosed reports that the connection has ended permanently.
type errClosed struct{}

func (errClosed) Error() string        { return "the connection to the cluster is closed" }
func (errClosed) Is(target error) bool { return target == fs.ErrClosed }

// classify converts an error reply of the server to a sentinel error, a transient error or a refusal.
func classify(e *jetstream.APIError) error {
	switch e.ErrorCode {
	case codeNoStream:
		return fs.ErrNotExist
	case codeStreamExists:
		return fs.ErrExist
	case codeNoMessage:
		return errNoMessage
	case codeWrongSequence, codeWriteInFlight:
		return store.ErrConflict
	}
	if _, ok := transientCodes[e.ErrorCode]; ok || slices.Contains(outageCodes, e.ErrorCode) {
		return transient{e}
	}
	return refusal{e}
}

// hasCode reports whether err is an error reply with one of the codes.
func hasCode(err error, codes ...jetstream.ErrorCode) bool {
	e, ok := errors.AsType[*jetstream.APIError](err)
	return ok && slices.Contains(codes, e.ErrorCode)
}

// isOutage reports whether err shows that no leader can be reached through the current server.
func isOutage(err error) bool {
	return hasCode(err, outageCodes...) || slices.ContainsFunc([]error{errNoReply, errNoLeader, errCutOff, nats.ErrNoResponders}, func(target error) bool {
		return errors.Is(err, target)
	})
}

// unavailable returns the error for an operation that has timed out. err is the failure of its last
// attempt, or nil if it made none.
func (s *backend) unavailable(err error) error {
	const majority = "check that a majority of the servers are running, reach each other and have free storage"
	var reason string
	switch e, _ := errors.AsType[*jetstream.APIError](err); {
	case !s.conn.IsConnected():
		reason = "no server can be reached"
	case s.opts.Domain != "" && errors.Is(err, nats.ErrNoResponders):
		reason = fmt.Sprintf("no server of the JetStream domain %q can be reached", s.opts.Domain)
	case e != nil && !isOutage(err):
		reason = e.Description + "; " + transientCodes[e.ErrorCode]
	case err != nil && !isOutage(err):
		reason = err.Error()
	case !s.clustered:
		reason = "the server does not reply"
	case err == errCutOff:
		reason = err.Error() + "; " + majority
	default:
		reason = "no leader answers; " + majority
	}
	err = fmt.Errorf("%w after %v: %s", ErrUnavailable, s.opts.Timeout, reason)
	if s.defaultTimeout {
		return outageError{err}
	}
	return err
}

// outageError marks a timeout that followers and consumers wait out.
type outageError struct{ error }

func (e outageError) Unwrap() error      { return e.error }
func (outageError) Is(target error) bool { return target == shortage.ErrOutage }
