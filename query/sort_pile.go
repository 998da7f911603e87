package query

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"runtime"
	"slices"
	"sync"
	"time"

	"example.com/jlq/topic"
)

// pile holds copies of records with their keys. It packs them into blocks without pointers,
// because a large sort spends most of its time on fresh memory and in the garbage collector.
type pile struct {
	ranks  []rank
	blocks [][]byte // the records, each as a header, its key and its data
	size   int64    // the estimated memory, in bytes

	labels     []label
	labelIndex map[label]uint32 // the index of each label in labels
	lastLabel  uint32           // the index of the label of the record that was added last
}

// rank stands for one record while a pile is sorted. It holds a part of the key, so that most
// comparisons touch no other memory.
type rank struct {
	head      [headSize]byte // the bytes of the key that are being compared; at first, its beginning
	block, at uint32         // the index of the record's block, and its position in that block
}

const headSize = 16

// label holds the parts of a Record that many records share, so that they are stored only once.
type label struct {
	topic, name       string
	partition, source int
}

// These are the byte positions of the fields in a record's header. The first four have 8 bytes, and
// the others 4.
const (
	atNumber, atOffset, atPosition, atSeconds       = 0, 8, 16, 24
	atNanos, atLabel, atKeySize, atSize, headerSize = 32, 36, 40, 44, 48
)

var le = binary.LittleEndian

// add copies a record and its sort key into the pile. The argument number breaks ties: of records with equal keys, the
// one with the lower number sorts first.
func (p *pile) add(rec *Record, key []byte, number uint64) {
	const rankBytes, labelBytes = 2 * 24, 160
	if at := (label{rec.ID.Topic, rec.Origin.Name, rec.ID.Partition, rec.Source}); p.labels == nil || at != p.labels[p.lastLabel] {
		var known bool
		p.lastLabel, known = p.labelIndex[at]
		if !known {
			if p.labelIndex == nil {
				p.labelIndex = map[label]uint32{}
			}
			p.lastLabel, p.labels = uint32(len(p.labels)), append(p.labels, at)
			p.labelIndex[at] = p.lastLabel
			p.size += labelBytes + int64(len(at.name))
		}
	}
	n, last := headerSize+len(key)+len(rec.Data), len(p.blocks)-1
	p.size += int64(n) + rankBytes
	if last < 0 || cap(p.blocks[last])-len(p.blocks[last]) < n {
		size := int64(n)
		if n < 64<<10 { // A large record gets a block of its own, because it would waste much of a shared one.
			size = min(2*p.size, 1<<20)
		}
		p.blocks, last = append(p.blocks, make([]byte, 0, size)), last+1
	}
	at := len(p.blocks[last])
	b := p.blocks[last]
	for _, n := range [...]uint64{number, rec.ID.Offset, uint64(rec.Position), uint64(rec.Origin.Time.Unix())} {
		b = le.AppendUint64(b, n)
	}
	for _, n := range [...]int{rec.Origin.Time.Nanosecond(), int(p.lastLabel), len(key), len(rec.Data)} {
		b = le.AppendUint32(b, uint32(n))
	}
	p.blocks[last] = append(append(b, key...), rec.Data...)

	if len(p.ranks) == cap(p.ranks) {
		// Double the capacity. append grows a large slice in smaller steps, and would copy it far more often.
		p.ranks = slices.Grow(p.ranks, len(p.ranks))
	}
	p.ranks = append(p.ranks, rank{headOf(key, number, 0), uint32(last), uint32(at)})
}

// headOf returns the headSize bytes that start at byte index depth in a record's sort key followed by number, which
// breaks ties. Missing bytes are zero. No sort key is a prefix of another, so two different keys always differ before
// number is reached.
func headOf(key []byte, number uint64, depth int) (head [headSize]byte) {
	var tie [8]byte
	// The shift keeps the low 40 bits, which are enough to number the records of any scan.
	binary.BigEndian.PutUint64(tie[:], number<<24)
	n := copy(head[:], key[min(depth, len(key)):])
	copy(head[n:], tie[min(max(depth-len(key), 0), len(tie)):])
	return head
}

// key returns the sort key of a record, and the number that orders it among records with equal keys.
func (p *pile) key(r rank) ([]byte, uint64) {
	b := p.blocks[r.block][r.at:]
	return b[headerSize:][:le.Uint32(b[atKeySize:])], le.Uint64(b[atNumber:])
}

// get sets rec to the record that r stands for. rec.Data points into the pile.
func (p *pile) get(rec *Record, r rank) {
	b := p.blocks[r.block][r.at:]
	at := &p.labels[le.Uint32(b[atLabel:])]
	*rec = Record{
		Data:     slices.Clip(b[headerSize+le.Uint32(b[atKeySize:]):][:le.Uint32(b[atSize:])]),
		ID:       topic.ID{Topic: at.topic, Partition: at.partition, Offset: le.Uint64(b[atOffset:])},
		Position: int64(le.Uint64(b[atPosition:])),
		Source:   at.source,
		Origin:   Origin{at.name, time.Unix(int64(le.Uint64(b[atSeconds:])), int64(le.Uint32(b[atNanos:]))).UTC()},
	}
}

// best returns a pile with the first n records in sorted order.
func (p *pile) best(n uint64) (kept pile) {
	var rec Record
	p.sort(1)
	for _, r := range p.ranks[:n] {
		p.get(&rec, r)
		key, number := p.key(r)
		kept.add(&rec, key, number)
	}
	return kept
}

// compare orders two records by key, and then by the number that breaks ties. a.head and b.head, which are parts of the
// keys, must start at the same byte, and the keys must be equal before that byte.
func (p *pile) compare(a, b rank) int {
	for i := 0; i < headSize; i += 8 {
		if a, b := binary.BigEndian.Uint64(a.head[i:]), binary.BigEndian.Uint64(b.head[i:]); a != b {
			return cmp.Compare(a, b)
		}
	}
	aKey, aNumber := p.key(a)
	bKey, bNumber := p.key(b)
	return cmp.Or(bytes.Compare(aKey, bKey), cmp.Compare(aNumber, bNumber))
}

// The radix sort divides the records into ever smaller parts. A part with fewer than minRadixSort records is sorted by
// comparisons instead. One with fewer than minParallelSort gets no goroutine of its own.
const minRadixSort, minParallelSort = 32, 8 << 10

// sort sorts p.ranks in place, with a radix sort on up to workers goroutines. Each rank caches headSize bytes of its
// key. A radix sort fetches the full key only to refill them, whereas a comparison sort would fetch it whenever the
// cached bytes of two ranks are equal. No record may be added afterwards.
func (p *pile) sort(workers int) {
	const maxDepth = 256 // This bounds the passes over long keys that are equal.
	var others sync.WaitGroup
	slots := make(chan struct{}, workers) // one for each goroutine that is sorting
	var sortFrom func(ranks []rank, depth int)
	sortFrom = func(ranks []rank, depth int) {
		if len(ranks) < minRadixSort || depth == maxDepth {
			if len(ranks) > 1 && ranks[0].head == ranks[1].head {
				p.prefetch(ranks, 2*headerSize)
			}
			slices.SortFunc(ranks, p.compare)
			return
		}
		at := depth % headSize
		if at == 0 && depth > 0 {
			for batch := range slices.Chunk(ranks, prefetchBatch) {
				p.prefetch(batch, 2*headerSize)
				for i, r := range batch {
					key, number := p.key(r)
					batch[i].head = headOf(key, number, depth)
				}
			}
		}
		var next, end [256]int // the next free index and the end of the part of ranks for each byte value
		for i := range ranks {
			end[ranks[i].head[at]]++
		}
		for c := 1; c < len(end); c++ {
			next[c], end[c] = end[c-1], end[c-1]+end[c]
		}
		start := 0
		for c := range end {
			for next[c] < end[c] {
				to := ranks[next[c]].head[at]
				ranks[next[c]], ranks[next[to]] = ranks[next[to]], ranks[next[c]]
				next[to]++
			}
			part := ranks[start:end[c]]
			start = end[c]
			if len(part) >= minParallelSort && len(part) <= len(ranks)/2 {
				select {
				case slots <- struct{}{}:
					others.Go(func() { sortFrom(part, depth+1); <-slots })
					continue
				default:
				}
			}
			if len(part) > 1 {
				sortFrom(part, depth+1)
			}
		}
	}
	slots <- struct{}{}
	sortFrom(p.ranks, 0)
	<-slots
	others.Wait()
}

// prefetchBatch is the number of records that are loaded into the processor's cache together, so that their cache
// misses overlap.
const prefetchBatch = 32

// prefetch loads the first n bytes of each record into the processor's cache. Sorted records are scattered in
// memory. This tight loop lets the processor wait for many cache misses at once, instead of one per record later.
func (p *pile) prefetch(ranks []rank, n int) {
	const cacheLine = 64
	var sum byte
	for i := 0; i < n; i += cacheLine {
		for _, r := range ranks {
			b := p.blocks[r.block]
			sum += b[min(int(r.at)+i, len(b)-1)]
		}
	}
	runtime.KeepAlive(sum)
}
