package mutants

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

const sampleText = `package: a
func: T.f
why: because
kills: ./a -run ^TestOne$
kills: ./b -run ^TestTwo$/^sub$

--- old
	if err != nil {
		return err
+++ new
	if false {
		return err
--- old
	x := 1
+++ new
`

func TestParse(t *testing.T) {
	m, err := Parse("name", sampleText)
	require.NoError(t, err)
	require.Equal(t, Mutant{
		Name: "name", Package: "a", Func: "T.f", Why: "because",
		Kills: []Test{{"./a", "^TestOne$"}, {"./b", "^TestTwo$/^sub$"}},
		Edits: []Edit{
			{Old: "\tif err != nil {\n\t\treturn err\n", New: "\tif false {\n\t\treturn err\n"},
			{Old: "\tx := 1\n", New: ""},
		},
	}, m)
	require.Equal(t, "./a -run ^TestOne$", m.Kills[0].String())
}

func TestParseErrors(t *testing.T) {
	const head = "package: p\nwhy: w\nkills: ./a -run T\n"
	for _, c := range []struct{ name, text, want string }{
		{"empty", "", `no line "--- old"`},
		{"no edits", head, `no line "--- old"`},
		{"no new", head + "\n--- old\nx\n", `no line "+++ new"`},
		{"no old", head + "\n--- old\n+++ new\ny\n", "no old text"},
		{"the same", head + "\n--- old\nx\n+++ new\nx\n", "the new text is the old one"},
		{"no package", "why: w\nkills: ./a -run T\n\n--- old\nx\n+++ new\n", "package, why or kills is missing"},
		{"no test", "package: p\nwhy: w\n\n--- old\nx\n+++ new\n", "package, why or kills is missing"},
		{"no pattern", "package: p\nwhy: w\nkills: ./a\n\n--- old\nx\n+++ new\n", "want ./package -run"},
		{"a slip", "fiel: f\n" + head + "\n--- old\nx\n+++ new\n", `unknown line "fiel: f"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := Parse("name", c.text)
			require.ErrorContains(t, err, c.want)
			require.ErrorContains(t, err, "mutant name")
		})
	}
}

func TestApply(t *testing.T) {
	const a = "package p\nfunc f() {\n\tx() // why\n\n\t// more\n\ty(\"//\")\n\tboth()\n}\n"
	const b = "package p\nfunc (*T[E]) g() {\n\tboth()\n}\n"
	files := []source{{"a.go", a, codeLines(a)}, {"b.go", b, codeLines(b)}}
	for _, c := range []struct{ name, in, old, file, want string }{
		{"other comments and spacing", "", "x( )\ny(\"//\") // old\n", "a.go", "package p\nfunc f() {\nz()\n\tboth()\n}\n"},
		{"in a method", "T.g", "both()\n", "b.go", "package p\nfunc (*T[E]) g() {\nz()\n}\n"},
		{name: "in another function", in: "T.g", old: "x()\n"},
		{name: "ambiguous", old: "both()\n"},
		{name: "part of a line", old: "x\n"},
		{name: "another string", old: "y(\"// \")\n"},
		{name: "only a comment", old: "// more\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := Mutant{Name: "m", Package: "p", Func: c.in, Edits: []Edit{{c.old, "z()\n"}}}
			original, got, err := m.apply(files)
			if c.want == "" {
				require.ErrorIs(t, err, ErrGone)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.file, original.path)
			require.Equal(t, c.want, got)
		})
	}
}

func TestLoad(t *testing.T) {
	dir := fstest.MapFS{
		"b.patch": {Data: []byte(sampleText)}, "a.patch": {Data: []byte(sampleText)}, "c.go": {Data: []byte("package c")},
	}
	list, err := load(dir)
	require.NoError(t, err)
	require.Len(t, list, 2)
	require.Equal(t, "a", list[0].Name)
	dir["d.patch"] = &fstest.MapFile{Data: []byte("nothing")}
	_, err = load(dir)
	require.ErrorContains(t, err, "mutant d")
}

func TestSample(t *testing.T) {
	var list []Mutant
	for c := 'a'; c <= 'z'; c++ {
		list = append(list, Mutant{Name: string(c)})
	}
	one := Sample(list, 5, 7)
	require.Len(t, one, 5)
	require.Equal(t, one, Sample(list, 5, 7))
	require.NotEqual(t, one, Sample(list, 5, 8))
	require.IsIncreasing(t, []string{one[0].Name, one[1].Name, one[2].Name, one[3].Name, one[4].Name})
	require.Equal(t, list, Sample(list, 26, 7))
	require.Equal(t, list, Sample(list, -1, 7))
	// In time each has its turn.
	seen := map[string]bool{}
	for seed := range uint64(100) {
		for _, m := range Sample(list, 5, seed) {
			seen[m.Name] = true
		}
	}
	require.Len(t, seen, 26)
}
