// Package tally counts JSON records by field values and time, and summarizes a
// numeric field for each group.
//
// Tables are filled in parallel and merged. Nothing is rounded in a way that depends
// on order, so the result does not depend on how the records were divided.
package tally

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// ErrTooManyGroups reports that a table exceeded MaxGroups or MaxBytes.
var ErrTooManyGroups = errors.New("too many groups")

// Options describes the groups of a [Table]. Fields are named as for [filter.Fields].
type Options struct {
	By        []string
	Clock     Clock // the zero value means no time buckets
	TimeField string
	Stats     string // the field to summarize, if any
	MaxGroups int
	MaxBytes  int64

	// Abort is called when a table fails. The table then ignores further records.
	Abort func(error)
}

// Table holds the groups of some records. It is not safe for concurrent use.
type Table struct {
	Findings
	index

	opts   *Options
	clock  Clock
	names  []string // By, then Stats
	fields filter.Fields
	bytes  int64
	failed bool

	// The first numbers of each group wait in pending. For a small group, passing them on
	// in Merge costs much less than building a Stats and merging it.
	pending []pendingNumber
	digits  []byte // of the pending numbers

	// Scratch space.
	key    []byte
	number decimal
	merged []int // the position here of each group of another table
}

type pendingNumber struct {
	number
	group int
}

// Findings describes the records that did not fit the options.
type Findings struct {
	Untimed   uint64   // records without a time
	Ignored   uint64   // values of Stats that are neither null nor a usable number
	Example   string   // the start of the first such value
	Samples   [][]byte // the first records that lack a field or a time
	sampled   int      // bytes in Samples
	seenField []bool
}

// Group is the records that share a time bucket and the values of By.
type Group struct {
	Count uint64
	Stats *Stats // nil if the group has no numbers

	// key is the bucket, followed by each canonical value and a NUL. The bucket is
	// the byte untimed, or timedSize bytes that sort in time order.
	key string
}

const (
	timed, untimed = 0, 1
	timedSize      = 1 + 8 + 4

	// groupBytes and valueBytes estimate the memory of a group and of each of its
	// values, apart from their text.
	groupBytes, valueBytes = 144, 24

	// smallGroup and maxPending limit the pending numbers of a group and of a table.
	smallGroup, maxPending = 16, 16 << 10
)

// New returns an empty table, which keeps opts. It calls Abort if a field is invalid.
func New(opts *Options) *Table {
	t := &Table{opts: opts, names: slices.Clip(opts.By), clock: opts.Clock}
	if opts.Stats != "" {
		t.names = append(t.names, opts.Stats)
	}
	for _, name := range t.names {
		if _, err := t.fields.Add(name); err != nil {
			t.fail(err)
		}
	}
	t.seenField = make([]bool, len(t.names))
	return t
}

// Reset empties the table.
func (t *Table) Reset() {
	clear(t.slots)
	clear(t.groups)
	clear(t.seenField)
	t.pending, t.digits = t.pending[:0], t.digits[:0]
	t.groups, t.bytes, t.Findings = t.groups[:0], 0, Findings{seenField: t.seenField}
}

// SetOrigin describes the records of the following calls of Add.
func (t *Table) SetOrigin(o jsonl.Origin) { t.fields.Origin = o }

// Add counts a record, which must be valid JSON.
func (t *Table) Add(record []byte) {
	if t.failed {
		return
	}
	values, err := t.fields.Find(record, true)
	if err != nil {
		t.fail(fmt.Errorf("a record is not valid JSON: %w", err))
		return
	}
	incomplete := false
	for i, value := range values {
		if !t.seenField[i] {
			t.seenField[i] = value != nil
			incomplete = incomplete || value == nil
		}
	}

	key := append(t.key[:0], untimed)
	if t.clock.Every > 0 {
		if at, ok := t.fields.Origin.TimeOf(record, t.opts.TimeField); ok {
			at, key[0] = t.clock.Start(at), timed
			key = binary.BigEndian.AppendUint64(key, uint64(at.Unix())^1<<63)
			key = binary.BigEndian.AppendUint32(key, uint32(at.Nanosecond()))
		} else {
			t.Untimed++
			incomplete = true
		}
	}
	if incomplete {
		t.sample(record)
	}
	for _, value := range values[:len(t.opts.By)] {
		key = append(appendCanonical(key, value, &t.number), 0)
	}
	t.key = key
	group := t.count(key, 1)
	if t.opts.Stats != "" {
		t.addValue(group, values[len(values)-1])
	}
}

// addValue adds a value of the Stats field to a group.
func (t *Table) addValue(group int, raw []byte) {
	if raw == nil || raw[0] == 'n' {
		return
	}
	if t.number.parse(filter.Number(raw)) {
		if value, ok := t.number.float(); ok {
			n := number{t.number, value}
			if t.groups[group].Count > smallGroup || len(t.pending) == maxPending {
				t.addNumber(group, &n)
				return
			}
			t.digits = append(t.digits, n.digits...)
			n.digits = t.digits[len(t.digits)-len(n.digits):]
			t.pending = append(t.pending, pendingNumber{n, group})
			return
		}
	}
	if t.Ignored++; t.Example == "" {
		if t.Example = fmt.Sprintf("%.40s", raw); len(t.Example) < len(raw) {
			t.Example += "…"
		}
	}
}

func (t *Table) addNumber(group int, n *number) {
	s, before := t.stats(group)
	s.add(n)
	t.grow(s.size() - before)
}

// stats returns the statistics of a group, creating them if necessary, and the size
// that t.bytes includes for them.
func (t *Table) stats(group int) (_ *Stats, size int) {
	g := &t.groups[group]
	if g.Stats == nil {
		g.Stats = newStats()
		return g.Stats, 0
	}
	return g.Stats, g.Stats.size()
}

// Merge adds the groups of other, which holds later records.
func (t *Table) Merge(other *Table) {
	t.merged = t.merged[:0]
	for i, from := range other.groups {
		if t.failed {
			return
		}
		if i%batchSize == 0 {
			t.prefetch(other.groups[i:min(i+batchSize, len(other.groups))])
		}
		t.key = append(t.key[:0], from.key...)
		group := t.count(t.key, from.Count)
		if t.merged = append(t.merged, group); from.Stats != nil {
			s, before := t.stats(group)
			s.merge(from.Stats)
			t.grow(s.size() - before)
		}
	}
	for _, p := range other.pending {
		t.addNumber(t.merged[p.group], &p.number)
	}
	t.Untimed += other.Untimed
	t.Ignored += other.Ignored
	t.Example = cmp.Or(t.Example, other.Example)
	for i, seen := range other.seenField {
		t.seenField[i] = t.seenField[i] || seen
	}
	for _, record := range other.Samples {
		t.sample(record)
	}
}

func (t *Table) sample(record []byte) {
	if t.sampled < 16<<10 {
		t.Samples = append(t.Samples, bytes.Clone(record))
		t.sampled += len(record)
	}
}

// count adds n records to the group with the given key, and returns its position.
func (t *Table) count(key []byte, n uint64) int {
	group, added := t.find(key)
	if t.groups[group].Count += n; added {
		if len(t.groups) > t.opts.MaxGroups {
			t.fail(fmt.Errorf("%w: the limit is %d", ErrTooManyGroups, t.opts.MaxGroups))
		}
		t.grow(groupBytes + valueBytes*len(t.opts.By) + len(key))
	}
	return group
}

func (t *Table) grow(n int) {
	if t.bytes += int64(n); t.bytes > t.opts.MaxBytes && !t.failed {
		t.fail(fmt.Errorf("%w: they need more than %.4g MiB of memory", ErrTooManyGroups, float64(t.opts.MaxBytes)/(1<<20)))
	}
}

func (t *Table) fail(err error) {
	t.failed = true
	t.opts.Abort(err)
}

// Missing returns the fields that no record had. An empty table has none.
func (t *Table) Missing() (fields []string) {
	for i, seen := range t.seenField {
		if !seen && len(t.groups) > 0 && !slices.Contains(fields, t.names[i]) {
			fields = append(fields, t.names[i])
		}
	}
	return fields
}

// Finish returns the groups ordered by time, descending count and value. A positive top
// keeps the largest groups of each bucket or, without By, the largest buckets and the
// records without a time. Finish may call Abort. The table accepts no records afterwards.
func (t *Table) Finish(top int) (groups []Group, omitted int) {
	for _, p := range t.pending {
		t.addNumber(p.group, &p.number)
	}
	groups, t.slots = t.groups, nil
	if top > 0 {
		// Each ranking is sorted and cut to top entries whenever it has twice as many.
		// Most groups then rank below its last entry and are never sorted.
		type ranking struct {
			entries []Group
			cut     bool
		}
		rankings := map[string]*ranking{}
		for _, g := range groups {
			name := g.bucket()
			if len(t.opts.By) == 0 {
				name = name[:1] // the buckets compete with each other
			}
			c := rankings[name]
			if c == nil {
				c = new(ranking)
				rankings[name] = c
			}
			if c.cut && byRank(g, c.entries[top-1]) > 0 {
				continue
			}
			if c.entries = append(c.entries, g); len(c.entries)/2 >= top {
				slices.SortFunc(c.entries, byRank)
				c.entries, c.cut = c.entries[:top], true
			}
		}
		groups = groups[:0]
		for _, c := range rankings {
			slices.SortFunc(c.entries, byRank)
			groups = append(groups, c.entries[:min(top, len(c.entries))]...)
		}
	}
	slices.SortFunc(groups, func(a, b Group) int {
		if c := compareBuckets(a, b); c != 0 {
			return c
		}
		return byRank(a, b)
	})
	return groups, len(t.groups) - len(groups)
}

// byRank orders groups by descending count, then by time and value.
func byRank(a, b Group) int {
	if a.Count != b.Count {
		return cmp.Compare(b.Count, a.Count)
	}
	if c := compareBuckets(a, b); c != 0 {
		return c
	}
	return compareValues(a.key[len(a.bucket()):], b.key[len(b.bucket()):])
}

func compareBuckets(a, b Group) int {
	if a.key[0] == untimed || b.key[0] == untimed {
		return int(a.key[0]) - int(b.key[0])
	}
	return strings.Compare(a.key[:timedSize], b.key[:timedSize])
}

func (g Group) bucket() string {
	if g.key[0] == untimed {
		return g.key[:1]
	}
	return g.key[:timedSize]
}

// Time returns the start of the group's bucket, if it has one.
func (g Group) Time() (time.Time, bool) {
	if g.key[0] == untimed {
		return time.Time{}, false
	}
	b := []byte(g.key[1:timedSize])
	return time.Unix(int64(binary.BigEndian.Uint64(b)^1<<63), int64(binary.BigEndian.Uint32(b[8:]))), true
}

// Values returns the canonical JSON text of each field of By.
func (g Group) Values() []string {
	if values, ok := strings.CutSuffix(g.key[len(g.bucket()):], "\x00"); ok {
		return strings.Split(values, "\x00")
	}
	return nil
}
