// Package archive stores the copy of a log as immutable objects in a bucket. It is a read-only
// [store.Backend], with a [Writer] for the mirror. docs/reference/format.md specifies the objects:
//
//	jlq-catalog.json      the head: the checkpoint, the erasures, and the list of the other objects
//	jlq-probe             the target of the test of conditional writes; no reader needs it
//	BASE.jsonl.zst        the records from offset BASE on, in the form of a compressed segment
//	BASE.search           their search index
//	BASE.hashes           their leaf hashes, in an audit log
//	BASE.catalog-HASH     a page: up to 32 consecutive entries that have left the head
//	audit.history-HASH    a version of the history
//	audit.tilesN.K        the hashes above the leaves; see [merkle.Parts]
//	audit.edge-OFFSET     the leaves of a tile, up to the last offset at which an object begins or ends
//
// # Concurrent writers
//
// No lock is needed. A records object is stored only if its key is absent, so each offset has
// one successor, and the objects never overlap. A writer that finds the key taken adopts the object
// if it holds the same records. The other objects are derived from the records, so all writers
// store the same bytes. Last, the head is replaced if its ETag is unchanged. That publishes the
// records, together with their checkpoint. A trim replaces the head in the same way. Before its first
// write, a process checks that the store enforces both conditions, and finds the form of ETag that it accepts.
//
// # Crashes
//
//	a crash before this step      leaves
//	create the head               at most the probe object, which is no log
//	store the trimmed hashes      an empty log
//	store the records             the previous state; in an audit log, also unpublished objects
//	store the index and hashes    an unpublished records object, which the next writer adopts
//	store a page                  the same, with derived objects that the next writer stores again
//	renew the shared objects      the same, with objects that no head may ever name
//	replace the head              the same; the head has its old date, so the next writer renews again
//
//	in a trim
//	store the edge                the previous state
//	store the shortened pages     the same, with an edge that repeats hashes
//	replace the head              the same, with pages that no head may ever name
//
// # Lifecycle rules
//
// A rule expires every object above some age, or makes it cold. So all that a records object needs
// must be as young as that object:
//
//	object              later records need          it is young enough, because
//	records, search     nothing
//	hashes              the leaves of their tile    the edge repeats them
//	edge                those leaves                it is stored with each object that begins in its tile
//	page                their entries               it is stored after them; a trim shortens a copy
//	tiles, history      all of it                   it is renewed with the head; if large, once a day
//	head                all of it                   it is stored with them, and once a day in a quiet log
//	heads of a topic    all of them                 the mirror calls [Renew]
//
// Releases up to 0.3.0 renew nothing. A writer takes what has expired since from the [Original].
//
// # Versions
//
// Object Lock protects versions, not keys: a delete or an overwrite succeeds, and hides the locked
// version. So a read that finds an object missing or changed tries its earlier versions.
// A writer does not continue a log that is hidden as a whole, because those versions may expire.
package archive
