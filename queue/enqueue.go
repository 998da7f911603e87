package queue

import "fmt"

// Enqueue appends v and returns its offset. On return, the value is available to
// consumers and as durable as Options.Log specifies. If the codec or the log
// rejects the value, the queue is unchanged.
func (q *Queue[T]) Enqueue(v T) (offset uint64, err error) {
	buf := q.records.Get().(*[]byte)
	defer q.records.Put(buf)
	record, err := q.opts.Codec.AppendRecord((*buf)[:0], v)
	if err != nil {
		return 0, fmt.Errorf("enqueue: %w", err)
	}
	*buf = record
	return q.p.Append(record)
}

// EnqueueBatch appends values at consecutive offsets, batching the writes, and
// returns the first offset. If the codec rejects a value, none is stored. An
// error from the log is a [*partition.BatchError], which reports how many values
// were stored.
func (q *Queue[T]) EnqueueBatch(values []T) (first uint64, err error) {
	buf := q.records.Get().(*[]byte)
	defer q.records.Put(buf)
	all, ends := (*buf)[:0], make([]int, len(values))
	for i, v := range values {
		if all, err = q.opts.Codec.AppendRecord(all, v); err != nil {
			return 0, fmt.Errorf("enqueue value %d of %d: %w", i, len(values), err)
		}
		ends[i] = len(all)
	}
	*buf = all
	records, from := make([][]byte, len(ends)), 0
	for i, end := range ends {
		records[i], from = all[from:end:end], end
	}
	return q.p.AppendBatch(records)
}
