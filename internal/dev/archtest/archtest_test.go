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

	"example.com/jlq/internal/dev/testplan"
)

const module = "example.com/jlq"

// layers orders the folders from the top down. A package may import only from its own
// layer or a later one.
var layers = [][]string{
	{"bench", "packaging", "internal/dev", "internal/base/vfs/vfstest", "internal/archive/archivetest"}, // not part of the product
	{"cmd/jlq"},
	{"server"},
	{"internal/service"},
	{"bucket", "cluster", "mirror"},
	{"audit", "erase", "query", "internal/proofs"},
	{"queue", "group", "topic", "logsink", "projection"},
	{"internal/deadletter"},
	{"partition"},
	{"internal/archive", "internal/integrity", "internal/mirrorfile", "internal/restore"},
	{"internal/skipindex"},
	{"reader", "writer"}, // with reader/internal/filewatch, linesearch and remote
	{"internal/storage"},
	{"index"},
	{"internal/record"},
	{"internal/base"},
}

// within reports whether pkg is folder or lies beneath it.
func within(pkg, folder string) bool { return strings.HasPrefix(pkg+"/", folder+"/") }

// layerOf returns the position of a package in layers, or -1.
func layerOf(pkg string) int {
	return slices.IndexFunc(layers, func(folders []string) bool {
		return slices.ContainsFunc(folders, func(folder string) bool { return within(pkg, folder) })
	})
}

// denied lists imports that are forbidden although the order allows them.
var denied = map[string][]string{
	"cmd/jlq": {"internal/storage/segment", "internal/base/vfs"},
	"server":  {"internal/storage/segment", "internal/base/vfs"},
	"reader":  {"writer"},
	"writer":  {"reader"},

	"reader/internal/filewatch":  {"writer"},
	"reader/internal/linesearch": {"writer"},
	"reader/internal/remote":     {"writer"},
}

// owners lists the only packages, besides bench, that may import each library.
var owners = map[string][]string{
	"github.com/bytedance/sonic":    {"internal/record/codec"},
	"golang.org/x/exp/mmap":         {"internal/base/vfs"},
	"github.com/fsnotify/fsnotify":  {"reader/internal/filewatch"},
	"github.com/spf13/cobra":        {"cmd/jlq", "cmd/jlq/internal/help", "cmd/jlq/internal/complete"},
	"github.com/gdamore":            {"internal/service/browse/screen"},
	"github.com/nats-io":            {"cluster"},
	"github.com/minio":              {"bucket", "internal/dev/s3test"},
	"gopkg.in/ini.v1":               {"bucket"},
	"github.com/wneessen/go-mail":   {"server/internal/alert"},
	"github.com/itchyny/gojq":       {"internal/record/jq"},
	"github.com/ulikunitz/xz":       {"internal/record/compress"},
	"github.com/klauspost/compress": {"internal/record/compress", "internal/storage/seekable", "server", "server/internal/protocol"},
	"google.golang.org/protobuf":    {"server/internal/protocol", "internal/record/otlp", "internal/record/wire"},
	"github.com/SaveTheRbtz":        {"internal/storage/seekable"},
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

// parse returns text as a file of the package pkg.
func parse(t *testing.T, pkg, text string) source {
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.ParseComments)
	require.NoError(t, err)
	return source{pkg: pkg, file: file}
}

// sources parses every Go file of this module, except those of nested modules.
func sources(t *testing.T) []source {
	testplan.From(t, testplan.CI)
	root := testplan.Path("")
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
		s.file, err = parser.ParseFile(s.fset, p, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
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
	from, to := layerOf(s.pkg), layerOf(own)
	if from < 0 || to < 0 {
		t.Errorf("%s imports %s: both must be in a folder of layers", s.pkg, own)
	} else if to < from || slices.Contains(denied[s.pkg], own) {
		t.Errorf("%s/%s must not import %s", s.pkg, s.name, own)
	}
}

func checkOwner(t *testing.T, s source, p string) {
	for lib, allowed := range owners {
		if within(p, lib) && !slices.Contains(allowed, s.pkg) && s.pkg != "bench" {
			t.Errorf("%s/%s imports %s, which only %v may import", s.pkg, s.name, p, allowed)
		}
	}
}

func TestLayersExist(t *testing.T) {
	for _, folder := range slices.Concat(layers...) {
		require.DirExists(t, testplan.Path(folder))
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
