package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
)

func subjectOf(name string) (string, error) {
	key, err := escape(name, ".")
	return bucketSubject + key, err
}

// entry is the last message on a subject of the key-value bucket. Its Sequence is 0 if there is none.
type entry struct {
	message
	exists bool // false if there is no message, or if it is the delete marker that 'nats kv del' leaves
}

// entry tries once to read the bucket's entry for subject. The result includes every write that was
// acknowledged before the operation began.
func (s *backend) entry(ctx context.Context, subject string) (entry, error) {
	var m message
	confirmed, err := s.confirmBucket(ctx)
	if err == nil {
		if confirmed.contested {
			m, err = s.newest(ctx, subject)
		} else {
			m, err = s.get(ctx, bucketStream, query{LastOn: subject})
		}
		if confirmed.socket != s.link.socket.Load() {
			err = transient{errors.New("the connection moved to another server")}
		}
	}
	if err == fs.ErrNotExist {
		s.bucket.known.Store(nil)
	} else if err != errNoMessage {
		return entry{m, m.header("KV-Operation") == ""}, err
	}
	return entry{}, nil
}

// newest reads the last message on a subject of the bucket while two servers may answer as its leader. A
// client sees only the first reply, which does not name its server. So newest reads twice, confirms the leader
// in between, and returns the newer message. The result is stale only if the deposed leader replies first to
// both reads, but not to the confirmation.
func (s *backend) newest(ctx context.Context, subject string) (message, error) {
	first, err := s.get(ctx, bucketStream, query{LastOn: subject})
	if err != nil && err != errNoMessage {
		return message{}, err
	}
	if _, err := s.info(ctx, bucketStream, ""); err != nil {
		return message{}, err
	}
	second, err := s.get(ctx, bucketStream, query{LastOn: subject})
	if (err == nil || err == errNoMessage) && first.Sequence > second.Sequence {
		return first, nil
	}
	return second, err
}

// put tries once to store msg in the bucket, if the last message on its subject has the
// sequence number last. It creates the bucket if necessary.
func (s *backend) put(ctx context.Context, msg *nats.Msg, last uint64) (sequence uint64, err error) {
	// A write cannot show that the bucket is missing: if anyone subscribes to its subject, as
	// 'nats sub ">"' does, the server does not report that nobody will reply.
	if s.bucket.known.Load() == nil {
		if _, err = s.confirmBucket(ctx); err == fs.ErrNotExist {
			err = s.createStream(ctx, s.bucketConfig())
		}
		if err != nil {
			return 0, err
		}
	}
	msg.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(last, 10))
	subject := msg.Subject
	if s.opts.Domain != "" { // leaf nodes do not pass the bucket's own subjects
		subject = s.apiPrefix() + subject
	}
	var ack jetstream.PubAck
	if err = s.request(ctx, &nats.Msg{Subject: subject, Header: msg.Header, Data: msg.Data}, &ack); isOutage(err) {
		s.bucket.known.Store(nil)
	} else if err == nil && ack.Stream != bucketStream {
		err = transient{errStranger}
	}
	return ack.Sequence, err
}

// file returns the current version of a file.
func (s *backend) file(name string) (e entry, err error) {
	subject, err := subjectOf(name)
	if err != nil {
		return entry{}, err
	}
	err = s.retry(context.Background(), func(ctx context.Context) error {
		e, err = s.entry(ctx, subject)
		return err
	})
	if err == nil && !e.exists {
		err = fs.ErrNotExist
	}
	return e, err
}

func (s *backend) Read(name string, limit int64) ([]byte, error) {
	e, err := s.file(name)
	if int64(len(e.Data)) > limit {
		return nil, fmt.Errorf("%w: the limit is %d bytes", vfs.ErrTooLarge, limit)
	}
	return e.Data, err
}

func (s *backend) Update(name string, _ fs.FileMode, change func(old []byte) ([]byte, error)) error {
	subject, err := subjectOf(name)
	if err != nil {
		return err
	}
	id := rand.Text()
	var seen uint64         // the sequence number of the newest version that was passed to change
	defer s.protectBucket() // deferred, because it needs the description of the bucket that the update reads
	return s.retry(context.Background(), func(ctx context.Context) error {
		e, err := s.entry(ctx, subject)
		if err != nil || e.header(writeHeader) == id {
			return err
		}
		// An earlier attempt may have been stored. The caller relies on the last call of change, so change
		// must never see an older version than before.
		if e.Sequence > 0 && e.Sequence < seen {
			return transient{errors.New("a server answers with an old version of the file")}
		}
		seen = max(seen, e.Sequence)
		var old []byte
		if e.exists {
			old = append([]byte{}, e.Data...)
		}
		data, err := change(old)
		switch {
		case err != nil || e.exists && bytes.Equal(data, e.Data):
			return err
		case len(data) > s.maxBytes:
			return fmt.Errorf("%d bytes are %w", len(data), store.ErrTooLarge)
		}
		_, err = s.put(ctx, &nats.Msg{Subject: subject, Header: nats.Header{writeHeader: {id}}, Data: data}, e.Sequence)
		if err == store.ErrConflict {
			return transient{err}
		}
		return err
	})
}

// listFiles returns the first element of each name below dir.
func (s *backend) listFiles(dir string) (names []string, err error) {
	prefix, err := subjectOf(dir)
	if err != nil {
		return nil, err
	}
	for total := 1; len(names) < total && err == nil; {
		err = s.retry(context.Background(), func(ctx context.Context) error {
			info, err := s.describe(ctx, bucketStream, prefix+".>", len(names))
			if err == nil {
				_, err = s.confirm(ctx, info)
			}
			if err != nil {
				return err
			}
			for subject := range info.State.Subjects {
				name, _, _ := strings.Cut(strings.TrimPrefix(subject, prefix+"."), ".")
				names = append(names, unescape(name))
			}
			total = info.Total
			return nil
		})
	}
	return names, err
}
