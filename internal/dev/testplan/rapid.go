package testplan

import (
	"flag"
	"fmt"
	"os"
)

// init gives the seed to pgregory.net/rapid, which would pick a new one for each run.
// RAPID_SEED and -rapid.seed override it.
func init() {
	if os.Getenv("RAPID_SEED") != "" {
		return
	}
	if err := seedRapid(); err != nil {
		panic(err)
	}
}

// seedRapid does not import rapid, so that only the tests that use it pay for its start-up.
// Either package may therefore be initialized first.
func seedRapid() error {
	seed, err := parseSeed()
	if err != nil {
		return err
	}
	text := fmt.Sprint(max(seed, 1)) // rapid treats 0 as "random"
	if option := flag.Lookup("rapid.seed"); option != nil {
		return option.Value.Set(text)
	}
	return os.Setenv("RAPID_SEED", text)
}
