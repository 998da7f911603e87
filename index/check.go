package index

import (
	"context"
	"io"
	"iter"
	"math"
)

// checkEntries is the number of entries that Check reads at once.
const checkEntries = 8 << 10

// Check compares every entry of an index of n records with the first size bytes of
// recs, in one pass with bounded memory. It yields at most one problem per record, and a
// read error last. If it yields nothing, the entries equal those of a rebuilt index.
// Lines after the last entry are not a problem. The sequence can be iterated again.
func Check(ctx context.Context, idx io.ReaderAt, n uint64, recs io.ReaderAt, size int64) iter.Seq2[Problem, error] {
	return func(yield func(Problem, error) bool) {
		w := newWindow(recs, max(size, 0), blockSize)
		w.step = func(int64) error { return context.Cause(ctx) }
		w.check(ctx, idx, n)(yield)
	}
}

// check implements [Check].
func (w *window) check(ctx context.Context, idx io.ReaderAt, n uint64) iter.Seq2[Problem, error] {
	return func(yield func(Problem, error) bool) {
		p, err := checkFirst(idx, n)
		if !emit(yield, p, err) {
			return
		}
		b := make([]byte, (min(n, checkEntries)+1)*EntrySize)
		for first := uint64(0); first < n; first += checkEntries {
			// Invalid entries cause no read of the records, so the window's own check of ctx
			// is not enough.
			if err := context.Cause(ctx); !emit(yield, nil, err) {
				return
			}
			count := min(checkEntries, n-first)
			err := readFull(idx, b[:(count+1)*EntrySize], first)
			if !emit(yield, nil, err) {
				return
			}
			for i := range count {
				p, err := w.checkRecord(first+i, raw(b, i), raw(b, i+1), math.MaxInt64)
				if (p != nil || err != nil) && !emit(yield, p, err) {
					return
				}
			}
		}
	}
}

// emit yields err or p, if either is set, and reports whether to continue.
func emit(yield func(Problem, error) bool, p *Problem, err error) bool {
	if err != nil {
		yield(Problem{}, err)
		return false
	}
	return p == nil || yield(*p, nil)
}
