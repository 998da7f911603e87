package integrity

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// maxDamages bounds the memory of a plan.
const maxDamages = 100_000

var errTooDamaged = errors.New("too many damaged ranges to repair; check that jlq wrote the file with this validation mode, or restore it with 'jlq repair --from COPY'")

// evidence is how the number of records in a damaged range is known.
type evidence int

const (
	byEntries  evidence = iota // the index has every boundary of the range
	byCount                    // the base of the next segment implies it
	byNewlines                 // it is unknown, so the remaining newlines are counted
)

// damage is a range of a records file that no longer holds valid records.
type damage struct {
	start, end int64
	reason     string
	cause      Cause
	evidence   evidence
	first      uint64 // the number of the range's first record within the segment
	slots      uint64 // the number of lines that the range has after the repair
	kept, lost uint64 // the number of records that survive, and that are known to be lost
	saved      string // the path of the quarantine file that receives the bytes
}

// filledEnd returns the end of the range after the repair. A range at the end of a
// truncated file grows to one byte per record.
func (d *damage) filledEnd() int64 { return max(d.end, d.start+int64(d.slots)) }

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
	linesEdited bool     // the lines were matched with the old index, and an edit has changed them
	endReason   string   // why the index or partition.json claims more records than the file has, or ""

	changed       checksum.Blocks // blocks that fail their checksum and have no other damage
	unchecksummed int64           // bytes that get their first checksum
	edited        checksum.Blocks // blocks that fail their checksum for a reason other than a truncation
	newChecksums  bool
	awaitsRoot    bool // the new checksums are written only if the repaired audit log matches its signed root

	records      uint64 // the number of records after the repair
	end          int64  // the size of the records file after the repair
	longest      int64  // the length of the longest line in bytes
	watermarkHit bool   // a record ends exactly at the position that partition.json gives as synced
	rewriteFrom  int64  // the position from which bytes may not be durable and are written again; -1 for none

	editPlan

	listed     segmentErasures
	wasIndexed uint64 // the number of records in the old index

	renumber     string // why offsets may change; empty if none does
	renumberFrom uint64 // the number, within the segment, of the first record whose offset may change
	ambiguous    string // a warning that what looks like a truncation may be a deleted line, or ""
	unrepairable string // why the segment cannot be repaired; if it is set, the segment is left unchanged
	// missingNext is the first offset of a segment that seems to be missing after this one, which would explain why
	// this one cannot be repaired. It is 0 if there is no such sign.
	missingNext uint64
}

func (p *plan) changesRecords() bool { return len(p.damages) > 0 || p.tail != nil || p.newline }

func (p *plan) needed() bool {
	return p.changesRecords() || len(p.splices) > 0 || p.indexReason != "" || p.newChecksums || p.stalePlain != nil || p.resaved != nil
}

// planner builds a plan from the output of a classifier, and applies it.
type planner struct {
	*plan
	*classifier
	rec   io.ReaderAt // reads the records, and fails after a cancellation
	entry entryFunc
	buf   []byte

	// The old index is evidence of record boundaries only as far as it increases.
	claimed uint64 // the number of records in the old index, ignoring zero entries at its end
	ordered uint64 // the number of leading entries that increase from 0
	breaks  uint64 // the number of entries that do not exceed their predecessor
	found   uint64 // the entry that the last search found, at which the next one starts

	open      *damage // the damaged range that the next invalid line extends, or nil
	cause     finding // the finding that best explains why the index and the lines disagree
	edits     int     // the number of findings in which a line changed its size
	moved     bool    // a finding shows that records changed their offsets
	stale     bool    // a record does not end where its index entry says
	staleFrom uint64  // the number of the first such record in the segment
	// staleAtLast is set if the latest record that was read and has an index entry does not end where that entry says.
	staleAtLast bool

	pageStarts []int64    // the position of the first line of each page of a lineTable
	blanks     byteRanges // the gaps and erased records
}

// planSegment plans the repair of a segment. next is the base of the following segment,
// or 0 for the last one.
func (r *repairer) planSegment(pair segment.Pair, next uint64) (*plan, error) {
	h, err := r.OpenForRepair(pair)
	if err != nil {
		return nil, err
	}
	defer h.Close() // it was only read
	blank := &plan{Pair: pair, path: h.Path(), info: h.RecInfo, end: h.RecInfo.Size, rewriteFrom: -1}
	if e := tableError(h); e != nil {
		h, err = r.planTable(blank, e)
		if h == nil {
			return blank, err
		}
		defer h.Close() // it was only read
	}
	if differ, stale, err := r.compareCopies(r.ctx, h); err != nil {
		return nil, err
	} else if stale {
		blank.stalePlain = &h.RecInfo
		if h, err = r.OpenCompressed(pair); err != nil {
			return nil, err
		}
		defer h.Close() // it was only read
		blank.path, blank.info, blank.end = h.Path(), h.RecInfo, h.RecInfo.Size
	} else if differ != nil && !differ.Note {
		blank.unrepairable = differ.Reason // the other copy may be intact
		return blank, nil
	}
	if h.IsCompressed {
		h.Rec = salvaged{h.Rec}
	}
	use := foreign.Truncate
	if !r.Local.Plain {
		use = foreign.AppendText // in a segment, any other text is a record or damage
	}
	if err := foreign.CheckOpen(r.ctx, pair.Records, h.Rec, h.RecInfo.Size, h.Idx, use); err != nil {
		return nil, err
	}
	p := r.newPlanner(blank, h)
	p.onLine, p.onFinding, p.onProgress = p.takeLine, p.takeFinding, r.progress
	p.last = next == 0
	p.readIndex()
	p.wasIndexed = p.claimed
	if err := p.run(); err != nil {
		return nil, err
	}
	count := next - min(next, p.Base)
	p.matchEdits(count, r.audited)
	if next > 0 {
		p.finishSealed(count)
	} else {
		p.finishActive()
		if r.meta != nil || r.replacesMeta() {
			p.rewriteFrom = p.watermark
		}
	}
	p.cutUnfinished()
	p.planIndex()
	p.planChecksums(r.opts.AddChecksums)
	p.identifyErased(r.audited, r.erasurePlan.signed)
	if r.audited && !p.listed.unknown.Empty() {
		// A signed erasure must stay in the list, or a restore would bring its record back.
		p.unrepairable = p.listed.unknownText() + "; " + segment.AuditAdvice(r.Local.Path)
	}
	if p.unrepairable == "" {
		r.journal.Compare(p.Base, p.Base+p.records, p.splicedRecords, p.hasErased)
	}
	if p.unrepairable == "" && !r.audited && !r.Local.Plain {
		p.placeBookmarks(r.bookmarks, count)
	}
	// Checksums of a changed record would reject the original when it is restored.
	p.awaitsRoot = r.audited && p.newChecksums && len(p.damages) == 0 && !p.newline
	for _, group := range p.quarantineGroups() {
		for _, d := range group {
			d.saved = pair.QuarantinePath(group[0].start)
		}
	}
	return p.plan, p.err
}

func (r *repairer) newPlanner(p *plan, h *segment.Handle) *planner {
	c := r.newClassifier(r.ctx, h, false)
	// Without partition.json it is unknown how lines were validated, so all are kept.
	c.locked, c.anyLine = true, r.meta == nil
	return &planner{plan: p, classifier: c, rec: segment.Stepped(h.Rec, r.step), entry: c.newCursor(), pageStarts: []int64{0}}
}

// readIndex measures how far the old index can be trusted.
func (p *planner) readIndex() {
	if p.h.IdxInfo.Size < index.EntrySize {
		return
	}
	for p.claimed = p.indexed; p.claimed > 0 && p.entry(p.claimed) == 0; {
		p.claimed--
	}
	previous := p.entry(0)
	if previous == 0 {
		p.ordered = 1
	}
	for i := uint64(1); i <= p.claimed; i++ {
		value := p.entry(i)
		if value <= previous {
			p.breaks++
		} else if p.ordered == i {
			p.ordered++
		}
		previous = value
	}
}

// search returns the first ordered entry at or after position, and whether it equals
// position. It moves linearly, because searches follow the scan through the file.
func (p *planner) search(position int64) (i uint64, exact bool) {
	for p.found > 0 && p.entry(p.found-1) >= uint64(position) {
		p.found--
	}
	for p.found < p.ordered && p.entry(p.found) < uint64(position) {
		p.found++
	}
	return p.found, p.found < p.ordered && p.entry(p.found) == uint64(position)
}

// anchored reports whether the index confirms which record d starts with.
func (p *planner) anchored(d *damage) bool {
	return d.first < p.ordered && p.entry(d.first) == uint64(d.start)
}

func (p *planner) takeFinding(f finding) error {
	switch {
	case f.Kind == kindNUL:
		p.holes = true
	case f.Kind == kindGap, f.Cause == recordErased:
		p.blanks.add(f.Position, f.Position+f.Length)
	case f.Kind == kindShift, f.Kind == kindEntry && p.align.abandoned:
		p.edits++
	case f.Kind == kindEntry && f.Records > 1 && p.breaks == 0:
		f.renumbers = true // the index seems intact, so the lines must have changed
	case f.Kind == kindAhead, f.Kind == kindMeta && f.index:
		p.endReason = f.Reason
		if f.earlier > 0 {
			p.ambiguous = fmt.Sprintf("offsets from %d may have changed in segment %d: repair treats it as truncated, but deleting an earlier line would look the same", f.Offset-f.earlier, p.Base)
		}
	}
	// Two lines with new lengths are indistinguishable from a deletion and an insertion.
	p.moved = p.moved || f.renumbers || p.edits > 1
	if f.index && (p.cause.Records == 0 || f.Kind == kindShift && p.cause.Kind != kindShift) {
		p.cause = f
	}
	return nil
}

// takeLine adds the line [start, end) to the records or to the open damaged range.
func (p *planner) takeLine(start, end int64, bad *flaggedLine) {
	if p.erased.state != unlisted {
		defer p.takeErased()
	}
	p.longest = max(p.longest, end-start)
	if p.lines == uint64(len(p.pageStarts))*pageLines {
		p.pageStarts = append(p.pageStarts, end)
	}
	if bad == nil {
		p.addRecord(start, end)
		return
	}
	extend := func(to int64) {
		if p.open == nil && to > start {
			p.open = &damage{start: start, reason: bad.Reason, cause: bad.Cause, first: p.records}
			if p.h.IsCompressed && bad.Kind == kindNUL {
				p.open.reason, p.open.cause = "the compressed data is damaged", 0
			}
		}
		if p.open != nil {
			p.open.end = to
		}
	}
	// The bytes after the last NUL, or after the last newline, may still be a record.
	extend(bad.intact)
	switch from, whole := bad.intact, end == p.pos; {
	case !whole:
		data := p.read(from, end)
		complete := p.Local.Plain && jsonl.Complete(data)
		if p.Local.Plain && !complete && from == start {
			// A value that is too large to validate, or that another program wrote, need not be torn.
			var err error
			complete, err = foreign.Closed(p.ctx, p.h.Rec, from, end)
			p.fail(readError(p.Records, err))
			// Of the valid values, only a number can be the start of a longer one.
			if n, ok := jsonl.FirstValue(data); ok && jsonl.SkipSpace(data, n) == len(data) && (data[n-1] < '0' || data[n-1] > '9') {
				complete = true
			}
		}
		if complete {
			p.closeDamage(from) // its writer may still add the newline
			return
		}
		if _, indexed := p.search(end + 1); indexed && len(data) > 0 && p.validate(from, data) == nil {
			p.newline, p.end = true, end+1
			p.addRecord(from, end+1)
			return
		}
	case from > start:
		// Without evidence from the index, accept an object or array: a fragment is rarely one.
		l := segment.Line{Data: p.read(from, end-1), Start: from, End: end, Whole: true}
		if i, indexed := p.search(from); indexed || (i == p.ordered || !p.anchored(p.open)) && jsonl.Complete(l.Data) {
			problem, err := p.lineProblem(&l, l.Data)
			p.fail(err)
			if problem.Kind == "" || problem.Note {
				p.addRecord(from, end)
				return
			}
		}
	}
	extend(end)
}

// read returns the bytes [start, end), which are valid until the next call. It returns
// nil if they are too long for a record.
func (p *planner) read(start, end int64) []byte {
	if end-start > int64(p.limit) {
		return nil
	}
	p.buf = slices.Grow(p.buf[:0], int(end-start)+1)[:end-start]
	if n, err := p.rec.ReadAt(p.buf, start); n < len(p.buf) {
		p.fail(readError(p.Records, err))
	}
	return p.buf
}

func (p *planner) addRecord(start, end int64) {
	p.closeDamage(start)
	p.records++
	p.watermarkHit = p.watermarkHit || end == p.watermark
	if p.records <= p.claimed {
		p.staleAtLast = p.entry(p.records) != uint64(end)
		if p.staleAtLast && !p.stale {
			p.stale, p.staleFrom = true, p.records-1
		}
	}
}

// closeDamage ends the open range, if there is one, at the start of a record.
func (p *planner) closeDamage(end int64) {
	d := p.open
	if d == nil {
		return
	}
	p.open, d.evidence = nil, byNewlines
	if last, exact := p.search(end); exact && p.anchored(d) {
		d.evidence, d.slots = byEntries, last-d.first
	}
	p.addDamage(*d)
}

// addDamage counts the records of a range and adds it to the plan.
func (p *planner) addDamage(d damage) {
	if len(p.damages) == maxDamages {
		p.fail(fmt.Errorf("%s: %w", p.Records, errTooDamaged))
		return
	}
	slots := p.slots(d)
	d.slots = 0
	for s := range slots {
		d.slots++
		if s.record != nil {
			d.kept++
		} else if !s.continued {
			d.lost++
		}
	}
	p.records += d.slots
	p.damages = append(p.damages, d)
	if d.evidence == byNewlines && p.renumber == "" {
		p.renumberFrom, p.renumber = p.records, fmt.Sprintf("the number of records in the damaged bytes %d to %d is unknown", d.start, d.end)
	}
}

// planIndex decides whether the index is rebuilt, and whether that may change offsets.
func (p *planner) planIndex() {
	size := p.h.IdxInfo.Size
	switch {
	case p.h.Idx == nil && p.Local.Plain, p.h.Idx != nil && size == 0 && p.records == 0:
	case p.stale, p.matched, p.ordered != p.records+1, size != int64(p.ordered)*index.EntrySize,
		slices.ContainsFunc(p.damages, func(d damage) bool { return d.evidence != byEntries }):
		p.indexReason = cmp.Or(p.cause.Reason, "the index does not match the repaired records")
	}
	if p.matched {
		// The classifier assumes few edits, and can misread many.
		several := len(p.splices) > 1 || len(p.splices) == 0 && p.moved && p.records == p.claimed
		if several {
			p.indexReason = "an edit changed several lines"
		}
		p.linesEdited = several || len(p.splices) > 0 || p.cause.Kind == kindShift || p.cause.Kind == kindSplit
		return
	}
	if !p.staleAtLast && !p.hiddenEdit && p.ordered > p.claimed && p.claimed > p.records {
		p.lostTail = p.claimed - p.records
	}
	plausible := p.ordered > 0 && p.breaks <= 1+p.claimed/100 // a corrupt index is no evidence of offsets
	if p.renumber == "" && plausible && (p.hiddenEdit || p.stale && (p.moved || p.claimed != p.records)) {
		p.renumber, p.renumberFrom = p.indexReason, p.staleFrom
		if from := p.cause.Offset - p.cause.earlier - p.Base; p.cause.Kind == kindShift && (!p.stale || from < p.staleFrom) {
			p.renumberFrom = from
		}
	}
}

// planChecksums decides whether the checksum file is replaced.
func (p *planner) planChecksums(add bool) {
	if p.Local.Plain {
		return
	}
	if add || p.sums.Damaged {
		p.unchecksummed = p.sums.Uncovered(p.end)
	}
	// Repaired lines always get checksums, or a shared writer would save the old ones.
	p.newChecksums = len(p.sums.Changed) > 0 || p.unchecksummed > 0 || len(p.damages) > 0 || len(p.splices) > 0
	p.edited = slices.DeleteFunc(slices.Clone(p.sums.Changed), func(b checksum.Block) bool { return b.End > min(p.end, p.size) })
	truncated := p.tail != nil || p.newline || p.lostTail > 0 || p.indexReason == "" && p.rewriteFrom > p.end
	p.changed = p.changedRanges(func(b checksum.Block) bool {
		return truncated && b.End > min(p.end, p.size) || slices.ContainsFunc(p.damages, func(d damage) bool {
			return d.start < b.End && (b.Start < d.end || d.end == p.size)
		})
	})
}
