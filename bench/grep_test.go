package bench

import (
	"crypto/sha256"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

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
}

// BenchmarkGrep runs jlq grep and ripgrep on the standard records.
func BenchmarkGrep(b *testing.B) {
	d := newDataset(newFixtures(b), shapes[0], *queryRecords)
	for _, g := range greps {
		d.run(b, grepTask("grep-"+g.name, g.args...))
	}
}

// regexps are patterns that people write for logs. Those named "absent" match no record. The
// others match records of every shape, except that long records lack the words of a message.
var regexps = []struct{ name, pattern string }{
	{"common-literal", `"amount":9\d\d\.`},
	{"rare-literal", `"trace":"abc[0-9a-f]+"`},
	{"several-literals", `"level":"error".*retry.*"amount":\d\d\.`},
	{"time", `T00:0[0-4]:[0-9.]+Z.*"level":"warn"`},
	{"alternative-values", `"level":"(error|warn)"`},
	{"alternative-words", `timeout|refused|panic|error`},
	{"classes", `"msg":"[^"]*(gateway|upstream)[^"]*"`},
	{"ignore-case", `(?i)warn(ing)?.*conn(ection)?`},
	{"no-literal", `[0-9]{13,16}`},
	{"absent-literal", `handler\.go:1[0-9]9`},
	{"absent-ignore-case", `(?i)exception|fatal|timed? ?out`},
	{"absent-address", `\d{1,3}\.\d{1,3}\.\d{1,3}\.\d{1,3}`},
}

// BenchmarkRegexp alternates jlq grep and ripgrep on a plain file of every shape. They print
// to a pipe, because a search may stop at its first match if it prints to /dev/null.
func BenchmarkRegexp(b *testing.B) {
	if !ripgrep().installed() {
		b.Skip("rg is not installed")
	}
	f := newFixtures(b)
	for _, s := range shapes {
		d := newDataset(f, s, *queryRecords)
		for _, r := range regexps {
			b.Run(s.name+"/"+r.name, func(b *testing.B) {
				own, peer := []string{d.jlq(b), "grep", r.pattern, d.file(b)}, d.expand(b, ripgrep(r.pattern).args)
				got, want := sha256.New(), sha256.New()
				size := pipeTo(b, got, own...)
				pipeTo(b, want, peer...)
				require.Equal(b, want.Sum(nil), got.Sum(nil), "jlq and ripgrep give different answers")
				var m Meter
				for b.Loop() {
					m.Beside("ms/run", func() { pipeTo(b, io.Discard, own...) })
					m.Beside("rg-ms", func() { pipeTo(b, io.Discard, peer...) })
				}
				m.add("%printed", 100*float64(size)/float64(treeSize(b, d.file(b))))
				m.Report(b)
			})
		}
	}
}
