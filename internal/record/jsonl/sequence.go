package jsonl

import "encoding/binary"

// These limits bound the memory and time that a [Sequences] takes.
const (
	maxSequences = 256
	maxKeyWords  = 8 << 10
	// A full cache is emptied after this many misses, so that it follows a log that changes.
	// Emptying it sooner would slow down a log in which every record differs.
	maxMisses = 32 << 10
	// After this many misses in a row, a full cache is no longer worth searching.
	maxStreak = 64
)

const hashFactor = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio

// Sequences caches the distinct sequences of top-level JSON keys that the records of a log have. Most logs have few, so
// work that depends only on the keys can be done once for each. The zero value is empty. Neither the cache nor its
// sequences are safe for concurrent use.
type Sequences struct {
	last   *Sequence
	byHash map[uint64]*Sequence
	words  int // the total size of the cached keys, in words of eight bytes
	misses int // the searches that found the cache full
	streak int // how many of those searches came after the last hit in byHash
}

// Sequence stands for the records that have the same top-level keys, in the same order and spelling.
// Its methods take such a record and its parsed [Structure]. A nil Sequence accepts any record.
type Sequence struct {
	// Data lets the caller cache anything that depends only on the keys.
	Data any

	members int
	words   []keyWord
	roles   rolePlan
	time    timePlan
}

// keyWord is up to eight bytes of a key. The closing quote counts as part of the key.
type keyWord struct {
	bits, mask uint64
	member     uint32 // the index of the key's member in the record
	offset     uint32 // the distance in bytes from the key's opening quote
}

// Find returns the sequence of rec, whose structure is s. It returns nil if s lists no members, if
// rec has fewer than eight bytes, or if the cache has no room.
func (c *Sequences) Find(rec []byte, s *Structure) *Sequence {
	if c.last != nil && c.last.matches(rec, s) {
		return c.last
	}
	if s.Len() == 0 || len(rec) < 8 {
		return nil
	}
	if c.misses == maxMisses {
		*c = Sequences{}
	}
	if c.streak == maxStreak {
		c.misses++
		return nil
	}
	hash, words := hashKeys(rec, s)
	c.last = c.byHash[hash]
	switch {
	case c.last != nil:
		c.streak = 0
		if !c.last.matches(rec, s) {
			c.last = nil
		}
	case len(c.byHash) < maxSequences && c.words+words <= maxKeyWords:
		if c.byHash == nil {
			c.byHash = map[uint64]*Sequence{}
		}
		c.last = newSequence(rec, s, words)
		c.byHash[hash] = c.last
		c.words += words
	default:
		c.misses++
		c.streak++
	}
	return c.last
}

// hashKeys returns a hash of the keys of rec, and the number of their words.
func hashKeys(rec []byte, s *Structure) (hash uint64, words int) {
	for i := range s.Len() {
		for at, end := int(s.members[i][0])+1, int(s.members[i][1]); at < end; at += 8 {
			hash = (hash ^ hash>>29 ^ wordAt(rec, at)&lowBytes(end-at)) * hashFactor
			words++
		}
	}
	return hash, words
}

func newSequence(rec []byte, s *Structure, words int) *Sequence {
	q := &Sequence{members: s.Len(), words: make([]keyWord, 0, words), roles: planRoles(rec, s), time: planTime(rec, s)}
	for i := range s.Len() {
		end := len(s.Key(rec, i)) + len(`""`)
		for offset := 1; offset < end; offset += 8 {
			mask := lowBytes(end - offset)
			q.words = append(q.words, keyWord{wordAt(rec, int(s.members[i][0])+offset) & mask, mask, uint32(i), uint32(offset)})
		}
	}
	return q
}

func (q *Sequence) matches(rec []byte, s *Structure) bool {
	if s.Len() != q.members || len(rec) < 8 {
		return false
	}
	for _, w := range q.words {
		if wordAt(rec, int(s.members[w.member%maxMembers][0]+w.offset))&w.mask != w.bits {
			return false
		}
	}
	return true
}

// wordAt returns the eight bytes at rec[at], with zeros for those past the end. rec has at least eight.
func wordAt(rec []byte, at int) uint64 {
	if at+8 > len(rec) {
		return binary.LittleEndian.Uint64(rec[len(rec)-8:]) >> (8 * uint(at+8-len(rec)))
	}
	return binary.LittleEndian.Uint64(rec[at : at+8 : at+8])
}

// lowBytes returns a mask for the first n bytes of a word. n may exceed 8.
func lowBytes(n int) uint64 { return 1<<(8*uint(n)) - 1 }
