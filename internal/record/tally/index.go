package tally

import (
	"hash/maphash"
	"math"
	"runtime"
	"slices"
	"unsafe"
)

// index numbers the keys of groups in the order of their first appearance, and has a count for each. It
// stores keys without pointers, so that the garbage collector need not scan them.
type index struct {
	n       uint32
	entries column[entry]
	chunks  [][]byte // the text of the keys

	// shards together form the hash table, and the first bits of a hash select one. A shard is small enough
	// to grow within the processor's cache, and a merge can fill several in parallel.
	shards [1 << shardBits]shard

	destinations []destination // the result of the latest merge, kept to reuse its memory
}

const (
	shardBits = 6

	minChunk, maxChunk = 1 << 10, 256 << 10 // bytes, unless a key is longer
)

type entry struct {
	count        uint64
	chunk, start uint32
	length       int
}

// shard is one part of the hash table of an index.
type shard struct {
	slots []slot // uses linear probing; the length is a power of two
	used  int
}

type slot struct {
	hash  uint32
	group uint32 // the number of the key plus 1, or 0 if the slot is free
}

// unnumbered is the value of slot.group while a new key has a slot but no number yet.
const unnumbered = math.MaxUint32

var seed = maphash.MakeSeed()

func (x *index) reset() {
	x.n = 0
	if len(x.chunks) > 0 {
		x.chunks = slices.Delete(x.chunks, 0, len(x.chunks)-1)
		x.chunks[0] = x.chunks[0][:0]
	}
	for i := range x.shards {
		if sh := &x.shards[i]; sh.used > 0 {
			clear(sh.slots)
			sh.used = 0
		}
	}
}

func (x *index) entry(group uint32) *entry { return &x.entries[group/pageSize][group%pageSize] }

func (x *index) text(e *entry) []byte { return x.chunks[e.chunk][e.start:][:e.length] }

// key returns the key of a group. It is valid until the index is reset.
func (x *index) key(group uint32) string {
	e := x.entry(group)
	return unsafe.String(&x.chunks[e.chunk][e.start], e.length)
}

// add increases the count of a key, which may be new, and returns its number.
func (x *index) add(key []byte, count uint64) (group uint32) {
	hash := uint32(maphash.Bytes(seed, key))
	sh := &x.shards[hash>>(32-shardBits)]
	sh.reserve(1)
	s := x.probe(sh, hash, key, count)
	if s.group == unnumbered {
		s.group = x.push(key, count) + 1
	}
	return s.group - 1
}

// probe increases the count of a key and returns its slot. A new key gets an unnumbered slot.
func (x *index) probe(sh *shard, hash uint32, key []byte, count uint64) *slot {
	for i := hash; ; i++ {
		s := sh.slot(i)
		if s.group == 0 {
			*s = slot{hash, unnumbered}
			sh.used++
			return s
		}
		if s.hash == hash && s.group != unnumbered {
			if e := x.entry(s.group - 1); string(x.text(e)) == string(key) {
				e.count += count
				return s
			}
		}
	}
}

// push stores a new key and returns its number.
func (x *index) push(key []byte, count uint64) (group uint32) {
	var chunk []byte
	last := len(x.chunks) - 1
	if last >= 0 {
		chunk = x.chunks[last]
	}
	if len(key) > cap(chunk)-len(chunk) {
		chunk = make([]byte, 0, max(len(key), minChunk, min(4*cap(chunk), maxChunk)))
		x.chunks = append(x.chunks, chunk)
		last++
	}
	*x.entries.at(x.n) = entry{count, uint32(last), uint32(len(chunk)), len(key)}
	x.chunks[last] = append(chunk, key...)
	x.n++
	return x.n - 1
}

// destination says where merge has put a key of the other index. slot is set only if the key was new.
type destination struct {
	group uint32
	slot  *slot
}

// merge adds the counts of other, and returns the destination of each of its keys.
func (x *index) merge(other *index, workers int) []destination {
	x.destinations = slices.Grow(x.destinations[:0], int(other.n))[:other.n]
	inParallel(len(x.shards), min(workers, int(other.n/minParallel)), func(from, to int) {
		for i := from; i < to; i++ {
			if other.shards[i].used > 0 { // The table of a small file has few keys, and is merged for each file.
				x.mergeShard(&x.shards[i], &other.shards[i], other)
			}
		}
	})
	// Numbering the new keys afterwards keeps the result independent of the workers.
	for group := range other.n {
		if p := &x.destinations[group]; p.slot != nil {
			e := other.entry(group)
			p.group = x.push(other.text(e), e.count)
			p.slot.group = p.group + 1
		}
	}
	return x.destinations
}

// mergeShard merges from, a shard of other, into the shard to, and sets the destinations of its keys. A new
// key gets only a slot, and the caller numbers it.
func (x *index) mergeShard(to, from *shard, other *index) {
	to.reserve(from.used) // the slots must not move until they are numbered
	var batch [2 * prefetchSize]slot
	for slots := range slices.Chunk(from.slots, len(batch)) {
		n := 0
		for _, s := range slots {
			batch[n] = s
			n += int(min(s.group, 1))
		}
		x.prefetch(to, batch[:n])
		for _, s := range batch[:n] {
			e := other.entry(s.group - 1)
			if found := x.probe(to, s.hash, other.text(e), e.count); found.group == unnumbered {
				x.destinations[s.group-1] = destination{slot: found}
			} else {
				x.destinations[s.group-1] = destination{group: found.group - 1}
			}
		}
	}
}

// prefetchSize is about how many memory reads are issued together, so that their cache misses overlap.
const prefetchSize = 64

// prefetch loads into the processor's cache what probe will need for the hashes in batch. In a large index,
// probe would wait for one cache miss after another, whereas the misses of these short loops overlap.
func (x *index) prefetch(sh *shard, batch []slot) {
	var first [2 * prefetchSize]slot
	for i, s := range batch {
		first[i] = *sh.slot(s.hash)
	}
	n := 0
	for i, s := range batch {
		if first[i].hash == s.hash && first[i].group-1 < x.n {
			first[n] = first[i]
			n++
		}
	}
	var fetched byte
	for _, s := range first[:n] {
		fetched += x.key(s.group - 1)[0]
	}
	runtime.KeepAlive(fetched)
}

func (sh *shard) slot(i uint32) *slot { return &sh.slots[i&uint32(len(sh.slots)-1)] }

// reserve makes room for n more keys.
func (sh *shard) reserve(n int) {
	for sh.used+n > len(sh.slots)/8*5 {
		sh.double()
	}
}

func (sh *shard) double() {
	old := sh.slots
	sh.slots = make([]slot, max(64, 2*len(old)))
	for _, s := range old {
		if s.group != 0 {
			i := s.hash
			for sh.slot(i).group != 0 {
				i++
			}
			*sh.slot(i) = s
		}
	}
}
