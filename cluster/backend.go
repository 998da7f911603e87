package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const (
	format       = 1
	formatKey    = "jlq.format"
	nameKey      = "jlq.name"
	streamPrefix = "jlq~"

	// headerBytes is the part of max_payload that is reserved for headers.
	headerBytes = 256

	// maxReads limits the replies on their way to one connection. The server disconnects a
	// client that has more than 64 MiB pending.
	maxReads = 16
)

// backend implements store.Backend and store.Logs on one connection.
type backend struct {
	opts     Options
	conn     *nats.Conn
	maxBytes int
	reads    chan struct{} // has an element for each further read that may start

	timedOut atomic.Pointer[time.Time] // when an operation last timed out
	denied   sync.Map                  // the errors of the subjects for which the server refused permission
}

func (*backend) Capabilities() store.Capability { return store.Replication | store.Retention }

func (s *backend) MaxBytes() int { return s.maxBytes }

// escape validates a name and joins its elements with separator. A dot becomes =, because
// a stream name or an element of a subject cannot contain one.
func escape(name, separator string) (string, error) {
	if name == "" {
		return "", errors.New("the URL has no log name; use nats://HOST:PORT/NAME")
	}
	for element := range strings.SplitSeq(name, "/") {
		if err := offsets.CheckName(element); err != nil {
			return "", err
		}
	}
	return strings.NewReplacer(".", "=", "/", separator).Replace(name), nil
}

func unescape(element string) string { return strings.ReplaceAll(element, "=", ".") }

// logName matches a log, a partition and its dead letters. With any other name, the subjects of
// two logs could overlap.
var logName = regexp.MustCompile(`^[^/]+((/dead/[^/]+)?/(0|[1-9][0-9]*))?$`)

// newLog returns the log with a name, which need not exist. A log outside a topic uses the
// stream of partition 0, so the server keeps a log and a topic from sharing a name.
func (s *backend) newLog(name string) (*log, error) {
	escaped, err := escape(name, "~")
	if err == nil && !logName.MatchString(name) {
		err = fs.ErrNotExist
	}
	if !strings.Contains(name, "/") {
		escaped += "~0"
	}
	stream := streamPrefix + escaped
	return &log{backend: s, name: name, stream: stream, subject: strings.ReplaceAll(stream, "~", ".")}, err
}

func (l *log) config(first uint64) jetstream.StreamConfig {
	config := jetstream.StreamConfig{
		Name: l.stream, Subjects: []string{l.subject + ".*"}, Replicas: l.opts.Replicas, Storage: jetstream.FileStorage,
		AllowAtomicPublish: true, AllowDirect: true,
		Discard:  jetstream.DiscardNew, // a size limit that an operator adds must not drop records silently
		Metadata: map[string]string{formatKey: strconv.Itoa(format), nameKey: l.name},
	}
	if first > 0 {
		config.FirstSeq = first + 1
	}
	return config
}

func (s *backend) CreateLog(name string, first uint64) error {
	l, err := s.newLog(name)
	if err != nil {
		return err
	}
	return s.retry(context.Background(), func(ctx context.Context) error {
		err := s.createStream(ctx, l.config(first))
		if err == nil {
			_, err = s.info(ctx, l.stream, "")
		}
		if err == fs.ErrNotExist { // another client is creating it, and not every server knows it yet
			return transient{errors.New("the new stream is not ready")}
		}
		return err
	})
}

// createStream tries once to create a stream, unless it exists.
func (s *backend) createStream(ctx context.Context, config jetstream.StreamConfig) error {
	if err := s.api(ctx, "STREAM.CREATE."+config.Name, config, &struct{}{}); err != fs.ErrExist {
		return err
	}
	return nil
}

func (s *backend) OpenLog(ctx context.Context, name string) (store.Log, error) {
	l, err := s.newLog(name)
	if err != nil {
		return nil, err
	}
	var info *jetstream.StreamInfo
	err = s.retry(ctx, func(ctx context.Context) error {
		info, err = s.info(ctx, l.stream, "")
		return err
	})
	if err != nil {
		return nil, err
	}
	switch version, err := strconv.Atoi(info.Config.Metadata[formatKey]); {
	case err != nil:
		return nil, fmt.Errorf("%w: stream %s has no %s in its metadata", partition.ErrNotLog, l.stream, formatKey)
	case version > format:
		return nil, fmt.Errorf("%w: format %d; the highest supported format is %d", partition.ErrNewerFormat, version, format)
	case info.Config.Metadata[nameKey] == name+"/0":
		return nil, partition.ErrTopic
	case info.Config.Metadata[nameKey] != name:
		return nil, fs.ErrNotExist
	}
	l.created, l.appends = info.Created, make(chan lane, maxAppends)
	for range maxAppends {
		l.appends <- lane{}
	}
	return l, nil
}

// Stat describes a log or topic as a directory. It cannot describe a lease, or the
// directories of a group.
func (s *backend) Stat(name string) (store.Info, error) {
	if store.IsFile(name) {
		e, err := s.file(name)
		return store.Info{Size: int64(len(e.Data)), ModTime: e.Time, Version: e.Sequence}, err
	}
	if name != "" {
		if _, err := s.OpenLog(context.Background(), name); err != nil && !errors.Is(err, partition.ErrTopic) {
			return store.Info{}, err
		}
	}
	return store.Info{Dir: true}, nil
}

// List returns the logs and topics if dir is "". Otherwise it returns the files in dir, and
// the directories that contain files.
func (s *backend) List(dir string) (names []string, err error) {
	if dir == "" {
		names, err = s.listLogs()
	} else {
		names, err = s.listFiles(dir)
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// listLogs returns the names that have a partition 0.
func (s *backend) listLogs() (names []string, err error) {
	for {
		var page struct {
			Total   int
			Streams []string
		}
		err := s.retry(context.Background(), func(ctx context.Context) error {
			return s.api(ctx, "STREAM.NAMES", map[string]any{"subject": "jlq.*.0.*", "offset": len(names)}, &page)
		})
		if err != nil {
			return nil, err
		}
		for _, stream := range page.Streams {
			names = append(names, unescape(strings.TrimSuffix(strings.TrimPrefix(stream, streamPrefix), "~0")))
		}
		if len(page.Streams) == 0 || len(names) >= page.Total {
			return names, nil
		}
	}
}
