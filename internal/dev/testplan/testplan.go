// Package testplan decides how much of an expensive test runs, and with which
// seed. A plain go test runs ordinary behavior and a sample of the rest; .ci/run
// runs nearly everything.
//
// Two environment variables control it:
//
//	TESTPLAN_FULL=1  run every case and the full number of iterations
//	TESTPLAN_SEED=N  select other samples and random inputs (default 1)
//
// .ci/run full derives the seed from the commit. A test that fails after using
// the seed logs the settings that reproduce it.
//
// Importing the package also gives the seed to pgregory.net/rapid.
package testplan

import (
	"cmp"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
)

// Full reports whether tests should run exhaustively. It is false with -short.
func Full() bool {
	return os.Getenv("TESTPLAN_FULL") == "1" && !(flag.Parsed() && testing.Short())
}

// Quick reports whether slow tests may be left out. They may not with TESTPLAN_FULL=1,
// or when -run selects tests.
func Quick() bool {
	return os.Getenv("TESTPLAN_FULL") != "1" && flag.Lookup("test.run").Value.String() == ""
}

// Slow skips the test in a [Quick] run. It is for crash and fault matrices, large inputs,
// checks of the repository and tests that build a program. .ci/run runs them all.
func Slow(t testing.TB) {
	t.Helper()
	if Quick() {
		t.Skip("slow; set TESTPLAN_FULL=1 or select it with -run")
	}
}

// Count returns full in a full run and quick otherwise.
func Count[T any](quick, full T) T {
	if Full() {
		return full
	}
	return quick
}

func parseSeed() (uint64, error) {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("TESTPLAN_SEED"), "1"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("TESTPLAN_SEED must be an unsigned integer: %w", err)
	}
	return seed, nil
}

// seeded holds the running tests that have called Seed, so that each logs once.
var seeded sync.Map

// Seed returns the seed of this run and logs it if t fails.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := parseSeed()
	if err != nil {
		t.Fatal(err)
	}
	if _, again := seeded.LoadOrStore(t, nil); !again {
		t.Cleanup(func() {
			seeded.Delete(t)
			if t.Failed() {
				t.Logf("reproduce with TESTPLAN_SEED=%d TESTPLAN_FULL=%d", seed, Count(0, 1))
			}
		})
	}
	return seed
}

// Rand returns a new generator whose sequence depends only on the seed and the
// name of t. It is not safe for concurrent use.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
}

// Indexes returns n of the integers in [0, total) in ascending order, chosen by
// [Rand]. A full run gets all of them.
func Indexes(t testing.TB, total, n int) []int {
	t.Helper()
	picked := Rand(t).Perm(total)[:Count(min(n, total), total)]
	slices.Sort(picked)
	return picked
}

// Sample returns n of the cases in their original order, chosen by [Rand]. A
// full run gets all of them.
func Sample[T any](t testing.TB, cases []T, n int) []T {
	t.Helper()
	var picked []T
	for _, i := range Indexes(t, len(cases), n) {
		picked = append(picked, cases[i])
	}
	return picked
}

// Few is like [Sample] in a [Quick] run, and otherwise returns all cases. Unlike the n of
// Sample and the quick value of [Count], its n never limits what .ci/run tests.
func Few[T any](t testing.TB, cases []T, n int) []T {
	t.Helper()
	if Quick() {
		return Sample(t, cases, n)
	}
	return cases
}
