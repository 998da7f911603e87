package query

import (
	"bytes"
	"cmp"
	"fmt"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/filter"
)

// This file suggests the field that Query.Sort or Query.Related probably means.

// similarField returns the end of a message that names the field in samples that an absent
// one probably means, or "".
func similarField(field string, samples [][]byte) string {
	similar := filter.Suggest(field, samples)
	if _, err := filter.ParsePath(similar); err != nil {
		return ""
	}
	return human.DidYouMean(human.ShellQuote(similar))
}

// reportOtherNames warns if some members of a union seem to have another name for a field,
// such as traceId for trace_id. Their records would be missing from the results unnoticed.
func (r *run) reportOtherNames(field string) {
	const sampleRecords = 200
	if r.source.members == nil || r.Notify == nil {
		return
	}
	var example string
	others := 0
	for _, s := range r.source.sources() {
		v, err := newValueReader(field)
		if err != nil || s.pipe() {
			continue
		}
		var samples fieldSamples
		_, err = s.Run(r.ctx, &Query{Take: First(sampleRecords), OnBad: Skip}, func(rec *Record) error {
			if _, err := v.read(rec, false); err != nil {
				return nil
			} else if v.fields.Unmet() == nil {
				return errDone
			}
			samples.add(rec.Data)
			return nil
		})
		// The query itself reports any error that affects it.
		if err == nil && similarField(field, samples.records) != "" {
			others, example = others+1, cmp.Or(example, s.path+" has "+filter.Suggest(field, samples.records))
		}
	}
	if others > 0 {
		r.warn(r.source.path, fmt.Sprintf("%s seems to have another name in %s (%s), so it counts as missing there; rename it with --jq and pipe the records in", field, human.Count(others, "log"), example))
	}
}

// fieldSamples holds the first records of a query, for similarField.
type fieldSamples struct {
	records [][]byte
	bytes   int
}

func (s *fieldSamples) add(record []byte) {
	if s.bytes < 64<<10 {
		s.records, s.bytes = append(s.records, bytes.Clone(record)), s.bytes+len(record)
	}
}
