// Package offsets reads and writes offsets.json, which stores the committed
// offsets of a log's consumer groups.
//
// # On disk
//
// [Locate] finds the files of a topic, a standalone partition or a plain file. A
// partition inside a topic uses the topic's files.
//
//	topic or partition DIR            plain file F
//	DIR/offsets.json                  F.offsets.json
//	DIR/offsets.json.lock             F.offsets.json.lock
//	DIR/offsets.json.journal          F.offsets.json.journal
//	DIR/groups/<group>/<partition>/   F.groups/<group>/0/
//	DIR/dead/<group>/<partition>/     F.dead/<group>/0/
//
// offsets.json is one line of JSON:
//
//	{"format":1,"groups":{"billing":{"orders-0":{"next":89055,"check":"9f86d081884c7d65","gen":7,"held":true,"attempts":0}}}}
//
// An entry's key is the topic name and partition number, or "0" outside a topic.
// Offsets are exact up to 2^63-1. Unknown fields are ignored, and the next write
// drops them. A higher format is rejected. A duplicate key, an invalid number or
// name, or an entry without next counts as damage.
//
// An entry has one more field while records at or above next are acknowledged
// or have failed. Here record 0 was nacked twice and 1 to 4999 are finished:
//
//	"progress":{"acked":[[1,5000]],"nacks":[[0,2]],"check":"9f86d081884c7d65"}
//
// A version that does not know [Progress] delivers those records again. It drops
// the field whenever it writes the file, so the field is never stale.
//
// The optional "ordered":["billing"] follows "groups", and lists the ordered groups. It changes only in an [Update],
// together with the registration or deletion of the group, and never in the journal:
//
//	a crash during                        leaves
//	the first ordered join                no group, the group as it was, or the ordered group; nothing was delivered yet
//	the deletion of the group             the ordered group, or neither the group nor its name in the list
//	a mirror's copy of the group          the old offsets and order, or the new offsets and order
//
// # Updates
//
// A backend without segments replaces the file by compare-and-swap, and has no lock or previous version. There,
// [Announce] adds "trims":{"orders-0":89000} to the file before a trim. The rest of this comment is about local files.
//
// [Update] waits a bounded time for offsets.json.lock, which is created on first
// use and never removed. It replaces the file atomically and keeps the previous
// version as offsets.json.prev. The first version is written under both names,
// which distinguishes a lost file from one that never existed. [Settle] does the
// same for the last version when a member closes.
//
//	power fails before                    result
//	the temporary file is synced          no change
//	the old version gets a second link    no change, apart from unused temporary files
//	that link replaces .prev              offsets.json is unchanged; .prev may be the same file
//	offsets.json is replaced              likewise
//	the directory is synced               the complete old or new version; .prev is the old
//	                                      version or its predecessor
//
// # Journal
//
// [Committer.Append] commits with one sync. Under the lock, it appends each changed entry to
// offsets.json.journal:
//
//	{"group":"billing","partition":"orders-0","entry":{"next":89056,…},"sum":"215ddd5567ca2590"}
//
// The sum covers the line, and the bytes and time of offsets.json. Readers apply the last valid line of each entry. Every
// Update stores the result and removes the journal. Any other change to offsets.json makes the sums wrong, so the lines
// are ignored. A line only moves a group forward in a partition, so ignoring one repeats records, but never skips any.
//
//	power fails before                    result
//	the journal's name is synced          no change; the journal has no line of this member yet
//	the line is synced                    each entry is old or new; a torn line is ignored
//	Update has synced the directory       the old version with its journal, or the new version
//	the removal of the journal is synced  the new version, for which the journal is stale
//	a retry has synced the directory      as before the retry, which removes the journal only then
//
// After any error of the journal, the member replaces offsets.json before it appends again.
//
// # Damage
//
// If offsets.json is missing or invalid, .prev is used and a [Fallback] reports
// it. Update moves an invalid file to offsets.json.bad (or .bad-1, …). It leaves
// .prev in place, so a crash during that update leads to the same fallback.
//
// If .prev is also unusable, the error matches [ErrDamaged] and nothing changes.
// No group silently restarts. The same applies if both files are missing but the
// groups directory exists. A group must therefore be registered before anything
// is created in that directory.
//
// [Read] takes no lock and writes nothing. It retries once if the file seems
// lost, because another process may be creating it for the first time.
package offsets
