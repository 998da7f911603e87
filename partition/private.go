package partition

import (
	"context"

	"example.com/jlq/internal/base/private"
)

// privatePartition and privateOptions have the methods that jlq's other packages call through
// private.Of, and that are not part of the API. Partition and Options embed partitionKey and optionsKey, through which
// private.Of finds these types.
type (
	partitionKey     = private.Key[*privatePartition]
	privatePartition Partition

	optionsKey     = private.Key[*privateOptions]
	privateOptions Options
)

func (*privatePartition) Bind(p *Partition) *privatePartition { return (*privatePartition)(p) }
func (*privateOptions) Bind(o *Options) *privateOptions       { return (*privateOptions)(o) }

// Check returns the error for which a log with these options would reject record, or nil. maxBytes
// is the size of the largest record that the log's backend accepts.
func (o *privateOptions) Check(record []byte, maxBytes int) error {
	if len(record) > maxBytes {
		return errPayload(maxBytes)
	}
	return o.Validate.Check(record, o.MaxRecordBytes)
}

// Valid reports whether a local log accepts all of records as they are.
func (o *privateOptions) Valid(records [][]byte) bool {
	opts := (*Options)(o).writer()
	return private.Of(&opts).Valid(records)
}

// AppendValid stores records that the caller has already validated with the options of p, so a local log does not validate
// them again. It calls the function stored for each run of consecutive offsets that were appended, even if the rest of the
// append fails. The byte after each record, if it is within the record's capacity, must not change during the call.
func (p *privatePartition) AppendValid(ctx context.Context, data [][]byte, stored func(first uint64, n int)) error {
	local, ok := p.appender.(fileAppender)
	if !ok {
		return p.AppendRuns(ctx, nil, data, stored)
	}
	first, err := private.Of(local.Writer).AppendValid(data)
	if head := storedRun(run{first, len(data)}, err); head.n > 0 {
		stored(head.first, head.n)
	}
	return err
}
