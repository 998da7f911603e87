package mutants

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// An embedded mutant must change nothing but its own lines, or a test could fail for another reason and count as a kill.
func TestEmbed(t *testing.T) {
	testplan.From(t, testplan.CI)
	tree, err := newTree(fakeModule(t))
	require.NoError(t, err)
	defer func() { require.NoError(t, tree.remove()) }()
	require.NoError(t, os.WriteFile(tree.path("p/p.go"), []byte(`package p

var factor = 2

type box[T any] struct{ value T }

func (b *box[T]) set(_ bool, values ...T) {
	b.value = values[0]
}

func Double(n int) (result int) {
	defer func() { result = n }()
	var b box[int]
	b.set(true, n)
	n, _, unused := b.value*factor, 0, 0
	_ = unused
	return 0
}

func rescue() {
	_ = recover()
}
`), 0o600))
	list := []Mutant{
		{Name: "equal", Edits: []Edit{{"_ = unused\n", "n += unused\n"}, {"b.value = values[0]\n", "b.value = values[len(values)-1]\n"}}},
		{Name: "unset", Edits: []Edit{{"b.value = values[0]\n", ""}}},
		{Name: "variable", Edits: []Edit{{"var factor = 2\n", "var factor = 3\n"}}},
		{Name: "recover", Edits: []Edit{{"_ = recover()\n", "recover()\n"}}},
	}
	for i := range list {
		list[i].Package = "p"
	}
	require.NoError(t, tree.embed(t.Context(), list))
	require.Equal(t, []string{"equal", "unset"}, tree.embedded)

	require.NoError(t, tree.build(t.Context(), "./p"))
	for selected, fails := range map[string]bool{"": false, "equal": false, "unset": true} {
		v, err := tree.run(t.Context(), Test{"./p", "^TestDouble$"}, selected, controlLimit)
		require.NoError(t, err)
		require.Equal(t, fails, v.failed, "%q: %s", selected, v.output)
	}
}
