// Package inspect reports the state of a topic, partition or plain file: its status
// ([Stat]), append rate ([Watch]) and consumer lag ([Lag], [Alarm]). A path may be the URL
// of a log on a connected cluster.
//
// It modifies no file and prints nothing, and it works while writers and consumers
// are active. The JSON encoding of its results is the --json output of jlq, so keys
// and enumerated values must stay compatible.
package inspect

import (
	"cmp"
	"log/slog"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// Options configures Stat and Watch. A nil *Options selects the defaults.
type Options struct {
	MaxRecordBytes int          // see [reader.Options]
	Logger         *slog.Logger // nil disables logging

	fs vfs.FS // replaced in tests of Watch
}

func (o *Options) withDefaults() Options {
	out := *cmp.Or(o, &Options{})
	if out.fs == nil {
		out.fs = vfs.OS
	}
	return out
}

func (o *Options) open(path string) (*reader.Log, error) {
	return reader.Open(path, &reader.Options{MaxRecordBytes: o.MaxRecordBytes, Logger: o.Logger, FS: o.fs})
}

// readTopic returns the metadata of the topic at path, or nil if it is not a topic.
func readTopic(fsys vfs.FS, path string) (*topic.Meta, error) {
	if remote.IsURL(path) {
		if kind, err := kindOfURL(path); kind != KindTopic {
			return nil, err
		}
	} else if !topic.IsTopic(path, &topic.Options{Partition: partition.Options{FS: fsys}}) {
		return nil, nil
	}
	meta, err := private.Of(&topic.Options{}).ReadMeta(store.Resolve(fsys, path))
	return &meta, err
}
