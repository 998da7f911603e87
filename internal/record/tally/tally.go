// Package tally counts JSON records by field values and time. For each group, it can
// summarize numeric fields, count distinct values and count the matches of a filter.
//
// A table extracts the fields of a batch of records into arrays, and then adds each array.
// Tables are filled in parallel and merged. Nothing is rounded in a way that depends
// on order, so the result does not depend on how the records were divided.
package tally

import (
	"errors"
	"fmt"
	"slices"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// ErrTooManyGroups reports that a table exceeded MaxGroups or MaxBytes.
var ErrTooManyGroups = errors.New("too many groups")

// Options describes the groups of a [Table]. Fields are paths in the filter syntax, in which [] selects each
// element of an array.
type Options struct {
	By        []string
	Clock     Clock // the zero value means no time buckets
	TimeField jsonl.TimeField
	Stats     []string      // the fields to summarize
	Distinct  string        // the field whose distinct values are counted, if any
	Share     *filter.Watch // the filter whose matches are counted, if any
	MaxGroups int
	MaxBytes  int64
	Workers   int // the most goroutines that merge or sort; 0 means 1

	// Abort is called when a table fails. The table then ignores further records.
	Abort func(error)
}

// Table holds the groups of some records. It is not safe for concurrent use.
type Table struct {
	Findings
	index
	details column[details]
	stats   []column[*Stats] // the statistics of each group, for each field of opts.Stats
	batch   batch

	Total uint64 // the sum of all counts, including groups that are not among the top ones; set by Finish

	opts   *Options
	clock  Clock
	names  []string // the fields to extract: opts.By, then opts.Stats, then opts.Distinct if it is set
	fields *filter.Elements
	// share is the filter opts.Share, bound to the origin of the current record.
	share  *filter.Watch
	notes  filter.Notes // that filter's findings that have not been reported yet
	bytes  int64        // estimated memory, which opts.MaxBytes limits
	failed bool

	// pending holds the first values of opts.Stats in each group, which are not in the group's Stats yet. For
	// a small group, passing them on in Merge costs much less than building a Stats and merging it.
	pending []pendingNumber
	spare   [][]float64 // buffers for Stats.values, kept by Reset for reuse

	numberQuota    uint64 // the most numbers that one Stats keeps individually
	numbersClaimed uint64 // the sum of the numbers of all Stats, counting at most numberQuota for each

	// pendingValues holds the values of the field opts.Distinct that are not yet in a group's set, so that a worker does not
	// build sets only to merge them.
	pendingValues []pendingValue
	budget, quota int // the most distinct values to keep in the whole table, and in one group
	claimed       int // the sum of the groups' distinct values, counting at most quota for each
	// charged is the highest value that the field claimed has had, but at most budget. The field bytes includes the
	// memory of this many distinct values.
	charged int

	// Scratch space.
	bucket, value []byte
	number        decimal
}

type pendingNumber struct {
	number
	group uint32
	field uint32 // an index of Options.Stats
}

const (
	// groupBytes and valueBytes estimate the memory of a group and of each of its
	// values, apart from their text.
	groupBytes, valueBytes = 144, 24

	// A number is kept in Table.pending only while its group has counted at most smallGroup records, and fewer than
	// maxPending numbers are pending.
	smallGroup, maxPending = 16, 16 << 10
	maxPendingValues       = 32 << 10
	maxSpare               = 16
)

// New returns an empty table, which keeps opts. It calls Abort if a field is invalid.
func New(opts *Options) *Table {
	t := &Table{opts: opts, share: opts.Share, names: slices.Concat(opts.By, opts.Stats), clock: opts.Clock, budget: opts.Budget(), quota: opts.Budget()}
	if opts.Distinct != "" {
		t.names = append(t.names, opts.Distinct)
	}
	t.stats = make([]column[*Stats], len(opts.Stats))
	t.Unusable = make([]Unusable, len(opts.Stats))
	t.resetNumberQuota()
	fields, err := filter.NewElements(t.names)
	if err != nil {
		t.fail(err)
		fields = new(filter.Elements)
	}
	t.fields, t.seenField = fields, make([]bool, len(t.names))
	t.bucket = []byte{untimed}
	return t
}

// Reset empties the table.
func (t *Table) Reset() {
	t.index.reset()
	t.batch.reset()
	for _, page := range t.details {
		clear(page[:])
	}
	for _, field := range t.stats {
		for _, page := range field {
			for _, s := range page {
				if s != nil && cap(s.values) > smallGroup && len(t.spare) < maxSpare {
					t.spare = append(t.spare, s.values[:0])
				}
			}
			clear(page[:])
		}
	}
	t.resetNumberQuota()
	clear(t.Unusable)
	clear(t.seenField)
	t.pending, t.pendingValues = t.pending[:0], t.pendingValues[:0]
	t.bytes, t.Findings = 0, Findings{seenField: t.seenField, Unusable: t.Unusable}
	t.quota, t.claimed, t.charged, t.notes = t.budget, 0, 0, filter.Notes{}
}

// SetOrigin sets the origin of the records in the following calls of Add. log is the number by which the warnings of
// Options.Share identify their log. That number must not change in a table that is merged into another.
func (t *Table) SetOrigin(o jsonl.Origin, log int) {
	if share := t.opts.Share; share != nil {
		if o.Name != t.fields.Origin.Name || share.UsesOriginTime() && !o.Time.Equal(t.fields.Origin.Time) {
			t.share = share.From(o)
		}
		if log != t.notes.Log {
			t.observe()
			t.notes.Log = log
		}
	}
	t.fields.Origin = o
}

// Merge adds the groups of other, which holds later records. other must then be reset.
func (t *Table) Merge(other *Table) {
	t.Flush()
	other.Flush()
	t.observe()
	other.observe()
	for t.quota > other.quota {
		t.halveQuota()
	}
	for t.numberQuota > other.numberQuota {
		t.halveNumberQuota()
	}
	if t.failed {
		return
	}
	known := t.n
	destinations := t.index.merge(&other.index, t.opts.Workers)
	t.chargeGroups(known)
	for i, to := range destinations {
		from := other.details.get(uint32(i))
		if from.Matches > 0 {
			t.details.at(to.group).Matches += from.Matches
		}
		if from.values != nil {
			t.mergeValues(to.group, from.values)
		}
		for field := range other.stats {
			if theirs := other.stats[field].get(uint32(i)); theirs != nil {
				s := t.statsOf(to.group, uint32(field))
				s.merge(theirs)
				t.claimNumbers(s, theirs.n)
			}
		}
	}
	for i, p := range other.pending {
		other.pending[i].group = destinations[p.group].group
	}
	t.addNumbers(other.pending)
	for _, p := range other.pendingValues {
		t.postpone(destinations[p.group].group, p.fingerprint)
	}
	t.Findings.merge(&other.Findings)
}

// observe passes the table's notes to the filter Options.Share, which makes warnings of them. Tables must call it in
// the order in which their records were read.
func (t *Table) observe() {
	if t.opts.Share != nil {
		t.opts.Share.Observe(&t.notes)
	}
}

// chargeGroups checks the new groups against Options.MaxGroups and Options.MaxBytes. known is the number of groups
// before they were added.
func (t *Table) chargeGroups(known uint32) {
	for group := known; group < t.n && !t.failed; group++ {
		if int(group) >= t.opts.MaxGroups {
			t.fail(fmt.Errorf("%w: the limit is %d", ErrTooManyGroups, t.opts.MaxGroups))
		}
		t.grow(groupBytes + valueBytes*len(t.opts.By) + t.entry(group).length)
	}
}

func (t *Table) grow(n int) {
	t.bytes += int64(n)
	if t.bytes > t.opts.MaxBytes && !t.failed {
		t.exceedBytes()
	}
}

func (t *Table) exceedBytes() {
	t.fail(fmt.Errorf("%w: they need more than %.4g MiB of memory", ErrTooManyGroups, float64(t.opts.MaxBytes)/(1<<20)))
}

func (t *Table) fail(err error) {
	t.failed = true
	t.opts.Abort(err)
}

// Missing returns the fields that no record had. An empty table has none.
func (t *Table) Missing() (fields []string) {
	for i, seen := range t.seenField {
		if !seen && t.Records > 0 && !slices.Contains(fields, t.names[i]) {
			fields = append(fields, t.names[i])
		}
	}
	return fields
}

// GroupTypes returns, for each field of Options.By, the types that its values have in the first 10,000 groups.
func (t *Table) GroupTypes() []filter.Types {
	const enough = 10_000
	t.Flush()
	types := make([]filter.Types, len(t.opts.By))
	var values []string
	for group := range min(t.n, enough) {
		g := t.group(group)
		values = g.AppendValues(values[:0])
		for i, value := range values {
			t.value = append(t.value[:0], value...)
			types[i] |= filter.SpellingOf(t.value)
		}
	}
	return types
}
