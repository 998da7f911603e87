package topic

import (
	"errors"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/partition"
)

type (
	topicKey     = private.Key[*privateTopic]
	privateTopic Topic
)

// Bind implements [private.Of].
func (*privateTopic) Bind(t *Topic) *privateTopic { return (*privateTopic)(t) }

// Router returns the partitions that are visible to producers and the routing of keys, as if the
// topic had only its first n partitions. byKey requires at least one target.
func (t *privateTopic) Router(n int) (targets []int, byKey func([]byte) int, err error) {
	v := t.current.Load()
	end, _ := slices.BinarySearch(v.targets, n)
	targets = v.targets[:end]
	return targets, func(key []byte) int { return routeKey(key, n, v.visible, targets) }, (*Topic)(t).checkAppendable(v)
}

// Hidden reports whether partition i exists and is hidden from producers.
func (t *privateTopic) Hidden(i int) bool {
	return slices.Contains(t.current.Load().meta.Hidden.Producers, i)
}

// WithWriter calls f with partition i open for appending, even if it is hidden. f must not use the topic.
func (t *privateTopic) WithWriter(i int, f func(*partition.Partition) error) error {
	defer t.acquire(i)()
	if v := t.current.Load(); v.gone != nil || !hiddenFromAll(v.meta, i) {
		p, err := (*Topic)(t).writer(i)
		if err != nil {
			return err
		}
		return f(p)
	}
	// A writer that stayed open would block the deletion of the partition.
	t.mu.Lock()
	defer t.mu.Unlock()
	opts := t.opts.Partition
	opts.NoCreate = true
	p, err := partition.Open(PartitionPath(t.dir.Path(), i), &opts)
	if err != nil {
		return err
	}
	return errors.Join(f(p), p.Close())
}
