package audit

import (
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
)

// Problem is one finding of [Verify]. Its Kind is a constant of this package, or one
// of package partition for the ordinary checks. A Problem whose Note field is set,
// such as the torn tail after a crash, does not fail the verification.
type Problem = partition.Problem

// Values of Problem.Kind.
const (
	KindChanged    = "changed"    // the records differ from what was signed, or lines were inserted before them
	KindUnverified = "unverified" // these records or their stored hashes differ, so a change cannot be located
	KindMissing    = "missing"    // signed records are missing, or another segment overlaps them
	KindAuditFile  = "audit-file" // an audit file is missing or damaged
	KindSignature  = "signature"  // a checkpoint has no valid signature by an accepted key
	KindOrigin     = "origin"     // a saved checkpoint belongs to another log or a removed partition
	KindRollback   = "rollback"   // the log is older than a saved checkpoint
	KindFork       = "fork"       // the log contradicts a saved checkpoint
	KindMember     = "member"     // a partition is missing from its topic or does not belong there
)

// Range is the half-open range of offsets [From, To).
type Range struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// Len returns the number of offsets in r.
func (r Range) Len() uint64 { return max(r.From, r.To) - r.From }

// Report is the result of [Verify].
type Report struct {
	Partitions []PartitionReport // in order; exactly one unless the log is a topic
	Deleted    []int             // partitions that topic.json, which is not signed, lists as deleted
	Problems   []Problem         // findings that belong to no entry of Partitions

	// Unauthorized lists the changes to a topic that the key holder did not authorize, such as deleting a partition or
	// hiding it from consumers. Unless [VerifyOptions.NoStrict] is set, they are in Problems too.
	Unauthorized []Problem
}

// PartitionReport describes one partition. If its checkpoint cannot be authenticated,
// Key and Verified are empty, and the other fields are only what the files claim.
type PartitionReport struct {
	Path   string    `json:"path"`
	Origin string    `json:"origin"`        // identifies the log; empty without a checkpoint
	Time   time.Time `json:"time,omitzero"` // when the checkpoint was signed, by the writer's clock
	Key    string    `json:"key"`           // name and hash of the key that signed the checkpoint

	Signed   Range   `json:"signed"`   // the records that the checkpoint covers
	Verified Range   `json:"verified"` // records that are present and as signed, up to the first affected one
	Trimmed  Range   `json:"trimmed"`  // records that were removed from the start, which needs no key
	Unsigned Range   `json:"unsigned"` // complete lines after the checkpoint, indexed or not
	PreInit  Range   `json:"pre_init"` // records that were written before the log became an audit log, and signed then
	Adopted  []Range `json:"adopted"`  // records that a writer found unsigned, and then signed

	// Erasures lists the signed erasures, oldest first. Their records count as verified if they are blank or unchanged.
	Erasures []Erasure `json:"erasures,omitempty"`

	// Unauthorized lists the changes that the key holder did not authorize. Unless
	// [VerifyOptions.NoStrict] is set, they are in Problems too.
	Unauthorized []Problem      `json:"unauthorized,omitempty"`
	accepted     []merkle.Event // the history's events in which the key holder approved deleting or hiding a partition

	// EndsEarly means that the log ends before its checkpoint, and that no record is known
	// to differ. The log was truncated, or copied while it was being written.
	EndsEarly bool `json:"ends_early,omitzero"`

	// Saved has an entry for each saved checkpoint that the log is consistent with. Of more
	// than 1,000, it has the first 999 and the last. SavedOmitted counts the rest.
	Saved        []Comparison `json:"saved"`
	SavedOmitted int          `json:"saved_omitted,omitzero"`

	// Problems starts with the findings of the audit checks. It holds the first change to the records and at most 1,000
	// later ones, at most 10 findings of each kind about saved checkpoints, and at most 1,000 findings of the checks
	// that any log gets. Omitted counts the findings beyond these limits, except for notes. The notes of
	// [partition.KindErased] describe Erasures: one for each of the first 100 ranges of an erasure, and one for the rest.
	// Records that the log still holds despite an erasure have notes of [partition.KindErasure] instead.
	Problems []Problem          `json:"-"`
	Omitted  int                `json:"omitted"`
	Totals   partition.Verified `json:"-"` // how much was read for the checks that any log gets
}

// Comparison describes a successful comparison with a checkpoint that the auditor saved earlier.
type Comparison struct {
	Time    time.Time `json:"time,omitzero"` // when the saved checkpoint was signed; zero if it is in the form of [PlainCheckpoint]
	Matched Range     `json:"matched"`       // the records that are the same in both checkpoints
	// Uncompared is the range of records at the end of the saved checkpoint that could not be compared, because their
	// hashes were trimmed. It has at most 255 records, unless the saved checkpoint came from [PlainCheckpoint], in which
	// case it can have all of them.
	Uncompared Range `json:"uncompared"`
}

// Err returns nil if the log passed. Otherwise it returns an error that describes the
// first problem and matches [ErrMismatch].
func (r Report) Err() error {
	for _, p := range append(slices.Clip(r.Partitions), PartitionReport{Problems: r.Problems}) {
		if err := p.Err(); err != nil {
			return err
		}
	}
	return nil
}

// Err is like [Report.Err] for one partition.
func (r PartitionReport) Err() error {
	for _, p := range r.Problems {
		if !p.Note {
			return fmt.Errorf("%s: %w: %s", p.Path, ErrMismatch, p.Reason)
		}
	}
	if r.Omitted > 0 {
		return fmt.Errorf("%s: %w: the log is damaged", r.Path, ErrMismatch)
	}
	return nil
}
