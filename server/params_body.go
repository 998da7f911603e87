package server

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
)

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
	for _, name := range bodyKeys(body, c.req.Header.Get("Content-Type"), slices.Contains(m.refused, "dry_run")) {
		switch {
		case c.has(name):
		case slices.Contains(m.refused, name):
			why := "parameters belong in the query string"
			if name == "dry_run" && !slices.Contains(c.accepted, name) {
				why = "this route has no dry run"
			}
			e := failure(http.StatusBadRequest, "the body has %s, but %s; nothing was changed", name, why)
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
// those that are null or false, because they ask for the default. If thorough is set, it also finds dry_run in a malformed body.
func bodyKeys(body []byte, contentType string, thorough bool) (keys []string) {
	var values map[string]any
	if json.Unmarshal(jsonl.SkipBOM(body), &values) != nil {
		form := parseMultipart(body, contentType)
		texts := form[""] // A part without a name is a body of its own.
		if len(form) == 0 {
			form, _ = url.ParseQuery(string(body)) // It returns the valid pairs of any text, whatever the type claims.
			texts = []string{string(body)}
		}
		values = map[string]any{}
		for key, given := range form {
			values[key] = slices.ContainsFunc(given, func(value string) bool { return !strings.EqualFold(strings.TrimSpace(value), "false") })
		}
		if thorough && (hasDryRunPart(body) || slices.ContainsFunc(texts, hasDryRunMember)) {
			keys = append(keys, "dry_run")
		}
	}
	for key, value := range values {
		if isDryRun(key) {
			key = "dry_run"
		}
		if value != nil && value != false {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// parseMultipart returns the parts of a multipart body by their names, as far as they are valid.
func parseMultipart(body []byte, contentType string) url.Values {
	_, media, _ := mime.ParseMediaType(contentType) // an invalid type has no boundary
	boundary := media["boundary"]
	if line, _, _ := bytes.Cut(body, []byte("\n")); bytes.HasPrefix(line, []byte("--")) {
		boundary = string(bytes.TrimSpace(line[2:])) // a client that sets the header itself loses the boundary there
	}
	form := url.Values{}
	for parts := multipart.NewReader(bytes.NewReader(body), boundary); ; {
		part, err := parts.NextPart()
		if err != nil {
			return form
		}
		// Part.FormName would ignore the name of a part that is not form-data. An invalid header gives no name.
		_, disposition, _ := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
		value, _ := io.ReadAll(part) // a field that is cut off still counts
		form.Add(disposition["name"], string(value))
	}
}

// isDryRun reports whether key is a spelling of dry_run.
func isDryRun(key string) bool {
	words := strings.FieldsFunc(key, func(r rune) bool { return strings.ContainsRune("_-. ", r) })
	return strings.EqualFold(strings.Join(words, ""), "dryrun")
}

// dryRunPart matches the header of a part that is named dry_run. Its group is the first line of the value, if a blank
// line follows the headers.
var dryRunPart = sync.OnceValue(func() *regexp.Regexp {
	const (
		header = `(?i)content-disposition:.*?\bname *=[ "'\\]*dry[-_. ]*run(?:[^-\w.\n].*)?`
		value  = `(?:[^\r\n]+\r?\n)*?\r?\n(.*)` // It begins with the other headers.
	)
	return regexp.MustCompile(header + `(?:$|\n(?:` + value + `)?)`)
})

// hasDryRunPart reports whether a multipart body asks for a dry run, even if its boundaries or headers are invalid.
func hasDryRunPart(body []byte) bool {
	return slices.ContainsFunc(dryRunPart().FindAllSubmatch(body, -1), func(match [][]byte) bool {
		return !bytes.EqualFold(bytes.TrimSpace(match[1]), []byte("false"))
	})
}

// hasDryRunMember reports whether text that only resembles an object or a form asks for a dry run. An example is
// {dry_run:true}, which is what a shell leaves of JSON. Keys and values may have any quotes or none.
func hasDryRunMember(text string) bool {
	isPunctuation := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	text = strings.ReplaceAll(text, "\x00", "") // This is enough to read the key in UTF-16.
	inBraces := false
	for {
		end := strings.IndexAny(text, ":=,;&\n")
		if end < 0 {
			return false
		}
		key, mark := text[:end], text[end]
		text = text[end+1:]
		inBraces = inBraces || strings.Contains(key, "{")
		if mark != ':' && mark != '=' || strings.TrimFunc(key, isPunctuation) == "" {
			continue
		}
		blanks, separators := " \t>", ",;&\n"
		if inBraces {
			blanks += "\r\n"
		} else if mark == '=' {
			separators = ";&\n" // The value of a form's field can have commas.
		}
		text = strings.TrimLeft(text, blanks)
		end = enclosedLength(text)
		if i := strings.IndexAny(text[end:], separators); i >= 0 {
			end += i
		} else {
			end = len(text)
		}
		value := strings.ToLower(strings.TrimFunc(text[:end], isPunctuation))
		if isDryRun(strings.TrimFunc(key, isPunctuation)) && value != "false" && value != "null" {
			return true
		}
		text = text[end:]
	}
}

// enclosedLength returns the length of the quoted string, object or array with which text begins. It returns 0 if there
// is none, or if that is never closed, so that a stray quote or bracket hides no later key.
func enclosedLength(text string) int {
	depth, quote := 0, byte(0)
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case quote != 0 && c == '\\':
			i++
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
		case c == '"' || c == '\'':
			quote = c
		case c == '{' || c == '[':
			depth++
		case depth == 0:
			return 0
		case c == '}' || c == ']':
			depth--
		}
		if depth == 0 && quote == 0 {
			return i + 1
		}
	}
	return 0
}
