//go:build !race && !invariants

package group

// invariants is off, so messages are reused.
const invariants = false
