// Package position decides whether a reader may continue from an offset that it saved earlier.
//
// After a log is replaced or restored, it has another history: the same offset can name another
// record. A [Position] therefore adds the log's [ID] and a hash of the record before the offset. Both
// are needed. A restored copy has the same ID but can get other records, and the hashed record may
// be trimmed, or equal by chance.
//
// Code that has saved a position checks it with [Position.Resume], usually through the Resume method of a reader.
package position

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/segment"
)

// Position is a saved offset in one partition or file, with the evidence that the log is still the same. The
// zero value is the start of any log.
type Position struct {
	Log    ID     // "" if unknown
	Offset uint64 // the offset of the record that is read next
	Check  string // the [Check] of the record before Offset; "" if unknown
}

// CheckDigits is the length of a [Check].
const CheckDigits = 16

// Check returns the first hex digits of the SHA-256 of a record, without its newline.
func Check(record []byte) string {
	sum := sha256.Sum256(record)
	return hex.EncodeToString(sum[:CheckDigits/2])
}

// Verdict says whether reading can continue at a saved [Position], given the current state of the log.
type Verdict uint8

const (
	// Unknown means that nothing contradicts the position, and nothing confirms it. Reading continues there.
	Unknown Verdict = iota
	// Same means that the log still has the history that led to the position.
	Same
	// Trimmed means that records after the position were dropped. Reading continues at the start of the log.
	Trimmed
	// Truncated means that the log has lost or changed records before the position, as after a restore.
	Truncated
	// Replaced means that a different log is now at the same path or URL.
	Replaced
)

func (v Verdict) String() string {
	return [...]string{"unknown", "same", "trimmed", "truncated", "replaced"}[v]
}

// State is what a log holds now.
type State struct {
	Log         ID     // "" if the log has no ID
	Start, Next uint64 // the log holds the offsets [Start, Next)
	Check       string // the [Check] of the record before the saved offset; "" if that is absent or unreadable
	Erased      bool   // the log lists that record as erased or masked, which explains any Check
}

// Result is the answer of [Position.Resume].
type Result struct {
	Verdict Verdict
	Saved   Position
	Now     State
}

// Resume compares p with the state of a log.
func (p Position) Resume(now State) Result {
	identified := p.Log != "" && now.Log != ""
	otherID := identified && p.Log != now.Log
	checked := p.Check != "" && now.Check != "" && (!now.Erased || p.Check == now.Check)
	contradicted := p.Offset > now.Next || checked && p.Check != now.Check
	damaged := p.Offset > now.Start && now.Check == "" && !now.Erased

	r := Result{Saved: p, Now: now}
	switch {
	case otherID && (contradicted || !now.Log.Provisional()):
		r.Verdict = Replaced
	case contradicted:
		r.Verdict = Truncated
	case p.Offset < now.Start:
		r.Verdict = Trimmed
	case checked, p.Offset == 0, !otherID && (now.Erased || identified && !damaged):
		r.Verdict = Same
	}
	return r
}

// Diverged reports whether the log was truncated, changed or replaced after the position was saved, so that reading
// must not continue there.
func (r Result) Diverged() bool { return r.Verdict == Truncated || r.Verdict == Replaced }

// At returns the position at which reading continues, with the log's current ID. That is the start of the log if the
// saved offset was trimmed, or if the log was truncated, changed or replaced.
func (r Result) At() Position {
	if r.Verdict == Trimmed || r.Diverged() {
		return Position{Log: r.Now.Log, Offset: r.Now.Start}
	}
	at := Position{cmp.Or(r.Now.Log, r.Saved.Log), r.Saved.Offset, r.Now.Check}
	if at.Check == "" && !r.Now.Erased { // The hash of an erased record could confirm a guess of it.
		at.Check = r.Saved.Check
	}
	return at
}

// Err returns an [*Error] for the log with this name if the position has diverged, and otherwise nil.
func (r Result) Err(log string) error {
	if !r.Diverged() {
		return nil
	}
	return &Error{log, r}
}

// Doubt returns a notice if the saved position has a log ID or a hash of the record before it, but the log could not
// confirm it. log is the name to show. Doubt returns nil for a position that is only an offset, and if the checked
// record was trimmed.
func (r Result) Doubt(log string) *notice.Notice {
	const layout = "continuing at offset %d, although %s"
	switch saved := r.Saved; {
	case r.Verdict != Unknown:
	case saved.Log != "" && saved.Log != r.Now.Log:
		return notice.Newf(notice.PositionUnverified, log, layout, saved.Offset, "the log's ID has changed and no record shows that it is the same log")
	case saved.Check != "" && saved.Offset > r.Now.Start:
		return notice.Newf(notice.PositionUnverified, log, layout, saved.Offset, "the record before it can no longer be read")
	}
	return nil
}

// ErrDiverged is matched by the error for a position that was saved before the log was truncated, changed or replaced.
var ErrDiverged = errors.New("the position belongs to another history of the log")

// Error states why a reader cannot continue from a position. Callers add the remedy to the message.
type Error struct {
	Log string // the path or name
	Result
}

func (e *Error) Error() string {
	cause := fmt.Sprintf("the record at offset %d has changed; the log was restored from a backup, repaired, edited or replaced", e.Saved.Offset-1)
	if e.Verdict == Replaced {
		cause = fmt.Sprintf("the log was replaced; its ID is %s, not %s", e.Now.Log, e.Saved.Log)
	} else if e.Saved.Offset > e.Now.Next {
		cause = fmt.Sprintf("the log ends at %d; it was restored from a backup, truncated or replaced, or is a copy that has not caught up", e.Now.Next)
	}
	return fmt.Sprintf("%s: cannot continue at offset %d, because %s", e.Log, e.Saved.Offset, cause)
}

// Is matches [ErrDiverged]. It also matches [segment.ErrReplaced], the error that makes callers open the log again.
func (e *Error) Is(target error) bool { return target == ErrDiverged || target == segment.ErrReplaced }
