// Package archtest checks the module's architecture: which packages may import
// which, and which constructs are forbidden. It contains only tests.
package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "example.com/jlq"

// groups orders the packages from the top down. A package may import only
// packages in its own group or a later one.
var groups = [][]string{
	{ // Not part of the product.
		"bench", "bench/cmd/results", "bench/soak", "packaging", "packaging/extras",
		"internal/faulttest", "internal/faulttest/power", "internal/faulttest/mutants", "internal/faulttest/cmd/mutants",
		"internal/doctest", "internal/testplan", "internal/vfs/vfstest", "internal/tools/picture", "internal/tools/samplelog",
		"internal/natstest", "internal/stracetest",
	},
	{"cmd/jlq", "internal/help", "internal/complete", "internal/workload"},
	{"server", "internal/console", "internal/alert"},
	{"internal/ui", "internal/render", "internal/grammar"},
	{"cluster", "mirror"},
	{"audit", "query", "internal/ingest", "internal/inspect", "internal/shell"},
	{"queue", "group", "topic", "logsink"},
	{"partition"},
	{"internal/check", "internal/settings"},
	{"internal/merkle"},
	{"internal/skipindex"},
	{"reader", "writer"},
	{"internal/segment"},
	{"index"},
	{ // Operators on bytes and files. They open no log.
		"internal/filter", "internal/grep", "internal/jq", "internal/format", "internal/profile", "internal/sample",
		"internal/merge", "internal/compress", "internal/checksum", "internal/offsets", "internal/frame", "internal/foreign", "internal/tally",
		"internal/seekable", "internal/rotation",
	},
	{"internal/jsonl", "internal/vfs", "internal/remote", "internal/idle", "internal/inorder", "internal/rare", "internal/shellword", "internal/spell", "internal/units", "internal/words"},
}

// denied lists imports that are forbidden although the order allows them.
var denied = map[string][]string{
	"cmd/jlq": {"internal/segment", "internal/vfs"},
	"server":  {"internal/segment", "internal/vfs"},
	"reader":  {"writer"},
	"writer":  {"reader"},
}

// owners lists the only packages, besides bench, that may import each library.
var owners = map[string][]string{
	"github.com/bytedance/sonic":    {"internal/jsonl"},
	"golang.org/x/exp/mmap":         {"internal/vfs"},
	"github.com/fsnotify/fsnotify":  {"reader"},
	"github.com/spf13/cobra":        {"cmd/jlq", "internal/help", "internal/complete"},
	"github.com/nats-io":            {"cluster"},
	"github.com/itchyny/gojq":       {"internal/jq"},
	"github.com/ulikunitz/xz":       {"internal/compress"},
	"github.com/klauspost/compress": {"internal/compress", "internal/seekable"},
	"github.com/SaveTheRbtz":        {"internal/seekable"},
}

// forbidden are imports that nothing may have, and what to use.
var forbidden = map[string]string{
	"github.com/stretchr/testify/assert": "testify/require",
	"github.com/stretchr/testify/suite":  "plain tests",
	"github.com/stretchr/testify/mock":   "a fake in a few lines",
	"golang.org/x/exp/slices":            "slices",
	"golang.org/x/exp/maps":              "maps",
	"golang.org/x/exp/slog":              "log/slog",
	"github.com/pkg/errors":              "errors",
	"io/ioutil":                          "io and os",
}

// source is one Go file.
type source struct {
	pkg  string // its directory, from the root of the module
	name string
	file *ast.File
	fset *token.FileSet
}

func (s source) test() bool { return strings.HasSuffix(s.name, "_test.go") }

func (s source) imports() []string {
	var out []string
	for _, spec := range s.file.Imports {
		p, _ := strconv.Unquote(spec.Path.Value)
		out = append(out, p)
	}
	return out
}

// sources parses every Go file of this module, but for nested ones.
func sources(t *testing.T) []source {
	root := filepath.Join("..", "..")
	var out []source
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return descend(root, p, d)
		}
		if filepath.Ext(p) != ".go" {
			return nil
		}
		s := source{name: d.Name(), fset: token.NewFileSet()}
		if s.file, err = parser.ParseFile(s.fset, p, nil, parser.ParseComments|parser.SkipObjectResolution); err != nil {
			return err
		}
		dir, err := filepath.Rel(root, filepath.Dir(p))
		s.pkg = filepath.ToSlash(dir)
		out = append(out, s)
		return err
	})
	require.NoError(t, err)
	require.Greater(t, len(out), 50)
	return out
}

func descend(root, p string, d fs.DirEntry) error {
	nested, _ := filepath.Glob(filepath.Join(p, "go.mod"))
	if p != root && (len(nested) > 0 || d.Name() == "testdata" || strings.HasPrefix(d.Name(), ".")) {
		return filepath.SkipDir
	}
	return nil
}

func TestImports(t *testing.T) {
	for _, s := range sources(t) {
		for _, p := range s.imports() {
			if use, bad := forbidden[p]; bad {
				t.Errorf("%s/%s imports %s: use %s", s.pkg, s.name, p, use)
			}
			if s.test() {
				continue
			}
			checkLayer(t, s, p)
			checkOwner(t, s, p)
		}
	}
}

func checkLayer(t *testing.T, s source, p string) {
	own, inside := strings.CutPrefix(p, module+"/")
	if !inside {
		return
	}
	from := slices.IndexFunc(groups, func(g []string) bool { return slices.Contains(g, s.pkg) })
	to := slices.IndexFunc(groups, func(g []string) bool { return slices.Contains(g, own) })
	if from < 0 || to < 0 {
		t.Errorf("%s imports %s: both must be listed in groups", s.pkg, own)
	} else if to < from || slices.Contains(denied[s.pkg], own) {
		t.Errorf("%s/%s must not import %s", s.pkg, s.name, own)
	}
}

func checkOwner(t *testing.T, s source, p string) {
	for lib, allowed := range owners {
		if (p == lib || strings.HasPrefix(p, lib+"/")) && !slices.Contains(allowed, s.pkg) && s.pkg != "bench" {
			t.Errorf("%s/%s imports %s, which only %v may import", s.pkg, s.name, p, allowed)
		}
	}
}

// TestTable checks that groups lists only existing packages, each once.
func TestTable(t *testing.T) {
	unlisted := map[string]bool{}
	for _, s := range sources(t) {
		unlisted[s.pkg] = true
	}
	for _, pkg := range slices.Concat(groups...) {
		require.True(t, unlisted[pkg], "%s does not exist or is listed twice", pkg)
		delete(unlisted, pkg)
	}
}

// sequences are the iterators that end in an error. A range that names one
// variable only drops it in silence.
var sequences = []string{"Records", "Range", "Blocks", "Backward", "Follow", "FollowTail", "Verify"}

func TestNoDroppedErrors(t *testing.T) {
	for _, s := range sources(t) {
		ast.Inspect(s.file, func(n ast.Node) bool {
			if loop, ok := n.(*ast.RangeStmt); ok && dropsError(loop) {
				t.Errorf("%s: the range drops the error of the sequence", path.Join(s.pkg, s.fset.Position(loop.Pos()).String()))
			}
			return true
		})
	}
}

func dropsError(loop *ast.RangeStmt) bool {
	call, ok := loop.X.(*ast.CallExpr)
	if !ok {
		return false
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !slices.Contains(sequences, method.Sel.Name) {
		return false
	}
	value, named := loop.Value.(*ast.Ident)
	return loop.Value == nil || named && value.Name == "_"
}

// TestPackageComments: every package says what it is.
func TestPackageComments(t *testing.T) {
	documented := map[string]bool{}
	for _, s := range sources(t) {
		documented[s.pkg] = documented[s.pkg] || s.file.Doc != nil
	}
	for pkg, ok := range documented {
		require.True(t, ok, "package %s has no package comment", pkg)
	}
}
