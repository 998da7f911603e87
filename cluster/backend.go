package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const (
	format       = 1
	formatKey    = "jlq.format"
	nameKey      = "jlq.name"
	idKey        = "jlq.id"
	streamPrefix = "jlq~"

	// headerBytes is the part of max_payload that is reserved for headers.
	headerBytes = 256

	// maxReads limits the replies on their way to one connection. The server disconnects a
	// client that has more than 64 MiB pending.
	maxReads = 16
)

// backend implements store.Backend and store.Logs on one connection.
type backend struct {
	opts      Options
	conn      *nats.Conn
	link      link
	close     func()
	clustered bool   // the first server that it connected to was part of a cluster
	domain    string // the JetStream domain; "" if there is none
	maxBytes  int    // the largest record that the server accepts

	defaultTimeout bool // the user has not set Options.Timeout
	bucket         bucket

	limitsMu sync.RWMutex
	limits   map[string]int // the largest record in bytes, by log name, for NATS streams that have their own limit

	reads     chan struct{} // a semaphore that limits concurrent reads; a read takes an element
	readBytes atomic.Int64  // the bytes to request in one read, adapted so that it takes a second or two
	maxBatch  atomic.Int64  // the most records in an atomic batch
	slowReads sync.Once     // warns that an old server needs a request for each record

	timedOut   atomic.Pointer[time.Time] // when an operation last timed out
	failedOver atomic.Pointer[time.Time] // when the connection was last moved to another server because no leader answered
	// cutOff holds the time.Time at which the leader of a NATS stream last lacked a majority, keyed by stream and
	// leader.
	cutOff sync.Map
	denied sync.Map // maps a subject to the error with which the server refused permission for it
}

func (*backend) Capabilities() store.Capability { return store.Replication | store.Retention }

// MaxBytes returns the size limit of a record in the named log. For a topic, that is the lowest limit
// of its partitions.
func (s *backend) MaxBytes(name string) int {
	s.limitsMu.RLock()
	defer s.limitsMu.RUnlock()
	limit := s.maxBytes
	for log, bytes := range s.limits {
		if log == name || path.Dir(log) == name {
			limit = min(limit, bytes)
		}
	}
	return limit
}

// noteLimit remembers maxMessage, the max_msg_size of a log's stream. Zero or less means no limit.
func (s *backend) noteLimit(name string, maxMessage int) {
	s.limitsMu.Lock()
	defer s.limitsMu.Unlock()
	delete(s.limits, name)
	if maxMessage > 0 {
		s.limits[name] = max(maxMessage-headerBytes, 1)
	}
}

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

// logName matches the valid names of logs: NAME, NAME/PARTITION and, for dead letters, NAME/dead/GROUP/PARTITION.
// With any other name, the subjects of two logs could overlap.
var logName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[^/]+((/dead/[^/]+)?/(0|[1-9][0-9]*))?$`) })

// newLog returns the log with a name, which need not exist. A log outside a topic uses the
// stream of partition 0, so the server keeps a log and a topic from sharing a name.
func (s *backend) newLog(name string) (*log, error) {
	escaped, err := escape(name, "~")
	if err == nil && !logName().MatchString(name) {
		err = fs.ErrNotExist
	}
	if !strings.Contains(name, "/") {
		escaped += "~0"
	}
	stream := streamPrefix + escaped
	return &log{backend: s, name: name, stream: stream, subject: strings.ReplaceAll(stream, "~", ".")}, err
}

func (s *backend) OpenLog(ctx context.Context, name string) (store.Log, error) {
	l, err := s.newLog(name)
	if err != nil {
		return nil, err
	}
	var info *streamInfo
	err = s.retry(ctx, func(ctx context.Context) error {
		if info, err = s.info(ctx, l.stream, ""); err == fs.ErrNotExist {
			return cmp.Or(s.confirmNames(ctx), err)
		}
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
	case l.deleted(info.Config):
		return nil, errDeleted{}
	case info.Config.Metadata[nameKey] == name+"/0":
		return nil, partition.ErrTopic
	case info.Config.Metadata[nameKey] != name:
		return nil, fs.ErrNotExist
	}
	raise(&s.bucket.needed, uint64(info.Config.Replicas))
	s.noteLimit(name, int(info.Config.MaxMsgSize))
	l.created, l.replicas = info.Created, info.Config.Replicas
	l.serverVersion.Store(info.serverVersion())
	l.reported.Store(info.reported.UnixNano())
	l.home, l.inlet = info.Domain, l.subject
	if own := l.subjectIn(l.home); slices.Contains(info.Config.Subjects, own+".*") {
		l.inlet = own
	}
	l.appends = make(chan lane, maxAppends)
	for range maxAppends {
		l.appends <- lane{}
	}
	return l, nil
}

// RootID identifies the log or topic that contains name. It uses the stream of partition 0, which
// exists as long as its topic does.
func (s *backend) RootID(name string) (id string, err error) {
	root, _, _ := strings.Cut(name, "/")
	l, err := s.newLog(root)
	if err != nil {
		return "", err
	}
	err = s.retry(context.Background(), func(ctx context.Context) error {
		info, err := s.info(ctx, l.stream, "")
		id = info.id()
		return err
	})
	return id, err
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

// listLogs returns the names of all logs and topics. It finds each by the stream of its partition 0.
func (s *backend) listLogs() ([]string, error) {
	names, err := s.streamNames("jlq.*.0.*")
	for i, stream := range names {
		names[i] = unescape(strings.TrimSuffix(strings.TrimPrefix(stream, streamPrefix), "~0"))
	}
	return names, err
}

// streamNames returns the streams whose subjects overlap filter.
func (s *backend) streamNames(filter string) (names []string, err error) {
	for {
		var page struct {
			Total   int
			Streams []string
		}
		err := s.retry(context.Background(), func(ctx context.Context) error {
			if err := s.api(ctx, "STREAM.NAMES", map[string]any{"subject": filter, "offset": len(names)}, &page); err != nil {
				return err
			}
			return s.confirmNames(ctx)
		})
		if err != nil {
			return nil, err
		}
		names = append(names, page.Streams...)
		if len(page.Streams) == 0 || len(names) >= page.Total {
			return names, nil
		}
	}
}
