package group

import (
	"cmp"
	"errors"
	"fmt"
	"syscall"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/partition"
)

// ErrLogTruncated reports that a partition no longer contains the records that the group consumed, because it was
// truncated or rewritten. Other partitions are not affected. To resume, set a new offset with [Group.Reset] or
// jlq group reset.
var ErrLogTruncated = errors.New("the log was truncated or rewritten")

// ErrFenced reports that another member or a reset took over the partition. The
// member's uncommitted acks for that partition are discarded.
var ErrFenced = offsets.ErrFenced

// ErrNotRegistered reports that the group is not in the offsets file.
var ErrNotRegistered = errors.New("no such group")

// truncatedError has the details of [ErrLogTruncated].
type truncatedError struct {
	Group     string
	Path      string // path of the partition
	Committed uint64 // the group's committed offset, or the one up to which a member has read
	Next      uint64 // the log's next offset

	replaced bool   // the log has another ID
	running  bool   // the log changed under a running member, so the stored offset may still be valid
	advice   string // replaces the general advice to reset the group
}

// Error implements error.
func (e *truncatedError) Error() string {
	what := fmt.Sprintf("record %d differs from the one that the group consumed", e.Committed-1)
	if e.replaced {
		what = "another log has taken the name"
	} else if e.Committed > e.Next {
		what = fmt.Sprintf("the log ends at %d", e.Next)
	} else if e.Committed == 0 {
		what = "the file to which it refers is gone"
	}
	if e.running {
		return fmt.Sprintf("%s: group %s has read up to offset %d, but %s: the log was truncated or rewritten; the group returns to its stored offset, if that is still valid",
			e.Path, e.Group, e.Committed, what)
	}
	advice := cmp.Or(e.advice, fmt.Sprintf("run 'jlq group reset %s %s OFFSET' to set a new offset", human.ShellPath(e.Path), e.Group))
	return fmt.Sprintf("%s: group %s has committed offset %d, but %s: the log was truncated or rewritten; %s",
		e.Path, e.Group, e.Committed, what, advice)
}

// Is reports whether target is [ErrLogTruncated]. If the log
// changed under a running member, the error also matches [partition.ErrReplaced].
func (e *truncatedError) Is(target error) bool {
	return target == ErrLogTruncated || e.running && target == partition.ErrReplaced
}

// LostError reports that records were trimmed, by retention or manually, before
// the group consumed them. [Member.Messages] yields it once and continues at To.
// An ordered member stops at From instead, with a [*StuckError] that wraps it.
type LostError struct {
	group     string
	path      string // path of the partition
	Partition int
	From, To  uint64 // records [From, To) were trimmed
}

// Error implements error.
func (e *LostError) Error() string {
	return fmt.Sprintf("%s: lost %s starting at offset %d: trimmed before group %s consumed them; continuing at offset %d",
		e.path, human.Count(e.To-e.From, "record"), e.From, e.group, e.To)
}

// HeldError reports that another member holds a partition, or that a group still
// has members.
type HeldError struct {
	Group     string
	Partition int        // -1 if the error concerns the whole group
	Holder    MemberInfo // its PID is 0 if the holder is unknown
}

// Error implements error.
func (e *HeldError) Error() string {
	if e.Partition < 0 {
		return fmt.Sprintf("group %s is in use by %s", e.Group, e.Holder)
	}
	return fmt.Sprintf("group %s: partition %d is held by %s", e.Group, e.Partition, e.Holder)
}

// Is reports whether target is [partition.ErrLocked].
func (e *HeldError) Is(target error) bool { return target == partition.ErrLocked }

// SaveError reports that a group's offsets could not be saved.
type SaveError struct {
	group string
	path  string // the offsets file
	Err   error
}

// Error implements error.
func (e *SaveError) Error() string {
	return fmt.Sprintf("group %s: cannot save offsets in %s: %v", e.group, e.path, e.Err)
}

// Unwrap returns Err.
func (e *SaveError) Unwrap() error { return e.Err }

// crowdedError reports that a member cannot claim more partitions because of the
// process's open-file limit. The remaining partitions wait for another member.
type crowdedError struct {
	Group string
	Held  int // partitions that the member holds
	Left  int // partitions that it could not claim
	Files int // the open-file limit
}

// Error implements error.
func (e *crowdedError) Error() string {
	return fmt.Sprintf("group %s: this member holds %s and cannot claim %d more because the open-file limit is %d; raise it with ulimit -n, or start more members",
		e.Group, human.Count(e.Held, "partition"), e.Left, e.Files)
}

// Is reports whether target is [syscall.EMFILE].
func (e *crowdedError) Is(target error) bool { return target == syscall.EMFILE }

// PartitionError is an error that affects one partition. Delivery from the other
// partitions continues.
type PartitionError struct {
	Partition int
	Err       error
}

// Error implements error.
func (e *PartitionError) Error() string { return fmt.Sprintf("partition %d: %v", e.Partition, e.Err) }

// Unwrap returns Err.
func (e *PartitionError) Unwrap() error { return e.Err }
