package mirror

import (
	"context"
	"slices"

	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// wanted returns the topic.json that the destination should have, given its old one and m, that of
// the source. Object storage outlives the retention of the source, so it keeps a partition that
// the source has deleted. That partition stays readable.
func (j *job) wanted(old, m *topic.Meta) *topic.Meta {
	if !j.to.Can(store.Archival) || !slices.ContainsFunc(m.Deleted, old.Has) {
		return m
	}
	want := *m
	want.Deleted, want.Hidden.Producers = nil, slices.Clone(m.Hidden.Producers)
	for _, i := range m.Deleted {
		if old.Has(i) {
			want.Hidden.Producers = append(want.Hidden.Producers, i)
		} else {
			want.Deleted = append(want.Deleted, i)
		}
	}
	slices.Sort(want.Hidden.Producers)
	return &want
}

// claimArchive copies one partition alone if the topic in object storage has no records yet.
// Mirrors of two different topics that race for it could otherwise each win some partitions.
func (j *job) claimArchive(ctx context.Context, m *topic.Meta) error {
	if !j.to.Can(store.Archival) || j.hasRecords.Load() {
		return nil
	}
	for _, i := range m.All() {
		j.mu.Lock()
		at := j.at[i]
		j.mu.Unlock()
		if l := j.link(m, i); at.next < at.end {
			err := j.limited(ctx, func() error { return l.close(l.first(ctx)) })
			if isDamage(err) {
				return nil // the copy of all partitions reports it
			}
			return err
		}
	}
	return nil
}
