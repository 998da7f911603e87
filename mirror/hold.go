package mirror

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"path/filepath"
	"strconv"
	"sync"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// hold keeps a consumer group of the source at the position of the destination, until
// stop is called. Only a follower registers the group. Any copy advances an existing one.
//
// It writes offsets.json directly, because package group cannot commit in a partition that
// is hidden from consumers.
func (j *job) hold() (stop func()) {
	stop = func() {}
	if !j.from.Can(store.Retention) {
		return stop
	}
	to := j.to.Join().String()
	if abs, err := filepath.Abs(to); err == nil && j.to.Can(store.Segments) {
		to = abs
	}
	sum := sha256.Sum256([]byte(to))
	name := fmt.Sprintf("mirror-%x", sum[:4])
	place, err := offsets.Locate(j.from.Location)
	if err != nil {
		return stop // opening the source reports it
	}
	file, _, _ := offsets.Read(place) // an update reports the error
	existed := file.Groups[name] != nil
	if !existed && !j.Follow {
		return stop
	}

	var saved map[int]position // nil until an update succeeds
	warned := false
	update := func(last bool) {
		j.mu.Lock()
		at := maps.Clone(j.at)
		j.mu.Unlock()
		if place.Topic != "" && place.Partition >= 0 {
			// A group holds every partition of its topic, so it skips those that are not copied.
			at = j.withOthers(place, at[0])
		}
		// A mirror that could not start must not block retention.
		release := last && !existed && !j.started.Load()
		if saved != nil && maps.Equal(at, saved) && !release {
			return
		}
		_, err := offsets.Update(place, 0, func(f *offsets.File) error {
			if release {
				delete(f.Groups, name)
				return nil
			}
			f.Register(name) // without an entry, it holds every record
			for i, p := range at {
				key := place.Key(i)
				e, _ := f.Lookup(name, key)
				f.Set(name, key, offsets.Entry{Next: p.next, Gen: e.Gen})
			}
			return nil
		})
		if err != nil {
			if !warned {
				j.Logger.Warn("cannot update the mirror's consumer group, so retention does not follow the copy", "log", j.from.String(), "error", err)
			}
			warned = true
			return
		}
		saved = at
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.result.Group = name; release {
			j.result.Group = ""
		}
	}

	update(false) // before the start of the source is read
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for sleep(ctx, poll) == nil {
			update(false)
		}
	})
	return func() {
		cancel()
		running.Wait()
		update(true)
	}
}

// withOthers returns own as the position of the partition at place, and the end of each other
// partition of its topic. It omits those that it cannot read, so they stay held.
func (j *job) withOthers(place offsets.Place, own position) map[int]position {
	at := map[int]position{}
	if own != (position{}) {
		at[place.Partition] = own
	}
	m, _ := private.Of(&topic.Options{}).ReadMeta(place.Dir)
	for _, i := range m.All() {
		if i == place.Partition {
			continue
		}
		if log, err := reader.Open(place.Dir.Join(strconv.Itoa(i)).Path(), &reader.Options{FS: j.fs}); err == nil {
			if _, next, err := log.Bounds(context.Background()); err == nil {
				at[i] = position{next, next}
			}
			_ = log.Close() // it was only read
		}
	}
	return at
}
