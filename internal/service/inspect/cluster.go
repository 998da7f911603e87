package inspect

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
	"example.com/jlq/partition"
)

// Stream describes how a cluster stores one partition.
type Stream struct {
	Name       string    `json:"name"`
	Leader     string    `json:"leader,omitempty"` // "" on a single server
	Replicas   int       `json:"replicas"`         // as configured
	Current    int       `json:"current_replicas"` // online and up to date
	LastAppend time.Time `json:"last_append,omitzero"`
}

// statStream describes a log on a cluster. It has no Sizes, because only a scan could
// measure the records.
func statStream(ctx context.Context, path string, log remote.Log) (*Log, error) {
	s, err := log.State(ctx)
	if err != nil {
		return nil, remote.Error("stat", path, err)
	}
	appended := appendTime(s.LastAppend)
	return &Log{
		Path: remote.Join(path), Kind: KindPartition, Start: s.Start, Next: s.Next, Records: s.Next - s.Start, Bytes: s.Bytes,
		Index: "none", Segments: []Segment{}, LastAppend: appended,
		Stream: &Stream{Name: s.Stream, Leader: s.Leader, Replicas: s.Replicas, Current: s.Current, LastAppend: appended},
	}, nil
}

// kindOfURL is [DirKind] for a cluster.
func kindOfURL(url string) (string, error) {
	if _, name, err := remote.Find(url); name == "" {
		return "", err
	}
	// topic.IsTopic would report false for a cluster that is unavailable.
	kind := KindTopic
	_, err := vfs.OS.Stat(remote.Join(url, filename.Topic))
	if errors.Is(err, fs.ErrNotExist) {
		kind = KindPartition
		_, err = vfs.OS.Stat(url)
	}
	if err != nil {
		return "", err
	}
	return kind, nil
}

// sampleStream is [watchedLog.sample] for a log on a cluster, which has one row.
func (l *watchedLog) sampleStream(url string) (rows []Growth, replaced bool, err error) {
	before, compare := l.state, l.stream != nil
	if !compare {
		if l.stream, err = remote.Open(url); err != nil {
			return nil, false, err
		}
	}
	if l.state, err = l.stream.State(context.Background()); errors.Is(err, partition.ErrReplaced) && compare {
		l.stream = nil
		_, _, err = l.sampleStream(url)
		return nil, true, err
	} else if err != nil {
		l.stream = nil
		return nil, false, remote.Error("stat", url, err)
	}
	if !compare || l.state.Next < before.Next {
		return nil, compare, nil
	}
	return []Growth{{
		Records: new(l.state.Next - before.Next), Next: new(l.state.Next),
		Bytes: max(0, l.state.Bytes-before.Bytes), Size: l.state.Bytes, appended: l.state.LastAppend,
	}}, false, nil
}
