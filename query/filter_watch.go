package query

import (
	"fmt"
	"slices"

	"example.com/jlq/internal/record/filter"
)

// watchFilter replaces r.Filter by a copy that reports warnings, because the original
// may be shared by other queries. piped reports that an input may never end. The caller
// passes the outcome of the query to finish.
func (r *run) watchFilter(piped bool) (finish func(error)) {
	if r.Filter == nil || r.Notify == nil {
		return func(error) {}
	}
	scope := ""
	if r.timed() || !r.wholeRange() {
		scope = "in the selected range, "
	}
	watch := r.Filter.compiled.Watch(r.Follow || piped, func(warning error) {
		r.notify(Event{Kind: Warning, Path: r.source.path, Err: fmt.Errorf("%s: %s%w", r.source.path, scope, warning)})
	})
	r.Filter = &Filter{r.Filter.compiled, watch}
	return func(err error) {
		complete := err == nil
		switch r.Take.kind {
		case takeFirst:
			complete = complete && r.stats.Matched < r.Take.n
		case takeLast: // Step drops matches after they were counted
			complete = complete && r.stats.Matched*max(r.Step, 1) < r.Take.n
		case takeFraction:
			complete = complete && r.Take.fraction == 1
		}
		if complete && slices.ContainsFunc(r.inputs, func(in *input) bool { return len(in.skipped) > 0 }) {
			watch.FinishSkipped()
		} else {
			watch.Finish(complete)
		}
	}
}

// match matches one line. valid reports that the line is known to be JSON.
func (f *Filter) match(line []byte, valid bool, notes *filter.Notes) (bool, error) {
	switch {
	case f.watch != nil:
		return f.watch.Match(line, valid, notes)
	case valid:
		return f.compiled.MatchChecked(line)
	}
	return f.compiled.Match(line)
}

// scan yields the matching and the invalid lines of a block.
func (f *Filter) scan(block []byte, valid bool, notes *filter.Notes, yield func(start, end int, err error) bool) {
	if f.watch != nil {
		f.watch.Scan(block, valid, notes, yield)
	} else {
		f.compiled.Scan(block, valid, yield)
	}
}
