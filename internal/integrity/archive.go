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
		totals.Records += uint64(bytes.Count(data, []byte("\n")))
		totals.Bytes += int64(len(data))
		if progress != nil {
			progress(totals.Bytes, max(totals.Bytes, state.LineBytes))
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
	return Problem{Kind: kindObject, Path: d.Path, Offset: d.Offset, Records: d.Records, Reason: d.Fault, Advice: Advice{Text: d.Advice}, Note: d.Note}
}
