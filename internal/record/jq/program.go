package jq

import (
	"errors"
	"slices"
	"strings"

	"github.com/itchyny/gojq"
)

// Program is a compiled program. It is safe for concurrent use.
type Program struct {
	text       string
	query      *gojq.Query
	code       *gojq.Code
	uses       uses
	projection *projection
	budget     *budget
	subset     *subset // nil if only gojq can run the program
}

// variables lists the predefined variables, in the order of their values.
var variables = []string{"$offset", "$partition", "$id"}

// Compile compiles a program that may use memory bytes per record; see the
// package comment. A mistake in the program is an [*Error].
func Compile(text string, memory int64) (*Program, error) {
	if strings.TrimSpace(text) == "" {
		return nil, &Error{Text: text, Position: len(text), Reason: "the program is empty; use . for the whole record"}
	}
	query, err := gojq.Parse(text)
	if err != nil {
		wrong := &Error{Text: text, Position: len(text), Reason: err.Error()}
		if parse, ok := errors.AsType[*gojq.ParseError](err); ok {
			wrong.Position = len(strings.TrimSuffix(text[:min(parse.Offset, len(text))], parse.Token))
			if parse.Token == "" {
				wrong.Reason = strings.Replace(wrong.Reason, "unexpected EOF", "unexpected end of program", 1)
			}
		}
		return nil, wrong
	}
	p := &Program{text: text, query: query, uses: usesOf(query), projection: new(projection)}
	p.subset = subsetOf(text, query, p.uses.shapes)
	p.projection.query(query, true)
	if err := p.uses.refused(text); err != nil {
		return nil, err
	}
	p.budget = &budget{bytes: memory, token: make(chan struct{}, 1)}
	if err := addSizeChecks(query, p.uses.called); err != nil {
		return nil, err
	}
	if p.code, err = p.compile(func(string, any) {}); err != nil {
		return nil, compileError(text, err)
	}
	return p, nil
}

// String returns the source text of the program.
func (p *Program) String() string { return p.text }

// Keys returns top-level keys that the program reads. It may read others too.
func (p *Program) Keys() []string { return p.projection.names }

// Direct reports whether [Runner.Direct] can run the program on ordinary records.
func (p *Program) Direct() bool { return p.subset != nil }

// Speaks reports whether the program calls debug or stderr.
func (p *Program) Speaks() bool { return p.uses.logs }

// Numbered reports whether the program uses $offset or $id.
func (p *Program) Numbered() bool {
	return slices.Contains(p.uses.variables, "$offset") || slices.Contains(p.uses.variables, "$id")
}

// compile compiles the query so that debug and stderr call note.
func (p *Program) compile(note func(kind string, v any)) (*gojq.Code, error) {
	logFunc := func(kind string) gojq.CompilerOption {
		return gojq.WithFunction(kind, 0, 0, func(v any, _ []any) any {
			note(kind, v)
			return v
		})
	}
	return gojq.Compile(p.query, gojq.WithVariables(p.uses.variables), logFunc("debug"), logFunc("stderr"),
		gojq.WithFunction("_check_path", 0, 0, p.budget.checkPath), gojq.WithFunction("_check_repeat", 1, 1, p.budget.checkRepeat))
}

// compileError returns an [*Error] that points at the name that err mentions.
func compileError(text string, err error) error {
	reason := err.Error()
	_, name, _ := strings.Cut(reason, ": ")
	name, _, _ = strings.Cut(name, "/")
	return &Error{Text: text, Position: wordAt(text, name), Reason: reason}
}
