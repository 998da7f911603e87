package group

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/otlp"
)

// envelopes finds the records that a filter cannot judge, because Docker, journald or OTLP has wrapped the
// application's record in its own. A group delivers lines as they are stored. It is safe for concurrent use.
type envelopes struct {
	filter *filter.Filter
	keys   []string                 // the top-level keys that the filter reads, without the functions
	level  bool                     // the filter reads level()
	uses   map[frame.Kind]frame.Use // for each kind of envelope, what the filter needs from the record in it
}

// wrappedError is the reason why the filter cannot judge an envelope.
type wrappedError struct{ error }

func newEnvelopes(f *filter.Filter) *envelopes {
	keys := f.FirstKeys()
	e := &envelopes{filter: f, level: slices.Contains(keys, filter.LevelField), uses: map[frame.Kind]frame.Use{}}
	e.keys = slices.DeleteFunc(keys, func(key string) bool { return key == "" || key == "." || strings.HasSuffix(key, "()") })
	for _, kind := range [...]frame.Kind{frame.Docker, frame.Journald, frame.OTLP} {
		if e.level {
			e.uses[kind] |= frame.UseLevel
		}
		if slices.ContainsFunc(e.keys, func(key string) bool { return !kind.Owns(key) }) {
			e.uses[kind] |= frame.UseFields
		}
	}
	return e
}

// examine reports whether line is an envelope that could hide something from the filter. It returns a [wrappedError] if
// this one does.
func (e *envelopes) examine(line []byte) (found bool, _ error) {
	kind, reason := frame.Examine(line, e.uses, otlp.IsBatch)
	if reason == "" || !e.hides(kind, line) {
		return e.uses[kind] != 0, nil
	}
	return true, wrappedError{fmt.Errorf("the filter cannot see into a wrapper: %s; consume without the filter, and pipe the records into 'jlq filter --input %s'", reason, kind)}
}

// hides reports whether the record in an envelope could change the result of the filter.
func (e *envelopes) hides(kind frame.Kind, envelope []byte) bool {
	record := frame.Unwrap(kind, envelope)
	if record == nil { // A batch or a part of a split message may have any field.
		return true
	}
	hasLevel := e.level && jsonl.Detect(record).Level != 0
	hasKey := slices.ContainsFunc(e.keys, func(key string) bool { return !kind.Owns(key) && bytes.Contains(record, []byte(key)) })
	if !hasLevel && !hasKey {
		return false
	}
	if slices.ContainsFunc(e.keys, kind.Owns) || e.level && !hasLevel && jsonl.Detect(envelope).Level != 0 {
		return true // Neither the envelope nor the record has all that the filter reads.
	}
	inner, innerErr := e.filter.Match(record)
	outer, outerErr := e.filter.Match(envelope)
	return inner != outer || innerErr != nil || outerErr != nil
}

// envelopeProbes is how many searched lines of a partition are examined for envelopes, as many as in a query.
const envelopeProbes = 64

// meetsEnvelope reports whether the partition has shown an envelope, before or at the start of lines. A search would pass
// over such records. Examining every line would cost more than the search.
func (s *stream) meetsEnvelope(lines []byte) bool {
	for line := range bytes.Lines(lines) {
		if found, _ := s.m.envelopes.examine(line); found { // The error is reported when the record has its turn.
			s.enveloped = true
		}
		s.probes = min(s.probes+1, envelopeProbes)
		if s.enveloped || s.probes == envelopeProbes {
			break
		}
	}
	return s.enveloped
}
