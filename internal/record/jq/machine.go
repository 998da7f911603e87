package jq

import "github.com/itchyny/gojq"

// part is a whole program, or an expression in it, that gojq runs. It refers to no variable or
// function that the program defines outside the part.
type part struct {
	query      *gojq.Query
	projection projection
}

func newPart(q *gojq.Query) part {
	p := part{query: q}
	p.projection.query(q, true)
	return p
}

// machine runs a part of a program in gojq, on successive inputs. Starting gojq costs more than most
// programs do, so one run of "inputs | (PART), end" serves many inputs.
type machine struct {
	code *gojq.Code // each machine compiles its own, because the code reads its inputs from this machine
	read int        // bytes of input since code was compiled

	input   any
	run     gojq.Iter
	between bool // run has delivered all results of the last input, and can take another
}

// endOfResults is the value that a machine's run emits after the results of each input.
type endOfResults struct{}

// Next implements [gojq.Iter] for the inputs.
func (m *machine) Next() (any, bool) { return m.input, true }

// result returns the next result or error for the current input.
func (m *machine) result() (v any, ok bool) {
	v, ok = m.run.Next()
	_, m.between = v.(endOfResults)
	return v, ok && !m.between
}

// patternBytes is the amount of input after which a program with dynamic regular
// expressions is recompiled. This bounds gojq's cache of them.
const patternBytes = 16 << 20

// startPart starts part i of the program on a valid JSON value.
func (r *Runner) startPart(i int, input []byte) (_ *machine, err error) {
	m, p := &r.machines[i], &r.program.parts[i]
	m.read += len(input)
	if m.code == nil || r.program.uses.patterns && m.read > patternBytes {
		*m = machine{}
		m.code, err = r.compile(p.query, m)
		if err != nil {
			return nil, err
		}
	}
	if !m.between {
		m.run = m.code.RunWithContext(&r.meter, nil)
	}
	m.input, m.between = r.doc.decode(input, &p.projection), false
	return m, nil
}

// compile compiles q so that it reads its inputs from m. The helper functions have a percent sign
// in their names, so that no program can call or redefine them.
func (r *Runner) compile(q *gojq.Query, m *machine) (*gojq.Code, error) {
	p := r.program
	options := []gojq.CompilerOption{
		gojq.WithIterFunction("_%inputs", 0, 0, func(any, []any) gojq.Iter { return m }),
		gojq.WithFunction("_%end", 0, 0, func(any, []any) any { return endOfResults{} }),
		gojq.WithFunction("_check_path", 0, 0, p.budget.checkPath),
		gojq.WithFunction("_check_repeat", 1, 1, p.budget.checkRepeat),
	}
	for _, kind := range []string{"debug", "stderr"} {
		options = append(options, gojq.WithFunction(kind, 0, 0, func(v any, _ []any) any {
			r.note(kind, v)
			return v
		}))
	}
	for _, name := range p.uses.variables {
		options = append(options, gojq.WithFunction("_%"+name, 0, 0, func(any, []any) any { return r.record.variable(name) }))
		q = &gojq.Query{Left: call("_%" + name), Op: gojq.OpPipe, Patterns: []*gojq.Pattern{{Name: name}}, Right: q}
	}
	q = operation(call("_%inputs"), gojq.OpPipe, operation(q, gojq.OpComma, call("_%end")))
	q.FuncDefs = p.prelude
	return gojq.Compile(q, options...)
}

// pause stops the meter once gojq has finished with a record. gojq retains its stacks and its last
// values, which can be large only if the program ran long enough to be measured. In that case,
// pause discards the runs to free that memory.
func (r *Runner) pause() {
	if r.meter.measured {
		r.meter.measured = false
		for i, m := range r.machines {
			r.machines[i] = machine{code: m.code, read: m.read}
		}
	}
	r.meter.pause()
}
