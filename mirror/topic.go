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
	"syscall"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/topicfile"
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
		m, err := topicfile.Read(j.from.Location)
		if err == nil {
			err = sameSource()
		}
		if err == nil && sameDestination != nil {
			err = sameDestination()
		}
		if err != nil {
			return err
		}
		if err = j.prepareTopic(ctx, &m); err == nil && sameDestination == nil {
			if sameDestination, err = j.to.pin(); err != nil {
				return err
			}
		}
		if err == nil {
			if dest, ok := j.to.backend.(lifecycle); ok {
				err = dest.copyTopic(ctx, j, &m)
			} else {
				err = j.copyPartitions(ctx, &m)
			}
			if j.Follow && ignore(err, context.Canceled) == nil && ctx.Err() == nil {
				continue
			}
		}
		if err != nil && ctx.Err() != nil || j.Follow && err == nil {
			return context.Cause(ctx)
		}
		// If topic.json has changed, the error may come from a deleted partition, so start again.
		if err == nil || shortage.FailedSync(err) || j.topicUnchanged(&m) {
			return err
		}
	}
}

// copyPartitions copies the partitions of the topic m. With Options.Follow, it continues until topic.json changes.
func (j *job) copyPartitions(ctx context.Context, m *topicfile.Meta) error {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	if j.Follow {
		watching.Go(func() {
			for sleep(ctx, poll) == nil && j.topicUnchanged(m) {
			}
			cancel()
		})
	}
	j.starting.Store(int64(len(m.All())))
	err := j.each(ctx, m, m.All(), (*link).run)
	if j.Follow && err == nil { // there are no partitions to follow
		<-ctx.Done()
	}
	return err
}

// topicUnchanged reports whether m is still the topic.json of the source.
func (j *job) topicUnchanged(m *topicfile.Meta) bool {
	now, err := topicfile.Read(j.from.Location)
	return err == nil && reflect.DeepEqual(&now, m)
}

// wantedTopic returns the topic.json that the destination should have. old is its current one, and m that of the source.
func (j *job) wantedTopic(old, m *topicfile.Meta) (*topicfile.Meta, error) {
	if topicfile.Guessed(old) || topicfile.Guessed(m) && old.Partitions > 0 {
		// A copy of the records files shows only the number of partitions, and not which ones are hidden.
		kept := *old
		kept.Partitions = m.Partitions
		return &kept, nil
	}
	if dest, ok := j.to.backend.(lifecycle); ok {
		return dest.keepDeleted(old, m)
	}
	return m, nil
}

// each calls do for the given partitions concurrently. The first error cancels the others. Without
// Options.Follow, a damaged partition is reported only after the others have finished.
func (j *job) each(ctx context.Context, m *topicfile.Meta, numbers []int, do func(*link, context.Context) error) error {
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
func (j *job) link(m *topicfile.Meta, i int) *link {
	return &link{job: j, from: j.from.partition(i), to: j.to.partition(i), number: i, partitions: m.Partitions}
}

// compareTopics checks that old, the topic.json of the destination, is an earlier state of m.
func (j *job) compareTopics(old, m *topicfile.Meta) error {
	switch {
	case old.Partitions == 0:
	case old.Name != m.Name && !topicfile.Guessed(old):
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
func (j *job) prepareTopic(ctx context.Context, m *topicfile.Meta) error {
	old, err := topicfile.ReadStored(j.to.Location)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, topic.ErrNotTopic) || errors.Is(err, segment.ErrTopicLost) || archive.IsLostTopic(err) {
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
	want, err := j.wantedTopic(&old, m)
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
