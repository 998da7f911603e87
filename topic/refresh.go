package topic

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// watchMeta reloads topic.json until the topic is closed. Even an idle producer must
// release a partition that is about to be deleted.
func (t *Topic) watchMeta() {
	tick := time.NewTicker(t.opts.reload)
	defer tick.Stop()
	for failing := false; ; {
		select {
		case <-t.stop:
			return
		case <-tick.C:
			err := t.Refresh()
			if err != nil && !failing && !errors.Is(err, fs.ErrClosed) {
				cmp.Or(t.opts.Partition.Logger, slog.New(slog.DiscardHandler)).Warn("cannot read topic.json; keeping the previous partition list", "topic", t.dir.String(), "error", err)
			}
			failing = err != nil
		}
	}
}

// Refresh reloads topic.json. It closes deleted partitions, and the writers of
// partitions hidden from both producers and consumers. If the topic no longer
// exists, Refresh and all later operations return a [*GoneError]. A topic opened
// by [Open] refreshes itself periodically.
func (t *Topic) Refresh() error {
	// This runs outside the lock, so that callers do not queue for an unavailable backend.
	info, err := t.dir.Join(filename.Topic).Stat()
	if errors.Is(err, store.ErrUnavailable) {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.current.Load()
	if v.gone != nil {
		return v.gone
	}
	if err == nil && info.Unchanged(t.info) {
		return nil // it was neither replaced nor edited
	}
	info, m, err := t.read()
	if err == nil && t.id != "" {
		var id string
		if id, err = t.dir.RootID(); err == nil && id != t.id {
			err = t.dir.Error("open", segment.ErrRecreated)
		}
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrNotTopic) || errors.Is(err, partition.ErrReplaced) {
		c := newView(v.meta)
		c.gone = &GoneError{path: t.dir.String(), Err: err}
		t.current.Store(c)
		return errors.Join(c.gone, closeAll(v.parts))
	} else if err != nil {
		return err // the previous view stays in use
	}
	t.info = info
	c := newView(m)
	var closing []*partition.Partition
	for i, p := range v.parts {
		switch {
		case p == nil:
		case !m.Has(i) || v.writes[i] && hiddenFromAll(m, i):
			closing = append(closing, p)
		default:
			c.parts[i], c.writes[i] = p, v.writes[i]
		}
	}
	t.current.Store(c)
	return closeAll(closing)
}

// hiddenFromAll reports whether partition i is hidden from producers and consumers. It can
// then be deleted, which an open writer would block.
func hiddenFromAll(m Meta, i int) bool {
	return slices.Contains(m.Hidden.Producers, i) && slices.Contains(m.Hidden.Consumers, i)
}
