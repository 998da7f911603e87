package jq

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/itchyny/gojq"
)

// Program is a compiled program. It is safe for concurrent use.
type Program struct {
	text    string
	uses    uses
	parts   []part          // the whole program, and then each expression that gojq may run by itself
	prelude []*gojq.FuncDef // definitions that shadow built-in functions; compiled with each part
	budget  *budget
	subset  *subset // the form that runs directly on a record's bytes; nil if only gojq can run the program

	explanation string
}

// wholeProgram is the index of the program itself in Program.parts.
const wholeProgram = 0

// These limits bound the time of compilation. Both gojq and the analysis here examine an expression again for each one
// that encloses it.
const (
	maxProgramBytes = 32 << 10
	maxNesting      = 1000
)

// variables lists the predefined variables.
var variables = []string{"$offset", "$partition", "$id"}

// Compile compiles a program that may use memory bytes per record; see the
// package comment. A mistake in the program is an [*Error].
func Compile(text string, memory int64) (*Program, error) {
	if strings.TrimSpace(text) == "" {
		return nil, &Error{Text: text, Position: len(text), Reason: "the program is empty; use . for the whole record"}
	}
	if len(text) > maxProgramBytes {
		return nil, &Error{Text: text, Reason: fmt.Sprintf("the program is longer than %d KiB; pipe the records to jq instead", maxProgramBytes>>10)}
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
	if nesting(reflect.ValueOf(query)) > maxNesting {
		return nil, &Error{Text: text, Reason: fmt.Sprintf("the program nests or chains more than %d expressions; pipe the records to jq instead", maxNesting)}
	}
	p := &Program{text: text, uses: usesOf(query)}
	if hasUnknownField(query) {
		p.parts = []part{wholeProgram: {query, projection{all: true}}}
	} else {
		p.parts = []part{wholeProgram: newPart(query)}
		p.subset = subsetOf(p, query)
	}
	p.explanation = p.explain() // before the query is rewritten
	if err := p.uses.refused(text); err != nil {
		return nil, err
	}
	p.budget = &budget{bytes: memory, token: make(chan struct{}, 1)}
	bindValueParameters(query)
	definitions := addSizeChecks(query, p.uses.called) + exactRounding(p.uses.called)
	if slices.Contains(p.uses.formats, "@base64d") || p.uses.called["format"] {
		decodeLeniently(query)
		definitions += lenientBase64
	}
	prelude, err := gojq.Parse(definitions + ".")
	if err != nil {
		return nil, err
	}
	p.prelude = prelude.FuncDefs
	if _, err := p.Runner().compile(query, nil); err != nil {
		return nil, compileError(text, err)
	}
	return p, nil
}

// String returns the source text of the program.
func (p *Program) String() string { return p.text }

// Keys returns some of the top-level keys that the program reads. The list may be
// incomplete.
func (p *Program) Keys() []string { return p.parts[wholeProgram].projection.names }

// Direct reports whether the program runs without gojq on ordinary records.
func (p *Program) Direct() bool { return p.subset != nil && len(p.subset.delegated) == 0 }

// Explain describes how the program runs on ordinary records.
func (p *Program) Explain() string { return p.explanation }

func (p *Program) explain() string {
	switch {
	case p.Direct():
		return "runs on the stored bytes"
	case p.subset != nil:
		var texts []string
		for _, q := range p.subset.delegated {
			texts = append(texts, q.String())
		}
		return "runs on the stored bytes, and decodes only the input of: " + strings.Join(unique(texts), "; ")
	case p.parts[wholeProgram].projection.all:
		return "decodes the whole record"
	}
	return fmt.Sprintf("decodes only the members %q", p.Keys())
}

// Speaks reports whether the program calls debug or stderr.
func (p *Program) Speaks() bool { return p.uses.logs }

// Numbered reports whether the program uses $offset or $id.
func (p *Program) Numbered() bool {
	return slices.Contains(p.uses.variables, "$offset") || slices.Contains(p.uses.variables, "$id")
}

// compileError returns an [*Error] that points at the name that err mentions.
func compileError(text string, err error) error {
	reason := err.Error()
	_, name, _ := strings.Cut(reason, ": ")
	name, _, _ = strings.Cut(name, "/")
	return &Error{Text: text, Position: wordAt(text, name), Reason: reason}
}
