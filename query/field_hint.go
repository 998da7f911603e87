package query

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"strings"

	"example.com/jlq/internal/base/human"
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
