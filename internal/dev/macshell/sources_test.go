package macshell

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestDefaultTestsSuitMacOS reads the tests that are built for macOS, and the helpers and tables
// that they use. One that names a program or a file that macOS lacks must be able to skip.
func TestDefaultTestsSuitMacOS(t *testing.T) {
	testplan.From(t, testplan.CI)
	mac := build.Default
	mac.GOOS, mac.GOARCH = "darwin", "arm64"
	files := token.NewFileSet()
	packages := map[string]declarations{}
	err := filepath.WalkDir(testplan.Path(""), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Name() == "node_modules" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		dir, name := filepath.Split(path)
		if built, err := mac.MatchFile(dir, name); err != nil || !built {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		if packages[dir] == nil {
			packages[dir] = declarations{}
		}
		packages[dir].add(file)
		return nil
	})
	require.NoError(t, err)
	require.NotEmpty(t, packages)

	for _, unread := range packages {
		for name := range unread {
			if strings.HasPrefix(name, "Test") {
				unread.follow(name, func(at token.Pos, what string) {
					t.Errorf("%s: %s needs %q, which macOS lacks; avoid it, or skip without it", files.Position(at), name, what)
				})
			}
		}
	}
}

// declarations holds the functions, variables and constants of a package's tests, by name.
type declarations map[string]ast.Node

func (d declarations) add(file *ast.File) {
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			if decl.Recv == nil {
				d[decl.Name.Name] = decl
			}
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				if value, ok := spec.(*ast.ValueSpec); ok {
					d[value.Names[0].Name] = value
				}
			}
		}
	}
}

// guards names the functions and constants with which a test avoids what its system lacks.
var guards = []string{"From", "Concurrent", "Program", "Missing", "NeedData", "LookPath", "Skip", "Skipf", "GOOS"}

// follow reports what the named declaration needs, and what those that it uses need.
// It passes over any that has a guard, and removes those that it has read.
func (d declarations) follow(name string, report func(at token.Pos, what string)) {
	decl := d[name]
	if decl == nil {
		return
	}
	delete(d, name)
	for node := range ast.Preorder(decl) {
		if selector, ok := node.(*ast.SelectorExpr); ok && slices.Contains(guards, selector.Sel.Name) {
			return
		}
	}
	for node := range ast.Preorder(decl) {
		switch node := node.(type) {
		case *ast.Ident:
			d.follow(node.Name, report)
		case *ast.BasicLit:
			if what := LinuxOnly(stringOf(node)); what != "" {
				report(node.Pos(), what)
			}
		case *ast.CallExpr:
			if program := startedBy(node); program != "" && program != "go" && program != "jlq" && !Ships(program) {
				report(node.Pos(), program)
			}
		}
	}
}

// startedBy returns the program that a call of exec.Command or exec.CommandContext spells out, or "".
func startedBy(call *ast.CallExpr) string {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	at := slices.Index([]string{"Command", "CommandContext"}, selector.Sel.Name)
	if at < 0 || at >= len(call.Args) {
		return ""
	}
	return stringOf(call.Args[at])
}

// stringOf returns the value of a string literal, or "" for any other expression.
func stringOf(expr ast.Expr) string {
	literal, ok := expr.(*ast.BasicLit)
	if !ok {
		return ""
	}
	text, _ := strconv.Unquote(literal.Value) // it fails for a number
	return text
}
