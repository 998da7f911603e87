package inspect

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/bits"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// Sizes summarizes record sizes in bytes, excluding newlines. The percentiles are
// exact below 64 KiB, and at most 1.6% too low above.
type Sizes struct {
	P50     int64 `json:"p50"`
	P99     int64 `json:"p99"`
	Max     int64 `json:"max"`
	Sampled bool  `json:"sampled,omitempty"` // only some records were measured
}

const (
	exactSizes   = 64 << 10 // smaller sizes have a bucket each
	maxMeasured  = 16 << 20 // logs with more records are sampled
	chunkRecords = 32 << 10 // consecutive records in a sample
)

// histogram counts sizes in constant memory. From exactSizes on, a bucket is chosen
// by the bit length of the size and the six bits after its leading one.
type histogram struct {
	buckets [exactSizes + 64*64]uint64
	count   uint64
	max     int64
}

func (h *histogram) add(n int64) {
	h.count++
	h.max = max(h.max, n)
	if n >= exactSizes {
		length := int64(bits.Len64(uint64(n)))
		n = exactSizes + length<<6 + n>>(length-7)&63
	}
	h.buckets[n]++
}

// quantile returns the size that a fraction q of the records do not exceed.
func (h *histogram) quantile(q float64) int64 {
	rank := uint64(q * float64(h.count))
	for i, count := range &h.buckets {
		switch {
		case rank >= count:
			rank -= count
		case i < exactSizes:
			return int64(i)
		default:
			return int64(64|i&63) << ((i-exactSizes)>>6 - 7)
		}
	}
	return h.max
}

// measurer collects the record sizes of one log from its index. It divides the records into chunks, and in a
// large log measures only every step-th chunk, which bounds its running time.
type measurer struct {
	ctx     context.Context
	store   segment.Set
	step    uint64
	chunks  uint64 // the number of chunks passed so far, in all segments
	indexed int64  // the position after the last indexed record of the segment that was measured last
	histogram
}

func newMeasurer(ctx context.Context, store segment.Set, records uint64) *measurer {
	return &measurer{ctx: ctx, store: store, step: 1 + records/maxMeasured}
}

// addIndex measures the first n records of seg and returns their end position. It
// returns [segment.ErrIndexMismatch] for an entry that cannot end a record.
func (m *measurer) addIndex(seg reader.SegmentInfo, n uint64) (end int64, err error) {
	pair := m.store.Pair(seg.Base)
	// With an active writer, seg.Bytes may be older than n.
	records, err := m.store.Stat(pair)
	if err != nil {
		return 0, err
	}
	f, _, err := m.store.OpenIndex(pair)
	if err != nil {
		return 0, err
	}
	defer f.Close() // read-only
	entries := index.NewCursor(f)
	for from := uint64(0); from < n; from, m.chunks = from+chunkRecords, m.chunks+1 {
		if m.chunks%m.step != 0 {
			continue
		}
		if m.ctx.Err() != nil {
			return 0, context.Cause(m.ctx)
		}
		var previous uint64
		for i, last := from, min(n, from+chunkRecords); i <= last; i++ {
			position, err := entries.At(i)
			if err != nil {
				return 0, fmt.Errorf("%s: %w", pair.Index, err)
			}
			if i > from {
				if position <= previous || position > uint64(records.Size) {
					return 0, segment.ErrIndexMismatch
				}
				m.add(int64(position - previous - 1))
			}
			previous = position
		}
	}
	m.indexed, err = index.Entry(f, n)
	return m.indexed, err
}

// addUnindexed measures the complete lines of a plain file that addIndex did not cover.
func (m *measurer) addUnindexed(file reader.SegmentInfo) error {
	// Set.Open would fail on an unreadable index, which is not needed here.
	f, _, err := vfs.OpenRegular(m.store.FS, file.Records)
	if err != nil {
		return err
	}
	defer f.Close() // read-only
	buf := make([]byte, 256<<10)
	start := m.indexed // of the current line
	for position := start; position < file.Bytes && m.ctx.Err() == nil; position += int64(len(buf)) {
		n, err := f.ReadAt(buf[:min(int64(len(buf)), file.Bytes-position)], position)
		if err != nil && err != io.EOF {
			return err
		}
		end := position
		for line := range bytes.Lines(buf[:n]) {
			end += int64(len(line))
			if line[len(line)-1] == '\n' {
				m.add(end - start - 1)
				start = end
			}
		}
	}
	return context.Cause(m.ctx)
}

// result returns the summary, or nil if no record was measured.
func (m *measurer) result() *Sizes {
	if m.count == 0 {
		return nil
	}
	return &Sizes{P50: m.quantile(0.5), P99: m.quantile(0.99), Max: m.max, Sampled: m.step > 1}
}
