// Package group implements consumer groups. The members of a group share the
// partitions of a log, each record is delivered at least once, and the group's
// offsets are stored on disk.
//
// Start with [Open] and [Group.Join]. Then loop over [Member.Messages] and call
// [Message.Ack] for each, or pass a function to [Member.Handle]:
//
//	g, err := group.Open("orders", "billing", nil)
//	...
//	m, err := g.Join(ctx)
//	...
//	defer m.Close()
//	for msg, err := range m.Messages(ctx) {
//		...
//		msg.Ack()
//	}
//
// A group consumes a topic, a standalone partition directory or a plain file. A
// group opened on one partition of a topic uses the topic's offsets.
//
// # Files
//
//	orders/offsets.json                committed offsets of all groups
//	orders/offsets.json.lock           locked while offsets.json is updated
//	orders/offsets.json.journal        commits that offsets.json does not have yet
//	orders/groups/billing/0/           locked by the holder of partition 0
//	orders/groups/billing/0/holder     member ID of that holder
//	orders/groups/billing/members/ID   locked while the member is alive
//	orders/dead/billing/0/             dead letters of partition 0
//
// A standalone partition keeps these files in its own directory. A plain file F
// uses F.offsets.json, F.groups/ and F.dead/. The kernel releases the locks when
// a process exits for any reason. The groups directory holds no durable state.
//
// # Rebalancing
//
// There is no coordinator. A member registers the group, creates and locks its
// membership file, and then claims partitions. Twice a second it lists the live
// members, computes its share, and releases or claims partitions to match. If
// the partitions do not divide evenly, the oldest members get one more. A member
// opened on a single partition has priority for that partition.
//
// To claim a partition, a member locks its directory, validates the committed
// offset against the log, and durably increments the partition's generation. It
// also increments the attempt count if the previous holder crashed with records
// in flight.
//
// Each partition is handed over by itself. The member stops its delivery, waits
// for its messages in flight (see Options.DrainTimeout), commits and unlocks. The
// other partitions go on meanwhile. If it has a choice, a member keeps the
// partitions with the oldest running jobs. A member that is slow to stop also
// locks members/ID-leaving, and the others then divide its share.
//
// Before a member delivers the first record, it durably sets the partition's Held
// flag in the offsets file, so that the next holder can detect a crash. The same
// write sets the flag of its other partitions that are about to deliver. A commit
// clears the flag if no message is awaiting an ack or nack.
//
// A commit checks the generation under the lock of the offsets file. If the
// member lost the partition, because the lock directory was removed or the group
// was reset, the commit fails with [ErrFenced] and leaves its offset unchanged.
// One atomic file replacement commits all of a member's partitions.
// [Member.CommitSync] appends to a journal instead, with one sync for all
// partitions and concurrent calls. offsets.json follows within a second.
//
// # Delivery
//
// [Member.Messages] reads records on the calling goroutine, and an ack costs one
// atomic operation. A delivered record is in flight until it is finished, which
// means acked or dead-lettered. Options.MaxInFlight limits these records, and
// the committed offset never passes one.
//
// A nacked record is retried with exponential backoff while later records
// continue. After its last attempt it is appended to the dead-letter partition.
// The dead letter is durable before the record is committed:
//
//	{"time":"…","group":"billing","partition":"orders-0","offset":42,"attempts":5,"error":"…","record":{…}}
//
// With Options.Ordered, a partition has one unfinished record at most, so a retry holds up the later
// ones. After the last attempt, the member stops with a [*StuckError] instead of writing a dead letter.
// It also stops before a gap. The offsets file stores that the group is ordered, and all its members follow that.
//
// In the directory of the dead-letter partition, redrive.json lists the dead letters to redrive
// (wanted), their delivery counts (tried), and those that are done (settled). It
// is replaced atomically under redrive.json.lock. A delivery is counted before
// it happens. If it has not failed when the member releases the partition, the count is
// taken back. A dead letter is settled once it is acked or a new dead letter for
// its record is durable. [Group.DropDead] settles it too, so a member reads the
// file again before each delivery and each retry.
//
// # Changed records
//
// Delivery compares each block of records with its checksum. At a mismatch the
// partition fails, and is retried until the file is restored or repaired; see
// Options.OnMismatch. A retry delivers the bytes of the first attempt. Commits and
// lag compare no checksums, and a reset by time only warns.
//
// # Erased records
//
// An erased record is not delivered, and the group commits past it. It counts as lag until then. An erasure does not
// invalidate a committed offset or an ack. A running member applies it at once to retries and new dead letters, and
// within about two seconds to the records that it has read ahead. A record that is erased while it is in flight gets no
// dead letter. If it is masked, its dead letter omits the error, which may quote the text.
//
// # Restarts
//
// The committed offset is that of the first unfinished record. A commit also
// stores the acknowledged ranges above it and the nack count of each unfinished
// record. The next holder skips those ranges and continues the counts.
//
// A commit stores the lowest 1,024 ranges and 1,024 counts of a partition, which
// is all of them at the default MaxInFlight. One offsets file holds 262,144 in
// total. Beyond these limits, records are delivered again and counts restart.
// The same happens, with a warning to Options.Logger, if the last record that
// they describe is missing or has changed.
//
// # Restored and replaced logs
//
// A commit stores the log's ID and a check of the last consumed record. If the log contradicts them, the partition
// fails with [ErrLogTruncated] until the group is reset, and retention keeps all its records. If a running member
// finds that the log no longer has what it read, as after a restore, it reports the same error, discards its
// uncommitted acks, and claims the partition again. If the offsets were restored with the log, it continues at
// those.
//
// # Rotation
//
// The offsets of a plain file count the lines of one file of a rotated set. When
// all its records are finished and committed, one more commit moves the group to
// offset 0 of the next file. If the old file is gone, the partition fails with
// [ErrLogTruncated].
//
// # Crashes
//
// The next holder's behavior depends on the last step before the crash:
//
//   - The group was registered or its lock directories were created. Delivery
//     begins at the registered start offset.
//   - The generation was incremented. Nothing was delivered, so delivery begins
//     at the committed offset.
//   - The Held flag was set, or records were delivered but not committed. A record
//     may have caused the crash, so the next holder counts an attempt and redelivers
//     from the committed offset. For some seconds, it commits ahead of delivery how
//     far it may go.
//   - Such a commit completed. The unfinished records below its end are suspects. The
//     next holder delivers them one at a time, each after a commit that names it.
//   - A commit named a suspect that ran alone. The crash is blamed on that record only.
//   - Acks and nacks above the committed offset were committed. Acked records
//     are skipped and nack counts continue. No attempt is counted if all
//     unfinished records were waiting for a retry.
//   - A dead letter was written but not committed. The record is redelivered. A
//     second dead letter for it supersedes the first.
//   - A redriven record was acked but not marked as settled. It is delivered
//     once more.
//   - A commit renamed the file or wrote to the journal, and power failed before
//     the sync. Delivery begins at the old or the new offset.
//   - A commit completed. Delivery begins at the new offset.
//
// # Source files
//
// Read these files first: member.go joins a group, balance.go divides the partitions,
// claim.go locks one, deliver.go delivers its records, message.go takes the acks, and
// commit.go stores the offsets.
package group
