package archtest

import (
	"go/ast"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPrivateHandles checks that every method behind private.Of uses its receiver. Otherwise its callers would build a
// value only to reach the method.
func TestPrivateHandles(t *testing.T) {
	for _, s := range sources(t) {
		for _, name := range s.unboundMethods() {
			t.Errorf("%s: %s ignores its receiver; make it a function of an internal package", path.Join(s.pkg, s.name), name)
		}
	}
}

func TestUnboundMethods(t *testing.T) {
	require.Equal(t, []string{"Unnamed", "Unused"}, parse(t, "p", `package p
		func (*privateLog) Bind(l *Log) *privateLog { return (*privateLog)(l) }
		func (l *privateLog) Used() int { return l.n }
		func (*privateLog) Unnamed() {}
		func (l *privateLog) Unused() {}
		func (*Log) Public() {}`).unboundMethods())
}

// unboundMethods returns the names of the methods that break the rule of TestPrivateHandles.
func (s source) unboundMethods() (names []string) {
	for _, decl := range s.file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Recv == nil || f.Name.Name == "Bind" || !strings.HasPrefix(typeName(f.Recv.List[0].Type), "private") {
			continue
		}
		used := false
		for _, receiver := range f.Recv.List[0].Names {
			for n := range ast.Preorder(f.Body) {
				ident, ok := n.(*ast.Ident)
				used = used || ok && ident.Name == receiver.Name
			}
		}
		if !used {
			names = append(names, f.Name.Name)
		}
	}
	return names
}
