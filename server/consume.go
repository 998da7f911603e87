package server

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// counted is the response to a change of messages or dead letters.
type counted struct {
	Count int `json:"count"`
}

// openConsumer checks the parameters and returns the log and the consumer of the request.
func (c *call) openConsumer() (*openLog, *consumer, error) {
	l, err := c.openLog()
	if err != nil {
		return nil, nil, err
	}
	if err := offsets.CheckName(c.req.PathValue("group")); err != nil {
		return nil, nil, fmt.Errorf("group: %w", err)
	}
	return l, c.consumer(l), nil
}

func (s *Server) fetch(c *call) error {
	limit := int(c.number("limit", 100, 1, 1000))
	wait := c.duration("wait", 20*time.Second, 0, 5*time.Minute)
	leaseFor := c.duration("lease", 30*time.Second, time.Millisecond, maxLease)
	order := followGroup
	if c.flag("ordered") {
		order = keepOrder
	} else if c.has("ordered") {
		order = ignoreOrder
	}
	onMismatch := reader.MismatchFail
	if c.choice("on_mismatch", "fail", "warn") == "warn" {
		onMismatch = reader.MismatchWarn
	}
	start := c.offsets("start", time.Now())
	to, err := grammar.GroupOffset(start, c.values.Get("start"), reader.TimeRange{})
	c.reject("start", err)
	if start.Partition != nil {
		c.reject("start", errors.New("a new group starts in all partitions; use seek with create=true for one partition"))
	}
	l, con, err := c.openConsumer()
	if err != nil {
		return err
	}
	c.endAtShutdown()
	opts := &group.Options{
		Start: to, OnMismatch: onMismatch, Logger: s.opts.Logger, MaxAttempts: s.opts.MaxAttempts,
		RetryFor: s.opts.RetryFor, RetryDelay: s.opts.RetryDelay, RetryMax: max(s.opts.RetryDelay, 30*time.Second),
	}
	private.Of(opts).Lease()
	m, err := con.join(c.ctx, l.loc, c.req.PathValue("group"), order, opts)
	if err != nil {
		c.turnedAway = hasType[*apiError](err)
		return err
	}
	leases, err := m.fetch(c.ctx, limit, wait, leaseFor)
	// A client takes an empty response for the end of the log, so a fetch outlasts a rotation, unless
	// that waits for acks. One attempt follows the last check, because the rotation may just have ended.
	for again := l.kind == inspect.KindFile; again && len(leases) == 0 && cmp.Or(err, c.ctx.Err(), m.life.Err()) == nil; {
		var pause time.Duration
		if again = m.member.Rotating() && !m.leased(); again {
			pause = leaseCheck
		}
		leases, err = m.fetch(c.ctx, limit, pause, leaseFor)
	}
	if len(leases) == 0 && err == nil && s.life.Err() != nil && m.member.Rotating() {
		return errShutdown // the new file has unread records
	}
	// A failed partition reports its error only once, and would then look empty.
	err = cmp.Or(err, m.member.Stalled())
	if err == nil && len(leases) == 0 {
		err = private.Of(m.member).Failing()
	}
	// After a stop, the server stays a member, because clients may still be working on other partitions.
	continues := hasType[*group.PartitionError](err) || hasType[*group.StuckError](err) || store.Shortage(err)
	if err != nil && !continues {
		return errors.Join(err, con.leaveIf(m))
	}
	if err != nil && len(leases) == 0 {
		return err
	}
	if len(leases) == 0 {
		err = private.Of(m.member).Full() // becomes a notice, because the log would look empty
	}
	buf := replyBuffers.Get().(*[]byte)
	defer replyBuffers.Put(buf)
	problems := m.notes(l, leases, err)
	*buf, err = appendFetched((*buf)[:0], leases, problems)
	// Only now does a disconnect mean a loss. Later, the client may have the whole response.
	if err = cmp.Or(err, c.req.Context().Err()); err == nil {
		// With its length known, the response needs no last chunk after the flush.
		c.Header().Set("Content-Length", strconv.Itoa(len(*buf)))
		c.Header().Set("Content-Type", "application/json")
		if _, err = c.Write(*buf); err == nil {
			err = c.flush()
		}
	}
	if err != nil { // the client has not received the messages
		var receipts []string
		for _, l := range leases {
			receipts = append(receipts, l.receipt)
		}
		for _, l := range m.take(receipts, false) {
			l.message.Release()
		}
	}
	return err
}

var replyBuffers = sync.Pool{New: func() any { return new([]byte) }}

// appendFetched appends the response to a fetch. encoding/json would check each record again,
// which takes longer than the rest of the request. Receipts and IDs need no escapes.
func appendFetched(dst []byte, leases []lease, problems notes) ([]byte, error) {
	dst = append(dst, `{"messages":[`...)
	for i, l := range leases {
		if i > 0 {
			dst = append(dst, ',')
		}
		message := l.message
		dst = append(append(dst, `{"receipt":"`...), l.receipt...)
		dst = append(append(dst, `","id":"`...), message.String()...)
		dst = strconv.AppendInt(append(dst, `","partition":`...), int64(message.Partition()), 10)
		dst = strconv.AppendUint(append(dst, `,"offset":`...), message.Offset, 10)
		dst = strconv.AppendInt(append(dst, `,"attempts":`...), int64(message.Attempts), 10)
		if data := message.Data; jsonl.CheckStrict(data, len(data)) == nil {
			dst = jsonl.AppendCompact(append(dst, `,"record":`...), data)
		} else {
			dst = append(base64.StdEncoding.AppendEncode(append(dst, `,"record_b64":"`...), data), '"')
		}
		dst = append(dst, '}')
	}
	dst = append(dst, ']')
	if len(problems.Notices) == 0 {
		return append(dst, "}\n"...), nil
	}
	object, err := encodeJSON(problems)
	if err != nil {
		return dst, err
	}
	return fmt.Appendf(dst, ",%s\n", bytes.TrimSpace(object[1:])), nil // its closing brace ends the response
}

// notes describes the leased records that may be wrong, and the failure of a partition, if any.
// A block is read once, but every response with one of its records has the notice.
func (m *membership) notes(log *openLog, leases []lease, failed error) notes {
	found := findings{log: log.name, paths: log.paths}
	for _, l := range leases {
		if n := private.Of(l.message).Notice(); n != nil {
			found.add(query.Event{Kind: query.Warning, Path: n.Log, ID: topic.ID{Partition: l.message.Partition()}, Err: n})
		}
	}
	all := found.notes()
	if failed != nil {
		code := notice.InputIncomplete
		if hasType[*partition.CorruptError](failed) {
			code = notice.RecordsDamaged
		} else if hasType[*group.LostError](failed) {
			code = notice.RecordsTrimmed
		}
		all.add(apiNotice{Code: code, Message: log.paths.apply(failed.Error()), AffectsResult: true, Log: log.name})
	}
	return all
}

// fetch leases up to limit messages. It waits only for the first. The result is valid even
// with an error, and the end of ctx or of the membership is not an error.
func (m *membership) fetch(ctx context.Context, limit int, wait, leaseFor time.Duration) ([]lease, error) {
	// Even without a wait, a fetch gets a moment for its turn.
	ctx, cancel := context.WithTimeout(ctx, max(wait, leaseCheck))
	defer cancel()
	defer context.AfterFunc(m.life, cancel)()
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return nil, nil
	}
	var message *group.Message
	var err error
	for {
		if message, err = m.puller.TryNext(); err == group.ErrNone && wait > 0 {
			message, err = m.puller.Next(ctx)
		}
		if !errors.Is(err, group.ErrHidden) { // which is reported once, and concerns no other partition
			break
		}
	}
	var batch []*group.Message
	for size := 0; err == nil; message, err = private.Of(m.puller).TryMore() {
		// A retry is delivered alone. Otherwise a record that crashes its client would also
		// use up the attempts of the rest of its batch.
		message.Keep()
		if message.Attempts > 1 && len(batch) > 0 {
			message.Release()
			break
		}
		batch = append(batch, message)
		size += len(message.Data)
		if message.Attempts > 1 || len(batch) == limit || size >= maxReplyBytes {
			break
		}
	}
	if err == group.ErrNone || err == context.Cause(ctx) {
		err = nil
	}
	return m.lease(batch, leaseFor), err
}

func (s *Server) ack(c *call) error {
	var body struct{ Receipts []string }
	return c.answer(&body, &body.Receipts, func(m *membership) (map[string]bool, error) {
		if err := m.checkOrder(body.Receipts); err != nil {
			return nil, err
		}
		return m.finish(m.take(body.Receipts, false), (*group.Message).Ack)
	})
}

func (s *Server) nack(c *call) error {
	var body struct {
		Receipts []string
		Error    string
		Dead     bool
	}
	return c.answer(&body, &body.Receipts, func(m *membership) (map[string]bool, error) {
		return m.finish(m.take(body.Receipts, !body.Dead), func(message *group.Message) {
			if reason := errors.New(cmp.Or(body.Error, "nacked by an HTTP client")); body.Dead {
				message.Dead(reason)
			} else {
				message.Nack(reason)
			}
		})
	})
}

func (s *Server) renew(c *call) error {
	var body struct{ Receipts []string }
	leaseFor := c.duration("lease", 0, time.Millisecond, maxLease)
	return c.answer(&body, &body.Receipts, func(m *membership) (map[string]bool, error) {
		return m.renew(body.Receipts, leaseFor), nil
	})
}

// answer decodes body, and calls apply, which returns the receipts that were still valid.
func (c *call) answer(body any, receipts *[]string, apply func(*membership) (map[string]bool, error)) error {
	_, con, err := c.openConsumer()
	if err != nil {
		return err
	}
	if err := c.decode(body); err != nil {
		return err
	}
	if *receipts == nil {
		return failure(http.StatusBadRequest, `the body has no receipts; send {"receipts":[…]} with the receipt of each message`)
	}
	var answered map[string]bool
	con.mu.RLock()
	if con.membership != nil {
		answered, err = apply(con.membership)
	}
	con.mu.RUnlock()
	if err != nil {
		return err
	}
	if expired := slices.DeleteFunc(*receipts, func(receipt string) bool { return answered[receipt] }); len(expired) > 0 {
		e := failure(http.StatusConflict, "%d of %s expired, were already used, or belong to a released partition; their messages may be delivered again",
			len(expired), ui.Count(len(expired)+len(answered), "receipt"))
		e.Expired = expired
		return e
	}
	return c.reply(counted{len(answered)})
}

// finish applies an ack or nack, and returns the receipts for which that is durable.
func (m *membership) finish(ended []lease, apply func(*group.Message)) (map[string]bool, error) {
	for _, l := range ended {
		apply(l.message)
	}
	if err := m.member.CommitSync(); errors.Is(err, group.ErrFenced) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	answered := map[string]bool{}
	for _, l := range ended {
		if private.Of(l.message).Committed() {
			answered[l.receipt] = true
		}
	}
	return answered, nil
}
