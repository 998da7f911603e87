// Package index reads, builds and checks .index files. An index holds the position
// of every line of a JSON-lines file, so any record can be found with one read.
//
// Start with [BuildFile], which creates or extends the index of a file in one pass, and
// [Span], which locates one record. A [Cursor] reads many entries. [Trusted] and
// [CheckFile] compare an index with its file.
//
//	if _, err := index.BuildFile(ctx, "app.jsonl", index.Path("app.jsonl"), nil); err != nil {
//		return err
//	}
//	start, end, err := index.Span(idx, 900_000_000) // idx is the open index
//
// # Bytes on disk
//
// An index is a sequence of entries and nothing else: no header, no padding,
// no checksum. An entry is an unsigned 64-bit position in big-endian byte
// order. An index of n records has n+1 entries: entry 0 is 0, entry i is the
// position of record i, and the last entry is the position just after the
// newline of the last indexed line.
//
//	records  {"n":0}⏎{"n":1}⏎{"n":22}⏎          25 bytes
//	         ^0      ^8      ^16      ^25
//	index    00 00 00 00 00 00 00 00             entry 0 =  0
//	         00 00 00 00 00 00 00 08             entry 1 =  8
//	         00 00 00 00 00 00 00 10             entry 2 = 16
//	         00 00 00 00 00 00 00 19             entry 3 = 25, the end
//
// The 16 bytes at position 8*i therefore give the start and end of record i, including
// its newline, and an index of size bytes describes size/8 - 1 records. Lines after the
// last entry are not indexed yet. A file shorter than 8 bytes is an empty index. Readers
// ignore a partial entry at the end.
//
// Every newline ends a record, so blank lines count. A carriage return or a byte order
// mark is part of its record. Bytes after the last newline are not yet a record. If lines are
// blank or not in UTF-8, [BuildFile] also creates an empty file, named like the index plus ".recount".
//
// On Linux, the writer of a plain file also sets the extended attribute "user.jlq" on the
// index. It records how far the file was synced, which saves the next writer work. It is
// safe to lose the attribute.
//
// # Concurrency and crashes
//
// Functions that take an [io.ReaderAt] keep no state, and are safe for concurrent use if
// their arguments are. An index grows only by appending entries, so it can be read while
// it is written. Get the size of the index before the size of the records: every entry
// then refers to a line within that size.
//
// An index can always be rebuilt from its records. A new index is written to a temporary
// file, synced and renamed, so a crash leaves either the old index or the new one. An
// existing index is extended in place. [Trusted] detects entries that a crash damaged,
// and BuildFile then rebuilds the index.
package index

import "example.com/jlq/internal/base/filename"

// EntrySize is the size of one entry in bytes. It is part of the file format.
const EntrySize = 8

// Path returns the path of the index for a records file. It normally appends ".index",
// as in "app.jsonl.index". It replaces the extension of "x.records" and of a segment
// file such as "00000000000000000000.jsonl".
func Path(records string) string { return filename.IndexOf(records) }

// Count returns the number of records that an index file of size bytes describes. It ignores
// a partial entry at the end.
func Count(size int64) uint64 {
	if size < 2*EntrySize {
		return 0
	}
	return uint64(size)/EntrySize - 1
}
