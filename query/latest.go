package query

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/reader"
)

// latest is the state of Query.Latest. A first pass finds the offset of the last record of each
// value. Later passes omit the other records, mostly without parsing them.
type latest struct {
	field   string
	order   Order // of the first pass; a count changes Query.Order
	logs    []survivors
	numbers map[logKey]uint32 // the positions in logs
	values  int
	serial  *valueReader // for records that no worker scans
}

// survivors describes the records of one log that Query.Latest keeps.
type survivors struct {
	member  int
	path    string
	offsets []uint64 // ascending; of the records that are the last of their value

	// valueless covers the records without a value. A list of them would grow with the log.
	valueless reader.Span
}

// newLatest returns nil without Query.Latest.
func newLatest(q *Query) *latest {
	if q.Latest == "" {
		return nil
	}
	l := &latest{field: q.Latest, order: q.Order, numbers: map[logKey]uint32{}}
	if l.order == ByPartition { // the number of a partition says nothing about the age of its records
		l.order = BySource
	}
	return l
}

// from returns the survivors in the log of rec, from its offset on.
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

// keeps reports whether the line at offset survives. The offsets of successive calls must be
// consecutive. The line may be invalid, which the first pass has reported.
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

// keeps reports whether a record survives. It is not safe for concurrent use.
func (l *latest) keeps(rec *Record) bool {
	s := l.from(rec)
	return s.keeps(rec.ID.Offset, rec.Data, rec.Origin, l.serial)
}

// name describes the stage for Query.Explain.
func (l *latest) name() string {
	if l == nil {
		return ""
	}
	return fmt.Sprintf("latest by %s (values: %d)", l.field, l.values)
}

// appendEntryOf appends the entry of a record, in the first pass. It validates the record, because
// that scan also finds the field fastest.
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

// findLatest runs the first pass.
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
	doubted := false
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
				if oldLog, oldTime := table.put(s, n); oldLog != n && !doubted {
					doubted = l.doubtOrder(r.notices, &l.logs[oldLog], log, oldTime, s.time())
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
		r.notices.warn(notice.FieldAbsent, r.source.path, fmt.Sprintf("no record has a value in %s, so every record counts as the latest%s", l.field, similarField(l.field, r.source.firstRecords(r.ctx))))
	default:
		r.source.reportOtherNames(r.ctx, l.field, r.notices.notify)
	}
	return nil
}

// collect takes the offsets of the survivors from the finished table.
func (l *latest) collect(table *latestTable) {
	l.values = table.keys
	counts := make([]int, len(l.logs)) // a growing list would leave several times its size as garbage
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

// doubtOrder warns, and returns true, if a record may be older than the one in another log that
// it replaces. The times are those of entries.
func (l *latest) doubtOrder(notices *notifier, old, next *survivors, oldTime, nextTime int64) bool {
	timed := oldTime != 0 && nextTime != 0
	var text string
	switch {
	case timed && nextTime > oldTime:
		return false
	case old.member == next.member, l.order == ByTime && (!timed || nextTime < oldTime):
		text = "the timestamps do not show which record is the latest"
	case timed && nextTime < oldTime:
		text = "an older record counts as the latest, because its log is read later; add --order time"
	case !timed && strings.HasPrefix(filepath.Base(next.path), filepath.Base(old.path)+"."): // as app.log* lists them
		text = "the rotated file is read later, so its record counts as the latest; name the oldest file first"
	default:
		return false
	}
	notices.warn(notice.OrderDoubtful, next.path, fmt.Sprintf("a value of %s is also in %s, and %s", l.field, old.path, text))
	return true
}
