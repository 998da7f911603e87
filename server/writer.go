package server

import (
	"errors"
	"sync"
	"time"

	"example.com/jlq/audit"
	"example.com/jlq/internal/ingest"
	"example.com/jlq/internal/inspect"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// lockWait is how long an append waits for another process that is writing to the log.
const lockWait = 3 * time.Second

// writer is the write side of a log. The first append opens it. Its zero value is closed.
type writer struct {
	mu sync.RWMutex // held for reading during an append
	destination
}

// destination has one of its fields set while it is open.
type destination struct {
	partition *partition.Partition
	topic     *topic.Topic
}

// writeOptions returns the options for changing the log at path. Writers are shared, so
// that the server does not lock out the commands of jlq.
func (o *Options) writeOptions(path string) (partition.Options, error) {
	opts := partition.Options{Shared: true, LockWait: lockWait, NoCreate: true, Logger: o.Logger}
	signed, err := audit.Enabled(path)
	if signed {
		opts.SigningKey = o.SigningKey
	}
	return opts, err
}

// write calls use with the open destination. If the destination has failed permanently,
// write closes it, so that the next call reopens and recovers the log.
func (l *openLog) write(o *Options, use func(destination) error) error {
	w := &l.writer
	for w.mu.RLock(); w.destination == (destination{}); w.mu.RLock() {
		w.mu.RUnlock()
		if err := l.openWriter(o); err != nil {
			return err
		}
	}
	d := w.destination
	err := use(d)
	w.mu.RUnlock()
	if needsReopen(err) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.destination == d {
			o.Logger.Warn("reopening the log for appending", "log", l.path, "error", errors.Join(err, w.close()))
		}
	}
	return err
}

// needsReopen reports whether a new writer might succeed. A key is missing if the log became
// an audit log after it was opened.
func needsReopen(err error) bool {
	return errors.Is(err, partition.ErrPoisoned) || errors.Is(err, partition.ErrReplaced) ||
		errors.Is(err, partition.ErrForeignWrite) || errors.Is(err, partition.ErrNoKey)
}

// openWriter opens the log without holding a mutex, so that concurrent appends to a locked
// log all fail after one wait. Shared writers can coexist, and the spare ones are closed.
func (l *openLog) openWriter(o *Options) error {
	opts, err := o.writeOptions(l.path)
	if err != nil {
		return err
	}
	var d destination
	if l.kind == inspect.KindTopic {
		d.topic, err = topic.Open(l.path, &topic.Options{Partition: opts})
	} else {
		d.partition, err = ingest.Open(l.path, &opts)
	}
	if err != nil {
		return err
	}
	l.writer.mu.Lock()
	if l.writer.destination == (destination{}) {
		l.writer.destination, d = d, destination{}
	}
	l.writer.mu.Unlock()
	return d.close()
}

func (d *destination) close() (err error) {
	if d.topic != nil {
		err = d.topic.Close()
	} else if d.partition != nil {
		err = d.partition.Close()
	}
	*d = destination{}
	return err
}

// writerStats counts the work of a writer since it was opened.
type writerStats struct {
	records, bytes uint64
	fsync          partition.Histogram // in nanoseconds
}

func (w *writer) stats() (total writerStats) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	add := func(p *partition.Partition) {
		s := p.Stats().Written
		total.records += s.Records
		total.bytes += s.Bytes
		total.fsync.Add(s.Fsync)
	}
	if w.partition != nil {
		add(w.partition)
	} else if w.topic != nil {
		meta := w.topic.Meta()
		for _, n := range meta.Produced() {
			if p, err := w.topic.Partition(n); err == nil { // the next append reports the error
				add(p)
			}
		}
	}
	return total
}
