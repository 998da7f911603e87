// Package inspect reports the state of a topic, partition or plain file: its status
// ([Stat]), append rate ([Watch]) and consumer lag ([Lag], [Alarm]). A log without
// segments, as on a cluster, is measured by asking its backend.
//
// It modifies no file and prints nothing, and it works while writers and consumers
// are active. The JSON encoding of its results is the --json output of jlq, so keys
// and enumerated values must stay compatible.
package inspect

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/reader"
)

// Options configures Stat and Watch. A nil *Options selects the defaults.
type Options struct {
	MaxRecordBytes int          // the size of the largest record to read; 0 selects the reader's default
	Logger         *slog.Logger // nil disables logging
}

func (o *Options) open(loc store.Location) (*reader.Log, error) {
	o = cmp.Or(o, &Options{})
	logger := cmp.Or(o.Logger, slog.New(slog.DiscardHandler)) // with nil, each poll would log any damage again
	opts := &reader.Options{MaxRecordBytes: o.MaxRecordBytes, OnMismatch: reader.MismatchWarn, Logger: logger, FS: loc.FS()}
	private.Of(opts).AsStored()
	return reader.Open(loc.Path(), opts)
}

// gauge is a way of measuring logs.
type gauge interface {
	// kind is [DirKind].
	kind(dir store.Location) (string, error)
	// stat describes one log, without its groups.
	stat(ctx context.Context, loc store.Location, log *reader.Log) (*Log, error)
	// extent returns the offsets and size of one log, and the time of its last append. With
	// an error, the extent is nil or covers what could be read.
	extent(ctx context.Context, log *reader.Log) (*Extent, time.Time, error)
	sampler(loc store.Location) sampler
}

// fileGauge reads the files of a log. streamGauge asks its backend.
type (
	fileGauge   struct{}
	streamGauge struct{}
)

func gaugeFor(loc store.Location) gauge {
	if loc.Can(store.Segments) {
		return fileGauge{}
	}
	if loc.Can(store.Archival) {
		return archiveGauge{}
	}
	return streamGauge{}
}

// topicAt returns the metadata of the topic at loc, or nil if it is not a topic.
func topicAt(loc store.Location) (*topicfile.Meta, error) {
	if ok, err := topicfile.Exists(loc); !ok {
		return nil, err
	}
	meta, err := topicfile.Read(loc)
	return &meta, err
}

// DirKind returns KindTopic or KindPartition, or "" if dir is another directory, the root of
// a cluster, or a prefix of other keys in a bucket.
func DirKind(dir store.Location) (string, error) { return gaugeFor(dir).kind(dir) }

func (fileGauge) kind(loc store.Location) (string, error) {
	dir := loc.Path()
	if _, err := os.Lstat(filepath.Join(dir, filename.Topic)); err == nil {
		return KindTopic, nil
	}
	if _, err := os.Lstat(filepath.Join(dir, filename.Partition)); err == nil {
		return KindPartition, nil
	}
	if topicfile.IsCopy(loc) {
		return KindTopic, nil
	}
	// A partition is readable without partition.json.
	d, err := vfs.OpenDir(dir)
	if err != nil {
		return "", err
	}
	defer d.Close() // read-only
	for {
		names, err := d.Readdirnames(64) // not all, because a server asks for each request
		if slices.ContainsFunc(names, func(name string) bool { return filename.Classify(name).IsSegment() }) {
			return KindPartition, nil
		} else if err == io.EOF {
			return "", nil
		} else if err != nil {
			return "", err
		}
	}
}

// FindSymlink returns the path of a symbolic link among the files of the local log at loc,
// including those of its groups, or "" if there is none. It also counts the files that it visits.
// The log need not exist.
func FindSymlink(loc store.Location) (link string, files int, err error) {
	path := loc.Path()
	roots := []string{path}
	if info, err := os.Lstat(path); err != nil || !info.IsDir() {
		roots = append(roots, segment.PlainPair(path).Index)
		if p, err := offsets.Locate(loc); err == nil { // otherwise the groups cannot be opened either
			roots = append(roots, p.File, p.Prev(), p.Journal(), p.Lock, p.Groups.Path(), p.Dead.Path())
		}
	}
	for i := 0; i < len(roots) && link == "" && err == nil; i++ {
		err = filepath.WalkDir(roots[i], func(path string, entry fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
				return nil // a reader may lack access to the files of groups
			}
			files++
			if err == nil && entry.Type()&fs.ModeSymlink != 0 {
				link, err = path, fs.SkipAll
			}
			return err
		})
	}
	return link, files, err
}
