package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

var errStop = errors.New("stop listing")

// open reads a head with read, which is head or currentHead. It tells a log or topic that does not
// exist from one that has lost its head. A new head must not hide the latter's records.
func (b *backend) open(ctx context.Context, name string, read func(context.Context, string) (*stored, error)) (*stored, error) {
	s, err := read(ctx, name)
	if errors.Is(err, store.ErrCold) && IsLostTopic(b.whyMissing(ctx, name)) {
		return nil, &lostTopic{fmt.Errorf("%w, or run the mirror again to replace the catalog of the topic", err)}
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	if err = b.whyMissing(ctx, name); asDamage(err) == nil {
		return nil, err
	}
	if s, now := b.currentHead(ctx, name); !errors.Is(now, fs.ErrNotExist) {
		return s, now // a mirror has just created it
	}
	return nil, err
}

// whyMissing returns fs.ErrNotExist, unless other objects show that name had a head.
func (b *backend) whyMissing(ctx context.Context, name string) error {
	const enough = 1000 // records and partitions sort first, so this many other names rule out a log
	var seen int
	var records bool
	var partition string
	err := b.objects.List(ctx, name, func(file string) error {
		if dir, ok := strings.CutSuffix(file, "/"); ok && partition == "" && isPartition(dir) {
			partition = dir
		}
		records = filename.Classify(file).Kind == filename.Compressed
		seen++
		if seen == enough || records {
			return errStop
		}
		return nil
	})
	switch {
	case err != nil && err != errStop:
		return err
	case records:
		return b.lostHead(name, "the object is missing, although the prefix holds records")
	}
	if listed, err := b.topicLists(ctx, name); err != nil {
		return err
	} else if listed {
		return b.damage(headKey(name), 0, 0, "the object is missing, although the topic lists this partition; restore the partition's objects from a copy; "+
			"if all of them have expired, delete "+b.address+"/"+headKey(path.Dir(name))+" and run the mirror again")
	}
	if partition == "" {
		return fs.ErrNotExist
	}
	// A first copy stores the topic's head after those of its partitions, but before any record.
	p, err := b.head(ctx, path.Join(name, partition))
	if err == nil && p.InTopic && p.Next > p.Start {
		return &lostTopic{b.damage(headKey(name), 0, 0, "the object is missing, although the prefix holds partitions; run the mirror again to restore it")}
	}
	return cmp.Or(err, fs.ErrNotExist)
}

// lostTopic is the error of a topic whose head is missing or cold. A mirror can store that again.
type lostTopic struct{ error }

func (e *lostTopic) Unwrap() error { return e.error }

// IsLostTopic reports whether err is about a topic that has lost only its head. [StoreTopic] can replace that.
func IsLostTopic(err error) bool { return errors.As(err, new(*lostTopic)) }

func isPartition(name string) bool {
	_, ok := offsets.ParsePartition(name)
	return ok
}

// topicLists reports whether name is known to be a partition of a topic.
func (b *backend) topicLists(ctx context.Context, name string) (bool, error) {
	dir, base := path.Split(name)
	number, ok := offsets.ParsePartition(base)
	if !ok {
		return false, nil
	}
	s, err := b.head(ctx, strings.TrimSuffix(dir, "/"))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, store.ErrCold) { // a user may have access to only one log
		return false, nil
	} else if err != nil {
		return false, err
	}
	var topic struct {
		Partitions int
		Deleted    []int
	}
	return json.Unmarshal(s.Topic, &topic) == nil && number < topic.Partitions && !slices.Contains(topic.Deleted, number), nil
}

// restoreAdvice is for a lost part of the catalog.
const restoreAdvice = "restore it from a copy, or read the " + filename.CompressedExt + " objects with zstdcat"

func (b *backend) lostHead(name, reason string) error {
	d := b.damage(headKey(name), 0, 0, reason)
	d.Advice = restoreAdvice
	return d
}
