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

// Small files are the entries of the key-value bucket jlq. The client's key-value API is not
// used, because it reads from replicas that may lack the latest write.
const (
	bucketStream  = "KV_jlq"
	bucketSubject = "$KV.jlq."
)

func (s *backend) bucketConfig() jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name: bucketStream, Subjects: []string{bucketSubject + ">"}, Replicas: s.opts.Replicas, Storage: jetstream.FileStorage,
		MaxMsgsPerSubject: 1, AllowMsgTTL: true, AllowRollup: true, Discard: jetstream.DiscardNew,
		Metadata: map[string]string{formatKey: strconv.Itoa(format)},
	}
}

func subjectOf(name string) (string, error) {
	key, err := escape(name, ".")
	return bucketSubject + key, err
}

// entry is the last message on a subject of the bucket. Its Sequence is 0 if there is none.
type entry struct {
	message
	exists bool // false also for the marker that 'nats kv del' leaves
}

func (s *backend) entry(ctx context.Context, subject string) (entry, error) {
	m, err := s.get(ctx, bucketStream, query{LastOn: subject})
	if err == errNoMessage || err == fs.ErrNotExist {
		return entry{}, nil
	}
	return entry{m, m.header("KV-Operation") == ""}, err
}

// put tries once to store msg in the bucket, if the last message on its subject has the
// sequence number last. It creates the bucket if necessary.
func (s *backend) put(ctx context.Context, msg *nats.Msg, last uint64) (sequence uint64, err error) {
	msg.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(last, 10))
	var ack jetstream.PubAck
	if err = s.request(ctx, msg, &ack); errors.Is(err, nats.ErrNoResponders) {
		if err := s.createStream(ctx, s.bucketConfig()); err != nil {
			return 0, err
		}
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
	return s.retry(context.Background(), func(ctx context.Context) error {
		e, err := s.entry(ctx, subject)
		if err != nil || e.header(writeHeader) == id {
			return err
		}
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
	err = s.retry(context.Background(), func(ctx context.Context) error {
		info, err := s.info(ctx, bucketStream, prefix+".>")
		if err != nil {
			return err
		}
		for subject := range info.State.Subjects {
			name, _, _ := strings.Cut(strings.TrimPrefix(subject, prefix+"."), ".")
			names = append(names, unescape(name))
		}
		return nil
	})
	return names, err
}
