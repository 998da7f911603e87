package query

import (
	"context"
)

// OnLogEnd gives each member of a [Union] of plain files a result of its own, as if q ran on one after another. Range,
// First, Context, Step and Reverse then apply to each file. q must not merge, sort, sample or follow the files, and must
// not use Last, Latest or Related.
//
// The query calls ended after the last result of each file, with the index of that file, the number of its matches, and
// the error that a query of that file alone would return. An error from ended stops the query and is returned. Warnings
// that depend on all records, such as that a field is absent, cover the files together.
func (q *privateQuery) OnLogEnd(ended func(member int, matched uint64, err error) error) {
	q.frontEnd.logEnded = ended
}

// deliverEachLog runs the plan on one input after another, for a query with [privateQuery.OnLogEnd].
func (r *run) deliverEachLog() error {
	open := r.forwardRows(nil) // Only a merge needs slots.
	if r.Reverse {
		open = r.backwardRows(make(chan struct{}, r.Workers))
	}
	deliver := func(in *input, rows stream) error {
		before := r.stats()
		var err error
		if r.first > 0 {
			in.stopped = !r.Reverse
			err = r.results.deliver(r.plan.after(r.bad.screen(rows)), func() {})
		}
		matched := r.results.matched - before.Matched
		if err == nil && r.first > 0 {
			err = r.concludeLog(in, before)
		}
		if cause := context.Cause(r.ctx); cause != nil {
			return cause
		}
		return r.frontEnd.logEnded(in.member, matched, err)
	}
	if r.first > 0 {
		return r.inTurn(r.inputs, r.Reverse, open, deliver)
	}
	for _, in := range r.inputs {
		if err := deliver(in, nil); err != nil {
			return err
		}
	}
	return nil
}

// concludeLog reports the problems of an input that are known only once it has been read, and returns its error. before
// holds the counts of the run before that read.
func (r *run) concludeLog(in *input, before Stats) error {
	inputs, now := []*input{in}, r.stats()
	if now.Matched == before.Matched {
		reportBeyondEnd(inputs, r.Range.From)
	}
	err := reportUnread(inputs)
	if err == nil && r.timed() {
		err = r.reportUntimed(inputs)
	}
	if err == nil && (now.Failed > before.Failed || now.Skipped > before.Skipped && r.OnBad == Report) {
		err = ErrSkipped
	}
	return err
}

// concludeEachLog is [run.conclude] for a query with [privateQuery.OnLogEnd].
func (r *run) concludeEachLog(err error) error {
	r.cancel(nil)
	if err == nil && r.timed() {
		r.notices.reportTimes(&r.Query, r.inputs)
	}
	r.finishFilterWatch(err)
	r.reportPatterns(r.source.path, true)
	return r.failAtGap(&r.notices.gaps, err)
}
