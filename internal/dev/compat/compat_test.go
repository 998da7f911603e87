// Package compat checks that the working tree is compatible with earlier
// releases. It has tests only.
//
//	TESTPLAN=ci go test ./internal/dev/compat    the last two releases, with a sample of the cases
//	TESTPLAN=full go test ./internal/dev/compat  all releases and all cases
//
// Each file in the releases directory is named after the commit or tag of one
// release and lists the intended differences from it. The release is built from
// the git history, and skipped if the checkout does not contain it. A release
// and the working tree also take turns on one cluster, which needs nats-server.
//
// The last two releases are also compared in use, by the kinds of case program,
// history, clock, wildcard, cursor and script. Level full also compares programs and
// wildcards with 0.6.0, and cursors with 0.8.0. To run one kind alone:
//
//	go test ./internal/dev/compat -run TestReleases//wildcard
//
// For a quick check, compare only the output with an existing binary, optionally
// on some fixtures and commands. This reports intended differences too.
//
//	go test ./internal/dev/compat -run Binary/output/topic -binary /path/to/jlq -commands '^grep'
//	go test ./internal/dev/compat -run Binary/http -binary /path/to/jlq
//
// The kind cursor also runs with a binary, which must be of 0.9.0 or later:
//
//	go test ./internal/dev/compat -run Binary/cursor -binary /path/to/jlq
package compat

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
)

var (
	baseline = flag.String("binary", "", "compare the output of the working tree with the jlq at this absolute `path`")
	only     = flag.String("commands", "", "with -binary, run only the commands that match this `regexp`")
)

const (
	root     = "../../.."
	latest   = "5c1d1c5a" // the newest release, 0.10.0
	previous = "69ad2cd0" // the release before it, 0.9.0

	beforePlaces   = "3f9c063d" // the last release whose cursors keep one place, instead of one in each file
	beforeDrain    = "f3b94762" // the last release whose workers stop at once, and whose wildcards ignore timestamps
	beforeJournal  = "a05cdbe9" // the last release that has no batch journal
	beforeClusters = "9dfcf1d"  // the only release that has no clusters
)

// difference is one incompatibility. Release files refer to it by name.
type difference struct{ name, detail string }

func TestReleases(t *testing.T) {
	testplan.From(t, testplan.CI)
	compareReleases(t, true)
}

func TestEarlierReleases(t *testing.T) {
	testplan.From(t, testplan.Full)
	compareReleases(t, false)
}

// compareReleases compares the working tree with the last two releases if recent is set, and otherwise with all others.
func compareReleases(t *testing.T, recent bool) {
	testplan.SkipRace(t)
	files, err := filepath.Glob("releases/*.txt")
	require.NoError(t, err)
	require.Contains(t, files, filepath.Join("releases", latest+".txt"))
	current := jlqtest.Binary(t)
	for _, file := range files {
		release := strings.TrimSuffix(filepath.Base(file), ".txt")
		if isRecent := release == latest || release == previous; isRecent != recent {
			continue
		}
		t.Run(release, func(t *testing.T) {
			t.Parallel() // One release is built while the other's workers wait.
			tree := extract(t, release)
			old := build(t, tree)
			if recent {
				compareUse(t, release, tree, old, current, useKinds)
			} else if release == beforeDrain {
				compareUse(t, release, tree, old, current, []string{"program", "wildcard"})
			} else if release == beforePlaces {
				compareUse(t, release, tree, old, current, []string{"cursor"})
			}
			// This comes last, because the comparison of the API moves packages in tree.
			if release != previous || testplan.Runs(testplan.Full) {
				t.Run("interface", func(t *testing.T) { compareInterface(t, release, tree, old, current) })
			}
		})
	}
}

// useKinds are the kinds of case that compareUse knows.
var useKinds = []string{"program", "history", "clock", "wildcard", "cursor", "script"}

// useEntry matches the entries of a release file that belong to compareUse. The first word is the kind of case.
var useEntry = regexp.MustCompile(`(?m)^(` + strings.Join(useKinds, "|") + `) .*\n`)

// compareUse compares how programs, backups and untidy logs fare. It ignores included entries: where the latest
// release was wrong, its entry would also excuse a return of that fault in the comparison with its predecessor.
func compareUse(t *testing.T, release, tree, old, current string, kinds []string) {
	own, _ := intended(t, release)
	entries := map[string]string{}
	for _, m := range useEntry.FindAllStringSubmatch(own, -1) {
		entries[m[1]] += m[0]
	}
	compare := map[string]func(*testing.T) []difference{
		"program":  func(t *testing.T) []difference { return comparePrograms(t, tree) },
		"history":  func(t *testing.T) []difference { return compareHistories(t, old, current) },
		"clock":    func(t *testing.T) []difference { return compareClocks(t, old, current) },
		"wildcard": func(t *testing.T) []difference { return compareWildcards(t, old, current) },
		"cursor":   func(t *testing.T) []difference { return compareCursors(t, release, old, current) },
		"script":   func(t *testing.T) []difference { return compareScripts(t, old, current) },
	}
	var running sync.WaitGroup
	for _, kind := range kinds {
		running.Go(func() {
			t.Run(kind, func(t *testing.T) { report(t, release, compare[kind](t), entries[kind], "") })
		})
	}
	running.Wait()
}

// compareInterface compares names, flags, files, and the results of single commands and requests.
func compareInterface(t *testing.T, release, tree, old, current string) {
	if release != beforeClusters {
		t.Run("cluster", func(t *testing.T) { shareCluster(t, old, current, old, current) })
	}
	if release == latest || release == beforeJournal {
		t.Run("journal", func(t *testing.T) { shareJournal(t, old, release != beforeJournal) })
	}

	// Each release passed the full comparison with its predecessor, so only
	// the latest needs it. The others still have files and flags of their own.
	found, selected := compareFlags(t, old, current), reads(basicOptions)
	if release == latest {
		found, selected = append(found, compareAPI(t, tree, root, exportAPI(t, root))...), latestReads
		found = append(found, compareResponses(t, old, current)...)
	}
	choose := func(t *testing.T) []string { return append(testplan.Sample(t, selected, 36, 36), changes...) }
	output, neverSucceeded := compareOutput(t, old, current, choose, release == latest)
	if testplan.Runs(testplan.Full) {
		require.Empty(t, neverSucceeded, "these commands fail on every fixture, so they compare nothing")
	}
	own, included := intended(t, release)
	report(t, release, append(found, output...), useEntry.ReplaceAllString(own, ""), included)
}

// report fails the test for each difference that the entries of a release file do not explain.
func report(t *testing.T, release string, found []difference, own, included string) {
	if !testplan.Runs(testplan.Full) {
		// A sample can omit the case that an entry describes, so no entry has to match.
		own, included = "", own+"\n"+included
	}
	slices.SortStableFunc(found, func(a, b difference) int { return strings.Compare(a.name, b.name) })
	for _, problem := range unexplained(found, own, included) {
		t.Error(problem)
	}
	if t.Failed() {
		t.Logf("restore the earlier behaviour, or list an intended correction in internal/dev/compat/releases/%s.txt", release)
	}
}

func TestBinary(t *testing.T) {
	if *baseline == "" {
		t.Skip("needs the -binary flag")
	}
	pattern, err := regexp.Compile(*only)
	require.NoError(t, err)
	selected := slices.DeleteFunc(slices.Concat(latestReads, changes), func(c string) bool { return !pattern.MatchString(c) })
	require.NotEmpty(t, selected)
	found, _ := compareOutput(t, *baseline, jlqtest.Binary(t), func(*testing.T) []string { return selected }, true)
	t.Run("http", func(t *testing.T) { found = append(found, compareResponses(t, *baseline, jlqtest.Binary(t))...) })
	t.Run("cursor", func(t *testing.T) { found = append(found, compareCursors(t, latest, *baseline, jlqtest.Binary(t))...) })
	for _, d := range found {
		t.Errorf("%s\n%s", d.name, d.detail)
	}
}

// intended returns the text of a release file, and that of the files it includes.
func intended(t *testing.T, release string) (own, included string) {
	text, err := os.ReadFile(filepath.Join("releases", release+".txt"))
	require.NoError(t, err)
	own = regexp.MustCompile(`(?m)^include \S+`).ReplaceAllStringFunc(string(text), func(line string) string {
		direct, indirect := intended(t, strings.Fields(line)[1])
		included += direct + "\n" + indirect
		return ""
	})
	return own, included
}

// extract returns a directory with the source of a release.
func extract(t *testing.T, release string) string {
	if err := exec.Command("git", "cat-file", "-e", release+"^{commit}").Run(); err != nil {
		t.Skipf("release %s is not in the git history of this checkout (%v); use a full clone", release, err)
	}
	tree, archive := t.TempDir(), filepath.Join(t.TempDir(), "release.tar")
	tool(t, root, "git", "archive", "-o", archive, release)
	tool(t, tree, "tar", "-xf", archive)
	return tree
}

// build compiles the command in tree and returns the path of the binary.
func build(t *testing.T, tree string) string {
	binary := filepath.Join(t.TempDir(), "jlq")
	tool(t, tree, "go", "build", "-buildvcs=false", "-o", binary, "./cmd/jlq")
	return binary
}

// tool runs a program that must succeed and returns its stdout.
func tool(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s\n%s", cmd, &stderr)
	return string(out)
}

// unexplained describes the differences that the text of a release file does not
// list. It also reports the file's own entries that match nothing, because they
// would hide a later regression.
func unexplained(found []difference, own, included string) (problems []string) {
	listed := make([]bool, len(found))
	for line := range strings.Lines(own + "\n" + included) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		pattern, reason, _ := strings.Cut(line, " => ")
		re, err := regexp.Compile("^(?:" + pattern + ")$")
		if err != nil || reason == "" {
			problems = append(problems, "entry is not REGEXP => REASON: "+line)
			continue
		}
		used := false
		for i, d := range found {
			if re.MatchString(d.name) {
				listed[i], used = true, true
			}
		}
		if !used && strings.Contains(own, line) {
			problems = append(problems, "entry matches no difference: "+line)
		}
	}
	for i, d := range found {
		if !listed[i] {
			problems = append(problems, fmt.Sprintf("%s\n%s", d.name, d.detail))
		}
	}
	return problems
}

func TestOnlyListedDifferencesPass(t *testing.T) {
	found := []difference{{"file: cat", "a"}, {"file: cat -r", "b"}}
	require.Empty(t, unexplained(found, "# comment\n\nfile: cat.* => was wrong\n", ""))
	require.Empty(t, unexplained(found, "", "file: cat.* => was wrong\nx => y"))
	require.Equal(t, []string{"file: cat -r\nb"}, unexplained(found, "file: cat => was wrong", ""))
	require.Equal(t, []string{"entry matches no difference: x => y"}, unexplained(nil, "x => y", ""))
	require.Len(t, unexplained(found, ".*", ""), 3, "an entry without a reason allows nothing")
}
