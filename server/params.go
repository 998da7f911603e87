package server

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/service/ui"
)

// An empty value is often an unset variable, which must not select everything.
var errEmptyValue = errors.New("the value is empty")

// params parses query parameters. It keeps the first error, so that a handler can read all
// its parameters and then call checkParams once.
type params struct {
	values   url.Values
	accepted []string   // the names that the handler has asked for
	invalid  *apiError  // the first error
	selected *selection // the query that the parameters describe; nil if the route selects no records
}

// param calls parse with the value of a parameter, if the request has it.
func (p *params) param(name string, parse func(text string) error) {
	p.accepted = append(p.accepted, name)
	switch values := p.values[name]; {
	case len(values) > 1:
		p.reject(name, errors.New("the parameter is given more than once"))
	case len(values) == 1 && values[0] == "":
		p.reject(name, errEmptyValue)
	case len(values) == 1:
		p.reject(name, parse(values[0]))
	}
}

// reject records err, which may be nil, as the fault of a parameter.
func (p *params) reject(name string, err error) {
	if err == nil || p.invalid != nil {
		return
	}
	p.invalid = &apiError{status: http.StatusBadRequest, Message: fmt.Sprintf("%s: %v", name, err), Parameter: name}
	if syntax, ok := errors.AsType[*filter.Error](err); ok && (name == "where" || name == "filter" || name == "share") {
		at := ui.Locate([]byte(syntax.Expr), syntax.Position)
		p.invalid.Message, p.invalid.Line, p.invalid.Column = err.Error(), at.Line+1, at.Column
	}
}

// checkParams returns the first error. A parameter that the handler did not read is an
// error too, because ignoring a misspelled filter would give a wrong answer.
func (p *params) checkParams() error {
	var unknown []string
	for name := range p.values {
		if !slices.Contains(p.accepted, name) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) > 0 {
		name := slices.Min(unknown)
		e := failure(http.StatusBadRequest, "unknown parameter %q; this route accepts: %s", name, cmp.Or(strings.Join(p.accepted, ", "), "none"))
		e.Parameter = name
		return e
	}
	if p.invalid != nil {
		return p.invalid
	}
	return nil
}

func (p *params) has(name string) bool { return p.values.Has(name) }

// parsed returns a parameter as parse converts it, or else fallback.
func (p *params) parsed[T any](name string, fallback T, parse func(string) (T, error)) T {
	p.param(name, func(text string) error {
		value, err := parse(text)
		if err == nil {
			fallback = value
		}
		return err
	})
	return fallback
}

func (p *params) text(name string) string {
	return p.parsed(name, "", func(text string) (string, error) { return text, nil })
}

// texts returns the values of a parameter that can be repeated.
func (p *params) texts(name string) []string {
	p.accepted = append(p.accepted, name)
	if slices.Contains(p.values[name], "") {
		p.reject(name, errEmptyValue)
	}
	return p.values[name]
}

// field returns the name of a field. A leading dot, as in filters, is optional.
func (p *params) field(name string) string { return strings.TrimPrefix(p.text(name), ".") }

// choice returns one of values. The first is the default.
func (p *params) choice(name string, values ...string) string {
	return p.parsed(name, values[0], func(text string) (string, error) {
		if !slices.Contains(values, text) {
			return "", fmt.Errorf("expected %s", strings.Join(values, " or "))
		}
		return text, nil
	})
}

func (p *params) flag(name string) bool { return p.flagOr(name, false) }

func (p *params) flagOr(name string, fallback bool) bool {
	return p.parsed(name, fallback, func(text string) (bool, error) {
		on, err := strconv.ParseBool(text)
		if err != nil {
			err = errors.New("expected true or false")
		}
		return on, err
	})
}

func (p *params) number(name string, fallback, least, most uint64) uint64 {
	return p.parsed(name, fallback, func(text string) (uint64, error) {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil || n < least || n > most {
			err = fmt.Errorf("expected an integer from %d to %d", least, most)
		}
		return n, err
	})
}

func (p *params) duration(name string, fallback, least, most time.Duration) time.Duration {
	return p.parsed(name, fallback, func(text string) (time.Duration, error) {
		d, err := human.ParseAge(text)
		if err != nil || d < least || d > most {
			err = fmt.Errorf("expected a duration such as 30s or 5m, from %s to %s", human.Age(least), human.Age(most))
		}
		return d, err
	})
}
