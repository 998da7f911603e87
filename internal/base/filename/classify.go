package filename

import (
	"path"
	"slices"
	"strconv"
	"strings"
)

// Kind identifies the files that code looks for in a listing.
type Kind uint8

// The kinds of files.
const (
	Other Kind = iota // described only by its owner and role

	Records
	Compressed
	Index
	Checksums
	Search
	Hashes
	Evidence   // describes lost records; beside a plain file, the same name marks the index
	Conversion // the output of a compression or decompression that has not finished
	Quarantine
	PartitionMeta
	TopicMeta
)

// Owner says what a file belongs to.
type Owner uint8

// The owners of files. Topics and standalone partitions both have groups and settings.
const (
	Foreign Owner = iota // not jlq's
	OfSegment
	OfAudit
	OfPartition
	OfTopic
	OfGroups
	OfSettings
)

// Role says what is lost with a file.
type Role uint8

// The roles of files. Data and Metadata are primary: nothing can recreate them.
const (
	Unknown   Role = iota // may hold anything
	Data                  // records, or the hashes that outlive them in an audit log
	Metadata              // describes data
	Derived               // can be computed from primary files
	Salvaged              // a copy of bytes that were removed from a log
	Transient             // a lock or an unfinished file
)

// Name describes an entry in the directory of a partition or topic. The zero Name describes
// a file of the user.
type Name struct {
	Kind  Kind
	Owner Owner
	Role  Role
	// Order ranks the files of a segment, and those of a topic, for removal. A removal that deletes them in ascending Order
	// is safe to interrupt.
	Order uint8
	rules rules

	HasBase bool   // the name is a segment's base offset below 2^63, alone or followed by a dot
	Base    uint64 // the base offset, if HasBase is set
}

// rules holds the properties that do not follow from a file's owner and role.
type rules uint8

const (
	reserved rules = 1 << iota
	beforePartition
	beforeTopic
	staged // the temporary name of a file that jlq makes
)

// row is a rule that classifies file names. It matches a name that consists of the field text and a remainder that the
// function tail accepts. The remaining fields, starting with kind, are the properties of such a name.
type row struct {
	based bool // the name starts with a segment's base offset, and text follows that
	text  string
	tail  func(string) bool // nil means that the name must end after text
	kind  Kind
	owner Owner
	role  Role
	order uint8
	rules rules
}

// table lists every name. The first matching row applies.
var table = []row{
	// No listing would find a checksum or search file alone, so those are removed before
	// the records. Readers ignore an index without records, so it is removed after them.
	{true, RecordsExt, nil, Records, OfSegment, Data, 3, reserved | beforePartition},
	{true, CompressedExt, nil, Compressed, OfSegment, Data, 4, reserved | beforePartition},
	{true, IndexExt, nil, Index, OfSegment, Derived, 5, reserved | beforePartition},
	{true, ChecksumsExt, nil, Checksums, OfSegment, Derived, 1, reserved | beforePartition},
	{true, SearchExt, nil, Search, OfSegment, Derived, 2, reserved | beforePartition},
	{true, TempExt, nil, Conversion, OfSegment, Transient, 0, 0},
	{true, IndexExt, isTemp, Other, OfSegment, Transient, 0, 0},
	{true, EvidenceExt, nil, Evidence, OfSegment, Derived, 0, 0},
	{true, EvidenceExt, isTemp, Evidence, OfSegment, Transient, 0, 0},
	{true, TornInfix, isNumberedCopy, Quarantine, OfSegment, Salvaged, 0, 0},
	{true, RecordsExt + TornInfix, isNumberedCopy, Quarantine, OfSegment, Salvaged, 0, 0},
	{true, UnsavedInfix, isNumberedCopy, Quarantine, OfSegment, Salvaged, 0, 0},
	{true, RecordsExt + UnsavedInfix, isNumberedCopy, Quarantine, OfSegment, Salvaged, 0, 0},
	{true, ZstdExt + BadExt, isCopy, Quarantine, OfSegment, Salvaged, 0, 0},
	// A plain log with one of these two names would share the index of a segment.
	{true, "", nil, Other, OfSegment, Unknown, 0, reserved},
	{true, LegacyRecordsExt, nil, Other, OfSegment, Unknown, 0, reserved},

	{true, HashesExt, nil, Hashes, OfAudit, Data, 0, reserved},
	{false, SpareCheckpoint, nil, Other, OfAudit, Metadata, 0, reserved},
	{false, SpareCheckpoint, isTemp, Other, OfAudit, Transient, 0, 0},
	{false, Checkpoint, nil, Other, OfAudit, Metadata, 0, reserved},
	{false, Checkpoint, isTemp, Other, OfAudit, Transient, 0, 0},
	{false, Checkpoint + AheadInfix, isNumberedCopy, Other, OfAudit, Salvaged, 0, 0},
	{false, Checkpoint + AheadInfix, isNumberedTemp, Other, OfAudit, Salvaged, 0, 0},
	{false, History, nil, Other, OfAudit, Metadata, 0, reserved},
	{false, History, isTemp, Other, OfAudit, Transient, 0, 0},
	{false, TilesPrefix, isNumber, Other, OfAudit, Data, 0, reserved},
	{false, TilesPrefix, isNumberedTemp, Other, OfAudit, Data, 0, 0},
	{false, EdgePrefix, isNumber, Other, OfAudit, Data, 0, reserved},
	{false, EdgePrefix, isNumberedTemp, Other, OfAudit, Data, 0, 0},

	{false, Partition, nil, PartitionMeta, OfPartition, Metadata, 0, reserved | beforePartition},
	{false, Partition, isTemp, Other, OfPartition, Transient, 0, beforePartition},
	{false, Partition + BadExt, isCopy, Other, OfPartition, Salvaged, 0, beforePartition},
	{false, ID, nil, Other, OfPartition, Metadata, 0, reserved | beforePartition},
	{false, ID, isTemp, Other, OfPartition, Transient, 0, beforePartition},
	{false, Batches, nil, Other, OfPartition, Metadata, 0, reserved | beforePartition},
	{false, Batches, isTemp, Other, OfPartition, Transient, 0, beforePartition},
	{false, Erasures, nil, Other, OfPartition, Metadata, 0, reserved | beforePartition},
	{false, Erasures, isTemp, Other, OfPartition, Transient, 0, beforePartition},
	{false, Erasures + BadExt, nil, Other, OfPartition, Salvaged, 0, beforePartition},
	{false, Erasures + LockExt, nil, Other, OfPartition, Transient, 0, beforePartition},
	{false, Unapplied, nil, Other, OfPartition, Metadata, 0, reserved | beforePartition},
	{false, Unapplied, isTemp, Other, OfPartition, Transient, 0, beforePartition},
	{false, DirLock, nil, Other, OfPartition, Transient, 0, beforePartition},

	// A topic can be deleted again until topic.json is gone. Its locks outlive that file.
	{false, Topic, nil, TopicMeta, OfTopic, Metadata, 1, 0},
	{false, Offsets + LockExt, nil, Other, OfGroups, Transient, 2, beforePartition | beforeTopic},
	{false, TopicLock, nil, Other, OfTopic, Transient, 3, beforeTopic},
	{false, Topic, isTemp, Other, OfTopic, Transient, 0, beforeTopic},

	// Groups may be registered before their log has records.
	{false, Offsets, nil, Other, OfGroups, Metadata, 0, beforePartition},
	{false, Offsets + PrevExt, nil, Other, OfGroups, Metadata, 0, beforePartition},
	{false, Offsets + JournalExt, nil, Other, OfGroups, Metadata, 0, beforePartition},
	{false, Offsets + BadExt, isCopy, Other, OfGroups, Salvaged, 0, beforePartition},
	{false, Groups, nil, Other, OfGroups, Transient, 0, beforePartition},
	{false, Dead, nil, Other, OfGroups, Data, 0, beforePartition},
	{false, Config, nil, Other, OfSettings, Metadata, 0, 0},
	{false, Config, isTemp, Other, OfSettings, Transient, 0, 0},
	{false, Config + LockExt, nil, Other, OfSettings, Transient, 0, 0},
	{false, Mirror, nil, Other, OfSettings, Metadata, 0, 0},
	{false, Mirror, isTemp, Other, OfSettings, Transient, 0, 0},
	{false, Mirror + LockExt, nil, Other, OfSettings, Transient, 0, 0},

	// A user's backup, such as offsets.json~, does not keep a directory from becoming a log.
	{false, Offsets, isAny, Other, OfGroups, Unknown, 0, beforePartition},
	{false, Partition, isAny, Other, OfPartition, Unknown, 0, beforePartition},
	{false, Topic, isAny, Other, OfTopic, Unknown, 0, 0},
	{false, LostAndFound, nil, Other, Foreign, Unknown, 0, beforePartition},
}

func isNumber(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return s != ""
}

func isAny(string) bool { return true }

// isCopy accepts what [Numbered] adds to a name.
func isCopy(s string) bool { return s == "" || s[0] == '-' && isNumber(s[1:]) }

func isNumberedCopy(s string) bool {
	n, _, _ := strings.Cut(s, "-")
	return isNumber(n) && isCopy(s[len(n):])
}

func isTemp(s string) bool {
	rest, ok := strings.CutPrefix(s, TempExt)
	return ok && isCopy(rest)
}

func isNumberedTemp(s string) bool {
	dot := strings.IndexByte(s, '.')
	return dot >= 0 && isNumber(s[:dot]) && isTemp(s[dot:])
}

// Classify describes the directory entry with the given name, which is not a path. It does
// not know the directories of a topic's partitions, because topic.json lists those.
func Classify(name string) Name {
	digits, rest, based := cutBase(name)
	if based && rest != "" && rest[0] != '.' {
		return Name{}
	}
	var n Name
	if based {
		n.Owner = OfSegment
		base, err := strconv.ParseUint(digits, 10, 63)
		switch {
		case err != nil && rest == "":
			return Name{}
		case err != nil:
			return n
		}
		n.HasBase, n.Base = true, base
	}
	for i := range table {
		r := &table[i]
		tail, ok := strings.CutPrefix(name, r.text)
		if r.based {
			tail, ok = strings.CutPrefix(rest, r.text)
		}
		if ok && (based || !r.based) && (r.tail == nil && tail == "" || r.tail != nil && r.tail(tail)) {
			n.Kind, n.Owner, n.Role, n.Order, n.rules = r.kind, r.owner, r.role, r.order, r.rules
			break
		}
	}
	if ext := path.Ext(name); n.Owner != Foreign && isTemp(ext) && Classify(strings.TrimSuffix(name, ext)).Role != Unknown {
		n.rules |= staged
	}
	return n
}

// Beside describes a name that jlq may give to a file or directory beside a plain file, and returns
// the name of that plain file. For any other name, it returns "".
func Beside(name string) (plain string, n Name) {
	for i := strings.LastIndexByte(name, '.'); i > 0; i = strings.LastIndexByte(name[:i], '.') {
		if n = Classify(name[i+1:]); n.Owner == OfGroups && n.created() {
			return name[:i], n
		}
		ofIndex := strings.HasPrefix(name[i:], IndexExt) || strings.HasPrefix(name[i:], SearchExt)
		if !ofIndex && !mayBeQuarantine(name[i:]) {
			continue
		}
		// The plain file's name stands where a segment has its base offset.
		n = Classify(string(AppendBase(nil, 0)) + name[i:])
		if n.Kind == Quarantine || ofIndex && n.created() {
			n.HasBase = false
			return name[:i], n
		}
	}
	return "", Name{}
}

// mayBeQuarantine reports whether the rest of a name after a base offset starts like that of a quarantine file. It is
// much faster than [Classify].
func mayBeQuarantine(rest string) bool {
	for i := range table {
		if r := &table[i]; r.kind == Quarantine && strings.HasPrefix(rest, r.text) {
			return true
		}
	}
	return false
}

// IsSegment reports whether the file shows that a segment exists: it is its records or its index.
func (n Name) IsSegment() bool { return n.Kind == Records || n.Kind == Compressed || n.Kind == Index }

// created reports whether jlq made the file. A user's backup, such as topic.json.bak, also
// starts with the name of one of jlq's.
func (n Name) created() bool { return n.Role != Unknown || n.rules&(reserved|staged) != 0 }

// InPartition reports whether the file is deleted with a topic's partition.
func (n Name) InPartition() bool {
	return n.created() && (n.Owner == OfSegment || n.Owner == OfAudit || n.Owner == OfPartition)
}

// InTopic reports whether a file beside a topic's partitions is deleted with the topic.
func (n Name) InTopic() bool {
	return n.created() && (n.Owner == OfTopic || n.Owner == OfGroups || n.Owner == OfSettings)
}

// InLog reports whether the deletion of a whole log removes a file with this name from the
// directory of a topic, a partition or dead letters.
func InLog(name string) bool {
	if tail, ok := strings.CutPrefix(name, Redrive); ok {
		return tail == "" || tail == LockExt || isTemp(tail)
	}
	n := Classify(name)
	return n.InPartition() || n.InTopic()
}

// Reserved reports whether a plain log with this name would collide with a partition's files.
func (n Name) Reserved() bool { return n.rules&reserved != 0 }

// BeforePartition reports whether a directory with this file may still become a partition.
func (n Name) BeforePartition() bool { return n.rules&beforePartition != 0 }

// BeforeTopic reports whether the creation of a topic makes the file before topic.json, or
// its deletion removes the file after it.
func (n Name) BeforeTopic() bool { return n.rules&beforeTopic != 0 }

// Blank reports whether a partition that never held a record can have this file with this size.
func (n Name) Blank(size int64) bool {
	return n.InPartition() && n.Role != Unknown && n.Role != Salvaged && (n.Role != Data || size == 0)
}

// SegmentFiles returns the names of the files that are trimmed with a segment, records first.
// The hashes are not among them, because an audit log may still need them.
func SegmentFiles(base uint64) (names []string) {
	for _, r := range table {
		if r.based && r.order > 0 {
			names = append(names, string(AppendBase(nil, base))+r.text)
		}
	}
	return names
}

// LastInTopic returns the names of the files that the deletion of a topic removes after all
// others, in order.
func LastInTopic() (names []string) {
	for _, r := range table {
		if !r.based && r.order > 0 {
			names = append(names, r.text)
		}
	}
	slices.SortFunc(names, func(a, b string) int { return int(Classify(a).Order) - int(Classify(b).Order) })
	return names
}
