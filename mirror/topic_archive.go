package mirror

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// wanted returns the topic.json that the destination should have. old is its current one, and m is that of the source.
// A copy in object storage outlives the retention of the source, so it keeps a partition that the source has deleted,
// and only marks it as hidden from producers, which means that it gets no new records.
func (j *job) wanted(old, m *topic.Meta) (*topic.Meta, error) {
	if !j.to.Can(store.Archival) || len(m.Deleted) == 0 {
		return m, nil
	}
	want := *m
	want.Deleted, want.Hidden.Producers = nil, slices.Clone(m.Hidden.Producers)
	for _, i := range m.Deleted {
		err := error(fs.ErrNotExist)
		if !slices.Contains(old.Deleted, i) { // the old topic.json may be lost, so look for the partition itself
			_, err = j.to.partition(i).Stat()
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

// claimArchive copies one partition before all others if the destination is a topic in object storage that has no
// records yet. Otherwise, if mirrors of two different topics started at once with this destination, each could fill
// some of its partitions.
func (j *job) claimArchive(ctx context.Context, m *topic.Meta) error {
	if !j.to.Can(store.Archival) || j.hasRecords.Load() {
		return nil
	}
	for _, i := range m.All() {
		j.mu.Lock()
		at := j.at[i]
		j.mu.Unlock()
		if l := j.link(m, i); at.next < at.end {
			err := j.limited(ctx, func() error { return l.close(l.openAndCopy(ctx)) })
			if isDamage(err) {
				return nil // the damage is reported later, when all partitions are copied
			}
			return err
		}
	}
	return nil
}
