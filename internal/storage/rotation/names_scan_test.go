package rotation

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// These expressions state what the scanners of names accept.
var (
	tagGrammar    = regexp.MustCompile(`^((?:[._-]|__)\d[\d._:TZ-]*(?:\.backup)?)(?:-size|-time)?$`)
	numberGrammar = regexp.MustCompile(`[ ._:+-]*(\d+(T\d+)?Z?|\{date\}|\{n\})(?:-size|-time)?`)
)

func checkNameScanners(t *testing.T, name string) {
	want := ""
	if parts := tagGrammar.FindStringSubmatch(name); parts != nil {
		want = parts[1]
	}
	tag, ok := cutTag(name)
	require.Equal(t, want, tag, name)
	require.Equal(t, want != "", ok, name)
	require.Equal(t, numberGrammar.ReplaceAllString(name, ""), withoutNumbers(name), name)
	require.Equal(t, digits().ReplaceAllString(name, "0"), zeroNumbers(name), name)
}

func TestNameScannersFollowTheirGrammar(t *testing.T) {
	random := testplan.Rand(t)
	parts := []string{"a", "T", "Z", "1", "20", ".", "-", "_", " ", ":", "+", "-size", "-time", ".backup", "é", "{n}", "{date}", "{"}
	for range testplan.Count(20_000, 100_000, 1_000_000) {
		name := ""
		for range random.IntN(7) {
			name += parts[random.IntN(len(parts))]
		}
		checkNameScanners(t, name)
	}
}

func FuzzNameScanners(f *testing.F) {
	f.Add("-2026-03-01T10Z.backup-size")
	f.Add("app_{date}.7.log")
	f.Fuzz(checkNameScanners)
}
