package archtest

import (
	"go/ast"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// isTestSeam reports whether e is the field of an options struct through which tests substitute a file system. It is the
// only exported name that may have an internal type.
func (e export) isTestSeam() bool { return strings.HasSuffix(e.owner, "Options") && e.name == "FS" }

// TestInternalTypesInDocs: go doc shows nothing of an internal package. An alias
// of an internal type must therefore list its fields and methods in its comment,
// and no other exported name may mention one, except the option FS.
func TestInternalTypesInDocs(t *testing.T) {
	for _, problem := range hiddenAPI(sources(t)) {
		t.Error(problem)
	}
}

func TestHiddenAPI(t *testing.T) {
	problems := hiddenAPI([]source{
		parse(t, "internal/in", `package in
			type T struct{ A, B, c int }
			func (*T) Len() int
			func (*T) Error() string`),
		parse(t, "p", `package p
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
			var V in.T`),
		parse(t, "writer", `package writer
			import "example.com/jlq/internal/in"
			type Options struct { FS in.T }`),
	})
	const leaks = " mentions an internal type; use package private"
	require.Equal(t, []string{
		"p.Stale: its comment must list A int",
		"p.Stale: its comment must list Len() int",
		"p.S.F" + leaks, "p.S.M" + leaks, "p.V" + leaks,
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

// public reports whether other modules are meant to import the file's package.
func (s source) public() bool {
	return !strings.Contains(s.pkg, "internal/") && !within(s.pkg, "bench") && s.file.Name.Name != "main"
}

func (s source) fullName(e export) string {
	return s.pkg + "." + strings.TrimPrefix(e.owner+"."+e.name, ".")
}

func oneLine(text string) string { return " " + strings.Join(strings.Fields(text), " ") + " " }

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
		for _, e := range s.exports() {
			name, doc := s.fullName(e), oneLine(e.doc+docs[s.pkg+"."+e.owner])
			if !s.public() || e.typ == nil || e.isTestSeam() {
				continue
			}
			target := s.internalType(e.typ)
			if target != "" && !e.alias {
				problems = append(problems, name+" mentions an internal type; use package private")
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
