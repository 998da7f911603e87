package audit

import (
	"math"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// isUnfinished reports whether the finding p is a state that a healthy writer, mirror or erasure passes through. A crash
// or an attacker can leave the same state, so the result excuses nothing. It only shows that a later verification may
// not find p.
func (v *verifier) isUnfinished(p Problem) bool {
	if !p.Note {
		return v.isUnfinishedCopy(p) || v.isUnfinishedErasure(p)
	}
	switch p.Kind {
	case partition.KindBehind, partition.KindTail, partition.KindIndex: // An append stores its lines before their index entries.
		return true
	case partition.KindSegment: // A roll, trim or compression affects one segment. A note about the directory is about stray files.
		return p.Path != v.dir
	case partition.KindObject: // A mirror uploads objects after the end of the log, and then publishes them.
		return p.Records == 0 && p.Offset >= v.Signed.To
	case partition.KindErasure: // An erasure is signed before it is applied, but it is never applied in object storage.
		return v.loc.Can(store.Segments)
	}
	return false
}

// isUnfinishedCopy reports whether the partition has the mark of a mirror, and the problem p says only that records lack
// their checkpoint, which a mirror stores after them.
func (v *verifier) isUnfinishedCopy(p Problem) bool {
	if v.meta == nil || !v.meta.Mirror {
		return false
	}
	switch p.Kind {
	case KindUnsigned, KindAfterClose: // An adoption has the second kind too, but its records are signed.
		return p.Offset >= v.Signed.To
	case KindAuditFile:
		return v.neverSigned && p.Path == v.dir
	}
	return false
}

// isUnfinishedErasure reports whether the problem p says that a signed erasure is pending, or concerns only the records
// of that erasure, whose lines can be partly blank.
func (v *verifier) isUnfinishedErasure(p Problem) bool {
	if v.listed.Pending() == nil || v.Key == "" || v.history == nil {
		return false
	}
	pending := v.listed.Pending().Within(0, math.MaxUint64)
	if len(pending.Records) == 0 || len(v.erased.Unauthorized(pending.Within(v.Trimmed.To, math.MaxUint64))) > 0 {
		return false
	}
	switch p.Kind {
	case partition.KindErasure:
		return p.Path == v.loc.Join(filename.Erasures).Path() && p.Offset == pending.Records[0].From && p.Records == erasure.Count(pending.Records)
	case KindChanged:
		return erasure.Count(pending.Within(p.Offset, p.Offset+p.Records).Records) == p.Records
	}
	return false
}
