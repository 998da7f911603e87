package topic

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
)

var errClosed = fmt.Errorf("topic: %w", fs.ErrClosed)

// Topic is a topic opened by [Open] or [OpenReader]. It is safe for concurrent use
// and must be closed.
type Topic struct {
	topicKey //lint:ignore U1000 private.Of uses it

	dir    store.Location
	opts   Options
	writes bool
	id     string // on a cluster, tells this topic from a later one with the same name; otherwise ""

	current    atomic.Pointer[view]
	roundRobin atomic.Uint64 // selects the target of the next record without a key
	used       atomic.Bool   // is set by Close if a local partition has stored a record

	mu     sync.Mutex // serializes opening, closing and reloading
	info   store.Info // identifies the loaded version of topic.json
	closed bool
	writers
	stop  chan struct{}
	watch sync.WaitGroup // waits for the goroutine that reloads topic.json
}

// view is an immutable snapshot of the topic's metadata and open partitions.
type view struct {
	meta    Meta
	visible []bool                 // for each partition, whether topic.json lets producers append to it
	targets []int                  // the numbers of the partitions for which visible is true
	parts   []*partition.Partition // the partitions by number; nil for one that is not open
	writes  []bool                 // for each partition, whether it is open for appending
	gone    error                  // why the topic is no longer usable, or nil
}

func newView(m Meta) *view {
	v := &view{meta: m, visible: make([]bool, m.Partitions), targets: m.Produced(),
		parts: make([]*partition.Partition, m.Partitions), writes: make([]bool, m.Partitions)}
	for _, i := range v.targets {
		v.visible[i] = true
	}
	return v
}

// with returns a copy of v in which partition i is p.
func (v *view) with(i int, p *partition.Partition, writes bool) *view {
	c := newView(v.meta)
	copy(c.parts, v.parts)
	copy(c.writes, v.writes)
	c.parts[i], c.writes[i] = p, writes
	return c
}

// Open opens a topic for appending and reading. It locks and recovers every
// partition that is visible to producers. If another process holds a lock, the
// error matches [partition.ErrLocked], unless Options.Partition.Shared is set.
// For an audit topic without its key, the error matches [partition.ErrNoKey].
// A partition that needs no repair and keeps its modes is not synced until it changes.
//
// If the partitions exceed the open-file limit, Open fails with an error that says how to raise it. A
// shared topic instead opens partitions on demand and closes the one that has been
// open longest.
func Open(dir string, opts *Options) (*Topic, error) {
	if err := store.Resolve(nil, dir).Writable("open"); err != nil {
		return nil, err
	}
	t, err := OpenReader(dir, opts)
	if err != nil {
		return nil, err
	}
	return t.openWriters(vfs.OpenLimit())
}

// openWriters turns a new reader into a producer. files is the open-file limit, or 0.
func (t *Topic) openWriters(files int) (*Topic, error) {
	t.writes = true
	if t.info == (store.Info{}) {
		// A copy without topic.json may lack partitions, so keys could go to the wrong ones.
		if _, err := topicfile.ReadStored(t.dir); err != nil {
			return nil, err
		}
	}
	if err := t.checkAppendable(t.current.Load()); errors.Is(err, partition.ErrNoKey) {
		return nil, err
	}
	targets := t.current.Load().targets
	t.writers = newWriters(t.opts.Partition.Shared, len(targets), files)
	if t.maxOpen > 0 {
		t.roundRobin.Store(rand.Uint64()) // finding the shortest partition would open all of them
	} else {
		opts := t.opts.Partition
		private.Of(&opts).PostponeSyncs()
		private.Of(&opts).SetTopicUsed(&t.used)
		if t.dir.Can(store.Segments) {
			// One sync makes topic.json and the names of all partitions durable. If the directory is unreadable, each
			// partition decides whether it can do without.
			if err := t.dir.FS().SyncDir(t.dir.Path()); err == nil {
				private.Of(&opts).SetParentSynced()
			} else if !errors.Is(err, fs.ErrPermission) {
				return nil, err
			}
		}
		for k, i := range targets {
			_, err := t.open(i, true, opts)
			if vfs.Exhausted(err) {
				err = &crowdedError{Path: t.dir.String(), Partitions: len(targets), Opened: k, Files: vfs.OpenLimit(), Err: err}
			}
			if err != nil {
				return nil, errors.Join(err, t.Close())
			}
		}
		t.roundRobin.Store(t.shortest())
	}
	t.watch.Go(t.watchMeta)
	return t, nil
}

// OpenReader opens a topic for reading. It takes no lock and writes nothing.
// Partitions are opened on demand. dir may also be a copy of a topic's records
// files alone; that topic is named after dir.
func OpenReader(dir string, opts *Options) (*Topic, error) {
	o := opts.withDefaults()
	o.Partition.FS = vfs.Anchor(o.fs(), dir)
	t := &Topic{dir: store.Resolve(o.fs(), dir), opts: o, stop: make(chan struct{})}
	info, m, err := t.read()
	if err != nil {
		return nil, err
	}
	// If partition 0 is missing, the others can still be used.
	t.id, err = t.dir.RootID()
	if errors.Is(err, fs.ErrNotExist) {
		t.id = ""
	} else if err != nil {
		return nil, err
	}
	t.info = info
	t.current.Store(newView(m))
	return t, nil
}

// read returns the version and the content of topic.json. It gets the version first, so
// that the next Refresh detects a change between the two steps.
func (t *Topic) read() (store.Info, Meta, error) {
	info, err := t.dir.Join(filename.Topic).Stat()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return info, Meta{}, err
	}
	read := topicfile.Read
	if t.writes {
		read = topicfile.ReadStored
	}
	m, err := read(t.dir)
	return info, m, err
}

// Path returns the topic directory.
func (t *Topic) Path() string { return t.dir.Path() }

// Meta returns a copy of the most recently loaded metadata; see [Topic.Refresh].
func (t *Topic) Meta() Meta { return cloneMeta(t.current.Load().meta) }

// Partition returns partition i. It is writable if the topic was opened by [Open]
// and the partition is visible to producers.
//
// The caller must not close the partition. The topic closes it in Close, in
// [Topic.Refresh] if it was deleted or hidden, or to stay within the open-file
// limit.
func (t *Topic) Partition(i int) (*partition.Partition, error) {
	v := t.current.Load()
	if err := t.usable(v, i); err != nil {
		return nil, err
	}
	if p := v.parts[i]; p != nil {
		return p, nil
	}
	return t.open(i, t.writes && v.visible[i], t.opts.Partition)
}

// usable returns an error unless the topic is usable and has partition i.
func (t *Topic) usable(v *view, i int) error {
	if v.gone != nil {
		return v.gone
	}
	return needPartition(v.meta, t.dir, i)
}

// writer returns partition i, open for appending.
func (t *Topic) writer(i int) (*partition.Partition, error) {
	v := t.current.Load()
	if err := t.usable(v, i); err != nil {
		return nil, err
	}
	if v.parts[i] != nil && v.writes[i] {
		return v.parts[i], nil
	}
	return t.open(i, true, t.opts.Partition)
}

// open opens partition i, unless another goroutine has done so. A writer replaces a reader
// that was opened while the partition was hidden from producers.
func (t *Topic) open(i int, writes bool, opts partition.Options) (*partition.Partition, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.current.Load()
	if err := t.usable(v, i); err != nil {
		return nil, err
	}
	if p := v.parts[i]; p != nil && (v.writes[i] || !writes) {
		return p, nil
	}
	do := partition.OpenReader
	if writes {
		do = partition.Open
	}
	p, err := do(t.dir.Join(strconv.Itoa(i)).Path(), &opts)
	if errors.Is(err, fs.ErrNotExist) {
		if m, readErr := topicfile.ReadStored(t.dir); readErr == nil && !m.Has(i) {
			return nil, needPartition(m, t.dir, i) // it was just deleted
		}
		return nil, fmt.Errorf("partition %d is missing and will not be recreated; restore its directory: %w", i, err)
	} else if err != nil {
		return nil, err
	}
	// The partition can be an audit log even if topic.json does not say so.
	if _, err := p.AppendBatch(nil); errors.Is(err, partition.ErrNoKey) {
		return nil, errors.Join(errors.Unwrap(err), p.Close())
	}
	if old := v.parts[i]; old != nil {
		err = old.Close() // it was only read
	}
	t.current.Store(v.with(i, p, writes))
	if writes {
		t.evict(i)
	}
	return p, err
}

// Sync blocks until every record acknowledged before the call is durable.
func (t *Topic) Sync() error {
	errs := []error{t.evictionErr()}
	v := t.current.Load()
	for i, p := range v.parts {
		if p != nil && v.writes[i] {
			errs = append(errs, p.Sync())
		}
	}
	return errors.Join(errs...)
}

// Close syncs and closes all partitions and releases their locks. A second call
// returns an error matching [fs.ErrClosed].
func (t *Topic) Close() error {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return errClosed
	}
	t.closed = true
	v := t.current.Load()
	c := newView(v.meta)
	c.gone = errClosed
	t.current.Store(c)
	t.mu.Unlock()
	close(t.stop)
	t.watch.Wait()
	t.used.Store(slices.ContainsFunc(v.parts, func(p *partition.Partition) bool {
		return p != nil && p.Writer() != nil && (p.Writer().Stats().Records > 0 || private.Of(p.Writer()).NoSpace())
	}))
	return errors.Join(t.evictionErr(), closeAll(v.parts))
}

// closeAll closes the partitions concurrently, because each one syncs.
func closeAll(parts []*partition.Partition) error {
	errs := make([]error, len(parts))
	var wg sync.WaitGroup
	for i, p := range parts {
		if p != nil {
			wg.Go(func() { errs[i] = p.Close() })
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}
