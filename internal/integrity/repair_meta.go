package integrity

import (
	"fmt"

	"example.com/jlq/internal/storage/segment"
)

// This file makes partition.json agree with the repaired segments.

// These texts begin the Reason of an action that corrects partition.json. A partition.RepairAction has no field for a
// cause, so its String method chooses its last words by them. Nothing else may depend on them.
const (
	BadStartText = "no segment begins at the start offset"
	LostEndText  = "the last synced segment"
)

// replacesMeta reports whether partition.json is written from scratch. The file is optional for an
// ordinary log, but neither an audit log nor lines other than JSON verify without it.
func (r *repairer) replacesMeta() bool {
	return r.badMeta != nil || r.meta == nil && !r.Local.Plain && (r.audited || r.keepsInvalid.Load())
}

// writeMeta replaces partition.json if it is damaged or out of date.
func (r *repairer) writeMeta() (err error) {
	var m segment.Meta
	switch {
	case r.replacesMeta():
		r.begun = true
		if r.badMeta != nil {
			// A crash after the rename leaves a log without partition.json, which is valid.
			r.badMetaPath, err = r.keepBad(r.metaPath(), r.badMetaPath)
			if err != nil {
				return err
			}
		}
		// The modes of the last writer are unknown, so the new file claims the weakest.
		m = segment.Meta{Sync: "os", Validate: "frame", Batch: int64(r.MaxLine) + 1, Audit: r.audited}
		for _, p := range r.plans {
			m.Batch = min(max(m.Batch, p.longest), segment.MaxBatch) // every line must stay readable
			m.Start, m.Synced.Base = r.plans[0].Base, p.Base
			if p.unrepairable == "" {
				m.Synced.Position = p.end
			}
		}
	case r.meta == nil:
		return nil
	default:
		if m, _ = r.newMeta(); m == *r.meta {
			return nil
		}
		r.begun = true
	}
	return segment.WriteMeta(r.FS, r.Local.Path, m, r.Perm)
}

// newMeta returns partition.json as it is after the repair, and the action that corrects it. The action has no Reason
// if the file was right, even if its durable watermark advances.
func (r *repairer) newMeta() (m segment.Meta, fix Action) {
	m = *r.meta
	last := r.finalPlan()
	if last == nil {
		return m, fix // Readers and writers need the old watermark to detect that the end is missing.
	}
	synced := m.Synced
	inLast := synced.Base == last.Base
	switch {
	case !r.has(synced.Base):
		fix.Reason, fix.Cause = fmt.Sprintf("%s, %d, does not exist", LostEndText, synced.Base), LostEnd
	case inLast && synced.Position > last.end:
		fix.Reason = fmt.Sprintf("the records were synced up to position %d but now end at %d", synced.Position, last.end)
		if last.wasIndexed == 0 && last.end == 0 {
			fix.Cause = LostEnd // Nothing shows how many records the segment had.
		}
	case inLast && synced.Position > 0 && !last.watermarkHit && !last.needed():
		fix.Reason = fmt.Sprintf("the synced position in partition.json (%d) is inside a line", synced.Position)
	}
	if fix.Reason != "" || last.needed() {
		m.Synced = segment.Boundary{Base: last.Base, Position: last.end}
		m.Unchecked = m.Unchecked.UpTo(m.Synced)
		if m.Unchecked.Base > last.Base {
			m.Unchecked = m.Synced
		}
	}
	if m.Start > last.Base {
		fix = Action{Reason: fmt.Sprintf("%s, %d", BadStartText, m.Start)}
		m.Start = r.plans[0].Base
		if len(r.missing) > 0 {
			m.Start = min(m.Start, r.missing[0]) // A copy may still restore that segment.
		}
	}
	fix.Action, fix.Path = "promise", r.metaPath()
	fix.Offset, fix.Position, fix.Length = m.Start, m.Synced.Position, max(synced.Position-m.Synced.Position, 0)
	return m, fix
}

// metaActions describes the changes to partition.json, and any loss of whole segments that they accept.
func (r *repairer) metaActions() []Action {
	switch {
	case r.badMeta != nil:
		return []Action{{Action: "meta", Path: r.metaPath(), Saved: r.badMetaPath, Reason: r.badMeta.Error()}}
	case r.replacesMeta() && !r.audited:
		return []Action{{Action: "meta", Path: r.metaPath(), Reason: "the file is missing, so lines that fail strict validation are accepted as records"}}
	case r.replacesMeta():
		return []Action{{Action: "meta", Path: r.metaPath(), Reason: "the file is missing"}}
	case r.meta == nil:
		return nil
	}
	_, fix := r.newMeta()
	if fix.Reason == "" {
		return nil
	}
	last, synced := r.finalPlan(), r.meta.Synced
	emptied := fix.Cause == LostEnd && synced.Base == last.Base && last.tail == nil
	if !r.endLost && !emptied || synced.Base < last.next() {
		return []Action{fix}
	}
	// The records between the last segment and the durable watermark are lost. The count is a
	// lower bound, and omits the records that the last segment's plan reports.
	lost := synced.Base - min(synced.Base, last.next()+last.lostTail)
	if synced.Position > 0 {
		lost++
	}
	loss := Action{Action: "lost", Path: r.Pair(synced.Base).Records, Offset: last.next(), Records: lost, Lost: lost, Position: last.end, Cause: LostEnd,
		Reason: fmt.Sprintf("%s, %d, does not exist: it was deleted, or the log was copied before it was created", LostEndText, synced.Base)}
	if emptied {
		loss.Reason = fmt.Sprintf("%s, %d, is empty, and no index shows how many records it had", LostEndText, synced.Base)
	}
	return []Action{loss, fix}
}
