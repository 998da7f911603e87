package tally

import (
	"crypto/sha256"
	"slices"
	"strings"
	"sync"
	"time"
	"unsafe"

	"example.com/jlq/internal/record/filter"
)

// Ticks is a compact, immutable copy of a table's counts. Its time buckets, the ticks, are so short
// that they can be combined into the buckets of other queries.
type Ticks struct {
	length   time.Duration // the duration of a tick
	cells    []cell
	values   []string // the distinct keys of the groups, without their time buckets
	findings Findings
}

// cell is the count of one group in a [Ticks].
type cell struct {
	start int64 // the start of the tick, in Unix seconds
	count uint32
	value uint8 // the index of the group's key in Ticks.values
	timed bool  // the records have a time, so start is valid
}

// TickFor returns the length of the ticks, the time buckets of a [Ticks], for records whose times lie within
// span. Each possible length divides the longer ones and the UTC offsets of all current time zones, so that ticks
// add up to the usual buckets.
func TickFor(span time.Duration) time.Duration {
	const enough = 64
	for _, tick := range [...]time.Duration{time.Second, 10 * time.Second, time.Minute, 5 * time.Minute} {
		if span <= enough*tick {
			return tick
		}
	}
	return 15 * time.Minute
}

// ticks returns a compact copy of the table's counts and findings.
func (t *Table) ticks() *Ticks {
	t.Flush()
	ticks := &Ticks{length: t.clock.Every, cells: make([]cell, t.n), findings: t.Findings}
	ticks.findings.Samples = nil // samples serve only to correct a misspelled field, and these counts are by level()
	ticks.findings.seenField = slices.Clone(t.seenField)
	for i := range t.n {
		g := t.group(i)
		value := g.key[len(bucketOf(g.key)):]
		n := slices.Index(ticks.values, value)
		if n < 0 {
			n, ticks.values = len(ticks.values), append(ticks.values, strings.Clone(value))
		}
		start, timed := g.Time()
		ticks.cells[i] = cell{start.Unix(), uint32(g.Count), uint8(n), timed}
	}
	return ticks
}

// AddTicks adds the counts in ticks to t. It returns false if a time bucket of t ends within a tick, whose count
// cannot be divided. t must then be reset.
func (t *Table) AddTicks(ticks *Ticks) bool {
	known := t.n
	for _, c := range ticks.cells {
		t.value = append(t.value[:0], untimed)
		if c.timed {
			first := time.Unix(c.start, 0)
			start := t.clock.Start(first)
			if !t.clock.Start(first.Add(ticks.length - 1)).Equal(start) {
				return false
			}
			t.value = appendBucket(t.value[:0], start)
		}
		t.value = append(t.value, ticks.values[c.value]...)
		t.add(t.value, uint64(c.count))
	}
	t.chargeGroups(known)
	t.Findings.merge(&ticks.findings)
	return true
}

// cacheBytes limits the estimated memory of a [Cache].
const cacheBytes = 64 << 20

// Digest is a SHA-256 hash.
type Digest = [sha256.Size]byte

// Key identifies a block of records, and a way to select and count them.
type Key struct {
	Selection Digest // a hash of the query's options and of the log's path
	From, To  uint64 // the offsets [From, To) of the block
	Bytes     int64
	Sum       uint32 // the CRC32C of the lines
}

// Counted is what a query has found in one block of records.
type Counted struct {
	Ticks *Ticks
	Notes filter.Notes // the filter's findings, from which a later query repeats its warnings
	// Stamp is a hash of the metadata of the block's files, used to detect changes. It is zero if the files could
	// change without a change to their metadata.
	Stamp Digest

	size int // estimated memory in bytes
}

// NewCounted returns a copy of the counts in t for a [Cache]. t must have counted one block by [filter.LevelField], in
// UTC buckets of a length from [TickFor]. notes are the findings of the filter that selected the records.
func NewCounted(t *Table, notes *filter.Notes) Counted {
	const overhead = 1 << 10 // the structures, the key and the levels
	c := Counted{Ticks: t.ticks()}
	c.Notes, c.size = notes.Detach()
	c.size += overhead + len(c.Ticks.cells)*int(unsafe.Sizeof(cell{})) + len(t.Rival) + len(t.Timeless)
	return c
}

// Cache holds the counts of blocks. The zero value is empty. It is safe for concurrent use.
type Cache struct {
	mu     sync.Mutex
	blocks map[Key]Counted
	bytes  int
}

// Get returns the counts that were put under key, unless they were evicted.
func (c *Cache) Get(key Key) (_ Counted, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	counted, ok := c.blocks[key]
	return counted, ok
}

// Put adds or replaces the counts under key. If the cache is full, it evicts random entries. Evicting the oldest
// would leave no hits for repeated scans of a log that is larger than the cache.
func (c *Cache) Put(key Key, counted Counted) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.blocks == nil {
		c.blocks = map[Key]Counted{}
	}
	c.bytes += counted.size - c.blocks[key].size
	c.blocks[key] = counted
	for key, evicted := range c.blocks {
		if c.bytes <= cacheBytes {
			break
		}
		delete(c.blocks, key)
		c.bytes -= evicted.size
	}
}
