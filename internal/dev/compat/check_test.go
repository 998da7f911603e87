package compat

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// runToy creates the file that "put NAME" names, or needs the one that "get NAME" names.
func runToy(_ *testing.T, text string, dir Dir) error {
	verb, name, _ := strings.Cut(text, " ")
	switch path := filepath.Join(dir.Path, name); verb {
	case "put":
		return os.WriteFile(path, nil, 0o600)
	case "get":
		_, err := os.Stat(path)
		return err
	}
	return errors.New("unknown verb")
}

func TestOnlyListedDifferencesPass(t *testing.T) {
	const unlisted, stale = "has another result", "work without this line"
	for name, c := range map[string]struct {
		examples, list string
		want           []string // a part of each problem
	}{
		"no difference":            {"put a, get a", "", nil},
		"unlisted":                 {"put a, fetch a", "", []string{"\n" + `p.md:2 "WORDS OF THE STEP" "fetch a" => `}},
		"any result":               {"put a, fetch a", `p.md:2 "s"`, nil},
		"later examples still run": {"store a, get a", `p.md:1 "s"`, []string{"p.md:2 of release"}},
		"step":                     {"store a, get a", `p.md:1 "s" "store" => "put"`, nil},
		"two steps":                {"store b, get a", `p.md:1 "s" "store" => "put"` + "\n" + `p.md:1 "t" "b" => "a"`, nil},
		"step for a later example": {"put b, get a", `p.md:1 "s" "b" => "a"`, nil},
		"step that does not help":  {"store a", `p.md:1 "s" "store" => "keep"`, []string{unlisted}},
		"step that does not apply": {"put a", `p.md:1 "s" "store" => "put"`, []string{"lacks the text"}},
		"stale entry":              {"put a", `p.md:1 "s"`, []string{stale}},
		"stale step":               {"put a", `p.md:1 "s" "a" => "b"`, []string{stale}},
		"entry of another example": {"store a", `p.md:7 "s"`, []string{unlisted}},
	} {
		t.Run(name, func(t *testing.T) {
			s := Sequence{NewDir: func(t *testing.T) Dir { return Dir{Path: t.TempDir()} }}
			for i, text := range strings.Split(c.examples, ", ") {
				s.Examples = append(s.Examples, Example{Line: i + 1, Text: text, Run: runToy})
			}
			entries, err := parseEntries(c.list)
			require.NoError(t, err)
			problems := s.problems(t, "p.md", entries)
			require.Len(t, problems, len(c.want))
			for i, want := range c.want {
				require.Contains(t, problems[i], want)
			}
		})
	}
}
