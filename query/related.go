package query

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
	"example.com/jlq/reader"
)

// These limit the values that a query looks up in a search index. With more, false positives
// leave hardly a block to skip, and the words take far more memory than the values.
const maxIndexedValues, maxIndexedBytes = 5000, 1 << 20

// relation is the state of Query.Related. A first pass, which is a run of its own, collects
// the values. The query itself is the second pass, and matches the records that have one.
type relation struct {
	values    map[string]struct{} // keys of filter.AppendOrder
	need      *words.Need         // what a record with one of the values has
	collected bool                // the first pass has ended
	serial    *valueReader        // for records that no worker scans
}

// valueReader reads the field of Query.Related. It is not safe for concurrent use.
type valueReader struct {
	fields filter.Fields
	key    []byte
}

func newValueReader(field string) (*valueReader, error) {
	v := new(valueReader)
	_, err := v.fields.Add(field)
	return v, err
}

// read returns the value in a record, and sets v.key to its key. It returns nil if the record
// relates to nothing; loggers write "" outside a trace. It validates rec unless checked is set.
func (v *valueReader) read(rec *Record, checked bool) ([]byte, error) {
	v.fields.Origin = jsonl.Origin(rec.Origin)
	found, err := v.fields.Find(rec.Data, checked)
	if err != nil || found[0] == nil || found[0][0] == 'n' || string(found[0]) == `""` {
		return nil, err
	}
	raw := found[0]
	// One service logs an ID as a number, and another as a string.
	if text := raw[1:max(len(raw)-1, 1)]; raw[0] == '"' && text[0] != '0' && !slices.ContainsFunc(text, func(c byte) bool { return c-'0' > 9 }) {
		raw = text
	}
	v.key = filter.AppendOrder(v.key[:0], raw)
	return found[0], nil
}

// relates reports whether a record has one of the values. *v is created on first use.
func (r *run) relates(v **valueReader, rec *Record, checked bool) (ok bool, err error) {
	if *v == nil {
		if *v, err = newValueReader(r.Related); err != nil {
			return false, err
		}
	}
	raw, err := (*v).read(rec, checked)
	if raw != nil {
		_, ok = r.relation.values[string((*v).key)]
	}
	return ok, err
}

// relate runs the first pass on the open inputs, and leaves r as the second.
func (r *run) relate() (err error) {
	rel := r.relation
	if rel.serial, err = newValueReader(r.Related); err != nil {
		return fmt.Errorf("the related field %q: %w", r.Related, err)
	}
	// Ends are offsets, so neither pass may read by byte ranges.
	r.OptionalOffsets, r.ends = false, map[logKey]reader.Span{}
	for _, in := range r.inputs {
		if err := in.loadBounds(); err != nil {
			return err
		}
		r.ends[logKey{in.member, in.id.Partition}] = reader.Span{From: in.start, To: in.next}
	}
	q := r.Query
	q.Related, q.Sort, q.Spans, q.JQ, q.Take, q.Step = "", nil, nil, nil, Take{}, 0
	q.Order, q.Reverse, q.Shuffle, q.Positions = ByPartition, false, false, false
	q.Notify = func(e Event) {
		if e.Kind == Explained {
			e.Err = fmt.Errorf("first pass: %w", e.Err)
		}
		r.notify(e)
	}
	first := newRun(&q)
	first.ends = r.ends
	first.unheard = r.unheard

	var needs []*words.Need
	var lacking fieldSamples
	var left uint64 // matches without a value
	var example string
	limit, size := cmp.Or(r.MaxBytes, 256<<20), int64(0)
	stats, err := first.execute(r.ctx, r.source, func(row *row) error {
		const valueOverhead = 64 // bytes
		raw, err := rel.serial.read(&row.Record, true)
		if err != nil {
			return r.skipInvalid(&row.Record, err)
		}
		if raw == nil {
			if left++; left == 1 {
				example = fmt.Sprintf("offset %d of %s", row.ID.Offset, r.pathOf(&row.Record))
			}
			lacking.add(row.Data)
			return nil
		}
		key := rel.serial.key
		if _, known := rel.values[string(key)]; known {
			return nil
		}
		if size += int64(len(key)) + valueOverhead; size > limit {
			return fmt.Errorf("%s: %w: %d values of %s take more than %s", r.source.path, ErrMemoryLimit, len(rel.values), r.Related, human.Size(limit))
		}
		if rel.values[string(key)] = struct{}{}; len(rel.values) <= maxIndexedValues && size <= maxIndexedBytes {
			needs = append(needs, filter.ValueWords(raw))
		}
		return nil
	})
	if err != nil && err != ErrSkipped { // r has counted the skipped records
		return err
	}
	if computed := strings.HasSuffix(r.Related, "()"); !computed && len(needs) == len(rel.values) {
		rel.need = words.Any(needs...)
	}
	if left > 0 {
		advice := "; to see them, run the query without --related"
		if path := "." + strings.TrimPrefix(r.Related, "."); left == stats.Matched {
			advice = cmp.Or(similarField(r.Related, lacking.records), advice)
		} else if _, err := filter.ParsePath(path); err == nil && (path == r.Related || !strings.Contains(r.Related, ".")) { // a.b can also be a key
			advice = "; to see them, replace --related by --where " + human.ShellQuote(path+` in [null, ""]`)
		}
		r.warn(notice.ValuesOmitted, r.source.path, fmt.Sprintf("left out %d of %d selected records, which have no %s (the first is at %s)%s", left, stats.Matched, r.Related, example, advice))
	}
	if len(rel.values) > 0 && r.Notify != nil {
		r.source.reportOtherNames(r.ctx, r.Related, r.notify)
	}
	r.Filter, r.Grep, rel.collected = validRecords, nil, true
	return nil
}

// resolveToEnds is resolve for both passes. It ignores the records that were appended since
// the first pass began.
func (r *run) resolveToEnds(n need) error {
	if r.ends == nil {
		return r.resolve(n)
	}
	for _, in := range r.inputs {
		end := r.ends[logKey{in.member, in.id.Partition}] // empty for a new partition
		in.start, in.next, in.known = end.From, end.To, true
	}
	if err := r.resolve(max(n, needEnd)); err != nil {
		return err
	}
	for _, in := range r.inputs {
		if in.clip(reader.Span{To: r.ends[logKey{in.member, in.id.Partition}].To}); in.sequential() {
			if err := in.log.CheckEnd(); err != nil { // the read no longer reaches a loss
				return err
			}
		}
	}
	return nil
}

// name describes the stage for Query.Explain.
func (rel *relation) name(field string) string {
	if rel == nil {
		return ""
	}
	return fmt.Sprintf("related by %s (values: %d)", field, len(rel.values))
}
