package offsets

import (
	"fmt"
	"math"
	"slices"

	"example.com/jlq/internal/storage/position"
)

// Format is the version of the file that this package writes.
const Format = 1

// MaxNext is the highest offset that the file can store.
const MaxNext = math.MaxInt64

// File is the content of offsets.json.
type File struct {
	Format int `json:"format"`
	// Groups holds the entries by group name and [Paths.Key].
	Groups map[string]map[string]Entry `json:"groups"`
	// Ordered lists the groups whose members keep the order of each partition, sorted. A write drops the names that
	// Groups lacks, so deleting a group ends its order.
	Ordered []string `json:"ordered,omitempty"`
	// Trims holds each partition's new start offset, as its latest trim announced it before dropping records, by
	// [Paths.Key]. Only backends without file locks use it.
	Trims map[string]uint64 `json:"trims,omitempty"`
}

func emptyFile() File { return File{Format: Format, Groups: map[string]map[string]Entry{}} }

func (f *File) empty() bool { return len(f.Groups) == 0 && len(f.Trims) == 0 }

// Entry is a group's state in one partition.
type Entry struct {
	Next     uint64 `json:"next"`     // offset that is read next
	Check    string `json:"check"`    // the [position.Check] of record Next-1; "" if unknown
	Gen      uint64 `json:"gen"`      // the generation, which rises with each claim of the partition and each reset
	Held     bool   `json:"held"`     // a member has records in flight, or died with records in flight
	Attempts int    `json:"attempts"` // the number of deliveries of record Next that ended in a crash

	// Log is the ID of the log to which Next refers. Older releases drop this field, and then only Check
	// identifies the log.
	Log position.ID `json:"log,omitempty"`

	// Leases means that the holder is a server, whose clients process the records. Its crash is no evidence against them.
	Leases bool `json:"leases,omitempty"`

	Progress Progress  `json:"progress,omitzero"`
	Suspects Suspects  `json:"suspects,omitzero"`
	File     PlainFile `json:"file,omitzero"`
}

// Position returns the committed offset as a cursor. Offset 0 skips no record and is valid in any log, so its cursor
// has no log ID.
func (e Entry) Position() position.Position {
	if e.Next == 0 {
		return position.Position{}
	}
	return position.Position{Log: e.Log, Offset: e.Next, Check: e.Check}
}

// Furthest returns the cursor after the last record that is committed, or that e.Progress lists as acked or nacked.
func (e Entry) Furthest() position.Position {
	if e.Progress.End() > 0 {
		return e.Progress.Position(e.Log)
	}
	return e.Position()
}

// Commit advances e to offset next, for a member that claimed the partition when e.Gen was gen. check is the hash of the
// record before next. If Commit fails, with [ErrFenced] or [ErrBackwards], e is unchanged.
func (e *Entry) Commit(gen, next uint64, check string) error {
	switch {
	case gen != e.Gen:
		return fmt.Errorf("%w: generation %d was superseded by %d", ErrFenced, gen, e.Gen)
	case next < e.Next:
		return fmt.Errorf("%w: %d is less than %d", ErrBackwards, next, e.Next)
	case next > e.Next:
		e.Next, e.Check, e.Attempts = next, check, 0
		e.Progress = e.Progress.From(next)
	}
	return nil
}

// Lookup returns the entry of a group for a partition.
func (f *File) Lookup(group, key string) (e Entry, ok bool) {
	e, ok = f.Groups[group][key]
	return e, ok
}

// Set stores an entry, registering the group if necessary.
func (f *File) Set(group, key string, e Entry) {
	f.Register(group)
	f.Groups[group][key] = e
}

// Register adds a group if it is new. A group without an entry for a partition
// has consumed none of its records.
func (f *File) Register(group string) {
	if f.Groups == nil {
		f.Groups = map[string]map[string]Entry{}
	}
	if f.Groups[group] == nil {
		f.Groups[group] = map[string]Entry{}
	}
}

// IsOrdered reports whether a group is registered and ordered.
func (f *File) IsOrdered(group string) bool {
	return f.Groups[group] != nil && slices.Contains(f.Ordered, group)
}

// SetOrdered stores whether a group is ordered.
func (f *File) SetOrdered(group string, ordered bool) {
	f.Ordered = slices.DeleteFunc(f.Ordered, func(name string) bool { return name == group })
	if ordered {
		f.Ordered = append(f.Ordered, group)
		slices.Sort(f.Ordered)
	}
}
