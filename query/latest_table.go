package query

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"iter"
)

// keyEntry packs the value of a record's field, encoded as a key, with the record's offset, time and log. The key
// is empty if the record has no value. The workers of a scan concatenate entries in the Data of one row, and a
// latestTable stores them in the same form.
type keyEntry []byte

// These are the byte positions of the parts of a keyEntry.
const (
	keyEntryOffset = 0
	keyEntryTime   = 8  // the time is in µs since 1970, or 0 if it is unknown or not needed
	keyEntryLog    = 16 // the number of the record's log among those that the query reads
	keyEntryHash   = 20
	keyEntrySize   = 24
	keyEntryKey    = 28
)

var keyEntrySeed = maphash.MakeSeed()

func appendKeyEntry(dst, key []byte, offset uint64, micros int64) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, offset)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(micros))
	dst = binary.LittleEndian.AppendUint32(dst, 0)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(maphash.Bytes(keyEntrySeed, key)))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(keyEntryKey+len(key)))
	return append(dst, key...)
}

func firstKeyEntry(data []byte) keyEntry {
	return data[:binary.LittleEndian.Uint32(data[keyEntrySize:])]
}

func keyEntries(data []byte) iter.Seq[keyEntry] {
	return func(yield func(keyEntry) bool) {
		for at := 0; at < len(data); {
			s := firstKeyEntry(data[at:])
			if !yield(s) {
				return
			}
			at += len(s)
		}
	}
}

func (s keyEntry) offset() uint64 { return binary.LittleEndian.Uint64(s[keyEntryOffset:]) }
func (s keyEntry) time() int64    { return int64(binary.LittleEndian.Uint64(s[keyEntryTime:])) }
func (s keyEntry) log() uint32    { return binary.LittleEndian.Uint32(s[keyEntryLog:]) }
func (s keyEntry) hash() uint32   { return binary.LittleEndian.Uint32(s[keyEntryHash:]) }
func (s keyEntry) key() []byte    { return s[keyEntryKey:] }

// latestTable is a hash table that holds the last entry of each key. With a million keys, a Go map
// takes longer than parsing the records, because it allocates for each key and reads them all to grow.
// The table in package tally does not fit either, because it needs a whole Group for each key.
type latestTable struct {
	slots  []latestSlot // probed linearly; the length is a power of two
	chunks [][]byte     // the entries, which never move
	keys   int
	bytes  int64 // an estimate of the peak memory

	fetched uint32 // keeps the compiler from removing the reads of prefetch
}

type latestSlot struct {
	hash  uint32
	chunk uint32 // the index of the entry's chunk plus 1, or 0 if the slot is free
	at    uint32 // the position of the entry in that chunk
}

// prefetch loads the slots for the entries in data into the processor's cache. In a large table,
// inserting them would wait for one cache miss after another, whereas the misses of this loop overlap.
func (t *latestTable) prefetch(data []byte) {
	if len(t.slots) > 0 {
		for s := range keyEntries(data) {
			t.fetched += t.slots[s.hash()&uint32(len(t.slots)-1)].at
		}
	}
}

// has reports whether t has an entry with the given key. t must not be empty.
func (t *latestTable) has(key []byte) bool {
	hash, mask := uint32(maphash.Bytes(keyEntrySeed, key)), uint32(len(t.slots)-1)
	for i := hash & mask; t.slots[i].chunk != 0; i = (i + 1) & mask {
		if slot := t.slots[i]; slot.hash == hash && bytes.Equal(firstKeyEntry(t.chunks[slot.chunk-1][slot.at:]).key(), key) {
			return true
		}
	}
	return false
}

// put stores the entry s, which comes from the log with the given number. It returns the log and the
// time of the entry that s replaces, or log and 0 if the key is new.
func (t *latestTable) put(s keyEntry, log uint32) (oldLog uint32, oldTime int64) {
	// Both constants are in bytes. slotOverhead is the size of six 12-byte slots, which is how many exist for each key
	// while the table is being doubled.
	const chunkSize, slotOverhead = 64 << 10, 72
	if 2*t.keys >= len(t.slots) {
		t.double()
	}
	binary.LittleEndian.PutUint32(s[keyEntryLog:], log)
	hash, mask := s.hash(), uint32(len(t.slots)-1)
	i := hash & mask
	for ; t.slots[i].chunk != 0; i = (i + 1) & mask {
		if slot := t.slots[i]; slot.hash == hash {
			if old := firstKeyEntry(t.chunks[slot.chunk-1][slot.at:]); bytes.Equal(old.key(), s.key()) {
				oldLog, oldTime = old.log(), old.time()
				copy(old, s[:keyEntryHash])
				return oldLog, oldTime
			}
		}
	}
	if n := len(t.chunks); n == 0 || len(t.chunks[n-1])+len(s) > cap(t.chunks[n-1]) {
		t.chunks = append(t.chunks, make([]byte, 0, max(chunkSize/len(s), 1)*len(s)))
	}
	last := &t.chunks[len(t.chunks)-1]
	t.slots[i] = latestSlot{hash, uint32(len(t.chunks)), uint32(len(*last))}
	*last = append(*last, s...)
	t.keys++
	t.bytes += int64(len(s)) + slotOverhead
	return log, 0
}

func (t *latestTable) double() {
	slots := make([]latestSlot, max(64, 2*len(t.slots)))
	mask := uint32(len(slots) - 1)
	for _, slot := range t.slots {
		if slot.chunk != 0 {
			i := slot.hash & mask
			for slots[i].chunk != 0 {
				i = (i + 1) & mask
			}
			slots[i] = slot
		}
	}
	t.slots = slots
}
