package glob

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var names = strings.Fields(`a d 7 é ! ] - ^ [!d] [a`)

// Each pattern has the names that bash selects.
var shellMatches = map[string]string{
	`[!d]`:          `a 7 é ! ] - ^`,
	`[^d]`:          `a 7 é ! ] - ^`,
	`[!a-d]`:        `7 é ! ] - ^`,
	`[!é]`:          `a d 7 ! ] - ^`,
	`[!!]`:          `a d 7 é ] - ^`,
	`[!^]`:          `a d 7 é ! ] -`,
	`[d!]`:          `d !`,
	`[\!d]`:         `d !`,
	`\[!d]`:         `[!d]`,
	`[[]!d]`:        `[!d]`,
	`[[!]a`:         `[a`,
	`[]a]`:          `a ]`,
	`[!]a]`:         `d 7 é ! - ^`,
	`[a\]]`:         `a ]`,
	`[-a]`:          `a -`,
	`[!a-]`:         `d 7 é ! ] ^`,
	`[[:digit:]a]`:  `a 7`,
	`[![:punct:]é]`: `a d 7`,
	`[a-c0-9-^]`:    `a 7 - ^`,
	`[!a-c-^]`:      `d 7 é ! ]`,
	`[a-c--7]`:      `a 7 -`,
	`[+--]`:         `-`,
	`[d-é-a]`:       `a d é -`,
	`[[:digit:]-a]`: `a 7 -`,
	`[[:blank:]-d]`: `d -`,
	`[!a][!d]`:      `[a`,
}

func TestMatchSelectsAsShell(t *testing.T) {
	for pattern, want := range shellMatches {
		got := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			ok, err := Match(pattern, name)
			require.NoError(t, err, pattern)
			return !ok
		})
		require.Equal(t, strings.Fields(want), got, pattern)
	}
}

func TestMalformedPattern(t *testing.T) {
	for _, pattern := range []string{`[`, `a[!`, `[]`, `*[a-`, `[a]\`, `[!a\]`} {
		_, err := Match(pattern, "")
		require.ErrorIs(t, err, path.ErrBadPattern, pattern)
	}
}

// A pattern that is valid for path.Match keeps its meaning, unless it has a negation by ! or a named class.
func FuzzMatch(f *testing.F) {
	for pattern := range shellMatches {
		f.Add(pattern, "a")
	}
	f.Fuzz(func(t *testing.T, pattern, name string) {
		got, err := Match(pattern, name)
		_, invalid := path.Match(pattern, "")
		if invalid == nil && !strings.Contains(pattern, "[!") && !strings.Contains(pattern, "[:") {
			want, _ := path.Match(pattern, name)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	})
}
