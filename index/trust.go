package index

import "io"

const (
	// trustAll is the largest number of records that Trusted checks in full.
	trustAll = 4096

	// Of a larger index, Trusted checks trustSpread evenly spaced records, and trustLast at
	// the end, which is where a crash causes damage.
	trustSpread = 64
	trustLast   = 1024

	// trustOrdered is the number of entries at the end whose order Trusted checks. BuildFile
	// leaves no more unsynced, so zeros or garbage from a power loss are detected.
	trustOrdered = 512 << 10

	// trustLimit is the number of bytes of a record that Trusted searches for a newline.
	trustLimit = 4 << 10

	// trustBlock is the size in bytes of Trusted's sequential reads.
	trustBlock = 64 << 10
)

// Trusted reports whether a sample of an index of n records matches the first size bytes
// of recs. If not, the string gives the reason. An error means only that a read failed.
//
// Entry 0 must be 0. Other entries must increase, and each must follow a newline. The
// first 4 KiB of a record must not contain a newline.
//
// An index of up to 4,096 records is checked in full. Of a larger one, Trusted checks 64
// evenly spaced records and the last 1,024, and that the last 524,288 entries increase.
// This rejects the index of another file or of a rewritten file, and holes left by a
// power loss. It can miss a few altered entries; use [Check] to find those.
func Trusted(idx io.ReaderAt, n uint64, recs io.ReaderAt, size int64) (bool, string, error) {
	p, err := sample(idx, n, recs, max(size, 0))
	if err != nil {
		return false, "", err
	}
	if p != nil {
		return false, p.Text, nil
	}
	return true, "", nil
}

// sample returns the first problem among the entries that Trusted checks.
func sample(idx io.ReaderAt, n uint64, recs io.ReaderAt, size int64) (*Problem, error) {
	if p, err := checkFirst(idx, n); p != nil || err != nil {
		return p, err
	}
	if n <= trustAll {
		return newWindow(recs, size, trustBlock).sampleRun(idx, 0, n)
	}
	w := newWindow(recs, size, trustLimit)
	for k := range uint64(trustSpread) {
		i := n / trustSpread * k
		if p, err := w.sampleRun(idx, i, i+1); p != nil || err != nil {
			return p, err
		}
	}
	if p, err := newWindow(recs, size, trustBlock).sampleRun(idx, n-trustLast, n); p != nil || err != nil {
		return p, err
	}
	return w.checkOrder(idx, orderedFrom(n), n)
}

// orderedFrom returns the first of n+1 entries whose order sample checks.
func orderedFrom(n uint64) uint64 { return n - min(n, trustOrdered) }

// checkOrder checks that the entries [first, next] increase. It does not read the records.
func (w *window) checkOrder(idx io.ReaderAt, first, next uint64) (*Problem, error) {
	b := make([]byte, trustBlock)
	for first < next {
		count := min(next-first, trustBlock/EntrySize-1)
		if err := readFull(idx, b[:(count+1)*EntrySize], first); err != nil {
			return nil, err
		}
		if p := w.ordered(b, first, count); p != nil {
			return p, nil
		}
		first += count
	}
	return nil, nil
}

// checkOrderBack checks that the entries increase, going back from entry n until one is at
// most position. That one must follow a newline.
func (w *window) checkOrderBack(idx io.ReaderAt, n uint64, position int64) (*Problem, error) {
	b := make([]byte, trustBlock)
	for next := n; next > 0; {
		count := min(next, trustBlock/EntrySize-1)
		first := next - count
		if err := readFull(idx, b[:(count+1)*EntrySize], first); err != nil {
			return nil, err
		}
		if p := w.ordered(b, first, count); p != nil {
			return p, nil
		}
		if raw(b, 0) <= uint64(max(position, 0)) {
			return w.sampleRun(idx, first, first+1)
		}
		next = first
	}
	return nil, nil
}

// ordered checks that the count+1 entries in b increase. b starts with entry first.
func (w *window) ordered(b []byte, first, count uint64) *Problem {
	for i := range count {
		if start, end := raw(b, i), raw(b, i+1); end <= start {
			return w.notIncreasing(first+i, start, end)
		}
	}
	return nil
}

// sampleRun returns the first problem of the records [first, next). It reads all their
// entries at once, so the range must be small.
func (w *window) sampleRun(idx io.ReaderAt, first, next uint64) (*Problem, error) {
	if first == next {
		return nil, nil
	}
	b := make([]byte, (next-first+1)*EntrySize)
	if err := readFull(idx, b, first); err != nil {
		return nil, err
	}
	if first > 0 {
		if p, err := w.checkStart(first, raw(b, 0)); p != nil || err != nil {
			return p, err
		}
	}
	for i := range next - first {
		p, err := w.checkRecord(first+i, raw(b, i), raw(b, i+1), trustLimit)
		if p != nil || err != nil {
			return p, err
		}
	}
	return nil, nil
}
