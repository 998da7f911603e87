package compat

import (
	_ "embed"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

const listPath = "internal/dev/compat/differences.txt"

//go:embed differences.txt
var list string

// entry is an intended difference.
type entry struct {
	source   string // the line of the list
	page     string // without its directory
	line     int
	step     string // words from the upgrade step
	old, new string // if old is empty, the example may have any result
}

const quoted = `("(?:[^"\\]|\\.)*"|` + "`[^`]*`)"

var entrySyntax = regexp.MustCompile(`^(\S+):(\d+) +` + quoted + `(?: +` + quoted + ` +=> +` + quoted + `)?$`)

func parseEntries(text string) (entries []entry, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		e, ok := parseEntry(line)
		if !ok {
			return nil, fmt.Errorf(`%s: write PAGE:LINE "STEP", and optionally "OLD" => "NEW", instead of: %s`, listPath, line)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func parseEntry(source string) (e entry, ok bool) {
	m := entrySyntax.FindStringSubmatch(source)
	if m == nil {
		return entry{}, false
	}
	line, err := strconv.Atoi(m[2])
	if err != nil {
		return entry{}, false
	}
	e = entry{source: source, page: m[1], line: line}
	for i, field := range []*string{&e.step, &e.old, &e.new} {
		literal := m[3+i]
		if literal == "" {
			break
		}
		*field, err = strconv.Unquote(literal)
		if err != nil {
			return entry{}, false
		}
	}
	replaces := m[4] != ""
	return e, e.step != "" && (!replaces || e.old != "")
}
