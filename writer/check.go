package writer

import (
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/record/jsonl"
)

const (
	// parallelBytes is the smallest input that is validated in parallel. Validating a smaller one takes about as long as
	// waking the other processors.
	parallelBytes = 256 << 10
	// partsPerWorker is the number of parts into which each goroutine's share of a parallel
	// validation is divided. With several parts, fast goroutines take over work from slow ones.
	partsPerWorker = 4
)

// prepare validates all records of a call, and returns them as they are to be stored.
// It does not change data.
func (o *Options) prepare(data [][]byte) ([][]byte, error) {
	i, err := o.check(data)
	if o.Compact && errors.Is(err, jsonl.ErrNewline) {
		data = slices.Clone(data)
		for ; i < len(data); i++ {
			if _, err = o.checkPart(data[i : i+1]); errors.Is(err, jsonl.ErrNewline) {
				data[i], err = jsonl.Compact(nil, data[i])
				if err == nil {
					_, err = o.checkPart(data[i : i+1])
				}
			}
			if err != nil {
				break
			}
		}
	}
	if err == nil {
		return data, nil
	}
	if !o.Compact {
		err = explainNewline(err, data[i])
	}
	if len(data) == 1 {
		return nil, err
	}
	return nil, &RecordError{Index: i, Err: err}
}

// explainNewline adds the remedy to err, the reason why rec was refused, if rec is JSON with a newline.
// Any other error is returned unchanged.
func explainNewline(err error, rec []byte) error {
	syntax, ok := errors.AsType[*jsonl.SyntaxError](err)
	if !ok || syntax.Err != jsonl.ErrNewline || jsonl.CheckText(rec) != nil {
		return err
	}
	explained := *syntax
	if syntax.Position == len(rec)-1 {
		explained.Reason = "newline at the end, as json.Encoder writes it; remove the newline, or set Options.Compact"
	} else {
		explained.Reason = "newline, as in indented JSON; encode the record on one line, or set Options.Compact"
	}
	return &explained
}

// explain returns o.tooLarge in place of the error for an oversized record. o.tooLarge is set if the storage
// backend, such as a cluster, has lowered the size limit. Otherwise explain returns err unchanged.
func (o *Options) explain(err error) error {
	if o.tooLarge != nil && errors.Is(err, jsonl.ErrTooLarge) {
		return o.tooLarge
	}
	return err
}

// check returns the index of the first invalid record and its error, or len(data) and nil.
func (o *Options) check(data [][]byte) (bad int, err error) {
	if len(data) > 1 && lineBytes(data) >= parallelBytes {
		// Call GOMAXPROCS only for large inputs, because it takes a lock.
		return o.checkOnProcs(data, runtime.GOMAXPROCS(0))
	}
	return o.checkPart(data)
}

// checkOnProcs validates data on at most procs processors. It returns the index of the first
// invalid record and its error, or len(data) and nil.
func (o *Options) checkOnProcs(data [][]byte, procs int) (bad int, err error) {
	if n := min(procs, len(data)); n > 1 {
		return o.checkParallel(data, n)
	}
	return o.checkPart(data)
}

// checkPart validates data on the calling goroutine. It returns the index of the first invalid
// record and its error, or len(data) and nil.
func (o *Options) checkPart(data [][]byte) (bad int, err error) {
	limit := o.maxRecord()
	for i, rec := range data {
		if err := o.Validate.Check(rec, limit); err != nil {
			if len(rec) == 0 && o.allowEmpty {
				continue
			}
			return i, o.explain(err)
		}
	}
	return len(data), nil
}

// checkParallel validates data on n goroutines, including the caller's, and waits for them. It
// returns the index of the first invalid record and its error, or len(data) and nil.
//
// The goroutines take parts in order, so every part before an invalid record is checked. They share a copy of the
// slice data. Sharing data itself would make the compiler allocate it on the heap in every append, even a small
// one.
func (o *Options) checkParallel(data [][]byte, n int) (bad int, err error) {
	parts := split(slices.Clone(data), lineBytes(data)/int64(n*partsPerWorker)+1)
	var next, found atomic.Int64 // the next part to take; the number of invalid parts
	firstBad, errs := make([]int, len(parts)), make([]error, len(parts))
	work := func() {
		for found.Load() == 0 {
			i := int(next.Add(1)) - 1
			if i >= len(parts) {
				return
			}
			firstBad[i], errs[i] = o.checkPart(parts[i])
			if errs[i] != nil {
				found.Add(1)
			}
		}
	}
	var wg sync.WaitGroup
	for range n - 1 {
		wg.Go(work)
	}
	work()
	wg.Wait()
	at := 0
	for i, part := range parts {
		if errs[i] != nil {
			return at + firstBad[i], errs[i]
		}
		at += len(part)
	}
	return len(data), nil
}

// split divides data into parts of about size bytes.
func split(data [][]byte, size int64) (parts [][][]byte) {
	begin, sum := 0, int64(0)
	for i, rec := range data {
		sum += int64(len(rec)) + 1
		if sum >= size || i == len(data)-1 {
			parts = append(parts, data[begin:i+1])
			begin, sum = i+1, 0
		}
	}
	return parts
}
