// Package mirror copies a log to another location, with its offsets and bytes unchanged.
//
// Start with [Copy], which creates or updates a copy, and [Check], which compares a copy with
// its source:
//
//	result, err := mirror.Copy(ctx, "orders", "/backup/orders", &mirror.Options{Follow: true})
//
// The source is a partition, a plain file or a topic. The destination is a partition or a
// topic. Either may be on a cluster or in object storage; see [example.com/jlq/cluster.Connect]
// and [example.com/jlq/bucket.Connect].
//
// # Checksums
//
// The destination computes its own checksums, so a record that was already damaged in the source
// would look intact there. To prevent that, [Copy] reads each checksum block of the source whole,
// and stores records from the buffer that it checked. Records without a checksum are copied
// unchecked. Those are the records of a plain file or a cluster, and the latest ones of a running
// writer.
//
// # Divergence
//
// Copy continues at the destination's next offset, and needs no other record of progress. Before
// each update, it checks that the source has the same record before that offset. At the start, it
// also compares the last 1,000 records that both logs hold. In object storage it reads at most four
// objects for this, unless the IDs of the logs differ. Every append is conditional on the next
// offset, so a second writer causes an error instead of a duplicate.
//
// Copy only appends. If a local destination lacks a sealed segment, or has one of the wrong size, Copy stores the new
// records and then fails. It finds that from the sizes of the files, once for each call.
//
// # Validation
//
// A local destination records the validation mode of its source, so that both are verified and repaired alike. Copy
// never refuses a record for not being JSON. It stores such a record in the mode frame, and returns to the mode strict
// after it. partition.json then counts all earlier records as unchecked. A source that records no mode counts as
// strict, until a call meets a line in it that is neither JSON nor blank.
//
// # Idempotency keys
//
// Between directories, each keyed batch is stored in one atomic append with its entry of the batch journal. So the copy
// never ends within such a batch, and has the keys of exactly the records that it holds. Keys that an older release left
// out are added first, and only their batches can span segments. A cluster or bucket neither gets nor gives keys. It
// notes in partition.json.batches that its source had some, so that Copy warns only of logs that lose any.
//
// # Erasures
//
// A record that is erased or masked when it is copied arrives in that form, and is listed in the destination first. A
// record that is erased later stays in the destination, with [ErrErasedKept], until Options.Erasures applies the erasure.
// Comparisons ignore the bytes that either log lists as erased. Records on a cluster or in object storage never change,
// so the list there has only those that arrived erased.
//
// Any destination remembers its unapplied erasures in partition.json.unapplied. That is a separate file, because readers
// and repairs apply what the ordinary list has. Copy cannot tell a restore from a mirror of a mirror, so it treats both
// alike. It applies the erasures that the source remembers to each batch before it stores that batch, so no interrupted
// restore leaves the erased bytes. In an audit log, it applies only the signed ones. For records that the destination
// already has, they are reported and remembered in turn.
// A destination forgets an erasure once the source has the record again and does not remember the erasure.
//
// # Identity
//
// A copy has the ID of its source, so a position in one is valid in the other. A destination
// with another ID takes that of the source after all partitions are compared, and before it
// gets a record. Copy refuses a destination that began as another log, unless its records show
// that it is a copy.
//
// # Durability
//
// Only durable records are copied, so a power loss cannot make the source reuse an offset
// that the destination holds. A cluster and a SyncAlways writer publish only durable
// records. For any other source, Copy first syncs the file that holds the last record.
//
// # Audit logs
//
// Copy needs no key. It checks the source's checkpoint against the key in its history, and
// then reads the newly signed records twice. The first pass adds them to the right edge of the
// destination's tree, and must arrive at the signed root. It keeps only a SHA-256 digest of each
// batch. The second pass stores the batches that still have their digests. The source's hashes
// are needed only for records that were trimmed before the first copy.
//
// A local destination computes its hash files from its own records. A cluster can drop its oldest
// records at any time, before they could be hashed, so Copy stores the hashes of each batch first.
// The cluster keeps these files with the log:
//
//	audit.tilesN.K     the hashes of audit.tilesN from number 2,048*K on
//	audit.edge-OFFSET  the hashes of up to 256 records from OFFSET on
//	audit.history      as in a partition
//	audit.checkpoint   as in a partition
//	audit.frontier     the right edge of the checkpoint's tree; a cache that the root confirms
//
// If the stored hashes do not lead to the destination's root, as in a copy by release 0.2.0,
// Copy first derives them from its records. The source supplies those of dropped records.
//
// # Groups and settings
//
// Unless Options.NoGroups is set, Copy reads the offsets, the redrive states and the settings of the source
// before its records, and stores them afterward. It locks no partition. Instead it leaves a group
// alone that has members in the destination, and raises the generation of each offset that it
// stores, so that a consumer that has just joined cannot commit over it.
//
// Offsets and settings can change in any direction, so a comparison cannot tell a stale copy from
// one that is in use. The destination's jlq-mirror.json therefore has a digest of each version that
// Copy stored. Copy replaces only a version that this file lists, in the destination or in the
// source. Accepting the source's list lets a log that was migrated be copied back. A restore leaves the same list, so it
// does not count for settings that an earlier Copy to the destination has found there.
//
// # Retention
//
// A local destination is trimmed only by the limits that 'jlq config' has set there. That command records them in
// jlq-mirror.json, with the path and inode of the log, so a copy of the files does not inherit them. It cannot do so
// before the first Copy, which therefore accepts the limits of an empty destination with an ID of its own. Before it
// opens a writer, Copy lists every other limit as inert. One that no mirror has stored is also doubtful. Every Copy then
// warns, until 'jlq config' stores the limit again or removes it.
//
// 'jlq trim' ignores the inert limits too, until another program appends. partition.Open refuses a backup that exceeds
// them. A copy from a backup omits the backup's own limits, unless Options.Groups is set.
//
// Retention in the source waits for the mirror's consumer group; see [Options].NoHold. An update registers none in a
// source that is itself a destination, because it may be a restore, unless the destination had such a group before.
// partition.json shows that a mirror wrote a log last.
// On a cluster or in the validation mode frame it cannot, so jlq-mirror.json has the end that the last Copy left.
// The group is named after the destination's path. A local destination remembers it, so that Copy can delete it after a
// rename, or when a link leads to the same directory.
//
// Retention can move the start of the source at any time. So Copy reads the first batch before
// it decides where the copy starts, and then moves an empty destination to that offset. Once the
// destination holds a record, records that are trimmed before they are read are a divergence.
//
// # Object storage
//
// Each batch becomes an immutable object, so a follower copies at intervals instead of at once; see
// [Options].MaxLag. Signed records become visible only with their checkpoint, and the mirror's
// consumer group keeps them in the source until then. Mirrors of the same source may overlap.
// Package internal/archive has the crash table.
//
// # Crashes
//
// The hold is the consumer group that keeps uncopied records in the source, and the frontier is
// the right edge of an audit log's tree. The next call continues from each of these states:
//
//	a crash before this step     leaves
//	register the hold            nothing
//	list the existing limits     a hold, and an unchanged destination
//	create each log              a hold on all records; an empty directory, or some empty logs
//	write topic.json             empty logs that the topic does not list, or no topic yet
//	fill in missing hashes       hashes that do not lead to the root; the next call starts over
//	remove its ID from groups    the old ID and the old records, which the next call compares again;
//	                             a log that Copy created has the source's ID from the start
//	take the source's ID         the same, with groups that rely on their checks
//	move the start               an empty log at the old or the new offset; recovery recreates
//	                             its index and partition.json
//	store the trimmed hashes     an empty log; each file of hashes is absent or whole
//	check the root               unconfirmed hashes, which the next call copies again
//	add the missing keys         the old journal, which is replaced atomically
//	forget the copy's end        the old records, and the end that matches them
//	store a batch's hashes       on a cluster, the hashes of all stored records that were signed
//	list a batch's erasures      the same
//	change the validation mode   the old mode, which fits all stored records; the next record changes it
//	append a batch               a checked prefix of the source; recovery removes a torn record, and
//	                             the records and keys of an unfinished atomic append; hashes without
//	                             records are ignored and later overwritten; erasures without records
//	                             keep other writers out until the next call or a repair
//	hash the records             records that no checkpoint covers yet; the next root includes them
//	replace the history          the same, with hashes that are ignored and later overwritten
//	replace the checkpoint       the same, with events that are ignored
//	replace the frontier         a stale frontier; the next update hashes the whole stream once
//	apply an erasure             the old records, and their signed erasure in an audit log; package
//	                             erase has the steps, which the next call with Options.Erasures repeats
//	remember the other erasures  the old list, which is replaced atomically; it may lack new erasures,
//	                             and those that were applied meanwhile are ignored
//	list the new digests         records that no group has consumed yet
//	copy the dead letters        the old and the new versions, both replaceable
//	replace redrive.json         dead letters that are pending, though the source may have settled them
//	replace offsets.json         dead letters of records that are delivered again
//	list the new limits          current groups with the old settings
//	replace the settings         the same; the old and the new limits are inert
//	drop the old limits          the new settings; the old and the new limits are inert
//	drop the old digests         a complete copy
//	record the copy's end        a possible copy: it may get a hold, but its copied limits stay inert
//	advance the hold             a hold that keeps more records than necessary
//	delete the earlier hold      two holds; the ledger still names the earlier one
//	record the hold's name       the earlier name, which the next call replaces
package mirror
