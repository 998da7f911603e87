package tally

import (
	"hash/maphash"
	"strings"
)

// index is a list of groups with a hash table of their keys. Unlike a map, it does not
// allocate for each key, and it grows without reading the keys again.
type index struct {
	groups []Group
	slots  []slot          // probed linearly; the length is a power of two
	keys   strings.Builder // holds the latest keys
}

type slot struct {
	hash  uint32
	group uint32 // the position in groups plus 1, or 0 if the slot is free
}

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
		x.keys.Grow(max(len(key), min(16*len(key), 64<<10), 4<<10))
	}
	x.keys.Write(key)
	x.groups = append(x.groups, Group{key: x.keys.String()[x.keys.Len()-len(key):]})
	x.slots[i] = slot{hash, uint32(len(x.groups))}
	return len(x.groups) - 1, true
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
	x.slots, x.groups = slots, append(make([]Group, 0, len(slots)/2), x.groups...)
}
