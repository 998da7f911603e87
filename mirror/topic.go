package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"reflect"
	"slices"
	"sync"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// copyTopic copies every partition. It starts again whenever topic.json changes.
func (j *job) copyTopic(ctx context.Context) error {
	// The loop below reopens the partitions by name. sameSource and sameDestination fail if a topic was recreated
	// meanwhile.
	sameSource, err := j.from.pin()
	if err != nil {
		return err
	}
	var sameDestination func() error // nil until the destination exists
	for {
		m, err := j.from.topicMeta()
		if err == nil {
			err = sameSource()
		}
		if err == nil && sameDestination != nil {
			err = sameDestination()
		}
		if err != nil {
			return err
		}
		unchanged := func() bool {
			now, err := j.from.topicMeta()
			return err == nil && reflect.DeepEqual(now, m)
		}
		if err = j.prepareTopic(ctx, &m); err == nil && sameDestination == nil {
			if sameDestination, err = j.to.pin(); err != nil {
				return err
			}
		}
		before := j.positions()
		if err == nil {
			err = j.claimArchive(ctx, &m)
		}
		if err == nil {
			pass, cancel := context.WithCancel(ctx)
			var watching sync.WaitGroup
			if j.Follow {
				watching.Go(func() {
					for sleep(pass, poll) == nil && unchanged() {
					}
					cancel()
				})
				watching.Go(func() { j.keepRenewing(pass, before) })
			}
			j.starting.Store(int64(len(m.All())))
			err = j.each(pass, &m, m.All(), (*link).run)
			if !j.Follow && (err == nil || isDamage(err)) {
				// In object storage, rewrite each partition's catalog, the list of its objects, even if one partition
				// is damaged. Otherwise the bucket's lifecycle rule, which deletes old objects, could delete the
				// catalogs of the others.
				err = cmp.Or(err, j.renewTopic(ctx, before))
			}
			if j.Follow && err == nil { // there are no partitions to follow, so wait for topic.json to change
				<-pass.Done()
			}
			cancel()
			watching.Wait()
			if j.Follow && ignore(err, context.Canceled) == nil && ctx.Err() == nil {
				continue
			}
		}
		if err != nil && ctx.Err() != nil || j.Follow && err == nil {
			return context.Cause(ctx)
		}
		// If topic.json has changed, the error may come from a deleted partition, so start again.
		if err == nil || shortage.FailedSync(err) || unchanged() {
			return err
		}
	}
}

// each calls do for the given partitions concurrently. The first error cancels the others. Without
// Options.Follow, a damaged partition is reported only after the others have finished.
func (j *job) each(ctx context.Context, m *topic.Meta, numbers []int, do func(*link, context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	damage := make([]error, len(numbers))
	unsynced := make([]error, len(numbers))
	for k, i := range numbers {
		running.Go(func() {
			if err := do(j.link(m, i), ctx); !j.Follow && isDamage(err) {
				damage[k] = err
			} else if err != nil {
				if shortage.FailedSync(err) {
					unsynced[k] = err
				}
				cancel(err)
			}
		})
	}
	running.Wait()
	// A failed sync must end the job, even if another partition met a shortage first.
	return cmp.Or(cmp.Or(unsynced...), context.Cause(ctx), cmp.Or(damage...))
}

// link returns the link for partition i of the topic m.
func (j *job) link(m *topic.Meta, i int) *link {
	return &link{job: j, from: j.from.partition(i), to: j.to.partition(i), number: i, partitions: m.Partitions}
}

// compareTopics checks that old, the topic.json of the destination, is an earlier state of m.
func (j *job) compareTopics(old, m *topic.Meta) error {
	switch {
	case old.Partitions == 0:
	case old.Name != m.Name:
		return diverged(j.from, j.to, "it is the topic %s, but the source is %s", old.Name, m.Name)
	case old.Partitions > m.Partitions:
		return diverged(j.from, j.to, "it has %d partitions, but the source has only %d", old.Partitions, m.Partitions)
	case old.Audit && !m.Audit:
		return diverged(j.from, j.to, "it is an audit topic, but the source is not")
	}
	if i := slices.IndexFunc(old.Deleted, m.Has); i >= 0 {
		return diverged(j.from, j.to, "its partition %d was deleted", old.Deleted[i])
	}
	return nil
}

// prepareTopic checks the partitions that the destination has, creates the others, and then
// makes its topic.json equal to m.
func (j *job) prepareTopic(ctx context.Context, m *topic.Meta) error {
	old, err := j.to.topicMeta()
	missing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, topic.ErrNotTopic) || errors.Is(err, segment.ErrTopicLost) || archive.IsLostTopic(err)
	if err != nil && !missing && j.to.Can(store.Segments) {
		info, statErr := j.to.Stat()
		missing = statErr == nil && !info.Dir
	}
	if missing {
		err = j.to.claimTopic(diverged(j.from, j.to, "it exists and is not a topic"))
	}
	if err != nil {
		return err
	}
	if err := j.compareTopics(&old, m); err != nil {
		return err
	}
	open := func(l *link, ctx context.Context) error {
		l.preparing = true
		return j.limited(ctx, func() error {
			if err := l.to.addPartition(); err != nil {
				return err
			}
			return l.close(l.open(ctx))
		})
	}
	all := m.All()
	existing, _ := slices.BinarySearch(all, old.Partitions)
	for _, numbers := range [][]int{all[:existing], all[existing:]} {
		if err := j.each(ctx, m, numbers, open); err != nil {
			return err
		}
	}
	j.mu.Lock()
	for _, i := range m.Deleted {
		j.result.Behind -= j.at[i].end - j.at[i].next
		delete(j.at, i)
	}
	j.mu.Unlock()
	if j.Erasures {
		if err := j.warnOfDeletedPartitions(m.Deleted); err != nil {
			return err
		}
	}
	want, err := j.wanted(&old, m)
	if err != nil {
		return err
	}
	if reflect.DeepEqual(&old, want) {
		return j.to.storeTopic(ctx, nil)
	}
	data, err := json.Marshal(want)
	if err != nil {
		return err
	}
	return j.to.storeTopic(ctx, append(data, '\n'))
}
