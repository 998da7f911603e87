package notice

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Terms says how an interface words advice. The zero value names flags and leaves nothing out, as Error methods do.
type Terms struct {
	Parameters bool // name the server's parameters instead of the command's flags

	// CanAdd, if not nil, reports whether the running command would behave differently with a flag and its value.
	CanAdd func(flag, value string) bool
}

// Advice returns the text of r. If r names options, and none of them can be added, it returns "".
func (t Terms) Advice(r Remedy) string {
	accepted := func(o option) bool { return t.CanAdd(o.name, o.value) }
	if t.CanAdd != nil && r.options != nil && !slices.ContainsFunc(r.options, accepted) {
		return ""
	}
	return t.words(r)
}

func (t Terms) words(r Remedy) string {
	if t.Parameters {
		return r.Parameters
	}
	return r.Flags
}

// Render returns the message of err, with its advice in the terms t.
//
// Advice survives [Errorf], [errors.Join] and any wrapper that adds no text. Other wrappers, such as [fmt.Errorf], have
// finished their message, so Render returns it unchanged.
func (t Terms) Render(err error) string {
	var causes []error
	switch err := err.(type) {
	case renderer:
		return err.Render(t)
	case interface{ Unwrap() error }:
		causes = []error{err.Unwrap()}
	case interface{ Unwrap() []error }:
		causes = err.Unwrap()
	}
	if joined := errors.Join(causes...); joined == nil || joined.Error() != err.Error() {
		return err.Error()
	}
	var lines []string
	for _, cause := range causes {
		if cause != nil {
			lines = append(lines, t.Render(cause))
		}
	}
	return strings.Join(lines, "\n")
}

// renderer is an error whose message depends on the interface that shows it.
type renderer interface {
	error
	Render(Terms) string
}

// Advise returns an error that adds r to problem, after a semicolon. A command that cannot follow r shows only the problem.
func Advise(problem error, r Remedy) error { return &advised{problem, r} }

// HasRemedy reports whether err is or wraps a result of [Advise], so that its caller need not add a remedy.
func HasRemedy(err error) bool { return errors.As(err, new(*advised)) }

// advised is a problem and its remedy.
type advised struct {
	problem error
	remedy  Remedy
}

func (a *advised) Error() string { return a.Render(Terms{}) }
func (a *advised) Unwrap() error { return a.problem }

// Render returns the problem, and the remedy if it applies.
func (a *advised) Render(t Terms) string {
	if advice := t.Advice(a.remedy); advice != "" {
		return t.Render(a.problem) + "; " + advice
	}
	return t.Render(a.problem)
}

// Errorf is like [fmt.Errorf], but lets [Terms.Render] word the arguments that are a [Remedy], or an error with one. Such
// a Remedy is part of the sentence, so it is never left out. The error may keep args, which must not change afterwards.
func Errorf(layout string, args ...any) error {
	err := fmt.Errorf(layout, args...)
	if !slices.ContainsFunc(args, hasAdvice) {
		return err
	}
	return &formatted{err, layout, args}
}

// hasAdvice reports whether the text of a format's argument may depend on the interface.
func hasAdvice(arg any) bool {
	if err, ok := arg.(error); ok {
		_, found := errors.AsType[renderer](err)
		return found
	}
	_, found := arg.(Remedy)
	return found
}

// formatted is an error that keeps its format and arguments, so that it can be formatted again for another interface.
type formatted struct {
	error
	layout string
	args   []any
}

func (f *formatted) Unwrap() error { return f.error }

// Render formats the message again, with each argument in the terms t.
func (f *formatted) Render(t Terms) string {
	args := slices.Clone(f.args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case Remedy:
			args[i] = t.words(arg)
		case error:
			args[i] = errors.New(t.Render(arg)) // The verb %w needs an error.
		}
	}
	return fmt.Errorf(f.layout, args...).Error()
}

// WithPath adds the path of a log to any error that does not start with it.
func WithPath(path string, err error) error {
	if err == nil {
		return nil
	}
	if rest, ok := strings.CutPrefix(err.Error(), path); ok && strings.IndexAny(rest, ":/"+string(filepath.Separator)) == 0 {
		return err
	}
	return Errorf("%s: %w", path, err)
}
