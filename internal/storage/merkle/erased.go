package merkle

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/storage/erasure"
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

// ErasedLeaf returns the leaf of the record at offset, if its erasure is signed.
func (a *Authority) ErasedLeaf(offset uint64) (leaf tlog.Hash, ok bool) { return a.Erased.Leaf(offset) }

// AuthorizeErasure records in the next checkpoint that blank lines may replace the given records. They must have been
// checked against the signed tree, and not be erased already.
func (s *Signer) AuthorizeErasure(records Erased, reason string) error {
	e := Event{Kind: EventErase, From: records[0].From, To: records[len(records)-1].To(), Reason: reason, Erased: records}
	if err := s.addEvent(e); err != nil {
		return err
	}
	s.authority.Erased = slices.Concat(s.authority.Erased, records).sorted()
	if len(s.history) > maxErasureHistory {
		return fmt.Errorf("%s: the audit history has no room for this erasure", s.dir)
	}
	return nil
}
