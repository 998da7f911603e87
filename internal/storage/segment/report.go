package segment

import "fmt"

// Report describes what recovery found and did. The zero value means that nothing
// was needed.
type Report struct {
	Created bool // the log did not exist

	Adopted     uint64 // whole lines behind the last index entry that were taken in
	AdoptedFrom uint64 // offset of the first of them

	TornBytes int64  // bytes of a torn tail that were set aside
	TornPath  string // the file that holds them now
	TornWhy   string // what was wrong with the first of them

	IndexRebuilt bool   // the index was replaced by one made from the records
	IndexReason  string // why

	// ZeroEntries were dropped from the end of the index: what a power loss
	// made of entries that had not reached the disk. They claim no record.
	ZeroEntries uint64

	// LostFrom to LostTo (half-open) are the offsets that the index claimed
	// and the records do not hold.
	LostFrom, LostTo uint64

	Rewritten int64 // bytes above the last writer's promise that were written again and synced

	Rolled    bool // a roll that was broken off was finished
	Leftovers int  // segments without records that broken-off rolls left behind, and that were removed
	Trimmed   int  // segments below the start of the log that were removed, which a crash had kept from it

	// UnsignedFrom to UnsignedTo (half-open) are the offsets of an audit log that had
	// no signature, and were signed as adopted.
	UnsignedFrom, UnsignedTo uint64

	WasChecked string // how the records so far were checked, where the new writer checks more

	NewlineAdded   bool // a bare file's last line got its newline
	IncompleteTail bool // and that line is not complete JSON

	Warning string // the I/O errors that did not stop recovery; for display
}

// warn records an error that recovery worked around.
func (r *Report) warn(what string, err error) {
	if r.Warning != "" {
		r.Warning += "; "
	}
	r.Warning += fmt.Sprintf("%s: %v", what, err)
}

// Lines returns one sentence for each event, except routine ones (a new log,
// rewritten bytes).
func (r Report) Lines() []string {
	var lines []string
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if r.IndexRebuilt {
		say("the index was rebuilt from the records: %s", r.IndexReason)
	}
	if r.ZeroEntries > 0 {
		say("removed %d zero entries that a power loss left at the end of the index", r.ZeroEntries)
	}
	if r.Adopted > 0 {
		say("%s after the end of the index recovered as %s", Plural(r.Adopted, "complete line"), span(r.AdoptedFrom, r.AdoptedFrom+r.Adopted))
	}
	if r.TornBytes > 0 {
		say("a torn tail of %d bytes (%s) was moved to %s", r.TornBytes, r.TornWhy, r.TornPath)
	}
	if r.LostTo > r.LostFrom {
		say("lost %s: listed in the index but missing from the records file", span(r.LostFrom, r.LostTo))
	}
	if r.Rolled {
		say("an interrupted roll was completed")
	}
	if r.Leftovers > 0 {
		say("removed %s left empty by a deferred or interrupted roll", Plural(uint64(r.Leftovers), "segment"))
	}
	if r.Trimmed > 0 {
		say("removed %s left by an interrupted trim", Plural(uint64(r.Trimmed), "segment"))
	}
	if r.UnsignedTo > r.UnsignedFrom {
		say("adopted unsigned %s, left by a crash or added by another program; the signed history records the adoption", span(r.UnsignedFrom, r.UnsignedTo))
	}
	if r.WasChecked != "" {
		say("existing records passed only %s validation and are unchanged; new records are validated strictly", r.WasChecked)
	}
	if r.NewlineAdded {
		say("added the missing newline to the last line")
	}
	if r.IncompleteTail {
		say("the last line is not complete JSON and was left unchanged")
	}
	if r.Warning != "" {
		say("%s", r.Warning)
	}
	return lines
}

// span names the records of a half-open range.
func span(from, to uint64) string {
	if to-from == 1 {
		return fmt.Sprintf("record %d", from)
	}
	return fmt.Sprintf("records %d to %d", from, to-1)
}

// Plural names n things, each of which is a noun.
func Plural(n uint64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// add takes in what is told of the segment that follows.
func (r *Report) add(next Report) {
	before := *r
	*r = next
	r.Created = r.Created || before.Created
	r.Adopted += before.Adopted
	if before.Adopted > 0 {
		r.AdoptedFrom = before.AdoptedFrom
	}
	if before.IndexRebuilt {
		r.IndexRebuilt, r.IndexReason = true, before.IndexReason
	}
	r.ZeroEntries += before.ZeroEntries
	r.Rewritten += before.Rewritten
}
