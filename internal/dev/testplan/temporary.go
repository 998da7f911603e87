package testplan

import "testing"

// Slow is From at level CI.
func Slow(t testing.TB) { From(t, CI) }
