package query

import "bytes"

// selected applies Query.OnBad to rows, and keeps only the matches and their context.
func (r *run) selected(rows stream) stream { return r.addContext(r.bad.screen(rows)) }

// addContext applies Query.Context, if it is set. In that case it also applies the limit of [First] on the number of
// matches, because a separate limit would cut off the context after the last match.
func (r *run) addContext(rows stream) stream {
	if r.Context == nil {
		return rows
	}
	return withContext(rows, *r.Context, r.first, r.Grep != nil)
}

// every keeps one row out of each step rows, starting with the first.
func every(rows stream, step uint64) stream {
	return func(emit func(*row) error) error {
		var skip uint64
		return rows(func(row *row) error {
			if skip > 0 {
				skip--
				return nil
			}
			skip = step - 1
			return emit(row)
		})
	}
}

// limit stops after n > 0 records, without waiting for another.
func limit(rows stream, n uint64) stream {
	return func(emit func(*row) error) error {
		return ignoreDone(rows(func(row *row) error {
			if row.count > n {
				end := 0
				for i := uint64(0); i < n && end < len(row.Data); i++ {
					end += bytes.IndexByte(row.Data[end:], '\n') + 1
				}
				row.Data, row.count = row.Data[:end], n
			}
			err := emit(row)
			n -= max(row.count, 1)
			if n == 0 && err == nil {
				return errDone
			}
			return err
		}))
	}
}

// quota is what one of the logs of a [Union] may still deliver, if Query.Take is [FirstOfEach].
type quota struct {
	matches uint64 // the number of matches
	after   uint64 // the number of records that can be context after the last match
}

func (q *quota) spent() bool { return *q == quota{} }

// pass calls emit with the given row if the quota allows it. Once the quota of matches is used up, a further match is
// emitted only as context of the last match that was allowed.
func (q *quota) pass(next *row, emit func(*row) error) error {
	switch {
	case q.spent():
		return nil
	case q.matches > 0 && next.kind == match:
		q.matches--
	case q.matches == 0 && (next.kind == match || next.kind == candidate):
		q.after--
		context := *next
		context.kind, next = candidate, &context
	}
	return emit(next)
}

func ignoreDone(err error) error {
	if err == errDone {
		return nil
	}
	return err
}

// withContext keeps the first n matches, and the records around them that size asks for. n must be
// positive. The context after the last match ends at the next match, unless likeGrep is set, in which
// case that match counts as context.
func withContext(rows stream, size Context, n uint64, likeGrep bool) stream {
	return func(emit func(*row) error) error {
		var (
			ring         []Record // the latest records that may become context; number i is at i % size.Before
			held, after  uint64   // the number of such records since the last result, and of context records still to emit
			gap, started bool
			out          row
		)
		put := func(rec *Record, isContext bool) error {
			out.Record = *rec
			out.Context, out.Gap = isContext, gap && started
			gap, started = false, true
			return emit(&out)
		}
		return ignoreDone(rows(func(row *row) (err error) {
			switch {
			case row.kind == omitted:
				held, after, gap = 0, 0, true
			case row.kind == match && n > 0:
				gap = gap || held > size.Before
				for i := held - min(held, size.Before); i < held; i++ {
					if err := put(&ring[i%size.Before], true); err != nil {
						return err
					}
				}
				n, held, after = n-1, 0, size.After
				err = put(&row.Record, false)
			case row.kind == match && !likeGrep:
				return errDone
			case after > 0:
				after--
				err = put(&row.Record, true)
			case size.Before == 0:
				gap = true
			default:
				if held%size.Before == uint64(len(ring)) {
					ring = append(ring, Record{})
				}
				slot := &ring[held%size.Before]
				*slot = Record{Data: append(slot.Data[:0], row.Data...), ID: row.ID, Position: row.Position, Source: row.Source, Origin: row.Origin}
				held++
			}
			if err == nil && n == 0 && after == 0 {
				return errDone
			}
			return err
		}))
	}
}
