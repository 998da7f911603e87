package cluster

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/position"
)

const (
	defaultReplicas = 3

	// If an account requires a size limit, a new stream gets 1/storageShare of the account's unreserved
	// storage, but at least smallestShare bytes. It cannot have all of it, because the server reserves the
	// whole limit. If the account's storage is unlimited, the stream gets unlimitedShare bytes.
	storageShare   = 16
	unlimitedShare = 1 << 30
	smallestShare  = 64 << 10
)

var errNotReady = errors.New("the new stream is not ready")

func (l *log) config(first uint64, id position.ID) jetstream.StreamConfig {
	config := jetstream.StreamConfig{
		Name: l.stream, Subjects: []string{l.subject + ".*"}, Storage: jetstream.FileStorage,
		Replicas: l.opts.Replicas, MaxBytes: l.opts.MaxStreamBytes,
		AllowAtomicPublish: true, AllowDirect: true,
		Discard:  jetstream.DiscardNew, // a size limit must not drop records silently
		Metadata: map[string]string{formatKey: strconv.Itoa(format), nameKey: l.name},
	}
	if id != "" {
		config.Metadata[idKey] = string(id)
	}
	if first > 0 {
		config.FirstSeq = first + 1
	}
	if l.domain != "" {
		// Leaf nodes pass a message to every domain that has a stream for its subject. Writers use a
		// subject with the domain, so that logs of the same name do not receive each other's records.
		own := l.subjectIn(l.domain) + ".*"
		config.Subjects = append(config.Subjects, own)
		config.SubjectTransform = &jetstream.SubjectTransformConfig{Source: own, Destination: l.subject + ".{{wildcard(1)}}"}
	}
	return config
}

// subjectIn returns l.subject with the name of a JetStream domain inserted, so that only a stream in
// that domain matches it.
func (l *log) subjectIn(domain string) string {
	return strings.Replace(l.subject, ".", ".~"+domain+".", 1)
}

func (s *backend) CreateLog(name string, first uint64, id position.ID) error {
	l, err := s.newLog(name)
	if err != nil {
		return err
	}
	err = s.retry(context.Background(), func(ctx context.Context) error {
		config := l.config(first, id)
		// By default, later partitions and dead letters get as many replicas as partition 0.
		if root, _, nested := strings.Cut(name, "/"); nested && config.Replicas == 0 && name != root+"/0" {
			model, _ := s.newLog(root) // root is a prefix of a valid name, so this cannot fail
			if info, err := s.describe(ctx, model.stream, "", 0); err == nil {
				config.Replicas = info.Config.Replicas
			} else if err != fs.ErrNotExist {
				return err
			}
		}
		if err := s.createStream(ctx, config); err != nil {
			return err
		}
		info, err := s.info(ctx, l.stream, "")
		if err == fs.ErrNotExist { // another client is creating it, and not every server knows it yet
			return transient{errNotReady}
		}
		if err != nil {
			return err
		}
		raise(&s.bucket.needed, uint64(info.Config.Replicas))
		if info.Config.Metadata[nameKey] != name || l.deleted(info.Config) {
			return nil // something else has the name, which OpenLog reports
		}
		l.created = info.Created
		err = l.pinCreation(ctx, info)
		if errors.Is(err, fs.ErrPermission) {
			return nil // only an append with an idempotency key needs the stored time, and it reports the error
		}
		return err
	})
	if err == nil {
		s.protectBucket()
	}
	return err
}

// createStream tries once to create a stream, unless it exists. It chooses the number of replicas
// if that is 0, and a size limit if that is 0 and the account requires one.
func (s *backend) createStream(ctx context.Context, config jetstream.StreamConfig) error {
	asked := config
	if config.Replicas == 0 {
		config.Replicas = 1
		if s.clustered || s.opts.Domain != "" {
			config.Replicas = defaultReplicas
		}
	}
	for {
		err := s.api(ctx, "STREAM.CREATE."+config.Name, config, &struct{}{})
		noRoom := hasCode(err, codeCannotReserve) || hasCode(err, codeNoPeers) && strings.Contains(err.Error(), "insufficient storage")
		switch {
		case err == fs.ErrExist:
			return nil
		case hasCode(err, codeSingleServer) && asked.Replicas == 0 && config.Replicas > 1:
			// The JetStream domain is a single server behind a leaf node.
			config.Replicas = 1
		case hasCode(err, codeNeedsMaxBytes) && config.MaxBytes == 0 && config.Discard == jetstream.DiscardOld:
			// Only a stream of idempotency keys discards old messages. With a smaller
			// limit, it would drop keys silently.
			config.MaxBytes, asked.MaxBytes = keyStreamBytes, keyStreamBytes
		case hasCode(err, codeNeedsMaxBytes) && config.MaxBytes == 0:
			config.MaxBytes, err = s.share(ctx, config.Replicas)
			if err != nil {
				return err
			}
		case noRoom && asked.MaxBytes == 0 && config.MaxBytes >= storageShare*smallestShare:
			config.MaxBytes /= storageShare // the servers have less room than the account
		default:
			if err == nil && config.MaxBytes != asked.MaxBytes {
				s.opts.Logger.Warn("the account requires a size limit, so appends to this stream will fail when it is full", "stream", config.Name, "limit", human.Size(config.MaxBytes))
			}
			return err
		}
	}
}

// share returns the size limit for a new stream in an account that requires one.
func (s *backend) share(ctx context.Context, replicas int) (int64, error) {
	var account jetstream.AccountInfo
	if err := s.api(ctx, "INFO", struct{}{}, &account); err != nil {
		return 0, err
	}
	// The storage limit of a tier counts the bytes of one replica. The limit of an account without
	// tiers counts those of all replicas.
	tier, ok := account.Tiers["R"+strconv.Itoa(replicas)]
	if ok {
		replicas = 1
	} else {
		tier = account.Tier
	}
	size := int64(unlimitedShare)
	if tier.Limits.MaxStore > 0 {
		size = max((tier.Limits.MaxStore/int64(replicas)-int64(tier.ReservedStore))/storageShare, smallestShare)
	}
	return min(size, cmp.Or(max(tier.Limits.StoreMaxStreamBytes, 0), size)), nil
}
