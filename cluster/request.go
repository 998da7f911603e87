package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/storage/store"
)

// The error codes of JetStream that need their own handling.
const (
	codeNoPeers       jetstream.ErrorCode = 10005
	codeNoMessage     jetstream.ErrorCode = 10037
	codeStreamExists  jetstream.ErrorCode = 10058
	codeNoStream      jetstream.ErrorCode = 10059
	codeWrongSequence jetstream.ErrorCode = 10071
	codeWriteInFlight jetstream.ErrorCode = 10164
)

// transientCodes lists the errors after which a request is repeated.
var transientCodes = []jetstream.ErrorCode{
	10004, // the cluster has not finished starting
	codeNoPeers,
	10006, // JetStream is not in clustered mode, as on a server that is starting
	10008, // there is no leader
	10009, // this server is no longer the leader
	10118, // the stream is offline
	10167, // the stream has too many requests queued
	10176, // some messages of the batch were lost
	10210, // the stream has too many incomplete batches
}

// errNoMessage reports that a stream exists, but lacks the requested message.
var errNoMessage = errors.New("no such message")

// refusal is an error reply after which a request is not repeated.
type refusal struct{ reply *jetstream.APIError }

func (e refusal) Error() string {
	return fmt.Sprintf("the server refused the request: %s (error %d)", e.reply.Description, e.reply.ErrorCode)
}

// request sends msg once and decodes the JSON reply into result.
func (s *backend) request(ctx context.Context, msg *nats.Msg, result any) error {
	reply, err := s.conn.RequestMsgWithContext(ctx, msg)
	if err != nil {
		return s.sendError(msg.Subject, err)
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
		return store.ErrConflict
	case slices.Contains(transientCodes, e.ErrorCode):
		return transient{e}
	default:
		return refusal{e}
	}
}

// sendError classifies the failure of a request on a subject.
func (s *backend) sendError(subject string, err error) error {
	if errors.Is(err, nats.ErrMaxPayload) {
		return store.ErrTooLarge
	}
	denied, ok := s.denied.LoadAndDelete(subject)
	if !ok {
		denied, ok = s.denied.Load(nats.InboxPrefix)
	}
	if ok {
		return fmt.Errorf("%w: %v", fs.ErrPermission, denied)
	}
	return transient{err}
}

// asyncError saves a refusal of the server, which otherwise looks like a lost reply.
func (s *backend) asyncError(_ *nats.Conn, _ *nats.Subscription, err error) {
	if quoted := strings.Split(err.Error(), `"`); errors.Is(err, nats.ErrPermissionViolation) && len(quoted) > 1 {
		if strings.HasPrefix(quoted[1], nats.InboxPrefix) {
			quoted[1] = nats.InboxPrefix // no reply can arrive
		}
		s.denied.Store(quoted[1], err)
	}
}

// api calls an operation of the JetStream API once.
func (s *backend) api(ctx context.Context, operation string, request, result any) error {
	data, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return s.request(ctx, &nats.Msg{Subject: jetstream.DefaultAPIPrefix + operation, Data: data}, result)
}

// query selects messages of a stream.
type query struct {
	Sequence  uint64    `json:"seq,omitempty"`
	LastOn    string    `json:"last_by_subj,omitempty"`
	NextOn    string    `json:"next_by_subj,omitempty"` // the first message on this subject from Sequence on
	Since     time.Time `json:"start_time,omitzero"`    // in place of Sequence
	Batch     uint64    `json:"batch,omitempty"`
	MaxBytes  int       `json:"max_bytes,omitempty"`
	NoHeaders bool      `json:"no_hdr,omitempty"`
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
func (s *backend) get(ctx context.Context, stream string, q query) (message, error) {
	var reply struct{ Message message }
	err := s.api(ctx, "STREAM.MSG.GET."+stream, q, &reply)
	return reply.Message, err
}

// info describes a stream and, if filter is not empty, lists the subjects that match it.
func (s *backend) info(ctx context.Context, stream, filter string) (*jetstream.StreamInfo, error) {
	var info jetstream.StreamInfo
	err := s.api(ctx, "STREAM.INFO."+stream, map[string]string{"subjects_filter": filter}, &info)
	if err == nil && info.Cluster != nil && info.Cluster.Leader == "" {
		// During an election any replica replies, and its state may be old.
		err = transient{errors.New("the stream has no leader")}
	}
	return &info, err
}
