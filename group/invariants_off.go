//go:build !race && !invariants

package group

// invariants is false in ordinary builds, which reuse a [Message] after its ack.
const invariants = false
