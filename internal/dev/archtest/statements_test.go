package archtest

import (
	"go/ast"
	"go/token"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestOneStatementOnALine keeps side effects out of the headers of if and switch statements,
// where a reader expects only a question.
func TestOneStatementOnALine(t *testing.T) {
	for _, s := range sources(t) {
		for _, pos := range hiddenStatements(s.file) {
			t.Errorf("%s: move the statement before the semicolon to a line of its own", s.fset.Position(pos))
		}
	}
}

func TestHiddenStatements(t *testing.T) {
	for statement, hidden := range map[string]bool{
		"if err := f(); err != nil {}":         false,
		"if n, err = f(); err != nil {}":       false,
		"if r.n, err = f(); err != nil {}":     true,
		"if list[0] = 1; ok {}":                true,
		"if n += 2; ok {}":                     true,
		"if ok {} else if n++; ok {}":          true,
		"switch r.flush(); {}":                 true,
		"switch r.flush(); v := v.(type) {}":   true,
		"for r.n = 0; r.n < limit; r.n++ { } ": false,
	} {
		s := parse(t, "p", "package p; func _() {"+statement+"}")
		require.Equal(t, hidden, len(hiddenStatements(s.file)) > 0, statement)
	}
}

// hiddenStatements finds the headers that do more than declare or set plain variables.
func hiddenStatements(file *ast.File) (found []token.Pos) {
	for node := range ast.Preorder(file) {
		var header ast.Stmt
		switch node := node.(type) {
		case *ast.IfStmt:
			header = node.Init
		case *ast.SwitchStmt:
			header = node.Init
		case *ast.TypeSwitchStmt:
			header = node.Init
		}
		if header != nil && !setsVariables(header) {
			found = append(found, header.Pos())
		}
	}
	return found
}

func setsVariables(statement ast.Stmt) bool {
	assignment, ok := statement.(*ast.AssignStmt)
	if !ok || assignment.Tok != token.DEFINE && assignment.Tok != token.ASSIGN {
		return false
	}
	return !slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool {
		_, variable := target.(*ast.Ident)
		return !variable
	})
}
