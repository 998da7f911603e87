//go:build race || invariants

package reader

// invariants makes a reader overwrite the data of a [Record] as soon as it expires, so that a
// caller that keeps a slice fails its own tests.
const invariants = true
