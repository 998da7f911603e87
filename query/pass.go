package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"example.com/jlq/internal/storage/position"
	"example.com/jlq/reader"
)

// Query.Latest and Query.Related each need a pass over the records before the query itself.
// Such a pass is a run of its own. All passes end at the same records, and report each problem once.

// rereads reports whether the query reads its logs more than once, as Latest and Related do.
func (r *run) rereads() bool { return r.latest != nil || r.relation != nil }

// runEarlierPasses reads the open inputs once for Query.Latest and once for Query.Related, if those
// are set, and stores the findings in r. It fixes the end of each log first, so that all passes see
// the same records.
func (r *run) runEarlierPasses() error {
	if !r.rereads() || r.ends != nil { // r.ends is already set only if r is itself one of the earlier passes.
		return nil
	}
	// The end of each log is fixed as an offset, so every pass must know the offsets of its records.
	r.OptionalOffsets = false
	r.ends = map[logKey]reader.Span{}
	if r.paging.keptPasses != nil {
		if earlier := r.paging.keptPasses.Load(); earlier != nil {
			r.reusePasses(earlier)
			return nil
		}
	}
	for _, in := range r.inputs {
		if err := in.loadBounds(); err != nil {
			return err
		}
		r.ends[logKey{in.member, in.id.Partition}] = reader.Span{From: in.start, To: in.next}
		in.endCheck = in.checkOfEnd()
	}
	if r.latest != nil {
		if err := r.findLatest(); err != nil {
			return err
		}
	}
	if r.relation != nil {
		if err := r.relate(); err != nil {
			return err
		}
	}
	if r.paging.keptPasses != nil {
		r.paging.keptPasses.Store(&passResults{r.ends, r.latest, r.relation})
	}
	return nil
}

// passResults is what a query found in its earlier passes, the preliminary reads for Query.Latest and Query.Related.
// Later runs of the query can share it.
type passResults struct {
	ends     map[logKey]reader.Span // the offsets of each log that the passes read
	latest   *latest                // nil without Query.Latest
	relation *relation              // nil without Query.Related
}

// reusePasses adopts what another run of the query has found for Query.Latest and Query.Related. That run may still be
// using them, so r gets its own copy of everything that changes.
func (r *run) reusePasses(earlier *passResults) {
	r.ends = earlier.ends
	r.notices.afterPass = true
	if l := earlier.latest; l != nil {
		r.latest = new(*l)
		r.latest.serial = l.serial.fork()
	}
	if rel := earlier.relation; rel != nil {
		r.relation = &relation{values: rel.values, need: rel.need, types: rel.types, serial: rel.serial.fork()}
		r.Filter, r.Grep = validRecords, nil
	}
}

// checkOfEnd returns a hash of the last record that the query reads from a plain file, so that a query that reads the file
// twice can detect a change in between. It returns "" for any other log, or if that record cannot be read.
func (in *input) checkOfEnd() string {
	end := in.run.ends[logKey{in.member, in.id.Partition}].To
	if !in.source.plain || end == 0 {
		return ""
	}
	record, err := in.log.View(in.ctx, peekOptions()).GetInto(nil, end-1)
	if err != nil {
		return ""
	}
	return position.Check(bytes.TrimSpace(record))
}

// confirmEnds fails if a file was truncated or rewritten, as by logrotate's copytruncate, between two passes of a query
// that reads its logs more than once.
func confirmEnds(inputs []*input) error {
	for _, in := range inputs {
		if in.endCheck != "" && in.checkOfEnd() != in.endCheck {
			return cmp.Or(context.Cause(in.ctx), fmt.Errorf("%s: %w; run the query again", in.path, reader.ErrChanged))
		}
	}
	return nil
}

// newPass returns a run for a preliminary read that Query.Latest or Query.Related needs. That run delivers the matches
// in the whole range of r, in any order, and forwards its events to r.
func (r *run) newPass() *run {
	q := r.Query
	q.Latest, q.Related, q.Sort, q.Spans, q.JQ, q.Take, q.Step = "", "", nil, nil, nil, Take{}, 0
	q.Order, q.Reverse, q.Shuffle, q.Positions = ByPartition, false, false, false
	q.paging.page, q.paging.onGap = nil, nil
	name := "first"
	if r.notices.afterPass {
		name = "second"
	}
	q.Notify = func(e Event) {
		if e.Kind == Explained {
			e.Err = fmt.Errorf("%s pass: %w", name, e.Err)
		}
		r.notices.notify(e)
	}
	q.parent.unheard = r.notices.unheard
	pass := newRun(&q)
	pass.ends = r.ends
	return pass
}

// runPass executes pass on the source of r. pass is a preliminary read that Query.Latest or Query.Related needs.
func (r *run) runPass(pass *run, deliver func(*row) error) (Stats, error) {
	stats, err := pass.execute(r.ctx, r.source, deliver)
	r.notices.afterPass = true
	if errors.Is(err, ErrSkipped) { // r has received the events, and fails at its own end.
		err = nil
	}
	return stats, err
}

// resolveToEnds finds the part of each input to read. If the query reads its logs more than once, every pass leaves out
// the records that were appended since the first pass began.
func (r *run) resolveToEnds(n need) error {
	if r.ends == nil {
		return r.resolve(n)
	}
	for _, in := range r.inputs {
		// The span is empty for a partition that was added after the first pass began.
		end := r.ends[logKey{in.member, in.id.Partition}]
		in.start, in.next, in.known = end.From, end.To, true
	}
	if err := r.resolve(max(n, needEnd)); err != nil {
		return err
	}
	for _, in := range r.inputs {
		in.clip(reader.Span{To: r.ends[logKey{in.member, in.id.Partition}].To})
		if in.sequential() {
			// The clipped read never reaches the end of the log, so check here for records that are lost there.
			if err := in.log.CheckEnd(); err != nil {
				return err
			}
		}
	}
	return nil
}
