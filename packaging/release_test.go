// Package packaging tests the release configuration.
package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
)

const root = ".."

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	require.NoError(t, err)
	return string(text)
}

// run runs a program at the top of the module.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(testplan.Program(t, name), args...)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s %v: %s", name, args, out)
	return string(out)
}

// TestGoreleaser: the release's targets and files exist.
func TestGoreleaser(t *testing.T) {
	text := read(t, ".goreleaser.yaml")
	known := run(t, "go", "tool", "dist", "list")
	targets := regexp.MustCompile(`(?m)^      - (linux|darwin|windows)_(amd64|arm64)$`).FindAllStringSubmatch(text, -1)
	require.Len(t, targets, 6)
	for _, target := range targets {
		require.Contains(t, known, target[1]+"/"+target[2]+"\n")
	}
	for _, src := range regexp.MustCompile(`src: (\S+)`).FindAllStringSubmatch(text, -1) {
		if !strings.HasPrefix(src[1], "dist-extras/") {
			require.FileExists(t, filepath.Join(root, src[1]))
		}
	}
	if path, err := exec.LookPath("goreleaser"); err == nil {
		run(t, path, "check")
	}
}

func TestEveryArtifactShipsLicenses(t *testing.T) {
	archives, packages, found := strings.Cut(read(t, ".goreleaser.yaml"), "\nnfpms:\n")
	require.True(t, found)
	require.Contains(t, archives, "src: dist-extras/THIRD_PARTY_LICENSES\n")
	require.Contains(t, packages, "src: dist-extras/THIRD_PARTY_LICENSES\n")
	require.Regexp(t, `(?m)^COPY --from=build \S+/THIRD_PARTY_LICENSES `, read(t, "Dockerfile"))
}

// TestExtras checks that every generated file of the release is written.
func TestExtras(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	dir := t.TempDir()
	run(t, "go", "run", "./packaging/extras", dir)
	text := read(t, ".goreleaser.yaml")
	for _, src := range regexp.MustCompile(`src: dist-extras/(\S+)`).FindAllStringSubmatch(text, -1) {
		found, err := filepath.Glob(filepath.Join(dir, src[1]))
		require.NoError(t, err)
		require.NotEmpty(t, found, src[1])
	}
	require.NoFileExists(t, filepath.Join(dir, "jlq.tmp"))
	require.FileExists(t, filepath.Join(dir, "man", "jlq-append.1"))
}

// TestDockerfile: images are pinned to a minor version, what is copied is there, and
// nothing runs as root.
func TestDockerfile(t *testing.T) {
	text := strings.ReplaceAll(read(t, "Dockerfile"), "\\\n", " ")
	ignored := strings.Fields(read(t, ".dockerignore"))
	stages := map[string]bool{"scratch": true}
	instructions := map[string]int{}
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		instructions[words[0]]++
		switch words[0] {
		case "FROM":
			require.True(t, stages[words[1]] || regexp.MustCompile(`:\d+\.\d+-`).MatchString(words[1]), "not pinned: %s", words[1])
			if len(words) == 4 {
				stages[words[3]] = true
			}
		case "COPY":
			for _, source := range copied(words[1:]) {
				_, err := os.Stat(filepath.Join(root, source))
				require.NoError(t, err)
				require.NotContains(t, ignored, source)
			}
		case "USER":
			require.Regexp(t, `^[1-9]\d*:[1-9]\d*$`, words[1])
		case "ARG", "ENV", "RUN", "WORKDIR", "VOLUME", "ENTRYPOINT":
		default:
			t.Errorf("unknown instruction %s", words[0])
		}
	}
	require.Equal(t, 1, instructions["USER"])
	require.Equal(t, 1, instructions["ENTRYPOINT"])
	require.Contains(t, text, "chmod 1777 /out/root/tmp\n")
	require.Contains(t, text, "COPY --from=build /out/root/ /\n")
}

func TestBuildsUseLatestPatchOfGo(t *testing.T) {
	version := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(read(t, "go.mod"))[1]
	require.Contains(t, read(t, "Dockerfile"), "FROM golang:"+version+"-")
	workflow := read(t, ".github/workflows/test.yml")
	require.Contains(t, workflow, "go-version: "+strconv.Quote(version))
	require.Contains(t, workflow, "image: golang:"+version+"-")
	require.Contains(t, workflow, "check-latest: true")
}

// copied are the sources of a COPY that are in the source tree.
func copied(words []string) []string {
	for len(words) > 0 && strings.HasPrefix(words[0], "--") {
		if strings.HasPrefix(words[0], "--from=") {
			return nil
		}
		words = words[1:]
	}
	return words[:len(words)-1]
}

// TestFormula: the formula is Ruby, and builds what the release builds.
func TestFormula(t *testing.T) {
	text := read(t, "packaging/homebrew/jlq.rb")
	for _, blank := range []string{"vVERSION", `"SHA256"`, "https://HOMEPAGE"} {
		require.Contains(t, text, blank)
	}
	for _, name := range []string{"packaging/homebrew/jlq.rb", ".goreleaser.yaml", "Dockerfile"} {
		require.NotContains(t, read(t, name), "jlq_nosonic", name)
		require.Contains(t, read(t, name), "main.release=", name)
	}
	if ruby, err := exec.LookPath("ruby"); err == nil {
		require.Contains(t, run(t, ruby, "-c", "packaging/homebrew/jlq.rb"), "Syntax OK")
	}
}

// TestFormulaCommands runs the formula's test block without Homebrew.
func TestFormulaCommands(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.NeedUnix(t, "the formula runs sh")
	dir, bin := t.TempDir(), filepath.Dir(jlqtest.Binary(t))
	_, block, found := strings.Cut(read(t, "packaging/homebrew/jlq.rb"), "  test do\n")
	require.True(t, found)
	block, _, _ = strings.Cut(block, "  end\n")
	shell := func(command, stdin string) string {
		cmd := exec.Command("sh", "-c", strings.ReplaceAll(command, "#{bin}", `"$BIN"`))
		cmd.Dir, cmd.Stdin = dir, strings.NewReader(stdin)
		cmd.Env = append(cmd.Environ(), "BIN="+bin)
		out, err := cmd.Output()
		require.NoError(t, err, command)
		return string(out)
	}
	for line := range strings.Lines(block) {
		var args []string
		for _, quoted := range regexp.MustCompile(`"(\\.|[^"\\])*"`).FindAllString(line, -1) {
			arg, err := strconv.Unquote(quoted)
			require.NoError(t, err)
			args = append(args, arg)
		}
		require.Len(t, args, 2, line)
		switch regexp.MustCompile(`\w+`).FindString(line) {
		case "pipe_output":
			shell(args[0], args[1])
		case "assert_equal":
			require.Equal(t, args[0], shell(args[1], ""))
		case "assert_match":
			require.Contains(t, shell(args[1], ""), args[0])
		default:
			t.Fatalf("unknown statement: %s", line)
		}
	}
}
