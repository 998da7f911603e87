package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Small files, such as the offsets of consumer groups, are entries of the key-value bucket named jlq. The NATS client's
// key-value API is not used, because it reads from replicas that may lack the latest write.
const (
	bucketStream  = "KV_jlq"
	bucketSubject = "$KV.jlq."
)

// bucket is what a connection knows about the key-value bucket that holds the small files of all logs
// in an account.
type bucket struct {
	known atomic.Pointer[bucketState] // the latest confirmed description; nil if the bucket may not exist
	// needed is how many replicas the bucket should have: as many as the most replicated log that was opened.
	needed atomic.Uint64

	raising sync.Mutex // guards raised, and is held while replicas are added
	raised  uint64     // the highest number of replicas that this connection has tried to set
}

// bucketState is a description of the key-value bucket from a leader that was confirmed to have a
// majority.
type bucketState struct {
	replicas  int
	contested bool // a former leader may not have stepped down yet, and may still answer with stale data
	// socket is the TCP connection on which the description arrived. The description is valid only for that connection,
	// because another server may reach another leader.
	socket *socket
	until  time.Time // no other leader can be elected before this time
}

func (s *backend) bucketConfig() jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name: bucketStream, Subjects: []string{bucketSubject + ">"}, Storage: jetstream.FileStorage,
		Replicas:          max(s.opts.Replicas, int(s.bucket.needed.Load())),
		MaxMsgsPerSubject: 1, AllowMsgTTL: true, AllowRollup: true, Discard: jetstream.DiscardNew,
		Metadata: map[string]string{formatKey: strconv.Itoa(format)},
	}
}

// confirmBucket checks that the bucket's leader has every write that was acknowledged before the operation began. It
// reuses a recent confirmation, so it seldom needs a request. If there is no bucket, it returns fs.ErrNotExist.
func (s *backend) confirmBucket(ctx context.Context) (*bucketState, error) {
	socket := s.link.socket.Load()
	if known := s.bucket.known.Load(); known != nil && known.socket == socket && began(ctx).Before(known.until) {
		return known, nil
	}
	info, err := s.describe(ctx, bucketStream, "", 0)
	if err == fs.ErrNotExist {
		s.bucket.known.Store(nil)
	}
	if err != nil {
		return nil, err
	}
	until, err := s.confirm(ctx, info)
	if err != nil {
		return nil, err
	}
	known := &bucketState{info.Config.Replicas, info.contested(), socket, until}
	s.bucket.known.Store(known)
	return known, nil
}

// confirmNames checks that a reply about which streams exist is current. Such a reply does not show whether its server
// still has a majority, so confirmNames checks the leader of the bucket instead.
func (s *backend) confirmNames(ctx context.Context) error {
	if _, err := s.confirmBucket(ctx); err != fs.ErrNotExist {
		return err
	}
	return nil
}

// protectBucket adds replicas to the bucket if it is known to have fewer than a log that was opened. Writers call it,
// so it also repairs a bucket that an earlier release created. A failure causes only a warning, because it leaves the
// bucket no less safe than before.
func (s *backend) protectBucket() {
	b := &s.bucket
	needed, known := b.needed.Load(), b.known.Load()
	if known == nil || uint64(known.replicas) >= needed {
		return
	}
	b.raising.Lock()
	defer b.raising.Unlock()
	if b.raised >= needed {
		return
	}
	b.raised = needed
	err := s.retry(context.Background(), func(ctx context.Context) error {
		info, err := s.info(ctx, bucketStream, "")
		switch {
		case err != nil:
			return err
		case uint64(info.Config.Replicas) < needed:
			if err := s.setReplicas(ctx, needed); hasCode(err, codeNoPeers) {
				return errors.New(errors.Unwrap(err).Error()) // waiting for another server would stall the write
			} else if err != nil {
				return err
			}
		case uint64(info.current()) >= needed:
			return nil
		}
		return transient{errors.New("the new replicas have not caught up")}
	})
	if err != nil {
		s.opts.Logger.Warn("the bucket of topics and groups has fewer replicas than a log, and cannot be given more now", "stream", bucketStream, "replicas", known.replicas, "needed", needed, "error", err)
	}
}

// setReplicas changes the bucket's number of replicas. It passes on the other settings as raw JSON, because the server
// may have some that the client does not know.
func (s *backend) setReplicas(ctx context.Context, replicas uint64) error {
	var info struct{ Config map[string]json.RawMessage }
	if err := s.api(ctx, "STREAM.INFO."+bucketStream, struct{}{}, &info); err != nil {
		return err
	}
	info.Config["num_replicas"] = strconv.AppendUint(nil, replicas, 10)
	return s.api(ctx, "STREAM.UPDATE."+bucketStream, info.Config, &struct{}{})
}

func (s *backend) MetaReplicas(ctx context.Context) (configured, current int, err error) {
	err = s.retry(ctx, func(ctx context.Context) error {
		info, err := s.info(ctx, bucketStream, "")
		if err == nil {
			configured, current = info.Config.Replicas, info.current()
		} else if err == fs.ErrNotExist {
			return nil
		}
		return err
	})
	return configured, current, err
}
