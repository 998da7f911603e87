package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/storage/store"
)

// request sends msg once and decodes the JSON reply into result.
func (s *backend) request(ctx context.Context, msg *nats.Msg, result any) error {
	s.link.upload(len(msg.Data), s.opts.Timeout)
	reply, err := s.conn.RequestMsgWithContext(ctx, msg)
	if err != nil {
		return s.sendError(msg.Subject, cmp.Or(context.Cause(ctx), err))
	}
	return decode(reply.Data, result)
}

// decode returns the error in a JSON reply, or else stores the reply in result.
func decode(reply []byte, result any) error {
	var status struct{ Error *jetstream.APIError }
	if err := json.Unmarshal(reply, &status); err != nil {
		return transient{fmt.Errorf("%w: %v", errStranger, err)}
	}
	if status.Error != nil {
		return classify(status.Error)
	}
	return json.Unmarshal(reply, result)
}

// exchange makes a request on subject that can have up to n replies. It calls send with the inbox for the
// replies, and then calls receive for each reply until receive reports that it is done or fails.
func (s *backend) exchange(ctx context.Context, subject string, n int, send func(inbox string) error, receive func(*nats.Msg) (done bool, _ error)) error {
	replies := make(chan *nats.Msg, n)
	sub, err := s.conn.ChanSubscribe(s.conn.NewInbox(), replies)
	if err != nil {
		return s.sendError(subject, err)
	}
	defer unsubscribe(sub)
	if err := send(sub.Subject); err != nil {
		return s.sendError(subject, err)
	}
	for {
		select {
		case <-ctx.Done():
			return s.sendError(subject, context.Cause(ctx))
		case m := <-replies:
			if done, err := receive(m); done || err != nil {
				return err
			}
		}
	}
}

// unsubscribe ends a subscription. It ignores the error, which means only that the subscription has
// already ended with its connection.
func unsubscribe(sub *nats.Subscription) { _ = sub.Unsubscribe() }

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

// asyncError saves a permission error for sendError. The server reports it apart from the request,
// which would otherwise look as if its reply were lost.
func (s *backend) asyncError(_ *nats.Conn, _ *nats.Subscription, err error) {
	if quoted := strings.Split(err.Error(), `"`); errors.Is(err, nats.ErrPermissionViolation) && len(quoted) > 1 {
		if strings.HasPrefix(quoted[1], nats.InboxPrefix) {
			quoted[1] = nats.InboxPrefix // without an inbox no request gets a reply, so the error applies to all
		}
		s.denied.Store(quoted[1], err)
	}
}

// apiPrefix returns the start of the subjects of the JetStream API.
func (s *backend) apiPrefix() string {
	if s.opts.Domain == "" {
		return jetstream.DefaultAPIPrefix
	}
	return "$JS." + s.opts.Domain + ".API."
}

// api calls an operation of the JetStream API once.
func (s *backend) api(ctx context.Context, operation string, request, result any) error {
	data, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return s.request(ctx, &nats.Msg{Subject: s.apiPrefix() + operation, Data: data}, result)
}

// query selects messages of a NATS stream.
type query struct {
	Sequence  uint64    `json:"seq,omitempty"`
	LastOn    string    `json:"last_by_subj,omitempty"`
	NextOn    string    `json:"next_by_subj,omitempty"` // selects the first message on this subject from Sequence on
	Since     time.Time `json:"start_time,omitzero"`    // starts at a time instead of at Sequence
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

// get reads one message from a server that acts as the leader of a stream. The message is
// committed, but a leader that has lost its majority may lack later ones.
func (s *backend) get(ctx context.Context, stream string, q query) (message, error) {
	var reply struct{ Message message }
	err := s.api(ctx, "STREAM.MSG.GET."+stream, q, &reply)
	return reply.Message, err
}
