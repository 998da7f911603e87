package batches

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

const (
	// MaxBytes limits the lines of a request with several records, including their newlines.
	MaxBytes = 32 << 20
	// Window is the minimum number of recent idempotency keys that a partition remembers.
	Window = 100_000
	// EntrySize is the length of an encoded [Entry].
	EntrySize = 80
)

var (
	// ErrStale means that the last entry of a key is not [Request.After]. Nothing was stored.
	ErrStale = errors.New("another append has used the idempotency key")
	// ErrKeyReused reports an append whose records differ from those that were stored under its key.
	ErrKeyReused = errors.New("the idempotency key was already used for other records")
	// ErrNotAtomic reports records that the log cannot store in one atomic append.
	ErrNotAtomic = errors.New("the records cannot be stored atomically")

	// ErrTooLarge reports a request above MaxBytes.
	ErrTooLarge = fmt.Errorf("%w: they exceed the limit of %d MiB", ErrNotAtomic, MaxBytes>>20)
	// ErrPlainFile reports an atomic append to a plain file. Its readers see lines before they are indexed, so they
	// could see a part of the batch.
	ErrPlainFile = fmt.Errorf("%w or with an idempotency key in a plain file; use a partition directory", ErrNotAtomic)
)

// Fit returns how many of the leading records fit in one request of MaxBytes. The first record always fits.
func Fit(records [][]byte) int {
	size := int64(0)
	for i, record := range records {
		size += int64(len(record)) + 1
		if i > 0 && size > MaxBytes {
			return i
		}
	}
	return len(records)
}

// Key is the hash of an idempotency key. The zero value means none.
type Key [16]byte

// NewKey returns the hash of text, or the zero Key for "".
func NewKey(text string) (k Key) {
	if text != "" {
		sum := sha256.Sum256([]byte(text))
		copy(k[:], sum[:])
	}
	return k
}

// Digest identifies a sequence of records, regardless of how it is divided into batches. The digest of no
// records is 0.
type Digest uint64

// Add returns the digest of the sequence with one more record.
func (d Digest) Add(record []byte) Digest {
	return Digest((bits.RotateLeft64(uint64(d), 31) + xxhash.Sum64(record)) * 0x9e3779b97f4a7c15)
}

// Input says which part of an input a batch holds. An input is the sequence of records that one idempotency
// key names, and it can span many batches and partitions. Backends store an Input, but interpret only its Key.
type Input struct {
	Key      Key
	From, To uint64 // the batch is this partition's share of the input's records [From, To)
	Digest   Digest // the digest of the input's records [0, To)
	Layout   uint64 // identifies how the input is divided among partitions; 0 if it is not divided
	Final    bool   // the input is known to end at To
}

// Entry records that a batch with a key was stored.
type Entry struct {
	Input
	First uint64 // the offset of its first record
	Count uint32 // its number of records
	Sum   uint64 // the XXH64 of its lines, including their newlines
	Lost  bool   // some of the lines are missing or changed, for a reason other than a trim
	Cut   uint32 // the number of its last records that were truncated, whose offsets may be reused; implies Lost
}

// Truncate notes in e that the log was cut at offset next. If the batch reached past that offset, it sets Lost and Cut.
func (e *Entry) Truncate(next uint64) {
	if next < e.Next() {
		e.Lost, e.Cut = true, max(e.Cut, uint32(e.Next()-max(next, e.First)))
	}
}

// Summer computes [Entry.Sum] one record at a time.
type Summer struct{ hash *xxhash.Digest }

var newline = []byte{'\n'}

// NewSummer returns a Summer to which no record has been added.
func NewSummer() Summer { return Summer{xxhash.New()} }

// Add adds a record without its newline.
func (s Summer) Add(record []byte) {
	s.hash.Write(record) // Writing to a hash never fails.
	s.hash.Write(newline)
}

// Sum returns the hash of the records that were added.
func (s Summer) Sum() uint64 { return s.hash.Sum64() }

// Sum returns the [Entry.Sum] of whole lines.
func Sum(lines []byte) uint64 { return xxhash.Sum64(lines) }

// Next returns the offset after the batch.
func (e Entry) Next() uint64 { return e.First + uint64(e.Count) }

// Same reports whether two entries describe the same append.
func (e Entry) Same(other Entry) bool {
	e.Lost, e.Cut = other.Lost, other.Cut
	return e == other
}

// Last returns the last of entries, or the zero Entry if there is none.
func Last(entries []Entry) Entry {
	if len(entries) == 0 {
		return Entry{}
	}
	return entries[len(entries)-1]
}

// Request is one atomic append. A backend tests the condition After before the condition Expect.
type Request struct {
	Records [][]byte // at least one, without newlines
	Expect  *uint64  // if not nil, the offset that the first record must get
	Input            // zero if the request has no idempotency key
	After   Entry    // the last entry that the key must have; zero if it must have none

	// Copied holds the entries that Records have in the log that they are copied from, at most [MaxPending]. Only a
	// local partition stores them. The request must set Expect, and have no key.
	Copied []Entry
}

// These are the flags of an encoded entry. They share a disk sector with the entry's CRC, so a power loss cannot
// separate changed flags from their new CRC.
const (
	flagFinal = 1 << iota
	flagLost
	flagBits = iota // the number of flags; Entry.Cut is stored in the bits above them
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendCRC appends the CRC of the entry or header with which b ends.
func appendCRC(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[len(b)-(EntrySize-crc32.Size):], castagnoli))
}

// intact reports whether b is an entry or header with the right CRC.
func intact(b []byte) bool {
	const end = EntrySize - crc32.Size
	return len(b) == EntrySize && crc32.Checksum(b[:end], castagnoli) == binary.BigEndian.Uint32(b[end:])
}

// Append appends the encoding of e to b.
func (e Entry) Append(b []byte) []byte {
	b = append(b, e.Key[:]...)
	for _, v := range []uint64{e.From, e.To, uint64(e.Digest), e.Layout, e.First, uint64(e.Count), e.Sum} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	flags := e.Cut << flagBits
	if e.Final {
		flags |= flagFinal
	}
	if e.Lost {
		flags |= flagLost
	}
	return appendCRC(binary.BigEndian.AppendUint32(b, flags))
}

// ParseEntry is the inverse of [Entry.Append]. ok is false if b is damaged.
func ParseEntry(b []byte) (e Entry, ok bool) {
	if !intact(b) {
		return Entry{}, false
	}
	at := func(i int) uint64 { return binary.BigEndian.Uint64(b[i:]) }
	flags := binary.BigEndian.Uint32(b[72:])
	in := Input{Key: Key(b), From: at(16), To: at(24), Digest: Digest(at(32)), Layout: at(40), Final: flags&flagFinal != 0}
	return Entry{Input: in, First: at(48), Count: uint32(at(56)), Sum: at(64), Lost: flags&flagLost != 0, Cut: flags >> flagBits}, true
}
