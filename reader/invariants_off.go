//go:build !race && !invariants

package reader

// invariants is off: expired blocks are reused without being overwritten.
const invariants = false
