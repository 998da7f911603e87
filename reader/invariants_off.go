//go:build !race && !invariants

package reader

// invariants is off in this build, so a reader does not overwrite the data of an expired [Record] to expose callers
// that keep it.
const invariants = false
