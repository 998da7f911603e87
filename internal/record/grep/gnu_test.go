package grep

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	_ "example.com/jlq/internal/dev/testplan" // seeds rapid
)

func TestFromGNU(t *testing.T) {
	for pattern, want := range map[string]string{
		`error\|fatal`:        `error|fatal`,
		`^$\|fatal`:           `^$|fatal`,
		`\<id\>`:              `\bid\b`,
		`\<(a|b)\+`:           `\b(a|b)\+`,
		`\<über\>`:            `(^|\PL)über(\PL|$)`,
		`x\|[0-9]+`:           `x|[0-9]+`,
		`\(ab\)*c`:            `(ab)*c`,
		`\(ab\)\+c\?`:         `(ab)+c?`,
		`[0-9]\{3\}x\{,2\}`:   `[0-9]{3}x{0,2}`,
		`main(\|a{2}`:         `main\(|a\{2}`,
		`[]\|[:alpha:]+]\+\.`: `[]\|[:alpha:]+]+\.`,

		`plain`: "", `a\\|b`: "", `[\<]`: "", `\Qa\|b\E`: "", `\(\w+\)`: "", `\(\d\)`: "",
		`\{"a":1\}`: "", `\+49`: "", `C\+\+`: "", `main\(`: "", `\|`: "", `a\`: "",
		`\(timeout\)`: "", ` \| `: "", `/search\?`: "",
	} {
		got, _ := fromGNU(pattern, false)
		require.Equal(t, want, got, pattern)
	}
	got, escape := fromGNU(`a\|b\>`, true)
	require.Equal(t, []string{`a\|b\b`, `\>`}, []string{got, escape})
}

func TestFromGNUInvertsEscaping(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.StringMatching(`a(b\+|é\?|\(c\|d\)|e\{1,2\}|\|f){1,5}z`).Draw(t, "pattern")
		got, _ := fromGNU(regexp.QuoteMeta(want), false)
		require.Equal(t, want, got)
	})
}

func FuzzFromGNU(f *testing.F) {
	f.Add(`\<\(a\|[b]\)\{2\}`, false)
	f.Fuzz(func(t *testing.T, pattern string, extended bool) {
		translated, escape := fromGNU(pattern, extended)
		require.Equal(t, translated == "", escape == "")
		require.True(t, strings.Contains(pattern, escape))
	})
}
