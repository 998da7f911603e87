package query

import (
	"fmt"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/timesearch"
)

// This file warns of what a selection by time had to assume.

// reportTimes warns once if a search by time assumed, without checking, that any of the logs is in time order. It also
// warns once for each log or topic in which records without a usable time could change the answer.
func (n *notifier) reportTimes(q *Query, inputs []*input) {
	var assumed []*Source
	doubts := make([]timesearch.Doubt, len(n.source.sources()))
	indexable := false
	for _, in := range inputs {
		if in.notes.Assumed && !in.sequential() && (assumed == nil || assumed[len(assumed)-1] != in.source) {
			assumed = append(assumed, in.source)
			// The warning suggests a search index only if the user can build one: for a local log, not for a temporary copy.
			indexable = indexable || private.Of(in.log).Location().Can(store.Segments) && (in.source.topic != nil || in.source.path == in.log.Path())
		}
		d, sum := in.notes.Doubt, &doubts[in.member]
		if in.sequential() {
			if q.Follow {
				continue // A following query has not read this input yet.
			}
			d = in.window.doubt()
		}
		if in.noTime != nil {
			continue // A log without any timestamps gets a warning of its own.
		}
		if d.Matters && (!sum.Matters || d.Kind < sum.Kind) {
			sum.Matters, sum.Kind, sum.Example = true, d.Kind, d.Example
		}
		sum.Rivaled += d.Rivaled
		sum.Records, sum.Of, sum.Sampled = sum.Records+d.Records, sum.Of+d.Of, sum.Sampled || d.Sampled
	}

	if len(assumed) > 0 {
		path, others := assumed[0].path, ""
		if len(assumed) > 1 {
			others = " here and in " + human.Count(len(assumed)-1, "more log")
		}
		err := fmt.Errorf("%s: time order was assumed%s, because the log is too large to check", path, others)
		if indexable && !q.NoSearchIndex {
			command := "jlq index --search "
			if n.timeField != "" {
				command += jsonl.TimeFlags(n.timeField) + " "
			}
			err = &notice.Preventable{Err: err, Command: command + human.ShellPath(path)}
		}
		n.notify(warning(notice.New(notice.TimeOrderAssumed, path, err)))
	}
	for i, d := range doubts {
		if !d.Matters && n.mergeDoubts != nil {
			d = n.mergeDoubts[i]
		}
		if d.Matters && n.firstTimeWarning(i) {
			n.warn(notice.TimeUncertain, n.source.sources()[i].path, "%w", d.Describe(n.timeField))
		}
	}
}

// harmlessTime reports whether the doubtful time of a line cannot change the result, because Filter or Grep rejects the
// line anyway. It is safe for concurrent use.
func (r *run) harmlessTime(kind timesearch.Kind, line []byte) bool {
	// The timestamp of a rejected record can still decide where a range starts or ends, and the order of a merge.
	places := r.Range.From.Kind == AtTime || r.Range.To.Kind == AtTime || r.Cursor != nil || r.merged
	switch {
	case r.Context != nil, places && kind <= timesearch.Number:
		return false
	case r.Filter == nil || r.Filter.compiled.UsesSource(): // The line alone does not show its source().
		return !r.Grep.selects(line)
	}
	ok, err := r.Filter.compiled.Match(line)
	if err != nil { // A line that is not JSON is never a result, but it may end the query.
		return kind == timesearch.Text && r.OnBad != Fail
	}
	return !ok || !r.Grep.selects(line)
}

// firstTimeWarning reports whether no warning about unusable timestamps has been sent for a Source yet, and notes that one
// is being sent now. member is the index of that Source among those of the query.
func (n *notifier) firstTimeWarning(member int) bool {
	_, repeated := n.timesReported.LoadOrStore(member, true)
	return !repeated
}

// warnOfUnusedTime warns that the timestamp in line cannot be used. kind says why. It is for a log that may never end,
// where the warning cannot wait for the end of the query. member is the index of the log's Source among those of the
// query. Each Source gets at most one warning.
func (n *notifier) warnOfUnusedTime(member int, kind timesearch.Kind, line []byte) {
	if n.firstTimeWarning(member) {
		n.warn(notice.TimeUncertain, n.source.sources()[member].path, "%w", timesearch.Doubt{Kind: kind, Example: line}.Describe(n.timeField))
	}
}
