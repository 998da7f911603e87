package jq

import (
	"github.com/itchyny/gojq"
)

// This file passes expressions from the evaluator to gojq.

// query compiles any expression.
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
		return func(e *evaluator, _ []byte) { e.unsure = true } // gojq has to run the binding too
	}
	i := len(s.program.parts)
	s.program.parts = append(s.program.parts, newPart(q))
	return func(e *evaluator, in []byte) { e.runner.delegate(i, in) }
}

// orDelegate leaves q to gojq for the inputs that run, its compiled form, is unsure about.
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

// delegate is the step that runs part i in gojq.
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
	e.unsure, e.failed = true, true // the run of the whole program reports the error in its place
}
