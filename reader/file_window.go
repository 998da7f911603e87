package reader

import "example.com/jlq/index"

// window caches consecutive index entries of one segment, so that one read of the index serves several blocks.
type window struct {
	seg       *openSegment // the segment of the entries; nil if the window is empty
	first     uint64       // the number, within the segment, of the record that starts at positions[0]
	positions []int64      // the start of each record, and the end of the last
	raw       []byte       // the buffer for reading the index
}

// ahead returns the positions of up to n records from record k of seg, and the end of the last. It
// returns fewer if the cached index entries already cover blockBytes/2 bytes of records, or if an entry is damaged.
func (w *window) ahead(seg *openSegment, k, n uint64) ([]int64, error) {
	if held := w.held(seg, k); len(held) > 1 {
		if uint64(len(held)-1) >= n {
			return held[:n+1], nil
		}
		if held[len(held)-1]-held[0] >= blockBytes/2 {
			return held, nil
		}
	}
	if err := w.read(seg, k, n); err != nil && len(w.positions) < 2 {
		return nil, err
	}
	// Any error is dropped: a later call reports the damaged entry, once the records before it are read.
	return w.positions, nil
}

// behind returns the positions of up to n records before record k of seg, and the end of the last. It
// returns fewer if the cached index entries already cover blockBytes/2 bytes of records, or if an entry is damaged.
func (w *window) behind(seg *openSegment, k, n uint64) ([]int64, error) {
	n = min(n, k)
	if w.seg == seg && k > w.first && k-w.first < uint64(len(w.positions)) {
		held := w.positions[:k-w.first+1]
		if uint64(len(held)-1) >= n {
			return held[uint64(len(held)-1)-n:], nil
		}
		if held[len(held)-1]-held[0] >= blockBytes/2 {
			return held, nil
		}
	}
	err := w.read(seg, k-n, n)
	for ; err != nil && n > 1; err = w.read(seg, k-n, n) {
		n /= 2 // Try fewer entries, so that the records after a damaged entry are returned before its error.
	}
	if err != nil {
		return nil, err
	}
	return w.positions, nil
}

// held returns the cached positions from record k of seg on, or nil if the position of that record is not cached.
func (w *window) held(seg *openSegment, k uint64) []int64 {
	if w.seg != seg || k < w.first || k-w.first >= uint64(len(w.positions)) {
		return nil
	}
	return w.positions[k-w.first:]
}

// read loads the positions of n records from record first. After an error, w holds the
// positions before the bad entry.
func (w *window) read(seg *openSegment, first, n uint64) error {
	want := int(n) + 1
	w.raw = grown(w.raw, want*index.EntrySize)
	w.positions = grown(w.positions, want)
	got, err := index.ReadEntries(seg.Idx, first, w.positions, w.raw)
	if err == nil && got < want {
		err = mismatch("the index is truncated before entry %d", first+n)
	}
	w.positions = w.positions[:got]
	w.seg, w.first = seg, first
	return err
}
