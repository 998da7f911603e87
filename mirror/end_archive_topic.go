package mirror

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"sync"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/storage/topicfile"
)

// keepDeleted returns the topic.json that the destination should have. old is its current one, and m is that of the
// source. A copy in object storage outlives the retention of the source, so it keeps a partition that the source has
// deleted, and only marks it as hidden from producers, which means that it gets no new records.
func (o *objects) keepDeleted(old, m *topicfile.Meta) (*topicfile.Meta, error) {
	if len(m.Deleted) == 0 {
		return m, nil
	}
	want := *m
	want.Deleted, want.Hidden.Producers = nil, slices.Clone(m.Hidden.Producers)
	for _, i := range m.Deleted {
		err := error(fs.ErrNotExist)
		if !slices.Contains(old.Deleted, i) { // the old topic.json may be lost, so look for the partition itself
			_, err = o.Join(strconv.Itoa(i)).Stat()
		}
		switch {
		case err == nil:
			want.Hidden.Producers = append(want.Hidden.Producers, i)
		case errors.Is(err, fs.ErrNotExist):
			want.Deleted = append(want.Deleted, i)
		default:
			return nil, err
		}
	}
	slices.Sort(want.Hidden.Producers)
	return &want, nil
}

// copyTopic copies the partitions of the topic m, and renews the catalogs of the topic and of its idle partitions.
func (o *objects) copyTopic(ctx context.Context, j *job, m *topicfile.Meta) error {
	before := j.positions()
	if err := o.copyFirstPartition(ctx, j, m); err != nil {
		return err
	}
	if !j.Follow {
		err := j.copyPartitions(ctx, m)
		if err != nil && !isDamage(err) {
			return err
		}
		// A damaged partition must not let the catalogs of the others expire.
		return cmp.Or(err, o.renewTopic(ctx, j, before))
	}
	following, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	defer renewing.Wait()
	defer cancel()
	renewing.Go(func() {
		for sleep(following, max(cmp.Or(j.MaxLag, DefaultMaxLag), poll)) == nil {
			if err := o.renewTopic(following, j, before); err != nil && following.Err() == nil {
				j.Logger.Warn("cannot renew the catalogs of the topic, so a lifecycle rule may expire them", "log", o.String(), "error", err)
			}
		}
	})
	return j.copyPartitions(ctx, m)
}

// copyFirstPartition copies one partition before all others if the destination has no records yet. Otherwise, if mirrors
// of two different topics started at once with this destination, each could fill some of its partitions.
func (o *objects) copyFirstPartition(ctx context.Context, j *job, m *topicfile.Meta) error {
	if j.hasRecords.Load() {
		return nil
	}
	positions := j.positions()
	for _, i := range m.All() {
		if l := j.link(m, i); positions[i].next < positions[i].end {
			err := j.limited(ctx, func() error { return l.close(l.openAndCopy(ctx)) })
			if isDamage(err) {
				return nil // the damage is reported later, when all partitions are copied
			}
			return err
		}
	}
	return nil
}

// renewTopic rewrites the catalogs, the objects that list the contents, of the topic and of its partitions without new
// records. The bucket's lifecycle rule would otherwise delete them, and the topic cannot be read without them.
// before holds each partition's progress at the previous call, and is updated.
func (o *objects) renewTopic(ctx context.Context, j *job, before map[int]progress) error {
	m, err := topicfile.Read(j.to.Location)
	if err != nil {
		return err
	}
	now, copied := j.positions(), false
	var quiet []int
	for _, i := range m.All() {
		at := now[i]
		if at.published != before[i].published {
			copied = true
		} else if at.published == at.end {
			quiet = append(quiet, i)
		}
	}
	if err := archive.Renew(ctx, o.Location, copied); err != nil {
		return err
	}
	err = j.each(ctx, &m, quiet, func(l *link, ctx context.Context) error {
		if _, linked := now[l.number]; linked && !copied {
			return nil // a partition that is being copied renews its own catalog every day
		}
		return j.limited(ctx, func() error { return archive.Renew(ctx, l.to.Location, copied) })
	})
	if err == nil {
		maps.Copy(before, now)
	}
	return err
}
