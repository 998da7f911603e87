package partition

import (
	"context"
	"iter"
	"time"

	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/storage/store"
)

// Problem is one finding of [Partition.Verify].
type Problem struct {
	Kind     string `json:"kind"`            // one of the Kind constants
	Path     string `json:"path"`            // the affected file
	Offset   uint64 `json:"offset"`          // offset of the first affected record
	Records  uint64 `json:"records"`         // number of affected records; may be 0
	Position int64  `json:"position"`        // byte position in the records file
	Length   int64  `json:"length"`          // number of affected bytes
	Reason   string `json:"reason"`          // the diagnosis and what to do; the wording may change
	Note     bool   `json:"note,omitempty"`  // the finding is informational, not damage
	Saved    string `json:"saved,omitempty"` // for a gap, the file that holds the damaged bytes
}

// Values of [Problem.Kind].
const (
	KindRecord   = "record"   // a line is not a valid record
	KindNUL      = "nul"      // a line contains NUL bytes
	KindTail     = "tail"     // the last line has no newline, or an atomic batch is incomplete
	KindGap      = "gap"      // a note: Repair replaced lost records with blank lines
	KindEntry    = "entry"    // index entries do not match the line ends
	KindSplit    = "split"    // lines were split or joined without changing the file size
	KindShift    = "shift"    // an edit changed the file size, so all later index entries are wrong
	KindBehind   = "behind"   // complete lines at the end are not in the index
	KindAhead    = "ahead"    // the index has entries past the end of the records
	KindIndex    = "index"    // the index is missing, ends in a partial entry, or belongs to another file
	KindSegment  = "segment"  // a segment is missing, or its offsets do not follow the previous one
	KindMeta     = "meta"     // partition.json is missing, damaged, or contradicts the records
	KindBOM      = "bom"      // a note: a line of a plain file starts with a byte order mark
	KindChecksum = "checksum" // records do not match their checksum
	KindBatches  = "batches"  // the journal of atomic batches and idempotency keys is damaged
	KindErased   = "erased"   // a note: records were erased, or text in them
	KindErasure  = "erasure"  // an erasure is unfinished or was undone, or the list of erasures is damaged
	KindObject   = "object"   // an object in object storage is missing, short or changed
)

// Verified holds the totals of a call to [Partition.VerifyCount].
type Verified struct {
	// Records is the number of records, including damaged ones and gaps. In a plain
	// file it includes a last line that is complete but has no newline.
	Records uint64

	// Bytes is the total size of the records files.
	Bytes int64

	// Unchecksummed is the number of bytes that have no checksum. An edit that keeps
	// them valid is not detected. It is 0 for a plain file, which never has checksums.
	Unchecksummed int64

	// Erased is the number of records that an erasure has replaced with blank lines, and
	// Masked the number of others in which it has replaced text. Records includes both.
	Erased, Masked uint64
}

// Verify reads the whole log and yields its problems in record order. An I/O error or
// the cancellation of ctx is yielded last. Verify changes nothing and takes no lock. If
// a writer is running, each segment is verified up to its size when Verify opens it.
// For a plain file of another format, Verify yields only [ErrForeignFormat].
// In object storage, it checks that every object is as it was stored, and validates no records.
//
// Records are validated in the mode that partition.json names, or according to
// [Options.Validate] if there is no such file. Validation uses up to GOMAXPROCS
// goroutines, which exit before the iteration ends. Memory use is bounded.
// [Options.Progress] is called on the iterating goroutine.
//
// One edit is reported as one problem, however many records it moved. That problem can
// be out of order if more than 1,024 invalid lines directly follow the edit. Checksum
// mismatches follow the other problems of their segment. A mismatch in a block that has
// another problem is logged to [Options.Logger] instead.
//
// Adjacent records of one erasure are one note. After 100 such notes, a last one counts the
// other records. It has the path of the list of erasures, and its Records are not consecutive.
func (p *Partition) Verify(ctx context.Context) iter.Seq2[Problem, error] {
	return p.VerifyCount(ctx, new(Verified))
}

// VerifyCount is like [Partition.Verify], and also stores totals in n. They are complete
// when the iteration ends.
func (p *Partition) VerifyCount(ctx context.Context, n *Verified) iter.Seq2[Problem, error] {
	return (*privatePartition)(p).Verify(ctx, n, nil)
}

// Verify is [Partition.VerifyCount] with a function for [integrity.Log.HalfPair], which may be nil.
func (p *privatePartition) Verify(ctx context.Context, n *Verified, halfPair func(line uint64)) iter.Seq2[Problem, error] {
	return func(yield func(Problem, error) bool) {
		err := (*Partition)(p).verify(ctx, (*integrity.Totals)(n), halfPair, func(found integrity.Problem) bool { return yield(Problem(found.Public()), nil) })
		if err != nil {
			yield(Problem{}, err)
		}
	}
}

func (p *Partition) verify(ctx context.Context, totals *integrity.Totals, halfPair func(uint64), yield func(integrity.Problem) bool) error {
	if err := p.loc.Need("verify", store.Verification); err != nil {
		return err
	}
	if p.loc.Can(store.Segments) {
		log := p.checker()
		log.HalfPair = halfPair
		return log.Verify(ctx, totals, yield)
	}
	archive, err := p.loc.OpenArchive(ctx)
	if err != nil {
		return err
	}
	return integrity.VerifyArchive(ctx, archive, totals, p.opts.Progress, nil, yield)
}

// writerGrace is ample time for a running writer to finish a write that it has started.
const writerGrace = 50 * time.Millisecond

// checker returns the verifier and repairer for the files of a local log.
func (t *target) checker() *integrity.Log {
	return &integrity.Log{
		Set: t.segments(), MaxLine: t.lineLimit(nil), Strict: t.opts.Validate != Frame,
		Perm: t.opts.Mode.Perm(), Progress: t.opts.Progress, Warn: t.warn, Grace: writerGrace,
	}
}
