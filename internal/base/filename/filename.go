// Package filename owns the names of the files that jlq stores; see docs/reference/format.md.
//
// Code that creates a file takes its name from the constants and functions here. Code that
// lists a directory asks [Classify] what each entry is. The package does no I/O.
package filename

import (
	"path/filepath"
	"strconv"
	"strings"
)

// Names of the files that describe a log or topic.
const (
	Partition = "partition.json"
	ID        = Partition + ".id" // older releases can create a log beside a file with this prefix
	Batches   = Partition + ".batches"
	Erasures  = Partition + ".erasures"
	Unapplied = Partition + ".unapplied" // the erasures that a mirror remembers, but has not applied
	Blanks    = Partition + ".blanks"    // on a cluster only: where the log may have blank lines
	Topic     = "topic.json"
	TopicLock = Topic + LockExt   // is created before topic.json, and stays
	Config    = "jlq-config.json" // users may keep their own config.json with a log
	Mirror    = "jlq-mirror.json" // the groups and settings that a mirror has stored
	Sizes     = "sizes.json"      // caches the sizes of records; only a log without segments has it
	DirLock   = "lock"            // stands in for its directory where that cannot be locked
)

// Names of the files of consumer groups. A plain file's path and a dot precede the first three.
const (
	Offsets = "offsets.json"
	Groups  = "groups"
	Dead    = "dead"
	Members = "members"      // in a group's directory
	Holder  = "holder"       // in the directory of a claim
	Redrive = "redrive.json" // in a partition of dead letters
	Spares  = "jlq-spare"    // among the groups' directories: has the files that replace offsets.json on a full disk
	Next    = "next"         // a link to one of those files that is about to become offsets.json
	Reserve = "reserve"      // beside those files: holds disk space for a dead letter or a trim
)

// Extensions of the files of a segment. A number follows each infix.
const (
	RecordsExt    = ".jsonl"
	CompressedExt = RecordsExt + ZstdExt
	IndexExt      = ".index"
	ChecksumsExt  = ".crc"
	HashesExt     = ".hashes"
	SearchExt     = ".search"
	TornInfix     = ".torn-"    // bytes that were truncated or overwritten
	UnsavedInfix  = ".unsaved-" // records from before an edit

	// EvidenceExt names the lengths and checksums of records that a repair gave up. Older releases know this name from
	// plain files, and so delete the file with its log.
	EvidenceExt = IndexExt + RecountExt
)

// Extensions that are added to the name of another file.
const (
	ZstdExt       = ".zst"
	LockExt       = ".lock"
	TempExt       = ".tmp"     // is renamed when it is complete
	NewExt        = ".new"     // a membership file that is not locked yet
	LeavingSuffix = "-leaving" // follows the ID of a member that wants no partitions
	PrevExt       = ".prev"    // the previous version
	JournalExt    = ".journal" // the changes since the file was written
	BadExt        = ".bad"     // a damaged file that was replaced
	AheadInfix    = ".ahead-"  // a replaced checkpoint, followed by the number of records that it signed
	RecountExt    = ".recount" // an empty file that marks an index as covering lines that are blank or misencoded
	AlertStateExt = ".state"   // the state of the alerts of a server
	SeenExt       = ".seen"    // what the monitor of an audit log has reported
)

// Names of the files of an audit log; see package merkle. A number follows each prefix.
const (
	Checkpoint      = "audit.checkpoint"
	SpareCheckpoint = "00000000000000000000.checkpoint" // sorts first, and older releases treat it as their own
	History         = "audit.history"
	Frontier        = "audit.frontier" // on a cluster only: caches the frontier of the checkpoint's tree
	TilesPrefix     = "audit.tiles"
	EdgePrefix      = "audit.edge-"
)

// Names that only a log in object storage has; see package archive.
const (
	Catalog   = "jlq-catalog.json"
	Probe     = "jlq-probe"
	PageInfix = ".catalog-" // between a base offset and a hash
)

// Names that other programs choose.
const (
	LegacyRecordsExt = ".records"   // a plain file whose index replaces this extension
	LostAndFound     = "lost+found" // in the root of a file system
)

// IsDesktop reports whether a name is one that Finder or Explorer gives to the files that it leaves in
// any directory. macOS keeps the attributes of NAME in ._NAME where the file system has no place for them.
func IsDesktop(name string) bool {
	return name == ".DS_Store" || strings.HasPrefix(name, "._") || strings.EqualFold(name, "desktop.ini") || strings.EqualFold(name, "Thumbs.db")
}

// BaseDigits is the number of digits of the base offset in the name of a segment's file.
const BaseDigits = 20

// AppendBase appends a base offset, padded to [BaseDigits] digits.
func AppendBase(dst []byte, base uint64) []byte {
	var digits [BaseDigits]byte
	for i := BaseDigits - 1; i >= 0; i, base = i-1, base/10 {
		digits[i] = '0' + byte(base%10)
	}
	return append(dst, digits[:]...)
}

// cutBase splits a name after its first BaseDigits bytes, if they are all digits.
func cutBase(name string) (digits, rest string, ok bool) {
	if len(name) < BaseDigits || !isNumber(name[:BaseDigits]) {
		return "", name, false
	}
	return name[:BaseDigits], name[BaseDigits:], true
}

// IndexOf returns the path of the index of a records file. The extension of a segment's
// file, or [LegacyRecordsExt], is replaced. Any other name is extended.
func IndexOf(records string) string {
	name := filepath.Base(records)
	if stem, ok := strings.CutSuffix(name, LegacyRecordsExt); ok && stem != "" {
		records = strings.TrimSuffix(records, LegacyRecordsExt)
	} else if _, rest, ok := cutBase(name); ok && rest == RecordsExt {
		records = strings.TrimSuffix(records, RecordsExt)
	}
	return records + IndexExt
}

// Numbered returns the nth choice for a name that may be taken: name, name-1, name-2 and so on.
func Numbered(name string, n int) string {
	if n == 0 {
		return name
	}
	return name + "-" + strconv.Itoa(n)
}
