package query

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"iter"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/reader"
)

// latest is the state of Query.Latest. A first pass over the logs finds the offset of the last record with each value
// of the field. Later passes omit the other records, mostly without parsing them.
type latest struct {
	field   string
	order   Order // the order in which the first pass reads the logs; saved because Source.Count overwrites Query.Order
	logs    []survivors
	numbers map[logKey]uint32 // the index of each log in logs
	values  int               // the number of distinct values
	serial  *valueReader      // reads the field of records that are read one at a time
}

// survivors describes the records of one log that Query.Latest keeps.
type survivors struct {
	// member is the Record.Source of the log's records: its index among the logs that the query reads.
	member int
	path   string
	// offsets lists, in ascending order, each record that is the last with its value in the field that Query.Latest
	// names.
	offsets []uint64

	// valueless is the smallest span that holds all records without a value in the field. They are all kept, but a
	// list of them would grow with the log.
	valueless reader.Span
}

// newLatest returns the state for q.Latest, or nil if that is empty.
func newLatest(q *Query) *latest {
	if q.Latest == "" {
		return nil
	}
	l := &latest{field: q.Latest, order: q.Order, numbers: map[logKey]uint32{}}
	// Partition numbers do not show which record is the latest. Use BySource, which merges each topic's partitions by time.
	if l.order == ByPartition {
		l.order = BySource
	}
	return l
}

// findLatest runs the first pass of Query.Latest, and stores the offsets of the records to keep in
// r.latest.
func (r *run) findLatest() (err error) {
	l := r.latest
	l.serial, err = newValueReader(l.field)
	if err != nil {
		return fmt.Errorf("the latest field %q: %w", l.field, err)
	}
	pass := r.newPass()
	pass.Filter, pass.Grep, pass.Order = validRecords, nil, l.order
	pass.form = resultForm{acceptsBulk: true, keyReader: l.serial}

	var table latestTable
	var single []byte
	reported := map[notice.Code]bool{}
	limit := cmp.Or(r.MaxBytes, 1<<30)
	stats, err := r.runPass(pass, func(row *row) error {
		key := logKey{row.Source, row.ID.Partition}
		n, known := l.numbers[key]
		if !known {
			n = uint32(len(l.logs))
			l.numbers[key] = n
			l.logs = append(l.logs, survivors{member: row.Source, path: r.source.pathOfRecord(&row.Record)})
		}
		log, data := &l.logs[n], row.Data
		if row.count == 0 {
			var err error
			if single, err = r.appendEntryOf(single[:0], &row.Record, l.serial); err != nil {
				return r.bad.skipInvalid(&row.Record, err)
			}
			data = single
		}
		table.prefetch(data)
		for s := range keyEntries(data) {
			if len(s.key()) > 0 {
				if oldLog, oldTime := table.put(s, n); oldLog != n && !reported[notice.OrderWrong] {
					l.doubtOrder(r.notices, reported, &l.logs[oldLog], log, oldTime, s.time())
				}
				continue
			}
			if log.valueless.To == 0 {
				log.valueless.From = s.offset()
			}
			log.valueless.To = s.offset() + 1
		}
		if table.bytes > limit {
			return tooManyValues(r.source.path, l.field, table.keys, limit)
		}
		return nil
	})
	if err != nil {
		return err
	}
	l.collect(&table)

	switch {
	case r.notices.unheard, stats.Matched == 0:
	case l.values == 0:
		r.notices.warn(notice.FieldAbsent, r.source.path, "no record has a value in %s, so every record counts as the latest%s", l.field, similarField(l.field, r.source.firstRecords(r.ctx)))
	}
	return nil
}

// appendEntryOf appends to dst a keyEntry with the value that v reads from rec, for the scan in which Query.Latest
// finds the last record with each value. It fails if rec is not valid JSON.
func (r *run) appendEntryOf(dst []byte, rec *Record, v *valueReader) ([]byte, error) {
	if _, err := v.read(rec, false); err != nil {
		return dst, err
	}
	var micros int64
	if len(r.inputs) > 1 && len(v.key) > 0 {
		if at, ok := r.timeOf(rec); ok {
			micros = at.UnixMicro()
		}
	}
	return appendKeyEntry(dst, v.key, rec.ID.Offset, micros), nil
}

// collect stores in l.logs the offset of the last record with each value of the field. table holds the result of
// scanning all logs.
func (l *latest) collect(table *latestTable) {
	l.values = table.keys
	counts := make([]int, len(l.logs)) // Count first, because growing a list leaves several times its size as garbage.
	for _, chunk := range table.chunks {
		for s := range keyEntries(chunk) {
			counts[s.log()]++
		}
	}
	for i, n := range counts {
		l.logs[i].offsets = make([]uint64, 0, n)
	}
	for _, chunk := range table.chunks {
		for s := range keyEntries(chunk) {
			log := &l.logs[s.log()]
			log.offsets = append(log.offsets, s.offset())
		}
	}
	for _, log := range l.logs {
		slices.Sort(log.offsets)
	}
}

// doubtOrder is called when a record replaces one from another log as the latest with its value. next is the log of the
// replacing record, and old that of the replaced one. doubtOrder warns if the replacing record is or may be the older
// one, unless reported has the code of that warning. The times are in µs since 1970, or 0 if they are unknown.
func (l *latest) doubtOrder(notices *notifier, reported map[notice.Code]bool, old, next *survivors, oldTime, nextTime int64) {
	timed := oldTime != 0 && nextTime != 0
	code, text := notice.OrderWrong, notice.Remedy{}
	switch {
	case timed && nextTime > oldTime:
		return
	case old.member == next.member, l.order == ByTime && (!timed || nextTime < oldTime):
		code, text = notice.OrderDoubtful, notice.Remedyf("the timestamps do not show which record is the latest")
	case timed && nextTime < oldTime:
		text = notice.Remedyf("an older record counts as the latest, because its log is read later; %s", notice.Add(notice.Option("order", "time")))
	// The shell lists app.log before the older app.log.1.
	case !timed && strings.HasPrefix(filepath.Base(next.path), filepath.Base(old.path)+"."):
		text = notice.Remedyf("the rotated file is read later, so its record counts as the latest; name the oldest file first")
	default:
		return
	}
	if !reported[code] {
		reported[code] = true
		notices.warn(code, next.path, "a value of %s is also in %s, and %s", l.field, old.path, text)
	}
}

// keeps reports whether Query.Latest keeps a record. It is not safe for concurrent use.
func (l *latest) keeps(rec *Record) bool {
	s := l.from(rec)
	return s.keeps(rec.ID.Offset, rec.Data, rec.Origin, l.serial)
}

// from returns the records that Query.Latest keeps in the log that holds rec, starting at the offset of rec.
func (l *latest) from(rec *Record) survivors {
	n, known := l.numbers[logKey{rec.Source, rec.ID.Partition}]
	if !known {
		return survivors{}
	}
	s := l.logs[n]
	i, _ := slices.BinarySearch(s.offsets, rec.ID.Offset)
	s.offsets = s.offsets[i:]
	return s
}

// keeps reports whether Query.Latest keeps the line at offset. Successive calls must have consecutive
// offsets. An invalid line is dropped silently, because the earlier scan that found s.offsets has reported it.
func (s *survivors) keeps(offset uint64, line []byte, origin Origin, v *valueReader) bool {
	if len(s.offsets) > 0 && s.offsets[0] == offset {
		s.offsets = s.offsets[1:]
		return true
	}
	if offset < s.valueless.From || offset >= s.valueless.To {
		return false
	}
	raw, err := v.find(&Record{Data: line, Origin: origin}, false)
	return raw == nil && err == nil
}

// name describes Query.Latest in the plan that Query.Explain reports. It returns "" if l is nil.
func (l *latest) name() string {
	if l == nil {
		return ""
	}
	return fmt.Sprintf("latest by %s (values: %d)", l.field, l.values)
}

// latestTable is a hash table that holds the last entry of each key. With a million keys, a Go map
// takes longer than parsing the records, because it allocates for each key and reads them all to grow.
// The table in package tally does not fit either, because it needs a whole Group for each key.
type latestTable struct {
	slots  []latestSlot // probed linearly; the length is a power of two
	chunks [][]byte     // the entries, which never move
	keys   int
	bytes  int64 // an estimate of the peak memory

	fetched uint32 // keeps the compiler from removing the reads of prefetch
}

type latestSlot struct {
	hash  uint32
	chunk uint32 // the index of the entry's chunk plus 1, or 0 if the slot is free
	at    uint32 // the position of the entry in that chunk
}

// prefetch loads the slots for the entries in data into the processor's cache. In a large table,
// inserting them would wait for one cache miss after another, whereas the misses of this loop overlap.
func (t *latestTable) prefetch(data []byte) {
	if len(t.slots) > 0 {
		for s := range keyEntries(data) {
			t.fetched += t.slots[s.hash()&uint32(len(t.slots)-1)].at
		}
	}
}

// put stores the entry s, which comes from the log with the given number. It returns the log and the
// time of the entry that s replaces, or log and 0 if the key is new.
func (t *latestTable) put(s keyEntry, log uint32) (oldLog uint32, oldTime int64) {
	// Both constants are in bytes. slotOverhead is the size of six 12-byte slots, which is how many exist for each key
	// while the table is being doubled.
	const chunkSize, slotOverhead = 64 << 10, 72
	if 2*t.keys >= len(t.slots) {
		t.double()
	}
	binary.LittleEndian.PutUint32(s[keyEntryLog:], log)
	hash, mask := s.hash(), uint32(len(t.slots)-1)
	i := hash & mask
	for ; t.slots[i].chunk != 0; i = (i + 1) & mask {
		if slot := t.slots[i]; slot.hash == hash {
			if old := firstKeyEntry(t.chunks[slot.chunk-1][slot.at:]); bytes.Equal(old.key(), s.key()) {
				oldLog, oldTime = old.log(), old.time()
				copy(old, s[:keyEntryHash])
				return oldLog, oldTime
			}
		}
	}
	if n := len(t.chunks); n == 0 || len(t.chunks[n-1])+len(s) > cap(t.chunks[n-1]) {
		t.chunks = append(t.chunks, make([]byte, 0, max(chunkSize/len(s), 1)*len(s)))
	}
	last := &t.chunks[len(t.chunks)-1]
	t.slots[i] = latestSlot{hash, uint32(len(t.chunks)), uint32(len(*last))}
	*last = append(*last, s...)
	t.keys++
	t.bytes += int64(len(s)) + slotOverhead
	return log, 0
}

func (t *latestTable) double() {
	slots := make([]latestSlot, max(64, 2*len(t.slots)))
	mask := uint32(len(slots) - 1)
	for _, slot := range t.slots {
		if slot.chunk != 0 {
			i := slot.hash & mask
			for slots[i].chunk != 0 {
				i = (i + 1) & mask
			}
			slots[i] = slot
		}
	}
	t.slots = slots
}

// keyEntry packs the value of a record's field, encoded as a key, with the record's offset, time and log. The key
// is empty if the record has no value. The workers of a scan concatenate entries in the Data of one row, and a
// latestTable stores them in the same form.
type keyEntry []byte

// These are the byte positions of the parts of a keyEntry.
const (
	keyEntryOffset = 0
	keyEntryTime   = 8  // the time is in µs since 1970, or 0 if it is unknown or not needed
	keyEntryLog    = 16 // the number of the record's log among those that the query reads
	keyEntryHash   = 20
	keyEntrySize   = 24
	keyEntryKey    = 28
)

var keyEntrySeed = maphash.MakeSeed()

func appendKeyEntry(dst, key []byte, offset uint64, micros int64) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, offset)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(micros))
	dst = binary.LittleEndian.AppendUint32(dst, 0)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(maphash.Bytes(keyEntrySeed, key)))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(keyEntryKey+len(key)))
	return append(dst, key...)
}

func firstKeyEntry(data []byte) keyEntry {
	return data[:binary.LittleEndian.Uint32(data[keyEntrySize:])]
}

func keyEntries(data []byte) iter.Seq[keyEntry] {
	return func(yield func(keyEntry) bool) {
		for at := 0; at < len(data); {
			s := firstKeyEntry(data[at:])
			if !yield(s) {
				return
			}
			at += len(s)
		}
	}
}

func (s keyEntry) offset() uint64 { return binary.LittleEndian.Uint64(s[keyEntryOffset:]) }
func (s keyEntry) time() int64    { return int64(binary.LittleEndian.Uint64(s[keyEntryTime:])) }
func (s keyEntry) log() uint32    { return binary.LittleEndian.Uint32(s[keyEntryLog:]) }
func (s keyEntry) hash() uint32   { return binary.LittleEndian.Uint32(s[keyEntryHash:]) }
func (s keyEntry) key() []byte    { return s[keyEntryKey:] }
