// Package batches answers whether a batch was stored. It defines the atomic append that every
// writable backend implements, and the journal with which a local partition does so.
//
// A backend stores a [Request] whole or not at all. If the request has a key, the backend keeps an [Entry] for it, on
// the condition that the key's last entry is the one that the caller expects. Callers decide whether a request repeats
// an earlier one, so all backends share that rule.
//
// # Crash table
//
// A local writer stores the requests of concurrent callers as one batch in one segment. In this table, the mark is
// one byte appended to the index, and the intent is the journal's description of the write:
//
//	a crash before this step       leaves                          recovery
//	1 mark the index               nothing                         does nothing
//	2 write and sync the journal   a mark, maybe an intent         removes both
//	3 write and sync the records   an intent and some of the bytes quarantines them, voids the intent
//	4 publish the records          an intent and all of the bytes  publishes them, commits the entries
//	5 commit the entries           the same, published             commits the entries
//
// Step 5 is not synced, because recovery can tell from the records whether they were stored. A trim syncs the journal
// before it deletes those records. [segment.Intent] explains the mark, and what recovery does if an older release has
// opened the log first.
//
// The records can be lost later, in a repair or a restore. An entry therefore has a hash of its records, and a repeated
// request counts as stored only if the log still has those records, or had them until a trim. It also counts if
// one of them is listed as erased or masked, or the repeat would bring that record back.
package batches
