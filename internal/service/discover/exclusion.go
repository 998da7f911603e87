package discover

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/glob"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/storage/rotation"
)

// Exclusion decides which paths the patterns of --exclude leave out. A pattern with a slash matches a path as it is
// listed, and any other pattern matches a name. A match also covers everything beneath a directory, and the rotated and
// compressed files of a log.
//
// A nil Exclusion leaves out nothing. It is safe for concurrent use.
type Exclusion struct {
	patterns []*excludePattern
	searched [][]string // the elements of each directory that is the start of a search
}

type excludePattern struct {
	text     string
	elements []string
	isPath   bool // the pattern has a slash, so it matches from the start of a path
	matched  atomic.Bool

	mu      sync.Mutex
	nearest []string // the elements of the path that is most like a pattern with a slash, while that matches none
	shared  int      // how many of their last elements match
}

// Unmatched describes a pattern that has left out no path.
type Unmatched struct {
	Pattern string
	// Listed is the tested path that is most like the pattern. It is empty unless the pattern has a slash.
	Listed string
	// NameMatches says that the pattern matches the last name of Listed, so that only the directories differ.
	NameMatches bool
}

// CheckPattern returns an error that tells a user what to write instead, if a pattern cannot be part of an [Exclusion].
func CheckPattern(pattern string) error {
	if pattern == "" {
		return errors.New("expected a name or a pattern, such as debug.log or '*.gz'")
	}
	if len(pattern) > glob.MaxBytes {
		return fmt.Errorf("the pattern is longer than %d bytes; repeat the flag for several patterns", glob.MaxBytes)
	}
	// Other programs read *.{gz,zip} as two patterns.
	if _, list, found := strings.Cut(strings.ReplaceAll(pattern, "[{]", ""), "{"); found && strings.Contains(list, ",") {
		return errors.New("braces are not supported; repeat the flag for each pattern, or write [{] for a literal brace")
	}
	for _, element := range elementsOf(pattern) {
		if element == "**" {
			return errors.New("** is not supported; a name without a slash matches at any depth, and a directory covers all beneath it")
		}
		if _, err := glob.Match(element, ""); err != nil {
			return errors.New("the pattern is malformed; close each [, write [[] for a literal one, and do not end with a backslash")
		}
	}
	return nil
}

// NewExclusion returns the exclusion of patterns that [CheckPattern] accepts, or nil if there are none.
//
// searched are the local paths and wildcards at which a [Search] or a wildcard starts. The names above a directory among them
// only say where it is, so they are not matched. Otherwise 'log*' would leave out all of /var/log/apps.
func NewExclusion(patterns, searched []string) *Exclusion {
	if len(patterns) == 0 {
		return nil
	}
	e := new(Exclusion)
	for _, text := range patterns {
		isPath := strings.Contains(strings.TrimRight(filepath.ToSlash(text), "/"), "/") // A shell completes dumps to dumps/.
		e.patterns = append(e.patterns, &excludePattern{text: text, elements: elementsOf(text), isPath: isPath})
	}
	for _, arg := range searched {
		for _, path := range Glob(arg) {
			if isDir(path) {
				e.searched = append(e.searched, elementsOf(path))
			}
		}
	}
	return e
}

// Excludes reports whether a local path is left out. It opens no file, and the file need not exist.
func (e *Exclusion) Excludes(path string) bool {
	if e == nil {
		return false
	}
	elements := elementsOf(path)
	above := 0 // how many elements lie above the start of a search
	for _, dir := range e.searched {
		if len(dir) <= len(elements) && slices.Equal(dir, elements[:len(dir)]) {
			above = max(above, len(dir)-1)
		}
	}
	excluded := false
	for _, p := range e.patterns { // Each is tried, so that Unmatched is right.
		if p.covers(path, elements, above) {
			p.matched.Store(true)
			excluded = true
		} else if p.isPath && !p.matched.Load() {
			p.noteMiss(elements)
		}
	}
	return excluded
}

// Applied reports whether any path has been left out so far.
func (e *Exclusion) Applied() bool { return e != nil && len(e.Unmatched()) < len(e.patterns) }

// Unmatched returns the patterns that have left out no path so far.
func (e *Exclusion) Unmatched() (patterns []Unmatched) {
	if e == nil {
		return nil
	}
	for _, p := range e.patterns {
		if !p.matched.Load() {
			p.mu.Lock()
			patterns = append(patterns, Unmatched{p.text, filepath.FromSlash(strings.Join(p.nearest, "/")), p.shared > 0})
			p.mu.Unlock()
		}
	}
	return patterns
}

// covers reports whether p matches a path, one of its directories, or the log of which it is a rotated or compressed
// file. elements are those of path. The first above of them are not matched as names.
func (p *excludePattern) covers(path string, elements []string, above int) bool {
	for i, name := range elements {
		if (p.isPath || i >= above) && p.matches(elements[:i], name) {
			return true
		}
	}
	dir, name := elements[:len(elements)-1], elements[len(elements)-1]
	isLog := func(name string) bool { return p.matches(dir, name) }
	// Directories are not rotated, so web does not cover web-1.
	return (isLog(compress.PlainName(name)) || rotation.RotatedFrom(name, isLog) != "") && !isDir(path)
}

// matches reports whether p itself matches an entry of a directory, which is given by its elements.
func (p *excludePattern) matches(dir []string, name string) bool {
	last := len(p.elements) - 1
	if p.isPath {
		return slices.EqualFunc(p.elements[:last], dir, fits) && fits(p.elements[last], name)
	}
	isName := name != "" && name != "." && name != ".."
	return isName && fits(p.elements[last], name)
}

// noteMiss keeps a path that p does not cover, or one of its directories, if its end is more like p than any before. If
// no name matches, it keeps the deepest path, which shows the most of how paths are listed.
func (p *excludePattern) noteMiss(elements []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for end := len(elements); end > 0; end-- {
		shared := 0
		for shared < min(end, len(p.elements)) && fits(p.elements[len(p.elements)-1-shared], elements[end-1-shared]) {
			shared++
		}
		if shared > p.shared || p.shared == 0 && end > len(p.nearest) {
			p.nearest, p.shared = elements[:end], shared
		}
	}
}

// fits reports whether an element of a pattern matches one of a path. A name such as app[1].log also stands for itself,
// as it does in an argument.
func fits(pattern, name string) bool { return pattern == name || matchesElement(pattern, name) }

// elementsOf splits a path, so that ./a//b/ gives a and b. The first element of an absolute Unix path is empty.
func elementsOf(path string) []string {
	return strings.Split(filepath.ToSlash(filepath.Clean(path)), "/")
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
