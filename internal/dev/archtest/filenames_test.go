package archtest

import (
	"go/ast"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const filenamePackage = "internal/base/filename"

// TestFileNamesHaveOneOwner rejects a string literal that spells a constant of package filename.
func TestFileNamesHaveOneOwner(t *testing.T) {
	all := slices.DeleteFunc(sources(t), func(s source) bool { return s.test() || layerOf(s.pkg) <= 0 })
	names := map[string]bool{}
	for _, s := range all {
		for _, decl := range s.file.Decls {
			if d, ok := decl.(*ast.GenDecl); ok && d.Tok == token.CONST && s.pkg == filenamePackage {
				for n := range ast.Preorder(d) {
					names[stringOf(n)] = true
				}
			}
		}
	}
	delete(names, "")
	require.True(t, names["offsets.json"] && names[".crc"])

	for _, s := range all {
		if s.pkg == filenamePackage {
			continue
		}
		ast.PreorderStack(s.file, nil, func(n ast.Node, stack []ast.Node) bool {
			if text := stringOf(n); madeOf(text, names) && namesOurFile(text, stack[len(stack)-1], names) {
				t.Errorf("%s: take %q from package filename", s.fset.Position(n.Pos()), text)
			}
			return true
		})
	}
}

// stringOf returns the value of a string literal, or "" for any other node.
func stringOf(n ast.Node) string {
	if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
		text, _ := strconv.Unquote(lit.Value) // the parser has checked it
		return text
	}
	return ""
}

// madeOf reports whether text is a name followed by any number of extensions, such as
// "offsets.json.lock", or a name after a dot, such as ".offsets.json".
func madeOf(text string, names map[string]bool) bool {
	if dot := strings.LastIndexByte(text, '.'); dot > 0 && names[text[dot:]] && madeOf(text[:dot], names) {
		return true
	}
	return names[text] || names[strings.TrimPrefix(text, ".")]
}

// namesOurFile reports whether a literal stands for one of jlq's files where it is used.
func namesOurFile(text string, parent ast.Node, names map[string]bool) bool {
	word := !strings.ContainsAny(text, ".+") // such as "lock", which is also an operation
	switch p := parent.(type) {
	case *ast.CompositeLit: // a list with ".gz" in it describes the files of other programs
		return !word && !slices.ContainsFunc(p.Elts, func(e ast.Expr) bool { return stringOf(e) != "" && !madeOf(stringOf(e), names) })
	case *ast.CallExpr:
		f, ok := p.Fun.(*ast.SelectorExpr)
		return !word || ok && f.Sel.Name == "Join"
	case *ast.BinaryExpr, *ast.ValueSpec:
		return true
	}
	return !word
}
