package integrity

// Problem is one finding of [Log.Verify]. The fields up to Saved are documented in partition.Problem, except that
// Reason holds only the diagnosis.
type Problem struct {
	Kind             string
	Path             string
	Offset, Records  uint64
	Position, Length int64
	Reason           string
	Note             bool
	Saved            string

	Cause  Cause
	Advice Advice
}

// Values of Problem.Kind, documented in package partition.
const (
	kindRecord   = "record"
	kindNUL      = "nul"
	kindTail     = "tail"
	kindGap      = "gap"
	kindEntry    = "entry"
	kindSplit    = "split"
	kindShift    = "shift"
	kindBehind   = "behind"
	kindAhead    = "ahead"
	kindIndex    = "index"
	kindSegment  = "segment"
	kindMeta     = "meta"
	kindBOM      = "bom"
	kindChecksum = "checksum"
	kindBatches  = "batches"
	kindErased   = "erased"
	kindErasure  = "erasure"
	kindObject   = "object"
)

// Cause tells apart problems of one kind, or actions of one kind, that must be treated differently. It is 0 if the kind
// says enough.
type Cause int

// Values of Cause.
const (
	UnfinishedBatch Cause = iota + 1 // an atomic append was interrupted, and recovery would drop its lines
	NoChecksum                       // records never had a checksum, so computing one accepts no change
	LostEnd                          // partition.json names a segment that does not exist as the last synced one

	recordErased // a line is blank, as the list of erasures says
	textErased   // a line is masked, as the list says
	notErased    // a line still has bytes that the list names
	unfitMask    // the listed masks would make a line invalid
)

// PublicProblem has the fields of partition.Problem, to which it converts.
type PublicProblem struct {
	Kind             string
	Path             string
	Offset, Records  uint64
	Position, Length int64
	Reason           string
	Note             bool
	Saved            string
}

// Public returns p as users see it, with the advice at the end of the Reason.
func (p Problem) Public() PublicProblem {
	reason := joinClauses(p.Reason, p.Advice.Text, p.Advice.Repair)
	return PublicProblem{p.Kind, p.Path, p.Offset, p.Records, p.Position, p.Length, reason, p.Note, p.Saved}
}
