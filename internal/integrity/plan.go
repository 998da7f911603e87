package integrity

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// plan is the repair of one segment. Each lost record is overwritten with a blank line,
// so that later records keep their positions. Damage at the end of the log is truncated.
type plan struct {
	segment.Pair
	path string   // the records file, which may be compressed
	info vfs.Info // the state of the records file when the plan was made

	stalePlain *vfs.Info // an incomplete uncompressed copy beside the compressed file, to be removed; nil if there is none

	// resaved is the state of the compressed records file if that lacks its seek table, which locates the compressed
	// frames. Otherwise it is nil.
	resaved       *vfs.Info
	tableRestored bool // the missing seek table has been written

	damages     []damage // the ranges whose lost records are replaced by blank lines
	tail        *damage  // the damaged end of the log, to be truncated; nil if there is none
	holes       bool     // a line has NUL bytes, which may have replaced newlines
	void        bool     // an interrupted atomic append is to be dropped from the batch journal
	lostTail    uint64   // the number of indexed records after the new end
	newline     bool     // the last record lacks only its newline
	indexReason string   // why the index is rebuilt; empty if it is kept
	linesEdited bool     // the lines were paired with the old index, and an edit has changed their lengths or number
	endReason   string   // why the index or partition.json claims more records than the file has, or ""

	changed       checksum.Blocks // blocks that fail their checksum and have no other damage
	unchecksummed int64           // bytes that get their first checksum
	edited        checksum.Blocks // blocks that fail their checksum for a reason other than a truncation
	newChecksums  bool            // the file of checksums is replaced
	awaitsRoot    bool            // the new checksums are written only if the repaired audit log matches its signed root

	altered  alteration      // the changes to records that survive
	refusal  string          // says which of those changes are not accepted, and what to do; "" if there are none
	keptSums checksum.Blocks // the mismatching checksums that a new file of checksums keeps

	records      uint64 // the number of records after the repair
	end          int64  // the size of the records file after the repair
	longest      int64  // the length of the longest line in bytes
	watermarkHit bool   // a record ends exactly at the position that partition.json gives as synced
	rewriteFrom  int64  // the position from which bytes may not be durable and are written again; -1 for none

	editPlan

	listed     segmentErasures // how the lines compare with the list of erasures
	wasIndexed uint64          // the number of records in the old index

	renumbering renumbering

	ambiguous    string // a warning that what looks like a truncation may be a deleted line, or ""
	unrepairable string // why the segment cannot be repaired; if it is set, the segment is left unchanged
	// missingNext is the first offset of a segment that seems to be missing after this one, which would explain why
	// this one cannot be repaired. It is 0 if there is no such sign.
	missingNext uint64
}

// renumbering says why a repair may change offsets, which needs the user's consent. It is zero if no offset changes.
type renumbering struct {
	from   uint64 // the number, within the segment, of the first record whose offset may change
	to     uint64 // if it is not 0, the records from this number on keep their offsets, as do those of later segments
	reason string
}

// renumbers reports whether the repair may change the offset of a record.
func (p *plan) renumbers() bool { return p.renumbering.reason != "" }

// next returns the offset after the records of the repaired segment.
func (p *plan) next() uint64 { return p.Base + p.records }

// changesRecords reports whether the repair writes to the records file in place, or truncates it.
func (p *plan) changesRecords() bool { return len(p.damages) > 0 || p.tail != nil || p.newline }

// rewrites reports whether the repair changes, replaces or removes a records file.
func (p *plan) rewrites() bool {
	return p.changesRecords() || len(p.splices) > 0 || p.stalePlain != nil || p.resaved != nil
}

// needed reports whether the repair changes any file of the segment.
func (p *plan) needed() bool { return p.rewrites() || p.indexReason != "" || p.newChecksums }

// doubtTruncation notes that the segment seems truncated, but may instead have lost a line at or after offset.
func (p *plan) doubtTruncation(offset uint64) {
	p.ambiguous = fmt.Sprintf("offsets from %d may have changed in segment %d: repair treats it as truncated, but deleting an earlier line would look the same", offset, p.Base)
}

// planner builds the plan of one segment from the lines and findings of a classifier.
type planner struct {
	*plan
	*classifier
	oldIndex
	disagreement

	rec io.ReaderAt // reads the records, and fails after a cancellation
	buf []byte      // holds the result of the latest read

	open       *damage    // the damaged range that the next invalid line extends, or nil
	pageStarts []int64    // the position of every pageLines-th line, from which any line can be found again
	blanks     byteRanges // the blank lines that an earlier repair or an erasure has left
	gapLines   byteRanges // only those of an earlier repair, without the short distances between them

	explained func(checksum.Block) bool // reports whether other damage accounts for a block's mismatch
}

func (r *repairer) newPlanner(p *plan, h *segment.Handle) *planner {
	c := r.newClassifier(r.ctx, h, false)
	// Without partition.json it is unknown how lines were validated, so all are kept.
	c.locked, c.anyLine = true, r.meta == nil
	return &planner{plan: p, classifier: c, oldIndex: oldIndex{entry: c.newCursor()}, rec: segment.Stepped(h.Rec, r.step), pageStarts: []int64{0}}
}

// planSegment plans the repair of a segment, and changes no file. next is the base of the following segment,
// or 0 for the last one.
func (r *repairer) planSegment(pair segment.Pair, next uint64) (*plan, error) {
	base := &plan{Pair: pair, rewriteFrom: -1}
	h, err := r.openRecords(base)
	if h == nil {
		return base, err
	}
	defer h.Close() // it was only read
	if h.IsCompressed {
		h.Rec = segment.Salvaged{Blob: h.Rec}
	}
	use := foreign.Truncate
	if !r.Local.Plain {
		use = foreign.AppendText // in a segment, any other text is a record or damage
	}
	if err := foreign.CheckOpen(r.ctx, pair.Records, h.Rec, h.RecInfo.Size, h.Idx, use); err != nil {
		return nil, err
	}

	// Divide the file into records and damaged ranges. A range that reaches the end of the file stays open.
	p := r.newPlanner(base, h)
	p.onLine, p.onFinding, p.onProgress = p.takeLine, p.takeFinding, r.progress
	p.last = next == 0
	p.measure(h.IdxInfo.Size)
	p.wasIndexed = p.claimed
	if err := p.run(); err != nil {
		return nil, err
	}

	// Decide which records the repaired file has.
	count := next - min(next, p.Base)
	p.matchEdits(count, r.audited)
	if next > 0 {
		// A file that begins among the records of the previous segment is left from a failed roll, or is misplaced.
		follows := len(r.plans) == 0 || r.plans[len(r.plans)-1].unrepairable == ""
		unindexedLoss := p.finishSealed(count, follows && p.isPlaceholder(count), follows && p.lostItsLength(count))
		if unindexedLoss {
			p.doubtUnindexedLoss(count, r.opts.Renumber, r.audited)
		}
	} else {
		p.finishActive()
		if r.meta != nil || r.replacesMeta() {
			p.rewriteFrom = p.watermark
		}
	}
	p.cutUnfinished()

	// Make everything that describes the records agree with them.
	p.planIndex()
	p.checkOffsets()
	p.planChecksums(r.opts.AddChecksums)
	p.identifyErased(r.audited, r.erasurePlan.signed)
	if r.audited && !p.listed.unknown.Empty() {
		// A signed erasure must stay in the list, or a restore would bring its record back.
		p.unrepairable = unknownText + rangesText(p.listed.unknown.Records) + "; " + segment.AuditAdvice(r.Local.Path)
	}
	// Checksums of a changed record would reject the original when it is restored.
	p.awaitsRoot = r.audited && p.newChecksums && len(p.damages) == 0 && (!p.newline || p.stale)
	rootDecides := p.awaitsRoot && p.alteredEnd() <= r.signedEnd
	if p.unrepairable == "" && p.altered.exists() && !r.opts.AcceptEdits && !rootDecides {
		p.refuseAlteration()
		p.awaitsRoot = p.awaitsRoot && p.newChecksums
	}
	if p.unrepairable == "" {
		keepsKey := func(from, to uint64) bool { return p.hasErased(from, to) || p.awaitsRestore(from, to) }
		r.journal.Compare(p.Base, p.next(), p.splicedRecords, keepsKey)
	}
	if p.unrepairable == "" && !r.audited && !r.Local.Plain {
		p.placeBookmarks(r.bookmarks, count)
	}
	for _, group := range p.quarantineGroups() {
		for _, d := range group {
			d.saved = pair.QuarantinePath(group[0].start)
		}
	}
	return p.plan, p.err
}

// openRecords opens the records that the repair starts from, and notes their file in p. A segment can have both a plain
// and a compressed file. If neither is usable, openRecords marks p as unrepairable and returns nil.
func (r *repairer) openRecords(p *plan) (*segment.Handle, error) {
	h, err := r.OpenForRepair(p.Pair)
	if err != nil {
		return nil, err
	}
	p.path, p.info, p.end = h.Path(), h.RecInfo, h.RecInfo.Size
	if e := tableError(h); e != nil {
		defer h.Close() // it was only read
		return r.planTable(p, e)
	}
	differ, stale, err := r.compareCopies(r.ctx, h)
	if err == nil && (differ == nil || differ.Note) {
		return h, nil
	}
	defer h.Close() // it was only read
	if err != nil {
		return nil, err
	}
	if !stale {
		p.unrepairable = differ.Reason // Either file may be the intact one.
		return nil, nil
	}
	p.stalePlain = &h.RecInfo
	z, err := r.OpenCompressed(p.Pair)
	if err != nil {
		return nil, err
	}
	p.path, p.info, p.end = z.Path(), z.RecInfo, z.RecInfo.Size
	return z, nil
}

// planIndex decides whether the index is rebuilt, and whether that may change offsets.
func (p *planner) planIndex() {
	size := p.h.IdxInfo.Size
	needless := p.h.Idx == nil && p.Local.Plain || p.h.Idx != nil && size == 0 && p.records == 0
	rightSize := p.ordered == p.records+1 && size == int64(p.ordered)*index.EntrySize
	newLineEnds := slices.ContainsFunc(p.damages, func(d damage) bool { return d.evidence != byEntries })
	if !needless && (p.stale || p.matched || !rightSize || newLineEnds) {
		p.indexReason = cmp.Or(p.cause.Reason, "the index does not match the repaired records")
	}

	if p.matched { // Pairing the lines with the old index has settled the offsets.
		// The classifier assumes few edits, so its description of many can be wrong.
		several := len(p.splices) > 1 || len(p.splices) == 0 && p.moved && p.records == p.claimed
		if several {
			p.indexReason = "an edit changed several lines"
		}
		p.linesEdited = several || len(p.splices) > 0 || p.cause.Kind == kindShift || p.cause.Kind == kindSplit
		return
	}

	allOrdered := p.ordered > p.claimed
	if p.endsInPlace() && allOrdered && p.claimed > p.records {
		p.lostTail = p.claimed - p.records
	}
	// A line that ends elsewhere than its index entry says may only have changed its length, which changes no offset.
	countDiffers := p.claimed != p.records
	indexShowsMove := p.stale && (p.moved || countDiffers)
	mayHaveMoved := indexShowsMove || p.hiddenEdit
	// The classifier finds a shift only where consecutive entries match the lines, so other wrong entries do not refute it.
	indexIsEvidence := p.plausible() || p.cause.Kind == kindShift
	if !p.renumbers() && indexIsEvidence && mayHaveMoved {
		p.renumbering = renumbering{from: p.staleFrom, reason: p.indexReason}
		// Among lines of equal length, the edit can precede the first line that disagrees with the index.
		editFrom := p.cause.Offset - p.cause.earlier - p.Base
		editComesFirst := !p.stale || editFrom < p.staleFrom
		if p.cause.Kind == kindShift && editComesFirst {
			p.renumbering.from = editFrom
		}
	}
}

// checkOffsets notes that offsets change if the plan gives the records of an intact checksum block other offsets than
// they were written at. The checksums show that even if the index is lost, or if all records have the same length.
func (p *planner) checkOffsets() {
	decided := p.matched || p.renumbers() || p.unrepairable != ""
	if decided || p.Local.Plain || len(p.sums.Changed) == 0 {
		return
	}
	var record, confirmed uint64 // the number that the plan gives the record at position; those below confirmed keep theirs
	var position int64
	damages := p.damages
	// The end of a run is always the end of a line. An edit can join its start to the line before it.
	for _, run := range p.sums.Intact {
		for ; len(damages) > 0 && damages[0].start < run.End; damages = damages[1:] {
			record, position = damages[0].first+damages[0].slots, damages[0].end
		}
		if position > run.End || run.End > p.end {
			continue // The run ends within damage, or is cut off.
		}
		for lines := segment.NewScanner(p.rec, position, run.End, 0); position < run.End && p.err == nil; record++ {
			l, err := lines.Next()
			p.fail(readError(p.Records, err))
			position = l.End
		}
		if record != run.Next {
			p.renumbering = renumbering{from: confirmed, reason: "the checksums show that an edit inserted or deleted lines"}
			return
		}
		confirmed = run.Next
	}
	// Without the index, nothing shows which lines are missing from the blocks after the last intact one.
	last := p.sums.Changed[len(p.sums.Changed)-1]
	if !p.plausible() && p.tail == nil && confirmed < p.records && p.records < last.Next {
		p.doubtTruncation(p.Base + confirmed)
	}
}

// endsInPlace reports whether the last indexed record of the file is where it was written. Records that the file lacks
// were then lost from its end.
func (p *planner) endsInPlace() bool { return !p.staleAtLast && !p.hiddenEdit }
