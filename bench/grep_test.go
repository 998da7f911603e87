package bench

import (
	"crypto/sha256"
	"io"
	"slices"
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

// BenchmarkGrepEscaped measures the cost of also matching decoded text. Every nested record has JSON escapes, and JSON in
// a string. Each ratio compares a search with the same one of only the stored text, which finds nothing for the searches
// named "escaped".
func BenchmarkGrepEscaped(b *testing.B) {
	nested := shapes[slices.IndexFunc(shapes, func(s shape) bool { return s.name == "nested" })]
	d := newDataset(newFixtures(b), nested, *queryRecords)
	for _, g := range []struct {
		name         string
		args         []string
		storedStatus int
	}{
		{"literal", []string{"rebalanced"}, 0},
		{"field", []string{`"level":"error"`}, 0},
		{"word", []string{"-iw", "GATEWAY"}, 0},
		{"regexp", []string{`"status":5\d\d`}, 0},
		{"escaped-letter", []string{"café"}, 1},
		{"escaped-field", []string{`"user":"alice","retry"`}, 1},
	} {
		b.Run(g.name, func(b *testing.B) {
			run := slices.Clip(slices.Concat([]string{d.jlq(b), "grep", "-c"}, g.args, []string{d.file(b)}))
			var m Meter
			for b.Loop() {
				storedTook, storedCPU, _ := runToStatus(b, g.storedStatus, append(run, "--decoded=false"))
				took, cpu, _ := runToStatus(b, 0, run)
				m.add("ms/run", millis(took))
				m.add("x-stored", float64(took)/float64(storedTook))
				m.add("x-stored-cpu", float64(cpu)/float64(storedCPU))
			}
			m.Report(b)
		})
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

// BenchmarkOnlyMatching prints the matches of regular expressions, against ripgrep. Highlighting finds them in the same way.
func BenchmarkOnlyMatching(b *testing.B) {
	if !ripgrep().installed() {
		b.Skip("rg is not installed")
	}
	f := newFixtures(b)
	for _, s := range shapes {
		d := newDataset(f, s, *queryRecords)
		for _, r := range []struct{ name, pattern string }{{"words", `(?i)error|warn`}, {"classes", `[0-9a-f]{12,}`}} {
			b.Run(s.name+"/"+r.name, func(b *testing.B) {
				own := []string{d.jlq(b), "grep", "--only-matching", r.pattern, d.file(b)}
				peer := d.expand(b, ripgrep("--only-matching", r.pattern).args)
				requireSameOutput(b, own, peer)
				compareCommands(b, own, "rg", peer)
			})
		}
	}
}

// requireSameOutput runs two commands, and returns the size of their output.
func requireSameOutput(tb testing.TB, own, peer []string) int64 {
	got, want := sha256.New(), sha256.New()
	size := pipeTo(tb, got, own...)
	pipeTo(tb, want, peer...)
	require.Equal(tb, want.Sum(nil), got.Sum(nil), "%v and %v give different answers", own, peer)
	return size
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
				size := requireSameOutput(b, own, peer)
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
