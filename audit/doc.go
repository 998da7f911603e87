// Package audit makes a log tamper-evident. Anyone with the public key can verify
// that no record was changed, inserted, removed or reordered. The records remain
// plain JSON lines.
//
// Start with [GenerateKey] and [Init] to sign a log, and with [Verify] to check it.
//
// The owner of the log creates the key and calls Init once. From then
// on, every writer needs the key in [partition.Options].SigningKey, including the
// writers of packages topic, queue and logsink. Reading and consuming need no key.
//
// An auditor calls Verify to check a whole log. [Prove] makes a short proof for
// one record, which [Check] validates without the log.
//
// # Checkpoints
//
// Each partition has a Merkle tree (RFC 6962) whose leaves are its records, without
// their newlines. A checkpoint (c2sp.org/tlog-checkpoint) is a signed statement of
// the tree's size and root hash. The writer signs only durable records. It signs
// within a second of an append, and on Sync, Roll and Close.
//
// An older copy of a log has valid signatures too, and the holder of the key can
// sign a different log. To detect both, keep the result of [Checkpoint] where the
// writer cannot change it, and pass it to Verify.
//
// # Crashes
//
// A crash can leave durable records that are not signed. The next writer cannot
// distinguish them from lines that were added by hand. It adopts them: it signs
// them and records their offsets under the signature. Until the key holder accepts
// those records with [Pending] and [Accept], Verify fails, and they have no valid proof.
//
// # Erasure
//
// The key holder can erase whole records with package erase. Each becomes a blank line,
// and the signed history keeps its leaf. The tree does not change, so saved checkpoints
// and proofs stay valid. Anyone who has that leaf can confirm a guess of the record.
// A line that is blanked without the key is a changed record.
//
// # Concurrency
//
// Init and [Rotate] take the write lock. The other functions take no lock and work
// while the log is appended to or trimmed.
package audit
