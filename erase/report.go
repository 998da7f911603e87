package erase

import (
	"slices"

	"example.com/jlq/internal/storage/erasure"
)

// Report says what [Run] has done or, in a dry run, would do. Its JSON keys are stable.
type Report struct {
	Partitions []Partition `json:"partitions"`          // those that were searched, in ascending order
	Unreached  []Unreached `json:"unreached,omitempty"` // what may still hold the erased bytes
}

// Found reports whether there was anything to erase or to finish, or a selected offset was erased before.
func (r Report) Found() bool { return slices.ContainsFunc(r.Partitions, Partition.found) }

// Partition is the part of a [Report] for one partition.
type Partition struct {
	Path   string `json:"path"`
	Number int    `json:"partition"` // 0 outside a topic

	Erased      Offsets `json:"erased,omitempty"`      // the records that become blank lines
	Masked      Offsets `json:"masked,omitempty"`      // the records in which the text becomes asterisks
	Occurrences int     `json:"occurrences,omitempty"` // of the text in those; occurrences that touch count as one

	Already   uint64  `json:"already_erased,omitempty"` // the number of selected offsets that were erased before
	Resumed   bool    `json:"resumed,omitempty"`        // an earlier erasure was interrupted, and this one finishes it
	Remaining Offsets `json:"remaining,omitempty"`      // selected records that a writer or an error has left unchanged
	Untested  Offsets `json:"untested,omitempty"`       // records that the filter cannot test, because they are not JSON
	Unmasked  Offsets `json:"unmasked,omitempty"`       // records that have the text outside a JSON string

	DeadLetters uint64   `json:"dead_letters,omitempty"` // the number of dead letters that are erased or masked
	Scrubbed    []string `json:"scrubbed,omitempty"`     // quarantine files in which bytes are overwritten
	Removed     []string `json:"removed,omitempty"`      // files that cannot be edited, and may hold the erased bytes
}

func (p Partition) found() bool {
	return len(p.Erased)+len(p.Masked)+len(p.Remaining)+len(p.Scrubbed) > 0 || p.Already+p.DeadLetters > 0 || p.Resumed
}

// Offsets is a set of offsets, as ascending and disjoint spans.
type Offsets []Span

// Span holds the offsets [From, To).
type Span struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// Count returns the number of offsets.
func (o Offsets) Count() (n uint64) {
	for _, s := range o {
		n += s.To - s.From
	}
	return n
}

func offsetsOf(ranges []erasure.Range) (o Offsets) {
	o = slices.Grow(o, len(ranges))
	for _, r := range ranges {
		o = append(o, Span(r))
	}
	return o
}

// Unreached is a place that may hold the erased bytes, and that [Run] does not change.
type Unreached struct {
	Kind string `json:"kind"` // one of the constants below; later versions may add kinds
	Name string `json:"name"` // a path, or the name of the mirror's consumer group
}

// Values of [Unreached.Kind].
const (
	KindUnknownFile    = "unknown_file" // a file that jlq did not make, such as an editor's backup
	KindTrimmedSegment = "segment"      // a segment below the start of the log, as after the restore of a backup
	KindTrimmedRecords = "trimmed"      // a log that has trimmed records which may be selected; a backup may still have them
	KindQuarantine     = "quarantine"   // a quarantine file that cannot be searched, or may hold an edited or damaged copy
	KindUnindexedLines = "unindexed"    // a partition with lines that a crash left, and that are no records; Execute reaches them
	KindDeadLetters    = "dead_letters" // dead letters that the selection cannot test, or in which the text cannot be masked
	KindReason         = "reason"       // a list of erasures in which an earlier reason has the text
	KindGroup          = "group"        // a file of offsets in which the name of a consumer group has the text
	KindMirror         = "mirror"       // a mirror that has registered a consumer group
)
