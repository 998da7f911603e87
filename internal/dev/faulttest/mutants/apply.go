package mutants

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/scanner"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ErrGone reports that a mutant no longer matches the code and must be updated.
var ErrGone = errors.New("the old text must occur exactly once")

// source is a Go file prepared for matching.
type source struct {
	path  string
	text  string
	lines []codeLine
}

// codeLine is a line that contains more than comments and spaces.
type codeLine struct {
	number int // the line number, from 1
	tokens string
}

// readPackage reads the non-test files that dir builds for linux/amd64. The
// platform is fixed so that a mutant matches the same lines everywhere.
func readPackage(dir string) ([]source, error) {
	platform := build.Default
	platform.GOOS, platform.GOARCH = "linux", "amd64"
	pkg, err := platform.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}
	var files []source
	for _, name := range pkg.GoFiles {
		path := filepath.Join(dir, name)
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		files = append(files, source{path, string(text), codeLines(string(text))})
	}
	return files, nil
}

func codeLines(text string) (lines []codeLine) {
	file := token.NewFileSet().AddFile("", -1, len(text))
	var s scanner.Scanner
	s.Init(file, []byte(text), nil, 0)
	for pos, tok, literal := s.Scan(); tok != token.EOF; pos, tok, literal = s.Scan() {
		if literal == "\n" { // an implicit semicolon
			continue
		}
		if n := file.Line(pos); len(lines) == 0 || lines[len(lines)-1].number != n {
			lines = append(lines, codeLine{number: n})
		}
		lines[len(lines)-1].tokens += tok.String() + literal + " "
	}
	return lines
}

// apply returns the file that the mutant changes and its mutated text.
func (m *Mutant) apply(files []source) (original source, mutated string, err error) {
	for i, edit := range m.Edits {
		old := codeLines(edit.Old)
		var file source
		var first, last int
		var matches []string
		for _, f := range files {
			for at := 0; len(old) > 0 && at+len(old) <= len(f.lines); at++ {
				lines := f.lines[at : at+len(old)]
				if !slices.EqualFunc(lines, old, func(a, b codeLine) bool { return a.tokens == b.tokens }) {
					continue
				}
				name, err := f.funcAt(lines[0].number)
				if err != nil {
					return source{}, "", err
				}
				if i > 0 || m.Func == "" || m.Func == name {
					file, first, last = f, lines[0].number, lines[len(old)-1].number
					matches = append(matches, fmt.Sprintf("%s:%d:%s", filepath.Base(f.path), first, name))
				}
			}
		}
		if len(matches) != 1 {
			return source{}, "", fmt.Errorf("mutant %s: %w in %s, found %d %v: %q",
				m.Name, ErrGone, strings.TrimSpace(m.Package+" "+m.Func), len(matches), matches, edit.Old)
		}
		if i == 0 {
			original = file
		}
		mutated = strings.Join(slices.Replace(strings.SplitAfter(file.text, "\n"), first-1, last, edit.New), "")
		files = []source{{file.path, mutated, codeLines(mutated)}}
	}
	return original, mutated, nil
}

// funcAt returns the function or Type.Method that contains a line, if any.
func (s source) funcAt(line int) (string, error) {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, s.path, s.text, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || line < set.Position(f.Pos()).Line || line > set.Position(f.End()).Line {
			continue
		}
		if f.Recv == nil {
			return f.Name.Name, nil
		}
		receiver, _, _ := strings.Cut(types.ExprString(f.Recv.List[0].Type), "[")
		return strings.TrimPrefix(receiver, "*") + "." + f.Name.Name, nil
	}
	return "", nil
}
