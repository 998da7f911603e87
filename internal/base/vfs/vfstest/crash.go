package vfstest

import (
	"maps"
	"math/rand/v2"
	"path"
	"slices"
)

// DataLoss selects what a power loss does to unsynced writes.
type DataLoss int

// Synced bytes are never lost.
const (
	DataLost    DataLoss = iota // all unsynced writes are lost
	DataKept                    // all writes survive
	DataTorn                    // the writes survive up to a sector boundary within one of them
	DataZeroed                  // the new size survives, and the added bytes are NUL
	DataGarbage                 // the new size survives, and the added bytes are random, but no valid JSON
	DataSubset                  // each sector, and the size, reverts to a random time since the last Sync
)

// NameLoss selects what a power loss does to unsynced directory changes.
type NameLoss int

// A rename is always atomic.
const (
	NamesLost   NameLoss = iota // all changes since the last SyncDir are lost
	NamesKept                   // all changes survive
	NamesSubset                 // a random subset of the changes survives
)

// CrashConfig selects what survives a power loss. The result is deterministic.
type CrashConfig struct {
	Data  DataLoss
	Names NameLoss
	Seed  uint64

	// File, if not nil, overrides Data for each file. It receives the name after the crash.
	File func(name string) DataLoss
}

// sector is the number of bytes that a disk writes atomically.
const sector = 512

// Kill returns the file system after a process crash: all writes survive, synced or not, and all
// locks are released. From then on, m fails with [ErrCrashed].
func (m *Mem) Kill() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dead = true
	return m.clone()
}

// Crash returns the file system after a power loss, with everything in it synced. From then on, m
// fails with [ErrCrashed], but Crash can be called on it again with another configuration.
func (m *Mem) Crash(cfg CrashConfig) *Mem {
	c := m.Kill()
	rng := rand.New(rand.NewPCG(cfg.Seed, 0))
	for _, change := range c.names {
		if cfg.Names == NamesKept || cfg.Names == NamesSubset && rng.IntN(2) == 0 {
			change.makeDurable()
		}
	}
	c.names = nil
	if cfg.File == nil {
		cfg.File = func(string) DataLoss { return cfg.Data }
	}
	settle(c.root, "/", cfg.File, rng, map[*node]bool{})
	return c
}

// settle replaces the visible state with the durable state. It visits names in order, so that a
// seed always gives the same result.
func settle(n *node, name string, loss func(string) DataLoss, rng *rand.Rand, seen map[*node]bool) {
	if seen[n] {
		n.links++
		return
	}
	seen[n] = true
	n.links = 1
	if n.entries == nil {
		n.data = n.survive(loss(name), rng)
		n.synced, n.pending = slices.Clone(n.data), nil
		return
	}
	n.entries = maps.Clone(n.durable)
	for _, elem := range slices.Sorted(maps.Keys(n.entries)) {
		settle(n.entries[elem], path.Join(name, elem), loss, rng, seen)
	}
}

// survive returns the content of a file after a power loss. It may reuse n's slices.
func (n *node) survive(loss DataLoss, rng *rand.Rand) []byte {
	switch loss {
	case DataKept:
		return n.data
	case DataTorn:
		return n.torn(rng)
	case DataZeroed:
		return n.grown(func([]byte) {})
	case DataGarbage:
		return n.grown(func(b []byte) {
			for i := range b {
				b[i] = byte(rng.Uint32())
			}
			b[0] |= 0x80 // Recovery assumes that garbage is no record, but a random digit and a newline would be one.
		})
	case DataSubset:
		return n.subset(rng)
	default:
		return n.synced
	}
}

// torn applies a prefix of the changes, and then some but not all sectors of the next.
func (n *node) torn(rng *rand.Rand) []byte {
	whole := rng.IntN(len(n.pending) + 1)
	b := n.synced
	for _, c := range n.pending[:whole] {
		b = c.apply(b)
	}
	if whole < len(n.pending) && !n.pending[whole].cut {
		parts := slices.Collect(n.pending[whole].sectors)
		for _, part := range parts[:rng.IntN(len(parts))] {
			b = part.apply(b)
		}
	}
	return b
}

// grown applies the size changes, and calls fill for the added bytes.
func (n *node) grown(fill func([]byte)) []byte {
	b := n.synced
	for _, c := range n.pending {
		if size := int64(len(b)); c.cut {
			b = resize(b, c.off)
		} else if c.end() > size {
			b = resize(b, c.end())
			fill(b[size:])
		}
	}
	return b
}

// subset applies a random prefix of the writes to each sector, and an independent prefix of the
// truncations and size changes.
func (n *node) subset(rng *rand.Rand) []byte {
	left := map[int64]int{} // the number of pending writes to each sector
	for _, c := range n.pending {
		for part := range c.sectors {
			left[part.off/sector]++
		}
	}
	keep := map[int64]int{} // how many more of those to apply
	sizes := rng.IntN(len(n.pending) + 1)
	b, size := n.synced, int64(len(n.synced))
	final := size
	for i, c := range n.pending {
		if size = max(size, c.end()); c.cut {
			size = c.off
			if i < sizes {
				b = resize(b, c.off)
			}
		}
		for part := range c.sectors {
			s := part.off / sector
			if _, ok := keep[s]; !ok {
				keep[s] = rng.IntN(left[s] + 1)
			}
			if keep[s] > 0 {
				keep[s]--
				b = part.apply(b)
			}
		}
		if i < sizes {
			final = size
		}
	}
	return resize(b, final)
}

// sectors splits a write at sector boundaries.
func (c change) sectors(yield func(change) bool) {
	for len(c.data) > 0 {
		n := min(sector-c.off%sector, int64(len(c.data)))
		if !yield(change{off: c.off, data: c.data[:n]}) {
			return
		}
		c.off, c.data = c.off+n, c.data[n:]
	}
}

// clone copies the durable state and the pending changes.
func (m *Mem) clone() *Mem {
	copies := map[*node]*node{}
	c := &Mem{root: m.root.clone(copies), last: m.last, locks: map[*node]*memLock{}}
	for _, old := range m.names {
		change := slices.Clone(old)
		for i, e := range change {
			change[i] = entry{e.dir.clone(copies), e.name, e.node.clone(copies)}
		}
		c.names = append(c.names, change)
	}
	return c
}

func (n *node) clone(copies map[*node]*node) *node {
	if n == nil || copies[n] != nil {
		return copies[n]
	}
	c := new(*n)
	copies[n] = c
	c.data, c.synced, c.pending = slices.Clone(n.data), slices.Clone(n.synced), slices.Clone(n.pending)
	c.entries, c.durable = cloneNames(n.entries, copies), cloneNames(n.durable, copies)
	return c
}

func cloneNames(names map[string]*node, copies map[*node]*node) map[string]*node {
	c := maps.Clone(names)
	for name, n := range c {
		c[name] = n.clone(copies)
	}
	return c
}
