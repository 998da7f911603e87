package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/remote"
)

// transient marks the failure of one attempt that store.retry repeats.
type transient struct{ error }

func (e transient) Unwrap() error { return e.error }

const (
	firstAttempt = 2 * time.Second // each attempt that times out makes the next one longer
	maxPause     = 250 * time.Millisecond

	// afterOutage is the timeout of an operation that directly follows a timeout. Without it,
	// cleaning up after the failure would wait the whole timeout for each of its steps.
	afterOutage = time.Second
)

// retry calls try until its error is not transient, or the timeout has passed.
func (s *store) retry(ctx context.Context, try func(context.Context) error) error {
	timeout := s.opts.Timeout
	if at := s.timedOut.Load(); at != nil && time.Since(*at) < afterOutage {
		timeout = min(timeout, afterOutage)
	}
	return s.retryFor(ctx, timeout, firstAttempt, try)
}

// retryFor is retry with a timeout, and a limit for the first attempt.
func (s *store) retryFor(ctx context.Context, timeout, limit time.Duration, try func(context.Context) error) error {
	denied := s.denied.Load()
	for left, pause := timeout, 2*time.Millisecond; ; pause = min(2*pause, maxPause) {
		limit = min(limit, left)
		begun := time.Now()
		attempt, cancel := context.WithTimeout(ctx, limit)
		err := try(attempt)
		cancel()
		again, ok := errors.AsType[transient](err)
		switch {
		case !ok:
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case s.conn.IsClosed():
			return errors.Join(fmt.Errorf("the connection to the cluster: %w", fs.ErrClosed), s.conn.LastError())
		case s.denied.Load() != denied:
			return fmt.Errorf("%w: %v", fs.ErrPermission, *s.denied.Load())
		}
		// Time during which this process was suspended does not count.
		sleep := pause/2 + rand.N(pause)
		if left -= min(time.Since(begun), limit) + sleep; left <= 0 {
			s.timedOut.Store(new(time.Now()))
			return s.unavailable(again.error)
		}
		if errors.Is(err, context.DeadlineExceeded) {
			limit += limit / 2
		}
		time.Sleep(sleep)
	}
}

// unavailable explains a timeout whose last attempt failed with err.
func (s *store) unavailable(err error) error {
	reason := "a majority of its servers must be running"
	switch e, _ := errors.AsType[*jetstream.APIError](err); {
	case !s.conn.IsConnected():
		reason = "no server can be reached"
	case err == errShorter:
		reason = err.Error()
	case e != nil && e.ErrorCode == codeNoPeers:
		reason = fmt.Sprintf("it cannot place %d replicas (%s); start more servers or use fewer replicas", s.opts.Replicas, e.Description)
	case e != nil:
		reason = e.Description + "; " + reason
	}
	return fmt.Errorf("%w after %v: %s", ErrUnavailable, s.opts.Timeout, reason)
}

// asyncError saves a refusal of the server, which otherwise looks like a lost reply.
func (s *store) asyncError(_ *nats.Conn, _ *nats.Subscription, err error) {
	if errors.Is(err, nats.ErrPermissionViolation) {
		s.denied.Store(&err)
	}
}

// The error codes of JetStream that need their own handling.
const (
	codeNoPeers       jetstream.ErrorCode = 10005
	codeNoMessage     jetstream.ErrorCode = 10037
	codeStreamExists  jetstream.ErrorCode = 10058
	codeNoStream      jetstream.ErrorCode = 10059
	codeWrongSequence jetstream.ErrorCode = 10071
	codeWriteInFlight jetstream.ErrorCode = 10164
)

// transientCodes report an election, a server that is starting, an overload, or a batch that
// lost some of its messages.
var transientCodes = []jetstream.ErrorCode{10004, codeNoPeers, 10006, 10008, 10009, 10118, 10167, 10176, 10210}

// errNoMessage reports that a stream exists, but lacks the requested message.
var errNoMessage = errors.New("no such message")

// request sends msg once and decodes the JSON reply into result.
func (s *store) request(ctx context.Context, msg *nats.Msg, result any) error {
	reply, err := s.conn.RequestMsgWithContext(ctx, msg)
	if err != nil {
		return sendError(err)
	}
	var status struct{ Error *jetstream.APIError }
	if err := json.Unmarshal(reply.Data, &status); err != nil {
		return transient{fmt.Errorf("invalid reply on %s: %w", msg.Subject, err)}
	}
	switch e := status.Error; {
	case e == nil:
		return json.Unmarshal(reply.Data, result)
	case e.ErrorCode == codeNoStream:
		return fs.ErrNotExist
	case e.ErrorCode == codeStreamExists:
		return fs.ErrExist
	case e.ErrorCode == codeNoMessage:
		return errNoMessage
	case e.ErrorCode == codeWrongSequence, e.ErrorCode == codeWriteInFlight:
		return remote.ErrConflict
	case slices.Contains(transientCodes, e.ErrorCode):
		return transient{e}
	default:
		return fmt.Errorf("the server refused the request: %s (error %d)", e.Description, e.ErrorCode)
	}
}

// sendError classifies an error of the NATS client.
func sendError(err error) error {
	if errors.Is(err, nats.ErrMaxPayload) {
		return remote.ErrTooLarge
	}
	return transient{err}
}

// api calls an operation of the JetStream API once.
func (s *store) api(ctx context.Context, operation string, request, result any) error {
	data, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return s.request(ctx, &nats.Msg{Subject: jetstream.DefaultAPIPrefix + operation, Data: data}, result)
}

// query selects messages of a stream.
type query struct {
	Sequence  uint64 `json:"seq,omitempty"`
	LastOn    string `json:"last_by_subj,omitempty"`
	NextOn    string `json:"next_by_subj,omitempty"` // the first message on this subject from Sequence on
	Batch     uint64 `json:"batch,omitempty"`
	MaxBytes  int    `json:"max_bytes,omitempty"`
	NoHeaders bool   `json:"no_hdr,omitempty"`
}

// message is a stored message.
type message struct {
	Sequence uint64 `json:"seq"`
	Headers  []byte `json:"hdrs"`
	Data     []byte
	Time     time.Time
}

// header returns the value of a header, or "" if the message has none or they are invalid.
func (m *message) header(name string) string {
	if len(m.Headers) == 0 {
		return ""
	}
	headers, err := nats.DecodeHeadersMsg(m.Headers)
	if err != nil {
		return ""
	}
	return headers.Get(name)
}

// get reads one message from the leader of a stream, which has every acknowledged write.
func (s *store) get(ctx context.Context, stream string, q query) (message, error) {
	var reply struct{ Message message }
	err := s.api(ctx, "STREAM.MSG.GET."+stream, q, &reply)
	return reply.Message, err
}

// info describes a stream and, if filter is not empty, lists the subjects that match it.
func (s *store) info(ctx context.Context, stream, filter string) (*jetstream.StreamInfo, error) {
	var info jetstream.StreamInfo
	err := s.api(ctx, "STREAM.INFO."+stream, map[string]string{"subjects_filter": filter}, &info)
	if err == nil && info.Cluster != nil && info.Cluster.Leader == "" {
		// During an election any replica replies, and its state may be old.
		err = transient{errors.New("the stream has no leader")}
	}
	return &info, err
}
