package bench

import "testing"

// greps are searches that jlq and ripgrep take alike. The records are those of
// JSON: one in eight is an error, and trace is a random number.
var greps = []struct {
	name string
	args []string
}{
	{"rare", []string{"$id"}},
	{"frequent", []string{`"level":"error"`}},
	{"case", []string{"-i", "GATEWAY PAYMENT"}},
	{"count", []string{"-c", `"level":"error"`}},
	{"invert", []string{"-v", `"level":"info"`}},
	{"regexp-text", []string{`"level":"(error|warn)".*frank`}},
	{"regexp", []string{`[0-9]{5}f[0-9]{3}`}},
}

// BenchmarkGrep runs jlq grep and ripgrep on the standard records.
func BenchmarkGrep(b *testing.B) {
	d := newDataset(newFixtures(b), shapes[0], *queryRecords)
	for _, g := range greps {
		d.run(b, grepTask("grep-"+g.name, g.args...))
	}
}
