// Package mutants checks that tests protect the log's guarantees. A mutant
// removes or inverts lines that a guarantee depends on, and names the tests that
// must then fail. Run them with `go run ./internal/dev/faulttest/cmd/mutants`.
//
// # Files
//
// Each mutant is a file NAME.patch in this directory:
//
//	package: internal/storage/segment
//	func: Active.Write
//	why: what the lines are for, in one sentence
//	kills: ./writer -run ^TestShortWrite$
//
//	--- old
//	whole lines of source
//	+++ new
//	their replacement, or nothing
//
// The old lines must occur exactly once in the package's non-test files for
// linux/amd64. Comments, blank lines and spacing are ignored. The func line is
// optional and restricts the search to one function or method.
//
// A mutant may have further pairs of old and new lines, which are searched for
// in the file that the first pair matched. It may have several kills lines; each
// of those tests must fail.
package mutants

import (
	"errors"
	"fmt"
	"strings"
)

// Mutant is a change to the source that removes one safeguard.
type Mutant struct {
	Name    string
	Package string // directory relative to the module root, with slashes
	Func    string // optional: the function or Type.Method that contains the first edit
	Why     string // what the changed lines guard against
	Kills   []Test // the tests that must all fail with the change
	Edits   []Edit
}

// Test is a package and a pattern of test names, as `go test` takes them.
type Test struct {
	Pkg string
	Run string
}

// String returns what is to be written behind `go test`.
func (t Test) String() string { return t.Pkg + " -run " + t.Run }

// Edit replaces whole lines.
type Edit struct {
	Old string
	New string
}

const (
	oldMark = "--- old"
	newMark = "+++ new"
)

// Parse reads the text of a mutant.
func Parse(name, text string) (Mutant, error) {
	m := Mutant{Name: name}
	head, body, found := strings.Cut(text, "\n"+oldMark+"\n")
	if !found {
		return m, fmt.Errorf("mutant %s: no line %q", name, oldMark)
	}
	if err := m.parseHead(head); err != nil {
		return m, fmt.Errorf("mutant %s: %w", name, err)
	}
	if err := m.parseEdits(body); err != nil {
		return m, fmt.Errorf("mutant %s: %w", name, err)
	}
	return m, nil
}

func (m *Mutant) parseHead(head string) error {
	for line := range strings.Lines(head) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		value = strings.TrimSpace(value)
		switch key {
		case "":
		case "package":
			m.Package = value
		case "func":
			m.Func = value
		case "why":
			m.Why = value
		case "kills":
			pkg, run, ok := strings.Cut(value, " -run ")
			if !ok {
				return fmt.Errorf("kills: %q: want ./package -run ^TestName$", value)
			}
			m.Kills = append(m.Kills, Test{pkg, run})
		default:
			return fmt.Errorf("unknown line %q", strings.TrimSpace(line))
		}
	}
	if m.Package == "" || m.Why == "" || len(m.Kills) == 0 {
		return errors.New("package, why or kills is missing")
	}
	return nil
}

func (m *Mutant) parseEdits(body string) error {
	for part := range strings.SplitSeq(body, "\n"+oldMark+"\n") {
		if !strings.HasSuffix(part, "\n") {
			part += "\n"
		}
		// A mark stands at the beginning of a line, also of the first.
		before, after, found := strings.Cut("\n"+part, "\n"+newMark+"\n")
		e := Edit{Old: strings.TrimPrefix(before, "\n") + "\n", New: after}
		if !found || strings.TrimSpace(e.Old) == "" {
			return fmt.Errorf("no old text, or no line %q behind it", newMark)
		}
		if e.Old == e.New {
			return errors.New("the new text is the old one")
		}
		m.Edits = append(m.Edits, e)
	}
	return nil
}
