package integrity

import (
	"bytes"
	"context"

	"example.com/jlq/internal/storage/store"
)

// VerifyArchive is [Log.Verify] for a log in object storage. It also passes the records that can
// be read to lines, as [store.Archive.Verify] does, unless lines is nil.
func VerifyArchive(ctx context.Context, archive store.Archive, totals *Totals, progress func(done, total int64),
	lines func(first uint64, lines []byte) error, yield func(Problem) bool) error {
	*totals = Totals{}
	state, err := archive.State(ctx)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	stopped := false
	err = archive.Verify(ctx, func(first uint64, data []byte) error {
		count := uint64(bytes.Count(data, []byte("\n")))
		totals.Records, totals.Bytes = totals.Records+count, totals.Bytes+int64(len(data))
		if progress != nil { // the size before compression is not known, so it is extrapolated
			left := max(state.Next, first+count) - (first + count)
			progress(totals.Bytes, totals.Bytes+totals.Bytes/int64(totals.Records+1)*int64(left))
		}
		if lines == nil {
			return nil
		}
		return lines(first, data)
	}, func(d *store.Damage) {
		if stopped = stopped || !yield(ObjectProblem(d)); stopped {
			stop()
		}
	})
	if stopped {
		return nil
	}
	return err
}

// ObjectProblem converts damage in object storage to a finding.
func ObjectProblem(d *store.Damage) Problem {
	return Problem{Kind: kindObject, Path: d.Path, Offset: d.Offset, Records: d.Records, Reason: d.Reason, Note: d.Note}
}
