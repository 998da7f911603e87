package archtest

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// belowSeam lists the packages and files that may know the kind of a backend. The command's
// files recognize URLs among its arguments, before it connects.
var belowSeam = []string{
	"internal/storage/store", "internal/base/vfs", "cluster", "bucket", "internal/archive",
	"cmd/jlq/cluster.go", "cmd/jlq/bucket.go", "cmd/jlq/errors_suggest.go", "cmd/jlq/flags_mistakes.go",
}

// kindNames and kindLiterals reveal the kind of a backend.
var (
	kindNames    = []string{"store.IsURL", "store.Mount", "store.Backend", "store.Logs", "vfs.SplitURL"}
	kindLiterals = []string{"nats", "nats:", "nats://", "tls:", "tls://", "s3", "s3:", "s3://"}
)

// TestStorageSeam checks that only a public entry point resolves a path, and that the code
// above package store can learn nothing about a backend except its capabilities.
func TestStorageSeam(t *testing.T) {
	for _, s := range sources(t) {
		for _, problem := range s.seamLeaks() {
			t.Error(problem)
		}
	}
}

func TestSeamLeaks(t *testing.T) {
	const text = `package p
		func Open(path string) { store.Resolve(nil, path).Can(store.Signing) }
		func (l *Log) Open(path string) { store.Resolve(nil, path) }
		func open(path string) { store.Resolve(nil, path) }
		func Far(path string) bool { return store.IsURL(path) || strings.HasPrefix(path, "nats://") }`
	const resolves, asks = " resolves a path; take a store.Location from the public entry point", " asks for the kind of backend; ask for a capability"
	require.Equal(t, []string{"p: open" + resolves, "p: store.IsURL" + asks, `p: "nats://"` + asks}, parse(t, "p", text).seamLeaks())
	require.Len(t, parse(t, "internal/p", text).seamLeaks(), 5)
	require.Empty(t, parse(t, "cluster", text).seamLeaks())
}

// seamLeaks returns the violations of the rules of TestStorageSeam.
func (s source) seamLeaks() (problems []string) {
	file := path.Join(s.pkg, s.name)
	if s.test() || layerOf(s.pkg) == 0 || slices.Contains(belowSeam, s.pkg) || slices.Contains(belowSeam, file) {
		return nil
	}
	for _, decl := range s.file.Decls {
		function := ""
		if f, ok := decl.(*ast.FuncDecl); ok {
			function = f.Name.Name
		}
		entry := within(s.pkg, "cmd/jlq") || ast.IsExported(function) && !strings.Contains(s.pkg, "internal/")
		for n := range ast.Preorder(decl) {
			text, asks := "", false
			switch n := n.(type) {
			case *ast.SelectorExpr:
				text = types.ExprString(n)
				asks = slices.Contains(kindNames, text)
			case *ast.BasicLit:
				value, err := strconv.Unquote(n.Value)
				text, asks = n.Value, n.Kind == token.STRING && err == nil && slices.Contains(kindLiterals, value)
			}
			if asks {
				problems = append(problems, fmt.Sprintf("%s: %s asks for the kind of backend; ask for a capability", file, text))
			} else if text == "store.Resolve" && !entry {
				problems = append(problems, fmt.Sprintf("%s: %s resolves a path; take a store.Location from the public entry point", file, function))
			}
		}
	}
	return problems
}
