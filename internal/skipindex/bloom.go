package skipindex

import (
	"io"
	"slices"

	"example.com/jlq/internal/record/words"
)

// Each block of lines has a Bloom filter, which is divided into buckets. All bits of a word are in one
// bucket, and each bucket ends with a checksum, so a lookup reads and verifies only that bucket.
const (
	bucketBytes = 128
	bucketBits  = 8 * (bucketBytes - 4)
	bitsPerWord = 12
	maxProbes   = 8

	// minRatio is the least ratio of the size of a block's lines to the size of its filter. It keeps the
	// index under 5% of a log with very many distinct words, at the cost of more false positives.
	minRatio   = 22
	maxBuckets = maxBlockBytes / minRatio / bucketBytes
)

func (b *Block) bucketOf(h words.Hash) int { return int(uint64(h>>32) * uint64(b.buckets) >> 32) }

// nextBit advances state, which starts as the hash of a word, and returns the word's next bit in
// its bucket as a byte index and a mask.
func nextBit(state *words.Hash) (index uint64, mask byte) {
	*state *= 0xd1342543de82ef95
	bit := uint64(*state>>32) * bucketBits >> 32
	return bit / 8, 1 << (bit % 8)
}

// appendFilter appends the Bloom filter of b for the words in set. The checksums of its
// buckets are left zero.
func (b *Block) appendFilter(dst []byte, set *wordSet) []byte {
	start, size := len(dst), b.buckets*bucketBytes
	dst = slices.Grow(dst, size)[:start+size]
	clear(dst[start:])
	for _, h := range set.slots {
		if h != 0 {
			bucket := dst[start+b.bucketOf(h)*bucketBytes:]
			for range b.probes {
				i, mask := nextBit(&h)
				bucket[i] |= mask
			}
		}
	}
	return dst
}

// prober looks up words in the Bloom filters of one search index file.
type prober struct {
	file  io.ReaderAt
	block *Block
	reads int    // the number of lookups in the filter of block so far
	whole bool   // buf holds the whole filter, which is read once the block has had many lookups
	buf   []byte // the bucket that was read last, or the whole filter
	err   error
}

// lacks reports whether the Bloom filter of b proves that no line has the words that need requires.
func (p *prober) lacks(b *Block, need *words.Need) (bool, error) {
	p.block, p.reads, p.whole = b, 0, false
	if !b.AllForms {
		need = need.WithoutForms()
	}
	return !need.Holds(p.has) && p.err == nil, p.err
}

func (p *prober) has(h words.Hash) bool {
	const maxReads = 6 // reading a whole filter costs about as much as this many buckets
	b, n := p.block, p.block.bucketOf(h)
	p.reads++
	if p.reads <= maxReads {
		p.read(n, 1)
	} else if !p.whole {
		p.read(0, b.buckets)
		p.whole = true
	}
	bucket := p.buf[:bucketBytes]
	if p.whole {
		bucket = p.buf[n*bucketBytes:][:bucketBytes]
	}
	if p.err == nil && !sealed(bucket, b.seed+uint32(n)) {
		p.err = errDamaged
	}
	for range b.probes {
		if i, mask := nextBit(&h); bucket[i]&mask == 0 {
			return false
		}
	}
	return true
}

// read reads n buckets into p.buf.
func (p *prober) read(first, n int) {
	p.buf = slices.Grow(p.buf[:0], n*bucketBytes)[:n*bucketBytes]
	if p.err == nil {
		p.err = readFull(p.file, p.buf, p.block.filter+int64(first)*bucketBytes)
	}
}

// verify checks every bucket of b.
func (p *prober) verify(b *Block) error {
	p.block = b
	p.read(0, b.buckets)
	for n := 0; n < b.buckets && p.err == nil; n++ {
		if !sealed(p.buf[n*bucketBytes:][:bucketBytes], b.seed+uint32(n)) {
			p.err = errDamaged
		}
	}
	return p.err
}

// wordSet is a hash set with linear probing. It is several times faster than a map.
type wordSet struct {
	slots []words.Hash // 0 is a free slot; the length is a power of two
	n     int
}

func (s *wordSet) reset() {
	if s.slots == nil {
		s.slots = make([]words.Hash, 64)
	}
	clear(s.slots)
	s.n = 0
}

func (s *wordSet) add(h words.Hash, _, _ int) {
	mask := uint32(len(s.slots) - 1)
	i := uint32(h>>32) & mask
	for ; s.slots[i] != 0; i = (i + 1) & mask {
		if s.slots[i] == h {
			return
		}
	}
	s.slots[i] = h
	s.n++
	if 2*s.n > len(s.slots) {
		old := s.slots
		s.slots, s.n = make([]words.Hash, 2*len(old)), 0
		for _, h := range old {
			if h != 0 {
				s.add(h, 0, 0)
			}
		}
	}
}
