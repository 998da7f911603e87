//go:build race || invariants

package group

// invariants disables the reuse of messages, so that acking a stale [Message] panics.
const invariants = true
