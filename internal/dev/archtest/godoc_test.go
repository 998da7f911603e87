package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// internalOnly marks an exported name that other modules cannot use.
const internalOnly = "not for use outside this module"

// TestInternalTypesInDocs: go doc shows nothing of an internal package. An alias
// of an internal type must therefore list its fields and methods in its comment,
// and any other exported name that mentions one must be marked.
func TestInternalTypesInDocs(t *testing.T) {
	for _, problem := range hiddenAPI(sources(t)) {
		t.Error(problem)
	}
}

func TestHiddenAPI(t *testing.T) {
	parse := func(pkg, text string) source {
		file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.ParseComments)
		require.NoError(t, err)
		return source{pkg: pkg, file: file}
	}
	problems := hiddenAPI([]source{
		parse("internal/in", `package in
			type T struct{ A, B, c int }
			func (*T) Len() int
			func (*T) Error() string`),
		parse("p", `package p
			import "example.com/jlq/internal/in"
			// Shown has:
			//	A int // the first
			//	B int
			//	Len() int
			type Shown = in.T
			// Stale has:
			//	A string
			//	B int
			type Stale = in.T
			type S struct { F []*in.T; g in.T }
			func (S) M(in.T)
			func (s) M(in.T)
			var V in.T
			// New is not for use outside
			// this module.
			func New() in.T`),
	})
	unmarked := " mentions an internal type; its comment must say that it is " + internalOnly
	require.Equal(t, []string{
		"p.Stale: its comment must list A int",
		"p.Stale: its comment must list Len() int",
		"p.S.F" + unmarked, "p.S.M" + unmarked, "p.V" + unmarked,
	}, problems)
}

// export is an exported declaration, method or struct field.
type export struct {
	owner, name string   // owner is the type of a method or field
	typ         ast.Expr // nil for a struct, and where the type is inferred
	alias       bool
	doc         string
}

func (s source) exports() (all []export) {
	add := func(e export) {
		if ast.IsExported(e.name) && (e.owner == "" || ast.IsExported(e.owner)) {
			all = append(all, e)
		}
	}
	var groupDoc string
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.File:
			return !s.test()
		case *ast.GenDecl:
			groupDoc = n.Doc.Text()
			return true
		case *ast.FuncDecl:
			e := export{name: n.Name.Name, typ: n.Type, doc: n.Doc.Text()}
			if n.Recv != nil {
				e.owner = typeName(n.Recv.List[0].Type)
			}
			add(e)
		case *ast.ValueSpec:
			for _, name := range n.Names {
				add(export{name: name.Name, typ: n.Type, doc: groupDoc + n.Doc.Text()})
			}
		case *ast.TypeSpec:
			e := export{name: n.Name.Name, typ: n.Type, alias: n.Assign.IsValid(), doc: groupDoc + n.Doc.Text()}
			if st, ok := n.Type.(*ast.StructType); ok {
				e.typ = nil
				for _, f := range st.Fields.List {
					names := f.Names
					if names == nil {
						names = []*ast.Ident{{Name: typeName(f.Type)}}
					}
					for _, name := range names {
						add(export{owner: e.name, name: name.Name, typ: f.Type, doc: f.Doc.Text() + f.Comment.Text()})
					}
				}
			}
			add(e)
		}
		return false
	})
	return all
}

// typeName returns the T of *pkg.T[P].
func typeName(typ ast.Expr) string {
	name, _, _ := strings.Cut(types.ExprString(typ), "[")
	return name[strings.LastIndexAny(name, "*.")+1:]
}

// internalType returns an internal type that typ mentions, such as "internal/base/vfs.FS".
func (s source) internalType(typ ast.Expr) string {
	for n := range ast.Preorder(typ) {
		sel, ok := n.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		for i, p := range s.imports() {
			name := path.Base(p)
			if renamed := s.file.Imports[i].Name; renamed != nil {
				name = renamed.Name
			}
			if name == types.ExprString(sel.X) && strings.HasPrefix(p, module+"/internal/") {
				return strings.TrimPrefix(p, module+"/") + "." + sel.Sel.Name
			}
		}
	}
	return ""
}

// hiddenAPI returns the violations of the rule of TestInternalTypesInDocs.
func hiddenAPI(all []source) (problems []string) {
	oneLine := func(text string) string { return " " + strings.Join(strings.Fields(text), " ") + " " }
	members, docs := map[string][]export{}, map[string]string{} // by package and type
	for _, s := range all {
		for _, e := range s.exports() {
			if e.owner == "" {
				docs[s.pkg+"."+e.name] = e.doc
			} else if !slices.Contains([]string{"Error", "Unwrap", "Is", "String"}, e.name) {
				members[s.pkg+"."+e.owner] = append(members[s.pkg+"."+e.owner], e)
			}
		}
	}
	for _, s := range all {
		if top, _, _ := strings.Cut(s.pkg, "/"); strings.Contains(s.pkg, "internal/") || top == "bench" || s.file.Name.Name == "main" {
			continue
		}
		for _, e := range s.exports() {
			doc := oneLine(e.doc + docs[s.pkg+"."+e.owner])
			if e.typ == nil || strings.Contains(doc, internalOnly) {
				continue
			}
			name, target := s.pkg+"."+strings.TrimPrefix(e.owner+"."+e.name, "."), s.internalType(e.typ)
			if target != "" && !e.alias {
				problems = append(problems, name+" mentions an internal type; its comment must say that it is "+internalOnly)
				continue
			}
			for _, m := range members[target] {
				want := m.name + strings.TrimPrefix(" "+types.ExprString(m.typ), " func")
				if !strings.Contains(doc, oneLine(want)) {
					problems = append(problems, name+": its comment must list "+want)
				}
			}
		}
	}
	return problems
}
