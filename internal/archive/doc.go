// Package archive stores the copy of a log as immutable objects in a bucket. It is a read-only
// [store.Backend], with a [Writer] for the mirror. docs/format.md specifies the objects:
//
//	jlq-catalog.json      the head: the checkpoint, and the list of the other objects
//	BASE.jsonl.zst        the records from offset BASE on, in the form of a compressed segment
//	BASE.search           their search index
//	BASE.hashes           their leaf hashes, in an audit log
//	BASE.catalog-HASH     a page: 32 consecutive entries that have left the head
//	audit.history-HASH    a version of the history
//	audit.tilesN.K        the hashes above the leaves; see [merkle.Parts]
//	audit.edge-OFFSET     the leaves of records that were trimmed before the copy
//
// # Concurrent writers
//
// No lock is needed. A records object is stored only if its key is absent, so each offset has
// one successor, and the objects never overlap. A writer that finds the key taken adopts the object
// if it holds the same records. The other objects are derived from the records, so all writers
// store the same bytes. Last, the head is replaced if its ETag is unchanged. That publishes the
// records, together with their checkpoint.
//
// # Crashes
//
//	a crash before this step      leaves
//	create the head               nothing
//	store the trimmed hashes      an empty log
//	store the records             the previous state; in an audit log, also unpublished objects
//	store the index and hashes    an unpublished records object, which the next writer adopts
//	store a page or the history   the same, with derived objects that the next writer stores again
//	replace the head              the same, with objects that no head may ever name
//
// # Versions
//
// Object Lock protects versions, not keys: a delete or an overwrite succeeds, and hides the locked
// version. So a read that finds an object missing or changed tries its earlier versions.
package archive
