package merkle

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash"
	"slices"
	"sort"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
)

// maxErasureHistory is the size up to which erasures may fill the history. The rest is left for the events without
// which a writer could not go on, such as an adoption after a crash.
const maxErasureHistory = maxHistoryBytes / 4 * 3

// ErasedRun holds the leaves of consecutive erased records.
type ErasedRun struct {
	From   uint64 `json:"from"`   // the offset of the first record
	Leaves []byte `json:"leaves"` // the concatenated leaf hashes
}

// To returns the offset after the last record of r.
func (r ErasedRun) To() uint64 { return r.From + uint64(len(r.Leaves)/tlog.HashSize) }

// Erased holds the leaves of records whose erasure the key holder has signed, in ascending and disjoint runs. A blank
// line at one of these offsets stands for its leaf, so the tree does not change. Any other line is hashed as usual.
// Nothing but a blank line may ever stand for a leaf, or the key holder could change a record and still match every
// saved checkpoint.
type Erased []ErasedRun

// Add adds the record at offset, which must follow all earlier ones.
func (e *Erased) Add(offset uint64, leaf tlog.Hash) {
	if n := len(*e); n == 0 || (*e)[n-1].To() != offset {
		*e = append(*e, ErasedRun{From: offset})
	}
	last := &(*e)[len(*e)-1]
	last.Leaves = append(last.Leaves, leaf[:]...)
}

// From returns the runs that end after offset.
func (e Erased) From(offset uint64) Erased {
	return e[sort.Search(len(e), func(i int) bool { return e[i].To() > offset }):]
}

// Leaf returns the leaf of the record at offset, if its erasure is signed.
func (e Erased) Leaf(offset uint64) (leaf tlog.Hash, ok bool) {
	if e = e.From(offset); len(e) == 0 || e[0].From > offset {
		return leaf, false
	}
	return tlog.Hash(e[0].Leaves[(offset-e[0].From)*tlog.HashSize:]), true
}

// Hash returns the leaf that line, without its newline, stands for at offset.
func (e Erased) Hash(offset uint64, line []byte) tlog.Hash {
	if erasure.IsBlank(line) {
		if leaf, ok := e.Leaf(offset); ok {
			return leaf
		}
	}
	return tlog.RecordHash(line)
}

// ErasedIn returns the erased records of a history.
func ErasedIn(events []Event) (all Erased) {
	for _, e := range events {
		if e.Kind == EventErase {
			all = append(all, e.Erased...)
		}
	}
	return all.sorted()
}

func (e Erased) sorted() Erased {
	slices.SortFunc(e, func(a, b ErasedRun) int { return cmp.Compare(a.From, b.From) })
	return e
}

// Lacking returns the parts of the ascending, disjoint ranges whose erasure is not signed.
func (e Erased) Lacking(ranges []erasure.Range) (lacking []erasure.Range) {
	for _, r := range ranges {
		for e = e.From(r.From); len(e) > 0 && e[0].From < r.To && r.From < r.To; e = e.From(r.From) {
			if r.From < e[0].From {
				lacking = append(lacking, erasure.Range{From: r.From, To: e[0].From})
			}
			r.From = min(e[0].To(), r.To)
		}
		if r.From < r.To {
			lacking = append(lacking, r)
		}
	}
	return lacking
}

// Unauthorized returns records that listed would change without a signature, or nothing if there are none. A mask
// never has one.
func (e Erased) Unauthorized(listed erasure.Entry) []erasure.Range {
	if len(listed.Masks) > 0 {
		return (&erasure.Entry{Masks: listed.Masks}).Changed()
	}
	return e.Lacking(listed.Records)
}

// ErasedAt returns the erased records of the history that c signs. It checks the signature as [HistoryText] does.
func ErasedAt(dir store.Location, c *Checkpoint) (Erased, error) {
	events, _, err := signedHistory(dir, c)
	return ErasedIn(events), err
}

// ParseErased returns the erased records of a result of [HistoryText].
func ParseErased(history []byte) (Erased, error) {
	events, err := parseHistory(filename.History, history)
	return ErasedIn(events), err
}

// CheckErasureRoom returns an error unless the history of c has room for signing the erasure of records, with one event
// for each of entries.
func CheckErasureRoom(c *Checkpoint, records []erasure.Range, entries []erasure.Entry) error {
	// These are upper bounds. A leaf is in base64, and JSON may escape a byte of the reason as six.
	const leafBytes, runBytes, eventBytes = 43, 48, 192
	count := erasure.Count(records)
	need := min(count, maxHistoryBytes)*leafBytes + uint64(len(records))*runBytes
	for _, e := range entries {
		need += eventBytes + 6*uint64(len(e.Reason))
	}
	if room := uint64(max(maxErasureHistory-c.HistoryBytes, 0)); need > room {
		return fmt.Errorf("the audit history keeps the hash of each erased record, and has room for %d to %d more, but not for these %d; "+
			"erase fewer, or drop the oldest with 'jlq trim --signing-key'", room/(leafBytes+runBytes), room/leafBytes, count)
	}
	return nil
}

// Erased returns the records whose erasure is signed, or will be by the next checkpoint. They must not be modified.
func (s *Signer) Erased() Erased { return s.authority.Erased }

// AuthorizeErasure records in the next checkpoint that blank lines may replace the given records. They must have been
// checked against the signed tree, and not be erased already.
func (s *Signer) AuthorizeErasure(records Erased, reason string) error {
	s.authority.Erased = slices.Concat(s.authority.Erased, records).sorted()
	return s.addEvent(Event{Kind: EventErase, From: records[0].From, To: records[len(records)-1].To(), Reason: reason, Erased: records})
}

// LineHash computes the leaf hash of a line that arrives in pieces, without its newline. The zero value is ready to use.
type LineHash struct {
	sum           hash.Hash
	spaces, other bool // whether some pieces were blank, and whether some were not
}

// Write implements [io.Writer]. It never fails.
func (h *LineHash) Write(piece []byte) (int, error) {
	if h.sum == nil {
		h.sum = sha256.New()
		h.sum.Write(leafPrefix)
	}
	if erasure.IsBlank(piece) {
		h.spaces = true
	} else if len(piece) > 0 {
		h.other = true
	}
	return h.sum.Write(piece)
}

// leafPrefix marks a leaf in RFC 6962.
var leafPrefix = []byte{0}

// End appends the hash of the line to dst, reports whether the line is blank, and starts the next line. Write must have
// been called for the line.
func (h *LineHash) End(dst []byte) (_ []byte, blank bool) {
	dst, blank = h.sum.Sum(dst), h.spaces && !h.other
	h.spaces, h.other = false, false
	h.sum.Reset()
	h.sum.Write(leafPrefix)
	return dst, blank
}
