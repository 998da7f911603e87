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
	"log/slog"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// Options configures Stat and Watch. A nil *Options selects the defaults.
type Options struct {
	MaxRecordBytes int          // see [reader.Options]
	Logger         *slog.Logger // nil disables logging
}

func (o *Options) open(loc store.Location) (*reader.Log, error) {
	o = cmp.Or(o, &Options{})
	return reader.Open(loc.Path(), &reader.Options{MaxRecordBytes: o.MaxRecordBytes, Logger: o.Logger, FS: loc.FS()})
}

// gauge is a way of measuring logs.
type gauge interface {
	// kind is [DirKind].
	kind(dir store.Location) (string, error)
	isTopic(loc store.Location) (bool, error)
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
	return streamGauge{}
}

// ReadTopic reads the topic.json in dir. The error matches [topic.ErrNotTopic] if dir is not a topic.
func ReadTopic(dir store.Location) (topic.Meta, error) {
	return private.Of(&topic.Options{}).ReadMeta(dir)
}

// topicAt returns the metadata of the topic at loc, or nil if it is not a topic.
func topicAt(g gauge, loc store.Location) (*topic.Meta, error) {
	if ok, err := g.isTopic(loc); !ok {
		return nil, err
	}
	meta, err := ReadTopic(loc)
	return &meta, err
}
