package server

import (
	"errors"
	"sync"

	"example.com/jlq/audit"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// writer is the write side of a log. The first append opens it.
type writer struct {
	mu      sync.RWMutex // held for reading during an append
	open    *destination // nil while it is closed
	opening func() error // opens it once for all requests that are waiting; nil if none is

	// Metrics must not decrease when a partition is closed.
	statsMu sync.Mutex
	current map[*partition.Partition]writerStats
	closed  writerStats
}

// destination is an open partition or topic.
type destination struct {
	partition *partition.Partition
	topic     *topic.Topic
	config    partition.Config // the stored settings when it was opened
}

// writeOptions returns the options for changing the log at path. Writers are shared, so
// that the server does not lock out the commands of jlq.
func (o *Options) writeOptions(path string) (partition.Options, error) {
	opts := partition.Options{Shared: true, LockWait: o.lockWait, NoCreate: true, Logger: o.Logger}
	if remote.IsURL(path) { // records cannot be signed on a cluster
		return opts, nil
	}
	signed, err := audit.Enabled(path)
	if signed {
		opts.SigningKey = o.SigningKey
	}
	return opts, err
}

// write calls use with the open destination. If the destination has failed permanently,
// write closes it, so that the next call reopens and recovers the log.
func (l *openLog) write(o *Options, use func(*destination) error) error {
	w := &l.writer
	for {
		// A writer keeps its settings, so it would still drop records after a limit is removed.
		config, _, err := partition.ReadConfig(l.path, nil)
		if err != nil {
			return err
		}
		w.mu.RLock()
		d := w.open
		usable := d != nil && d.config == config
		if usable {
			err = use(d)
		}
		w.mu.RUnlock()

		switch {
		case needsReopen(err):
			o.Logger.Warn("reopening the log for appending", "log", l.path, "error", errors.Join(err, w.close(d)))
			return err
		case usable:
			return err
		case d != nil:
			err = w.close(d)
		default:
			err = l.openWriter(o, config)
		}
		if err != nil {
			return err
		}
	}
}

// needsReopen reports whether a new writer might succeed. A key is missing if the log became
// an audit log after it was opened.
func needsReopen(err error) bool {
	return errors.Is(err, partition.ErrPoisoned) || errors.Is(err, partition.ErrReplaced) ||
		errors.Is(err, partition.ErrForeignWrite) || errors.Is(err, partition.ErrNoKey)
}

// openWriter opens the destination. Concurrent calls share one attempt, so that appends to
// a locked log all fail after one wait.
func (l *openLog) openWriter(o *Options, config partition.Config) error {
	w := &l.writer
	w.mu.Lock()
	if w.open == nil && w.opening == nil {
		w.opening = sync.OnceValue(func() error {
			d, err := l.openDestination(o, config)
			w.mu.Lock()
			defer w.mu.Unlock()
			w.open, w.opening = d, nil
			return err
		})
	}
	opening := w.opening
	w.mu.Unlock()
	if opening == nil {
		return nil
	}
	return opening()
}

func (l *openLog) openDestination(o *Options, config partition.Config) (*destination, error) {
	opts, err := o.writeOptions(l.path)
	if err != nil {
		return nil, err
	}
	d := &destination{config: config}
	if l.kind == inspect.KindTopic {
		d.topic, err = topic.Open(l.path, &topic.Options{Partition: opts})
	} else {
		d.partition, err = ingest.Open(l.path, &opts)
	}
	if err != nil {
		return nil, err
	}
	return d, nil
}

// close closes d, unless another request has done so.
func (w *writer) close(d *destination) error {
	w.stats() // saves the final counts
	return w.discard(d)
}

// discard is close without the statistics, which wait for a cluster that is unavailable.
func (w *writer) discard(d *destination) error {
	w.mu.Lock()
	if w.open != d {
		d = nil
	} else {
		w.open = nil
	}
	w.mu.Unlock()
	return d.close()
}

func (d *destination) close() error {
	switch {
	case d == nil:
		return nil
	case d.topic != nil:
		return d.topic.Close()
	}
	return d.partition.Close()
}

// writerStats counts the work of a writer.
type writerStats struct {
	records, bytes uint64
	fsync          partition.Histogram // in nanoseconds
}

func (s *writerStats) add(other writerStats) {
	s.records += other.records
	s.bytes += other.bytes
	s.fsync.Add(other.fsync)
}

// stats returns the totals of all partitions that have been open. A partition that its topic
// has closed counts as of the previous call.
func (w *writer) stats() writerStats {
	w.mu.RLock()
	defer w.mu.RUnlock()
	var open []*partition.Partition
	if d := w.open; d != nil && d.topic != nil {
		meta := d.topic.Meta()
		for _, n := range meta.All() {
			if p, err := d.topic.Partition(n); err == nil { // the next append reports the error
				open = append(open, p)
			}
		}
	} else if d != nil {
		open = append(open, d.partition)
	}

	w.statsMu.Lock()
	defer w.statsMu.Unlock()
	var total writerStats
	current := map[*partition.Partition]writerStats{}
	for _, p := range open {
		s := p.Stats().Written
		current[p] = writerStats{s.Records, s.Bytes, s.Fsync}
		total.add(current[p])
		delete(w.current, p)
	}
	for _, last := range w.current {
		w.closed.add(last)
	}
	w.current = current
	total.add(w.closed)
	return total
}
