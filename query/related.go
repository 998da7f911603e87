package query

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
)

// maxIndexedValues and maxIndexedBytes limit the values that Query.Related looks up in a search index. With more values,
// nearly every block would seem to contain one, so few could be skipped. The words to look up would also take far more
// memory than the values themselves.
const maxIndexedValues, maxIndexedBytes = 5000, 1 << 20

// relation is the state of Query.Related. An earlier pass over the logs collects the values that the matching records
// have in that field. The query then selects every record that has one of those values.
type relation struct {
	values map[string]struct{} // the values of the matches, encoded by filter.AppendOrder
	need   *words.Need         // the words to look up in a search index; nil if the values cannot be looked up
	// serial reads the field when the query does not run in parallel. Each parallel worker makes its own copy.
	serial *valueReader

	types filter.Types // the JSON types among the values
	// doubted is set once the query has warned that the field is an array or object in some records but not in others.
	doubted atomic.Bool
}

// valueReader reads the field of Query.Related or Query.Latest. It is not safe for concurrent use.
type valueReader struct {
	field  string
	fields filter.Fields
	key    []byte // the encoded value of the record that was read last
}

func newValueReader(field string) (*valueReader, error) {
	v := &valueReader{field: field}
	_, err := v.fields.Add(field)
	return v, err
}

// fork returns a reader of the same field for another goroutine.
func (v *valueReader) fork() *valueReader {
	other, _ := newValueReader(v.field) // This cannot fail, because v has the same field.
	return other
}

// find returns the value of v.field in a record. It returns nil for a missing field, null and "", which loggers write for
// an absent ID. It validates rec unless checked is set.
func (v *valueReader) find(rec *Record, checked bool) ([]byte, error) {
	v.fields.Origin = jsonl.Origin(rec.Origin)
	found, err := v.fields.Find(rec.Data, checked)
	if err != nil || len(found[0]) == 0 || found[0][0] == 'n' || string(found[0]) == `""` {
		return nil, err
	}
	return found[0], nil
}

// read returns the value of v.field in a record, or nil if it is missing, null or "". It also sets v.key to an encoding of
// the value in which equal values have equal bytes, or empties v.key if there is no value. It validates rec unless checked
// is set.
func (v *valueReader) read(rec *Record, checked bool) ([]byte, error) {
	v.key = v.key[:0]
	value, err := v.find(rec, checked)
	if value == nil {
		return nil, err
	}
	// A string of digits equals the number, because services log the same ID in either way.
	v.key = filter.AppendOrder(v.key, filter.Unquoted(value))
	return value, nil
}

func tooManyValues(path, field string, n int, limit int64) error {
	return fmt.Errorf("%s: %w: %d values of %s take more than %s", path, ErrMemoryLimit, n, field, human.Size(limit))
}

// relates reports whether a record has one of the values that Query.Related collected. *v is the
// calling goroutine's reader, and is created on first use. relates validates rec unless checked is
// set.
func (r *run) relates(v **valueReader, rec *Record, checked bool) (ok bool, err error) {
	if *v == nil {
		*v = r.relation.serial.fork()
	}
	raw, err := (*v).read(rec, checked)
	if raw == nil {
		return false, err
	}
	rel := r.relation
	if types := rel.types | filter.TypeOf(raw); types.Wrapped() && rel.doubted.CompareAndSwap(false, true) {
		r.notices.warn(notice.TypesMixed, r.source.path, "%s is an array or object in only some records, and nested values are not matched; give it one type with --jq and pipe the records in", r.Related)
	}
	_, ok = rel.values[string((*v).key)]
	return ok, nil
}

// relate runs the earlier pass of Query.Related, which collects the values of the matches. It then
// removes Filter and Grep from r, because the values replace them.
func (r *run) relate() (err error) {
	rel := r.relation
	rel.serial, err = newValueReader(r.Related)
	if err != nil {
		return fmt.Errorf("the related field %q: %w", r.Related, err)
	}
	pass := r.newPass()
	pass.latest = r.latest

	var needs []*words.Need
	var lacking fieldSamples
	var left uint64 // the number of matches without a value
	var example string
	limit, size := cmp.Or(r.MaxBytes, 256<<20), int64(0)
	stats, err := r.runPass(pass, func(row *row) error {
		const valueOverhead = 64 // bytes
		raw, err := rel.serial.read(&row.Record, true)
		if err != nil {
			return r.bad.skipInvalid(&row.Record, err)
		}
		if raw == nil {
			left++
			if left == 1 {
				example = fmt.Sprintf("offset %d of %s", row.ID.Offset, r.source.pathOfRecord(&row.Record))
			}
			lacking.add(row.Data)
			return nil
		}
		rel.types |= filter.TypeOf(raw)
		key := rel.serial.key
		if _, known := rel.values[string(key)]; known {
			return nil
		}
		size += int64(len(key)) + valueOverhead
		if size > limit {
			return tooManyValues(r.source.path, r.Related, len(rel.values), limit)
		}
		rel.values[string(key)] = struct{}{}
		if len(rel.values) <= maxIndexedValues && size <= maxIndexedBytes {
			needs = append(needs, filter.ValueWords(raw))
		}
		return nil
	})
	if err != nil {
		return err
	}
	if computed := strings.HasSuffix(r.Related, "()"); !computed && len(needs) == len(rel.values) {
		rel.need = words.Any(needs...)
	}
	if left > 0 {
		related := notice.Option("related", "")
		advice := notice.Remedyf("; to see them, run the query without %s", related)
		if path := "." + strings.TrimPrefix(r.Related, "."); left == stats.Matched {
			if similar := similarField(r.Related, lacking.records); similar != "" {
				advice = notice.Remedyf("%s", similar)
			}
		} else if _, err := filter.ParsePath(path); err == nil && (path == r.Related || !strings.Contains(r.Related, ".")) {
			// This advice is not given for a name such as a.b, which may be a single key that the path .a.b would miss.
			advice = notice.Remedyf("; to see them, replace %s by %s", related, notice.Option("where", path+` in [null, ""]`))
		}
		r.notices.warn(notice.FieldAbsent, r.source.path, "left out %d of %d selected records, which have no %s (the first is at %s)%s", left, stats.Matched, r.Related, example, advice)
	}
	r.Filter, r.Grep = validRecords, nil
	return nil
}

// name describes the selection by Query.Related, for Query.Explain. It returns "" if rel is nil.
func (rel *relation) name(field string) string {
	if rel == nil {
		return ""
	}
	return fmt.Sprintf("related by %s (values: %d)", field, len(rel.values))
}
