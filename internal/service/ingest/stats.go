package ingest

import (
	"sync"

	"example.com/jlq/partition"
)

// Stats counts the work of a [Destination].
type Stats struct {
	Records, Bytes uint64
	Fsync          partition.Histogram // in nanoseconds
}

func (s *Stats) add(other Stats) {
	s.Records += other.Records
	s.Bytes += other.Bytes
	s.Fsync.Add(other.Fsync)
}

// counts keeps the totals from decreasing when a partition is closed.
type counts struct {
	mu      sync.Mutex
	current map[*partition.Partition]Stats
	closed  Stats
}

// Stats returns the totals of all partitions that have been open. A partition that its topic
// has closed counts as of the previous call.
func (d *Destination) Stats() (total Stats) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	var open []*partition.Partition
	if d.open != nil {
		open, _ = d.open.partitions(true) // the next append reports the error
	}

	c := &d.counts
	c.mu.Lock()
	defer c.mu.Unlock()
	current := map[*partition.Partition]Stats{}
	for _, p := range open {
		s := p.Stats().Written
		current[p] = Stats{s.Records, s.Bytes, s.Fsync}
		total.add(current[p])
		delete(c.current, p)
	}
	for _, last := range c.current {
		c.closed.add(last)
	}
	c.current = current
	total.add(c.closed)
	return total
}
