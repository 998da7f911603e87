package mutants

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Compiling a mutant takes much longer than testing it. So a tree has most mutants embedded in its code, where they
// are compiled once, and an environment variable selects one of them:
//
//	func Double(n int) int {
//		if selectedMutant == "not-doubled" {
//			return func(n int) int { return n }(n)
//		}
//		n *= 2
//		return n
//	}

// selectorVariable is the environment variable that names the embedded mutant to run.
const selectorVariable = "SELECTED_MUTANT"

// branch is the statement that runs the mutated body of a function in place of the original.
type branch struct {
	position int // the byte in the original file at which the body's statements begin
	text     string
}

// embed adds those mutants to the copy that change only the bodies of functions. It adds none if the result does not
// compile, so that only the mutant at fault is reported as broken.
func (t *tree) embed(ctx context.Context, list []Mutant) (err error) {
	build := []string{"build", "-trimpath", "-o", os.DevNull}
	added := map[string][]branch{} // by the path of the file
	for _, m := range list {
		if t.originals[m.Package] == nil {
			t.originals[m.Package], err = readPackage(t.path(m.Package))
			if err != nil {
				return fmt.Errorf("mutant %s: %w", m.Name, err)
			}
			build = append(build, "./"+m.Package)
		}
		original, mutated, err := m.apply(t.originals[m.Package])
		if err != nil {
			continue // The mutant reports this error when it is tried.
		}
		if found := branches(m.Name, original.text, mutated); len(found) > 0 {
			added[original.path] = append(added[original.path], found...)
			t.embedded = append(t.embedded, m.Name)
		}
	}
	for dir, files := range t.originals {
		if err := writeBranches(t.path(dir), files, added); err != nil {
			return err
		}
	}

	cmd := exec.CommandContext(ctx, "go", build...)
	cmd.Dir = t.path(".")
	output, buildErr := cmd.CombinedOutput()
	if buildErr == nil {
		return nil
	}
	log.Printf("the mutants do not compile together, so each is compiled separately, which is slow: %v\n%s", buildErr, output)
	t.embedded = nil
	for dir, files := range t.originals {
		err = errors.Join(err, writeBranches(t.path(dir), files, nil))
	}
	return err
}

// writeBranches writes the files of the package in dir, each with the branches that added has for its path.
func writeBranches(dir string, files []source, added map[string][]branch) error {
	for _, f := range files {
		text := f.text
		slices.SortStableFunc(added[f.path], func(a, b branch) int { return cmp.Compare(b.position, a.position) })
		for _, b := range added[f.path] {
			text = text[:b.position] + b.text + text[b.position:]
		}
		if err := os.WriteFile(f.path, []byte(text), 0o600); err != nil {
			return err
		}
	}
	clause, err := parser.ParseFile(token.NewFileSet(), files[0].path, files[0].text, parser.PackageClauseOnly)
	if err != nil {
		return err
	}
	selector := fmt.Sprintf("package %s\n\nimport \"os\"\n\nvar selectedMutant = os.Getenv(%q)\n", clause.Name, selectorVariable)
	return os.WriteFile(filepath.Join(dir, "selected_mutant.go"), []byte(selector), 0o600)
}

// branches returns what the file original needs in order to behave like the file mutated while the mutant name is
// selected. It returns nil if branches cannot achieve that.
func branches(name, original, mutated string) (found []branch) {
	before, err := parser.ParseFile(token.NewFileSet(), "", original, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	after, err := parser.ParseFile(token.NewFileSet(), "", mutated, parser.SkipObjectResolution)
	if err != nil || len(after.Decls) != len(before.Decls) {
		return nil
	}
	// In a file set with one file, a position is the number of the byte, counted from 1.
	text := func(file string, n ast.Node) string { return file[n.Pos()-1 : n.End()-1] }
	for i, decl := range before.Decls {
		if text(original, decl) == text(mutated, after.Decls[i]) {
			continue
		}
		f, wasFunc := decl.(*ast.FuncDecl)
		g, isFunc := after.Decls[i].(*ast.FuncDecl)
		if !wasFunc || !isFunc || f.Body == nil || g.Body == nil || text(original, f.Type) != text(mutated, g.Type) {
			return nil
		}
		body := text(mutated, g.Body)
		if strings.Contains(body, "recover()") {
			return nil // It has no effect in a function that the deferred one calls.
		}

		// The function literal declares the parameters again, so that := in its body assigns to them as it did before.
		fields := f.Type.Params.List
		if f.Recv != nil {
			fields = slices.Concat(f.Recv.List, fields)
		}
		var parameters, arguments []string
		for _, field := range fields {
			for _, ident := range field.Names {
				if ident.Name == "_" {
					continue
				}
				argument := ident.Name
				if _, variadic := field.Type.(*ast.Ellipsis); variadic {
					argument += "..."
				}
				parameters = append(parameters, ident.Name+" "+text(original, field.Type))
				arguments = append(arguments, argument)
			}
		}
		results, statement := "", "%s; return"
		if f.Type.Results != nil {
			results, statement = text(original, f.Type.Results), "return %s"
		}
		call := fmt.Sprintf("func(%s) %s %s(%s)", strings.Join(parameters, ", "), results, body, strings.Join(arguments, ", "))
		found = append(found, branch{int(f.Body.Lbrace), fmt.Sprintf(" if selectedMutant == %q { "+statement+" };", name, call)})
	}
	return found
}
