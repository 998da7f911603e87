package archtest

import (
	"go/ast"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// messageReaders lists the functions that may look into a message, and why.
var messageReaders = map[string]string{
	"cluster/create.go createStream":             "NATS gives several causes the same error code",
	"cluster/request.go asyncError":              "NATS names the refused subject only in its text",
	"internal/record/jq/program.go Compile":      "gojq's syntax errors are only text",
	"internal/record/jq/program.go compileError": "gojq's compile errors are only text",

	// These look only for a path, which the errors of the operating system and of other libraries may contain.
	"cmd/jlq/consume_run.go explain":          "it avoids naming the log twice",
	"mirror/check.go note":                    "a finding has the path in a field of its own",
	"internal/base/notice/render.go WithPath": "it avoids naming the log twice",
	"query/notice.go Notice":                  "it avoids naming the log twice",

	"partition/repair.go String":                  "RepairAction is public, so it cannot gain a field for the cause",
	"internal/record/jsonl/cause.go Cause":        "SyntaxError is public, so it cannot gain a field for the cause",
	"internal/record/jsonl/cause.go SuggestInput": "SyntaxError is public, so it cannot gain a field for the cause",
}

// TestMessagesAreNotParsed keeps product code from searching, cutting or rewriting a finished message. Such code
// breaks when someone rewords the message, and it also matches the text of a user that the message quotes.
func TestMessagesAreNotParsed(t *testing.T) {
	unused := maps.Clone(messageReaders)
	for _, s := range sources(t) {
		if s.test() || layerOf(s.pkg) == 0 {
			continue
		}
		for _, decl := range s.file.Decls {
			name := s.pkg + "/" + s.name
			if function, ok := decl.(*ast.FuncDecl); ok {
				name += " " + function.Name.Name
			}
			for _, pos := range parsedMessages(decl) {
				delete(unused, name)
				if messageReaders[name] == "" {
					t.Errorf("%s: this depends on the wording of a message; use an error type, a field or a notice.Remedy", s.fset.Position(pos))
				}
			}
		}
	}
	require.Empty(t, unused, "these exceptions are no longer needed")
}

func TestParsedMessages(t *testing.T) {
	for statement, parsed := range map[string]bool{
		`strings.Contains(err.Error(), "x")`:                           true,
		`strings.HasPrefix(strings.ToLower(p.Reason), prefix)`:         true,
		`strings.Contains(text, ErrX.Error())`:                         true,
		`strings.TrimSuffix(advice, "x")`:                              true,
		`text := "a: " + err.Error(); strings.Cut(text, ";")`:          true,
		`replacer.Replace(e.Err.Error())`:                              true,
		`pattern().MatchString(r.Message)`:                             true,
		`_ = err.Error() == "EOF"`:                                     true,
		`switch p.Reason { case "x": }`:                                true,
		`_ = p.Reason != ""`:                                           false,
		`_ = err.Error() == previous`:                                  false,
		`strings.Split(err.Error(), "\n")`:                             false,
		`strings.Contains(path, "://")`:                                false,
		`bytes.HasPrefix(entry.Message, brace)`:                        false,
		`text := path; strings.Cut(text, "/"); log(text, err.Error())`: false,
	} {
		s := parse(t, "p", "package p; func _() {"+statement+"}")
		require.Equal(t, parsed, len(parsedMessages(s.file)) > 0, statement)
	}
}

var (
	// messageName matches the names of the fields and variables that hold a message.
	messageName = regexp.MustCompile(`^(reason|message|hint|advice)$|(Reason|Message|Hint|Advice)$`)
	// stringSearch matches the functions of package strings that look for a text.
	stringSearch = regexp.MustCompile(`^(Contains|Count|Cut.*|EqualFold|HasPrefix|HasSuffix|(Last)?Index|Replace.*|Split.*|TrimPrefix|TrimSuffix)$`)
	// patternSearch matches the methods of strings.Replacer and regexp.Regexp that look for a text.
	patternSearch = regexp.MustCompile(`^(Replace|Split|(Match|Find|Replace).*String.*)$`)
)

// parsedMessages finds the places in a declaration that search a message, or compare it with a literal. Splitting a
// message into lines is allowed, since that does not depend on its wording.
func parsedMessages(decl ast.Node) (found []token.Pos) {
	variables := messageVariables{}
	for node := range ast.Preorder(decl) {
		parsed := false
		switch node := node.(type) {
		case *ast.AssignStmt:
			if target, ok := node.Lhs[0].(*ast.Ident); ok && variables.isMessage(node.Rhs[0]) {
				variables[target.Name] = true
			}
		case *ast.CallExpr:
			parsed = searches(node) && slices.ContainsFunc(node.Args, variables.isMessage)
		case *ast.BinaryExpr:
			compares := node.Op == token.EQL || node.Op == token.NEQ
			parsed = compares && (variables.isMessage(node.X) && isWording(node.Y) || variables.isMessage(node.Y) && isWording(node.X))
		case *ast.SwitchStmt:
			parsed = variables.isMessage(node.Tag) && slices.ContainsFunc(node.Body.List, func(clause ast.Stmt) bool {
				return slices.ContainsFunc(clause.(*ast.CaseClause).List, isWording)
			})
		}
		if parsed {
			found = append(found, node.Pos())
		}
	}
	return found
}

// messageVariables is the set of local variables to which a message has been assigned.
type messageVariables map[string]bool

// isMessage reports whether e is the text of an error, is named like a message, or is made from such a text.
func (v messageVariables) isMessage(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return v[e.Name] || messageName.MatchString(e.Name)
	case *ast.SelectorExpr:
		return messageName.MatchString(e.Sel.Name)
	case *ast.BinaryExpr:
		return e.Op == token.ADD && (v.isMessage(e.X) || v.isMessage(e.Y))
	case *ast.SliceExpr:
		return v.isMessage(e.X)
	case *ast.CallExpr:
		receiver, name := callee(e)
		return name == "Error" && len(e.Args) == 0 || name == "Render" || receiver == "strings" && slices.ContainsFunc(e.Args, v.isMessage)
	}
	return false
}

// searches reports whether call looks in a string for anything but a newline.
func searches(call *ast.CallExpr) bool {
	receiver, name := callee(call)
	if receiver != "strings" {
		return receiver != "bytes" && patternSearch.MatchString(name)
	}
	if !stringSearch.MatchString(name) {
		return false
	}
	sought, isLiteral := call.Args[1].(*ast.BasicLit)
	return !isLiteral || sought.Value != `"\n"`
}

// callee returns the two parts of a call such as strings.Cut(…). The receiver is "" unless it is a plain name.
func callee(call *ast.CallExpr) (receiver, name string) {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return "", ""
	}
	if id, ok := selector.X.(*ast.Ident); ok {
		receiver = id.Name
	}
	return receiver, selector.Sel.Name
}

// isWording reports whether e is a string literal that is not empty.
func isWording(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Kind == token.STRING && len(literal.Value) > len(`""`)
}
