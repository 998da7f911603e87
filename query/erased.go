package query

import (
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/reader"
)

// An erased record is a blank line that its partition lists. A query that omits such records never sees them in a
// block, because it reads blocks through [input.blockLog]. Records that are read one at a time are tested by
// [run.emitRecord].

// omitsErased reports whether the query leaves out erased records, which it does if it examines the records at all. A
// viewer shows them within a range of times too.
func (r *run) omitsErased() bool {
	return r.blank != keepBlank || r.Grep != nil || r.skipsFiller() || r.samples() || r.form.newPartial != nil ||
		r.timed() && !r.paging.interactive || r.frontEnd.omitErased
}

// OmitErased makes a query omit erased records even if it examines no record.
func (q *privateQuery) OmitErased() { q.frontEnd.omitErased = true }

// Erased reports whether rec, a result of a query on s, is an erased record. It does no I/O unless rec is blank.
func (s *privateSource) Erased(rec *Record) (bool, error) {
	if !erasure.IsBlank(rec.Data) {
		return false, nil
	}
	member := (*Source)(s).sources()[rec.Source]
	if member.plain {
		return false, nil
	}
	log := member.log.Log
	if member.topic != nil {
		p, err := member.topic.Partition(rec.ID.Partition)
		if err != nil {
			return false, err
		}
		log = p.Log()
	}
	return private.Of(log).Erased(rec.ID.Offset, rec.Data)
}

// blockLog returns the log from which to read blocks of lines.
func (in *input) blockLog() *reader.Log {
	if in.source.plain || !in.run.omitsErased() {
		return in.log
	}
	return private.Of(in.log).WithoutErased()
}

// hasErasures reports whether some input may have erased records. If a list is unreadable, the read that needs it
// reports that.
func (r *run) hasErasures() bool {
	if r.erasures == nil {
		r.erasures = new(slices.ContainsFunc(r.inputs, func(in *input) bool {
			if in.source.plain {
				return false
			}
			list, err := private.Of(in.log).Erasures()
			return list != nil || err != nil
		}))
	}
	return *r.erasures
}

// countErased returns how many records of in.spans are listed as erased. pending reports that an erasure is unfinished,
// so that some of them may still be readable.
func (in *input) countErased() (n uint64, pending bool, err error) {
	list, err := private.Of(in.log).Erasures()
	if list == nil {
		return 0, false, err
	}
	for _, s := range in.spans {
		n += erasure.Count(list.Within(s.From, s.To).Records)
	}
	return n, list.Pending() != nil, nil
}
