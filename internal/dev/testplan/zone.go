package testplan

import (
	"testing"
	"time"
	_ "time/tzdata" // A machine may lack the database of zones.
)

// InZone makes the named zone that of the machine until the test ends. It assigns to [time.Local], so the test must not be
// parallel, and no other goroutine may read the clock at its start or end.
func InZone(t testing.TB, name string) {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("TZ", name) // This also fails a parallel test.
	machine := time.Local
	time.Local = zone
	t.Cleanup(func() { time.Local = machine })
}
