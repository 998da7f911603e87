package compat

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Example is a command or a Go program on a page of the previous release.
type Example struct {
	Line int // where it begins, counted from 1
	Text string
	// Run runs Text, or Text after an upgrade step, in dir. Its error says how the result differs from the documented one.
	Run func(t *testing.T, text string, dir Dir) error
}

// Dir is the directory in which examples run.
type Dir struct {
	Path string
	Env  []string // for the runner, if its commands need variables that depend on the directory
}

// Sequence holds examples that run in order, so that each sees the files that the earlier ones have left.
type Sequence struct {
	Examples []Example
	NewDir   func(t *testing.T) Dir // prepares a new directory at each call
}

// Check runs all examples of a page, with each sequence in a parallel subtest. It fails for a difference that
// differences.txt does not list, and for an entry of the page that is not needed.
func Check(t *testing.T, page string, sequences ...Sequence) {
	entries, err := parseEntries(list)
	require.NoError(t, err)
	page = path.Base(page)
	entries = slices.DeleteFunc(entries, func(e entry) bool { return e.page != page })
	for _, e := range entries {
		if !slices.ContainsFunc(sequences, func(s Sequence) bool { return s.has(e.line) }) {
			t.Errorf("no example of release %s begins at this line; correct or remove it in %s:\n%s", version, listPath, e.source)
		}
	}
	for _, s := range sequences {
		if len(s.Examples) == 0 {
			continue
		}
		t.Run(fmt.Sprint("line ", s.Examples[0].Line), func(t *testing.T) {
			t.Parallel()
			for _, problem := range s.problems(t, page, entries) {
				t.Error(problem)
			}
		})
	}
}

func (s Sequence) has(line int) bool {
	return slices.ContainsFunc(s.Examples, func(x Example) bool { return x.Line == line })
}

// problems describes the unlisted differences, or else the stale entries.
func (s Sequence) problems(t *testing.T, page string, entries []entry) (problems []string) {
	dir := s.NewDir(t)
	for _, x := range s.Examples {
		if err := x.try(t, dir, entries); err != nil {
			problems = append(problems, x.advice(page, err))
		}
	}
	if problems != nil {
		return problems
	}
	// Only another run shows whether an entry is needed, because a step can matter to a later example alone.
	for i, e := range entries {
		if !s.has(e.line) {
			continue
		}
		dir, others := s.NewDir(t), slices.Delete(slices.Clone(entries), i, i+1)
		if !slices.ContainsFunc(s.Examples, func(x Example) bool { return x.try(t, dir, others) != nil }) {
			problems = append(problems, fmt.Sprintf("the examples work without this line; remove it from %s:\n%s", listPath, e.source))
		}
	}
	return problems
}

// try runs the example as its entries say, and returns a difference that they do not allow.
func (x Example) try(t *testing.T, dir Dir, entries []entry) error {
	text, anyResult := x.Text, false
	for _, e := range entries {
		switch {
		case e.line != x.Line:
		case e.old == "":
			anyResult = true
		case !strings.Contains(text, e.old):
			return errors.New("the example lacks the text that this entry replaces: " + e.source)
		default:
			text = strings.ReplaceAll(text, e.old, e.new)
		}
	}
	if err := x.Run(t, text, dir); err != nil && !anyResult {
		return err
	}
	return nil
}

// advice reports a difference, with the line that would list it.
func (x Example) advice(page string, difference error) string {
	old := x.Text
	if strings.Contains(old, "\n") {
		old = "OLD"
	}
	return fmt.Sprintf(`the example at %s:%d of release %s has another result:
%v
Unless an earlier example is the cause, restore the behavior, or write an upgrade step in CHANGELOG.md and add this line to %s:
%[1]s:%[2]d "WORDS OF THE STEP" %[6]q => "THE SAME AFTER THE STEP"`, page, x.Line, version, difference, listPath, old)
}
