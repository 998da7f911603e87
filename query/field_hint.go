package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// This file suggests the field that Query.Sort, Query.Related, Query.Latest or Grouping.Distinct probably means.

// similarField returns advice to append to a message about an absent field, such as the name of a
// similar field in the sample records. It returns "" if it has none.
func similarField(field string, samples [][]byte) string {
	if strings.Contains(field, "[]") {
		return "; [] works only in filters, counts and printed fields, so use [0]"
	}
	similar := filter.Suggest(field, samples)
	if _, err := filter.ParsePath(similar); err != nil {
		return ""
	}
	return human.DidYouMean(human.ShellQuote(similar))
}

// reportOtherNames warns if the first records of a log seem to have another name for a field,
// such as traceId for trace_id. Such records would be missing from the results of q unnoticed. joins is nil if the field
// matters only in the records that q selects. Otherwise it reports whether a value, encoded by a valueReader, ties its
// record to others.
func (s *Source) reportOtherNames(ctx context.Context, q *Query, field string, joins func(key []byte) bool, notify func(Event)) {
	const sampleRecords = 200
	letters := strings.NewReplacer("_", "", "-", "", ".", "", `"`, "").Replace
	var example string
	others := 0
	for _, log := range s.sources() {
		v, err := newValueReader(field)
		if err != nil || log.pipe() || strings.ContainsAny(field, "[(") {
			continue
		}
		var lacking fieldSamples
		_, err = log.Run(ctx, peekQuery(sampleRecords), func(rec *Record) error {
			if found, err := v.fields.Find(rec.Data, false); err == nil && found[0] == nil {
				lacking.add(rec.Data)
			}
			return nil
		})
		// A similar name counts only if it differs just in case and punctuation, or if the query reads several logs and
		// no sampled record of this one has the field. Otherwise the name probably means something else. An error in
		// reading the sample is ignored, because the main query reports any that affects it.
		similar := filter.Suggest(field, lacking.records)
		suspected := err == nil && similar != "" && (s.members != nil && v.fields.Unmet() != nil || strings.EqualFold(letters(similar), letters(field)))
		if suspected && s.otherNameMatters(ctx, q, log, v, similar, joins) {
			others, example = others+1, cmp.Or(example, log.path+" has "+human.Excerpt([]byte(similar)))
		}
	}
	if others > 0 {
		notify(warning(notice.Newf(notice.FieldAbsent, s.path, "%s seems to have another name in %s (%s), so it counts as missing there; rename it with --jq and pipe the records in",
			field, human.Count(others, "log"), example)))
	}
}

// otherNameMatters reports whether a record of log, which is s or a member of it, could change the result of q by having
// the field similar in place of the one that v reads. Such a record must be selected by q, or have a value for which joins,
// if not nil, returns true. The answer is true if the search for one fails, or would read much of a large log again.
func (s *Source) otherNameMatters(ctx context.Context, q *Query, log *Source, v *valueReader, similar string, joins func(key []byte) bool) bool {
	other, err := newValueReader(similar)
	if err != nil {
		return true
	}
	// The filter does not show what q selects if related records are added. Nor does it if it tests source(), which may
	// differ between a union and a member that is read by itself.
	selectsAll := q.Related != "" && (joins == nil || q.Related != v.field) || s.members != nil && q.Filter != nil && q.Filter.compiled.UsesSource()
	search := peekQuery(unlimited)
	search.Range, search.Times, search.Order = q.Range, q.Times, ByPartition
	left := 64 << 20 // bytes
	_, err = log.Run(ctx, search, func(rec *Record) error {
		left -= len(rec.Data)
		if left < 0 {
			return errOtherName
		}
		if value, err := other.read(rec, false); value == nil || err != nil {
			return nil
		}
		if value, err := v.find(rec, true); value != nil || err != nil {
			return nil
		}
		if selectsAll || joins != nil && joins(other.key) || q.Grep.selects(rec.Data) && q.filterSelects(rec.Data, rec.Origin.Name) {
			return errOtherName
		}
		return nil
	})
	return err != nil
}

// errOtherName ends a search once a record that matters may have another name for a field.
var errOtherName = errors.New("a record has another name for the field")

// fieldSamples holds copies of about 64 KiB of records, in which to look for a field with a similar
// name.
type fieldSamples struct {
	records [][]byte
	bytes   int
}

func (s *fieldSamples) add(record []byte) {
	if s.bytes < 64<<10 {
		s.records, s.bytes = append(s.records, bytes.Clone(record)), s.bytes+len(record)
	}
}

// firstRecords returns some valid records from the start of s, in which to look for field names.
func (s *Source) firstRecords(ctx context.Context) [][]byte {
	var samples fieldSamples
	for rec, err := range s.Records(ctx, peekQuery(100)) {
		if err == nil && jsonl.CheckStrict(rec.Data, -1) == nil { // The query itself reports any error that affects it.
			samples.add(rec.Data)
		}
	}
	return samples.records
}

// newestRecords returns the records of each log of s that is not a stream, newest first. They can only show that a warning
// is needless, so an error ends them early and leaves the warning in force.
func (s *Source) newestRecords(ctx context.Context) (logs []iter.Seq[[]byte]) {
	inputs, err := s.Inputs()
	if err != nil {
		return nil
	}
	for _, in := range inputs {
		if s.sources()[in.Source].streamed {
			continue
		}
		logs = append(logs, func(yield func([]byte) bool) {
			for rec, err := range in.Log.View(ctx, peekOptions()).Backward(reader.UnknownOffset) {
				if err != nil || !yield(rec.Data) {
					return
				}
			}
		})
	}
	return logs
}

// describeRivalLevels returns the warning that some records have two fields that give different
// levels.
func describeRivalLevels(records, of uint64, example string) string {
	return fmt.Sprintf("%d of %d records have an ambiguous level, so the result may be wrong (example: %s); to use the stored values, name the field", records, of, example)
}
