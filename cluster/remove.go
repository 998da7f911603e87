package cluster

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/storage/segment"
)

// deletedKey is the key of a stream's metadata that marks partition 0 as deleted. The stream
// remains only to reserve the name. The value is the name that was deleted, which is that of the
// partition or of its whole log.
const deletedKey = "jlq.deleted"

// errDeleted reports a log whose stream still exists, but is marked as deleted.
type errDeleted struct{}

func (errDeleted) Error() string {
	return "it was deleted; if that was interrupted, repeat the deletion"
}
func (errDeleted) Is(target error) bool { return target == fs.ErrNotExist }

func (s *backend) ListLogs(name string) (names []string, err error) {
	escaped, err := escape(name, "~")
	if err != nil {
		return nil, err
	}
	prefix := streamPrefix + escaped + "~"
	streams, err := s.streamNames(strings.ReplaceAll(prefix, "~", ".") + ">")
	for _, stream := range streams {
		// The subjects of another program's stream can match too.
		if rest, ok := strings.CutPrefix(stream, prefix); ok {
			names = append(names, unescape(strings.ReplaceAll(rest, "~", "/")))
		}
	}
	return names, err
}

// Remove deletes a log, a topic or a partition. It deletes the stream of partition 0 last, because
// no new log can take the name while that stream exists. Every step can be repeated. An
// interruption leaves one of these states:
//
//	before this step                  state
//	close the stream of partition 0   unchanged
//	delete the other streams          the log cannot be opened, appended to or created
//	remove the small files and keys   likewise; the other streams are gone
//	delete the stream of partition 0  likewise; a new log will inherit nothing
//
// If name is a partition, its small files are purged first, so that [backend.ListLogs] finds
// it until nothing is left. The stream of partition 0 is then emptied instead of deleted,
// because listLogs and Stat find the topic by it.
func (s *backend) Remove(name string) error {
	l, err := s.newLog(name)
	if err != nil {
		return err
	}
	info, err := s.ownStream(l.stream)
	if err != nil {
		return err
	}
	if _, err := l.findKeyStream(); err != nil { // fail before any change if the idempotency keys cannot be reached
		return err
	}
	_, partition, inTopic := strings.Cut(name, "/")
	if !inTopic || partition == "0" {
		if err := s.whileExists(info, l.close); err != nil {
			return err
		}
	}
	if !inTopic {
		others, err := s.ListLogs(name)
		if err != nil {
			return err
		}
		for _, other := range others {
			if other == "0" {
				continue
			}
			if err := s.checkNotRecreated(l.stream, info); err != nil {
				return err
			}
			if err := s.Remove(name + "/" + other); err != nil {
				return err
			}
		}
	}
	subject, err := subjectOf(name)
	if err != nil {
		return err
	}
	keys, err := l.findKeyStream()
	if err != nil {
		return err
	}
	// A purge with a filter keeps the bucket's last sequence number, so no revision is reused.
	err = s.retry(context.Background(), func(ctx context.Context) error {
		if err := s.checkNotRecreated(l.stream, info); err != nil {
			return err
		}
		return s.api(ctx, "STREAM.PURGE."+bucketStream, map[string]string{"filter": subject + ".>"}, &struct{}{})
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.whileExists(keys, s.deleteStream); err != nil {
		return err
	}
	if partition == "0" {
		return s.whileExists(info, l.emptyAndSeal)
	}
	return s.whileExists(info, s.deleteStream)
}

func (s *backend) deleteStream(ctx context.Context, info *streamInfo) error {
	return s.api(ctx, "STREAM.DELETE."+info.Config.Name, struct{}{}, &struct{}{})
}

// ownStream describes a stream. It returns nil if there is none, or jlq did not create it.
func (s *backend) ownStream(stream string) (info *streamInfo, err error) {
	err = s.retry(context.Background(), func(ctx context.Context) error {
		info, err = s.info(ctx, stream, "")
		return err
	})
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Config.Metadata[formatKey] == "" {
		return nil, nil
	}
	return info, err
}

// checkNotRecreated fails if the stream has been created since a deletion began, so that a slow
// deletion does not remove a new log of the same name. was describes the stream at the start of the
// deletion, and is nil if there was none.
func (s *backend) checkNotRecreated(stream string, was *streamInfo) error {
	now, err := s.ownStream(stream)
	if err == nil && now != nil && (was == nil || now.id() != was.id()) {
		return segment.ErrRecreated
	}
	return err
}

// whileExists retries step with a current description of the stream that was describes. It does
// nothing if was is nil, or if that stream is gone or replaced. The server cannot make step
// conditional, so this check keeps a retry from changing a new log of the same name.
func (s *backend) whileExists(was *streamInfo, step func(context.Context, *streamInfo) error) error {
	if was == nil {
		return nil
	}
	err := s.retry(context.Background(), func(ctx context.Context) error {
		now, err := s.info(ctx, was.Config.Name, "")
		if err != nil || !now.Created.Equal(was.Created) {
			return err
		}
		return step(ctx, now)
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// deleted reports whether l, or the topic that contains it, is marked as deleted.
func (l *log) deleted(config jetstream.StreamConfig) bool {
	name := config.Metadata[deletedKey]
	return name == l.name || name+"/0" == l.name
}

// close marks l as deleted, and moves its stream to a subject that no producer uses. Sealing
// would stop producers too, but a sealed stream cannot be purged.
func (l *log) close(ctx context.Context, info *streamInfo) error {
	config := info.Config
	if l.deleted(config) {
		return nil
	}
	config.Metadata[deletedKey], config.Subjects = l.name, []string{l.subject + ".deleted"}
	config.SubjectTransform = nil // its source is no longer among the subjects
	return l.api(ctx, "STREAM.UPDATE."+l.stream, config, &struct{}{})
}

// emptyAndSeal drops the records of a closed stream. The stream then gets its subjects back,
// so that a producer is refused at once instead of waiting for a reply.
func (l *log) emptyAndSeal(ctx context.Context, info *streamInfo) (err error) {
	for info.State.Msgs > 0 { // a purge misses the appends that are not committed yet
		if err := l.api(ctx, "STREAM.PURGE."+l.stream, struct{}{}, &struct{}{}); err != nil {
			return err
		}
		if info, err = l.info(ctx, l.stream, ""); err != nil {
			return err
		}
	}
	config := info.Config
	if config.Sealed {
		return nil
	}
	config.Sealed, config.Subjects = true, l.config(0, "").Subjects
	config.MaxBytes = min(config.MaxBytes, 1) // releases the storage that the server has reserved for the size limit
	return l.api(ctx, "STREAM.UPDATE."+l.stream, config, &struct{}{})
}
