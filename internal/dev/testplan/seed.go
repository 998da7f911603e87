package testplan

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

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
				t.Logf("reproduce with TESTPLAN=%v TESTPLAN_SEED=%d", requested(), seed)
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
