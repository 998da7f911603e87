package ingest

import (
	"context"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/store"
)

// scanAhead returns a replacement for s.next that prepares the next batch while the caller stores
// the current one. Batches are still stored one at a time, so a failure stops all later ones. The
// caller may read s.split.SkippedBOM after the first batch, and the other fields of s only after an
// error. It must cancel ctx and call stop at the end.
//
// scanAhead suits only input that never pauses. With a pipe, it would end a batch before the
// records that arrive during an fsync could join it.
func (a *Appender) scanAhead(ctx context.Context, s *scanner) (next func(context.Context) ([]item, error), stop func()) {
	type batch struct {
		items []item
		err   error
	}
	batches, stopped := make(chan batch), make(chan struct{})
	// Topics and clusters always validate records themselves, so validating them here would gain nothing.
	validate := !a.To.opts.Topic && a.To.loc.Can(store.Segments)
	go func() {
		var records [][]byte
		for {
			items, err := s.next(ctx)
			if validate {
				records = a.markValid(items, slices.Grow(records[:0], len(items)))
			}
			select {
			case batches <- batch{items, err}:
			case <-stopped:
				return
			}
			if err != nil {
				return
			}
		}
	}()
	next = func(context.Context) ([]item, error) {
		b := <-batches
		return b.items, b.err
	}
	return next, func() { close(stopped) }
}

// markValid marks items as valid if all of them are. Otherwise it marks none, and the append
// reports the invalid ones. records is an empty buffer, which markValid returns for reuse.
func (a *Appender) markValid(items []item, records [][]byte) [][]byte {
	for i := range items {
		if !items[i].blank {
			records = append(records, items[i].data)
		}
	}
	if private.Of(&a.To.opts.Log).Valid(records) {
		for i := range items {
			items[i].valid = true
		}
	}
	return records
}
