// Package testplan decides which tests run, how many cases they try, and with which seed.
//
// One environment variable selects a [Level], and another the random inputs:
//
//	TESTPLAN=default  ordinary behavior; this is what a plain go test runs
//	TESTPLAN=ci       also slow tests, with a sample of the largest matrices
//	TESTPLAN=full     every test and every case
//	TESTPLAN_SEED=N   other samples and random inputs (default 1)
//
// A test declares its own level with [From] or [Concurrent], and its number of cases at each
// level with [Count] or [Sample]. A test that declares nothing always runs.
//
// The race detector makes tests about ten times slower, so it lowers the level by one.
//
// Importing the package also gives the seed to pgregory.net/rapid.
package testplan

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
)

// Level says how thorough a run is. Each level includes the ones before it.
type Level int

const (
	Default Level = iota // a plain go test
	CI                   // .ci/run, on every commit
	Full                 // .ci/run full
)

var levelNames = []string{"default", "ci", "full"}

// String returns the value of TESTPLAN that selects the level.
func (l Level) String() string { return levelNames[l] }

// ParseLevel is the inverse of [Level.String].
func ParseLevel(name string) (Level, error) {
	i := slices.Index(levelNames, name)
	if i < 0 {
		return 0, fmt.Errorf("unknown level %q; use one of %v", name, levelNames)
	}
	return Level(i), nil
}

// requested returns the level in TESTPLAN. It panics on a misspelled one, which would
// otherwise pass with fewer tests than its author expects.
func requested() Level {
	level, err := ParseLevel(cmp.Or(os.Getenv("TESTPLAN"), Default.String()))
	if err != nil {
		panic("TESTPLAN: " + err.Error())
	}
	return level
}

// current returns the level that applies to this process.
func current() Level {
	if Race {
		return max(Default, requested()-1)
	}
	return requested()
}

// Runs reports whether this run includes the work of a level.
func Runs(level Level) bool { return current() >= level }

// From skips the test in a run below the level, unless -run spells out the test's name.
// Declare [CI] for crash and fault matrices, large inputs, checks of the repository, and
// tests that build or need another program.
func From(t testing.TB, level Level) {
	t.Helper()
	if !Runs(level) && !named(t) {
		t.Skipf("level %v: set TESTPLAN, or name the test with -run", level)
	}
}

// Concurrent declares a test of level [CI] whose subject is goroutines that share memory.
// Unlike other tests of that level, it also runs under the race detector on every commit.
func Concurrent(t testing.TB) {
	t.Helper()
	if requested() < CI {
		From(t, CI)
	}
}

// named reports whether the pattern of -run has the whole name of t's top-level test as a word.
func named(t testing.TB) bool {
	name, _, _ := strings.Cut(t.Name(), "/")
	pattern := flag.Lookup("test.run").Value.String()
	words := strings.FieldsFunc(pattern, func(r rune) bool { return strings.ContainsRune("^$|()/", r) })
	return slices.Contains(words, name)
}

// Count returns the value for the level of this run, such as a number of iterations.
func Count[T any](byDefault, inCI, inFull T) T {
	return []T{byDefault, inCI, inFull}[current()]
}

// All is the size of a sample that leaves nothing out.
const All = math.MaxInt

// Sample returns the given number of cases for the level of this run, and all of them at
// level [Full]. They are chosen by [Rand], and keep their order.
func Sample[T any](t testing.TB, cases []T, byDefault, inCI int) []T {
	t.Helper()
	var picked []T
	for _, i := range Indexes(t, len(cases), byDefault, inCI) {
		picked = append(picked, cases[i])
	}
	return picked
}

// Indexes is [Sample] for the integers in [0, total).
func Indexes(t testing.TB, total, byDefault, inCI int) []int {
	t.Helper()
	picked := Rand(t).Perm(total)[:min(total, Count(byDefault, inCI, All))]
	slices.Sort(picked)
	return picked
}
