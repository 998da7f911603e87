package tally

import (
	"hash/maphash"
	"strings"
)

// index is a list of groups with a hash table of their keys. Unlike a map, it does not
// allocate for each key, and it grows without reading the keys again.
type index struct {
	groups  []*Group        // beyond its length, it may have unused groups
	slots   []slot          // probed linearly; the length is a power of two
	keys    strings.Builder // holds the latest keys
	fetched uint32          // keeps the compiler from removing the reads of prefetch
}

type slot struct {
	hash  uint32
	group uint32 // the position in groups plus 1, or 0 if the slot is free
}

// slabGroups is the most groups that are allocated together.
const slabGroups = 512

var seed = maphash.MakeSeed()

// find returns the position of the group with the given key, adding it if necessary.
func (x *index) find(key []byte) (position int, added bool) {
	if 2*len(x.groups) >= len(x.slots) {
		x.double()
	}
	hash, mask := uint32(maphash.Bytes(seed, key)), uint32(len(x.slots)-1)
	i := hash & mask
	for ; x.slots[i].group != 0; i = (i + 1) & mask {
		if s := x.slots[i]; s.hash == hash && x.groups[s.group-1].key == string(key) {
			return int(s.group - 1), false
		}
	}
	if x.keys.Len()+len(key) > x.keys.Cap() {
		x.keys.Reset()
		x.keys.Grow(max(len(key), min(8*len(key), 1<<20), 4<<10))
	}
	x.keys.Write(key)
	n := len(x.groups)
	if x.groups = x.groups[:n+1]; x.groups[n] == nil {
		// One array for all groups would have to be copied, and collected, as it grows.
		unused := x.groups[n:min(n+slabGroups, cap(x.groups))]
		slab := make([]Group, len(unused))
		for j := range unused {
			unused[j] = &slab[j]
		}
	}
	x.groups[n].key = x.keys.String()[x.keys.Len()-len(key):]
	x.slots[i] = slot{hash, uint32(len(x.groups))}
	return len(x.groups) - 1, true
}

// batchSize is the most groups that prefetch accepts.
const batchSize = 64

// prefetch reads the memory that find will need for the keys of batch. In a large index,
// find waits for one cache miss after another, whereas those of these short loops overlap.
func (x *index) prefetch(batch []*Group) {
	if len(x.groups) == 0 {
		return
	}
	var space [batchSize]uint32
	at := space[:len(batch)]
	for i, g := range batch {
		at[i] = uint32(maphash.String(seed, g.key)) & uint32(len(x.slots)-1)
	}
	for i := range at {
		at[i] = x.slots[at[i]].group
	}
	for _, group := range at {
		x.fetched += uint32(x.groups[max(group, 1)-1].key[0])
	}
}

func (x *index) double() {
	slots := make([]slot, max(64, 2*len(x.slots)))
	mask := uint32(len(slots) - 1)
	for _, s := range x.slots {
		if s.group != 0 {
			i := s.hash & mask
			for slots[i].group != 0 {
				i = (i + 1) & mask
			}
			slots[i] = s
		}
	}
	x.slots, x.groups = slots, append(make([]*Group, 0, len(slots)/2), x.groups...)
}
