package jq

import (
	"github.com/itchyny/gojq"
)

// This file passes expressions from the evaluator to gojq.

// query compiles q to a step. Unlike expression, it never returns nil: if q is outside the subset,
// the step runs it in gojq.
func (s *subset) query(q *gojq.Query) step {
	before := len(s.delegated)
	if run := s.expression(q); run != nil {
		return run
	}
	s.delegated = append(s.delegated[:before], q)
	return s.delegate(q)
}

func (s *subset) delegate(q *gojq.Query) step {
	if len(s.bound) > 0 && usesAny(q, s.bound...) {
		// Only the evaluator has the variable, so gojq must run the enclosing binding too.
		return func(e *evaluator, _ []byte) { e.unsure = true }
	}
	i := len(s.program.parts)
	s.program.parts = append(s.program.parts, newPart(q))
	return func(e *evaluator, in []byte) { e.runner.delegate(i, in) }
}

// orDelegate returns a step that tries run, the compiled form of q. If that makes the evaluator
// unsure, the step discards its outputs and runs q in gojq instead.
func (s *subset) orDelegate(q *gojq.Query, run step) step {
	delegate := s.delegate(q)
	return func(e *evaluator, in []byte) {
		if e.unsure {
			return
		}
		base := len(e.stack)
		run(e, in)
		if e.unsure && !e.failed {
			e.stack, e.unsure = e.stack[:base], false
			delegate(e, in)
		}
	}
}

// delegate runs part i of the program in gojq on the input in, and pushes the results onto the
// evaluator's stack.
func (r *Runner) delegate(i int, in []byte) {
	e := &r.evaluator
	if e.unsure {
		return
	}
	if !e.metered {
		e.metered = true
		r.meter.start(r.ctx, r.record)
		r.meter.resume()
	}
	m, err := r.startPart(i, in)
	for err == nil && e.fits() {
		v, ok := m.result()
		if !ok {
			return
		}
		start := len(e.built)
		e.built, err = r.encoder.append(e.built, v, r.program.subset.levels)
		if err == nil {
			e.push(e.built[start:])
		}
	}
	e.unsure, e.failed = true, true // gojq will run the whole program, and report any error at the right point
}
