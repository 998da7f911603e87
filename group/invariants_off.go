//go:build !race && !invariants

package group

// invariants is true only in builds with the race or invariants tag, where acking a stale [Message] panics. Ordinary
// builds reuse a Message after its ack.
const invariants = false
