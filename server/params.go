package server

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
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

// checkQuery returns the first error. A parameter that the handler did not read is an
// error too, because ignoring a misspelled filter would give a wrong answer.
func (p *params) checkQuery() error {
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
func parsed[T any](p *params, name string, fallback T, parse func(string) (T, error)) T {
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
	return parsed(p, name, "", func(text string) (string, error) { return text, nil })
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
	return parsed(p, name, values[0], func(text string) (string, error) {
		if !slices.Contains(values, text) {
			return "", fmt.Errorf("expected %s", strings.Join(values, " or "))
		}
		return text, nil
	})
}

func (p *params) flag(name string) bool {
	return parsed(p, name, false, func(text string) (bool, error) {
		on, err := strconv.ParseBool(text)
		if err != nil {
			err = errors.New("expected true or false")
		}
		return on, err
	})
}

func (p *params) number(name string, fallback, least, most uint64) uint64 {
	return parsed(p, name, fallback, func(text string) (uint64, error) {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil || n < least || n > most {
			err = fmt.Errorf("expected an integer from %d to %d", least, most)
		}
		return n, err
	})
}

func (p *params) duration(name string, fallback, least, most time.Duration) time.Duration {
	return parsed(p, name, fallback, func(text string) (time.Duration, error) {
		d, err := jsonl.ParseAge(text)
		if err != nil || d < least || d > most {
			err = fmt.Errorf("expected a duration such as 30s or 5m, from %s to %s", human.Age(least), human.Age(most))
		}
		return d, err
	})
}

// misplaced is the search for parameters in the body of a request. Only those in the query string take effect.
type misplaced struct {
	refused []string   // the parameters without which the request would skip or delete what the client wants to keep
	done    bool       // the body was searched, or the handler reads it itself
	readErr error      // why the body could not be searched
	notice  *apiNotice // the notice that the JSON response must include, or nil
}

// checkParams is like checkQuery, and also reads the body. If that has parameters of the route that the query string
// lacks, the response gets a notice, or the request is refused.
func (c *call) checkParams() error {
	m := &c.misplaced
	if m.done || c.req.ContentLength == 0 {
		return c.checkQuery()
	}
	m.done = true
	body, err := c.body(16<<10, &c.server.commandBytes)
	m.readErr = err
	if err != nil && m.refused != nil {
		return cmp.Or(c.checkQuery(), err)
	}
	var ignored []string
	for _, name := range bodyKeys(body, c.req.Header.Get("Content-Type")) {
		switch {
		case c.has(name):
		case slices.Contains(m.refused, name):
			e := failure(http.StatusBadRequest, "the body has %s, but parameters belong in the query string; nothing was changed", name)
			e.Parameter = name
			return cmp.Or(c.checkQuery(), error(e))
		case slices.Contains(c.accepted, name):
			ignored = append(ignored, name)
		}
	}
	if ignored != nil {
		e := warningEvent(notice.ParameterIgnored, "ignored %s in the body; parameters belong in the query string", strings.Join(ignored, ", "))
		if c.selected != nil { // its notices also reach the responses that are streams
			c.selected.Notify(e)
		} else {
			m.notice = new(newAPINotice(c.req.PathValue("log"), c.server.catalog.paths, e))
		}
	}
	return c.checkQuery()
}

// bodyKeys returns the sorted keys of a JSON object or a form, with every spelling of dry_run under that name. It omits
// those that are null or false, because they ask for the default.
func bodyKeys(body []byte, contentType string) (keys []string) {
	var values map[string]any
	if json.Unmarshal(jsonl.SkipBOM(body), &values) != nil {
		values = map[string]any{}
		for key, texts := range parseForm(body, contentType) {
			values[key] = slices.ContainsFunc(texts, func(text string) bool { return !strings.EqualFold(text, "false") })
		}
	}
	for key, value := range values {
		if strings.EqualFold(strings.NewReplacer("_", "", "-", "").Replace(key), "dryrun") {
			key = "dry_run"
		}
		if value != nil && value != false {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// parseForm returns the fields of a multipart or URL-encoded form, as far as they are valid.
func parseForm(body []byte, contentType string) url.Values {
	_, media, _ := mime.ParseMediaType(contentType) // an invalid type has no boundary
	boundary := media["boundary"]
	if line, _, _ := bytes.Cut(body, []byte("\n")); bytes.HasPrefix(line, []byte("--")) {
		boundary = string(bytes.TrimSpace(line[2:])) // a client that sets the header itself loses the boundary there
	}
	form, _ := url.ParseQuery(string(body)) // it returns the valid pairs of any text, whatever the type claims
	for parts := multipart.NewReader(bytes.NewReader(body), boundary); ; {
		part, err := parts.NextPart()
		if err != nil {
			return form
		}
		value, _ := io.ReadAll(part) // a field that is cut off still counts
		form.Add(part.FormName(), string(value))
	}
}
