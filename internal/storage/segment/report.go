package segment

import (
	"cmp"
	"fmt"

	"example.com/jlq/internal/base/human"
)

// Report describes what recovery found and did. The zero value means that nothing
// was needed.
type Report struct {
	Created bool // the log did not exist

	Adopted     uint64 // whole lines after the last index entry that became records
	AdoptedFrom uint64 // offset of the first of them

	TornBytes int64  // size of the remains of an interrupted write, which were quarantined
	TornPath  string // the quarantine file that holds those bytes
	TornWhy   string // what was wrong with their first line

	IndexRebuilt bool   // the index was rebuilt from the records
	IndexReason  string // why the index was rebuilt

	// ZeroEntries counts the zeros that were removed from the end of the index. A power loss
	// left them in place of unsynced entries, and they describe no record.
	ZeroEntries uint64

	// [LostFrom, LostTo) are the offsets that were in the index but not in the records file.
	LostFrom, LostTo uint64

	Rewritten int64 // bytes after the durable watermark that were rewritten and synced

	Rolled    bool // an interrupted roll was completed
	Leftovers int  // removed empty segments that interrupted rolls had left
	Trimmed   int  // removed segments that an interrupted trim had left

	// [UnsignedFrom, UnsignedTo) are the offsets of the records that were found unsigned in an audit log. They were
	// then signed, with a note in the signed history that they were found so.
	UnsignedFrom, UnsignedTo uint64

	WasChecked string // the mode in which the existing records were validated, if the new mode is stricter

	NewlineAdded   bool // a newline was added to the last line of a plain file
	IncompleteTail bool // the line that got the newline is not complete JSON

	Warning string // the problems that did not stop recovery; for display
}

// warn records an error that recovery worked around.
func (r *Report) warn(what string, err error) {
	r.Warning = joinWarnings(r.Warning, fmt.Sprintf("%s: %v", what, err))
}

// joinWarnings joins two warnings, either of which may be empty.
func joinWarnings(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

// lostText describes the records from LostFrom to LostTo.
func (r *Report) lostText() string {
	return fmt.Sprintf("lost %s: listed in the index but missing from the records file", human.RecordRange(r.LostFrom, r.LostTo-r.LostFrom))
}

// Lines returns one sentence for each event, except routine ones (a new log,
// rewritten bytes).
func (r Report) Lines() []string {
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if r.IndexRebuilt {
		add("the index was rebuilt from the records: %s", r.IndexReason)
	}
	if r.ZeroEntries > 0 {
		add("removed %d zero entries that a power loss left at the end of the index", r.ZeroEntries)
	}
	if r.Adopted > 0 {
		add("%s after the end of the index recovered as %s", human.Count(r.Adopted, "complete line"), human.RecordRange(r.AdoptedFrom, r.Adopted))
	}
	if r.TornBytes > 0 {
		add("a torn tail of %d bytes (%s) was moved to %s", r.TornBytes, r.TornWhy, r.TornPath)
	}
	if r.LostTo > r.LostFrom {
		add("%s", r.lostText())
	}
	if r.Rolled {
		add("an interrupted roll was completed")
	}
	if r.Leftovers > 0 {
		add("removed %s left empty by a deferred or interrupted roll", human.Count(r.Leftovers, "segment"))
	}
	if r.Trimmed > 0 {
		add("removed %s left by an interrupted trim", human.Count(r.Trimmed, "segment"))
	}
	if r.UnsignedTo > r.UnsignedFrom {
		add("adopted unsigned %s, left by a crash or added by another program; the signed history records the adoption", human.RecordRange(r.UnsignedFrom, r.UnsignedTo-r.UnsignedFrom))
	}
	if r.WasChecked != "" {
		add("existing records passed only %s validation and are unchanged; new records are validated strictly", r.WasChecked)
	}
	if r.NewlineAdded {
		add("added the missing newline to the last line")
	}
	if r.IncompleteTail {
		add("the last line is not complete JSON and was left unchanged")
	}
	if r.Warning != "" {
		add("%s", r.Warning)
	}
	return lines
}

// add merges the report of the next segment into r.
func (r *Report) add(next Report) {
	before := *r
	*r = next
	r.Created = r.Created || before.Created
	r.WasChecked = cmp.Or(r.WasChecked, before.WasChecked)
	r.Adopted += before.Adopted
	if before.Adopted > 0 {
		r.AdoptedFrom = before.AdoptedFrom
	}
	if before.IndexRebuilt {
		r.IndexRebuilt, r.IndexReason = true, before.IndexReason
	}
	r.ZeroEntries += before.ZeroEntries
	r.Rewritten += before.Rewritten
	if next.LostTo == next.LostFrom {
		r.LostFrom, r.LostTo = before.LostFrom, before.LostTo
	} else if before.LostTo > before.LostFrom {
		// One range cannot describe both losses, because intact records may lie between them.
		before.Warning = joinWarnings(before.Warning, before.lostText())
	}
	r.Warning = joinWarnings(before.Warning, next.Warning)
}
