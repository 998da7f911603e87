package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"reflect"
	"slices"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// overlap is how many of the destination's last records are compared with the source before a copy resumes.
const overlap = 1000

// overlapObjects limits the objects that are read from object storage to compare the last records of both logs before a
// copy resumes. The limit is needed because each earlier run may have stored an object with only one record.
const overlapObjects = 4

// compare loads the state of the destination into l, and checks that it is an earlier state of the source. The
// parameter recovered says that the destination is open for writing, and has therefore been through crash recovery. If
// it is false, compare accepts a destination that is empty or has lines without index entries.
func (l *link) compare(ctx context.Context, recovered bool) error {
	// Only its writer may sync the lines after the destination's index, or it would miss a failure of that sync.
	var opts reader.Options
	private.Of(&opts).AsStored()
	dest, err := l.read(l.to, &opts)
	if err != nil {
		return err
	}
	defer dest.Close() // it was only read
	l.signed, err = dest.checkpoint()
	if err != nil {
		return err
	}
	if _, _, err := l.sourceCheckpoint(); err != nil {
		return err
	}
	l.destID, err = private.Of(dest.Log).ID(ctx)
	if err != nil {
		return err
	}
	for {
		l.start, l.next, err = dest.Bounds(ctx)
		if err != nil {
			return err
		}
		if !recovered {
			if lines, _, err := dest.Behind(); err != nil || lines > 0 || l.empty() {
				return err
			}
		}
		l.lastCheck, l.unpublished = "", 0
		var common []string
		start, end, err := l.resume(ctx)
		if err == nil {
			common, err = l.commonRecords(ctx, dest, start, end)
		}
		if gone, ok := errors.AsType[*partition.RangeError](err); ok && gone.Start > max(start, l.start) {
			continue // retention trimmed one of the logs during the comparison, so start again
		}
		if e, ok := errors.AsType[*DivergedError](err); ok && replaced(l.destID, l.identity.Log) {
			e.reason += "; " + l.otherID()
		}
		if err != nil {
			return err
		}
		own, err := private.Of(dest.Log).Erasures()
		if err != nil {
			return err
		}
		if dest.segmented {
			l.erasedAhead = own.Clip(l.next, math.MaxUint64)
		}
		if len(common) > 0 && l.next <= end {
			l.lastCheck = common[len(common)-1]
			// That hash may be of the record as only the destination has erased it, and later checks read the source.
			if own.Changes(l.next-1, l.next) {
				l.lastCheck = ""
			}
		} else if bucket, ok := l.to.backend.(lifecycle); ok {
			if err := bucket.compareExpired(l, start, end); err != nil {
				return err
			}
		}
		if !l.empty() {
			l.hasRecords.Store(true)
		}

		l.mu.Lock()
		before, again := l.at[l.number]
		l.mu.Unlock()
		var doubt string
		// A partition of a topic is opened and compared several times. Decide again whether the destination may take
		// the source's ID only if that ID or the destination's end has changed since the last time.
		if !again || before.log != l.identity.Log || before.next != l.next {
			doubt, err = l.judgeID(common, !again && l.copiedBefore(l.earlierHold))
		}
		if err == nil {
			err = l.refuseDoubtfulErasures(ctx, doubt)
		}
		if err != nil || !recovered {
			return err
		}
		l.warnOfHistory(doubt)
		l.advance(l.number, progress{l.next, max(end, l.next), l.next, l.identity.Log}, 0, 0)
		return nil
	}
}

// commonRecords compares the last records that dest and the source both hold, and returns a short
// hash of each. The hash is "" for a record that matches only by its length, because it is erased. start and end are
// the bounds of the source.
func (l *link) commonRecords(ctx context.Context, dest *openLog, start, end uint64) ([]string, error) {
	first := max(start, l.start, l.next-min(l.next, overlap))
	until := max(first, min(end, l.next))
	objects := overlapObjects
	// If the logs have different IDs, equal records are the only evidence that the destination is a copy. So allow
	// enough objects for a full comparison, even if each holds only one record.
	if replaced(l.destID, l.identity.Log) {
		objects = overlap
	}
	for _, log := range []*openLog{l.source, dest} {
		if log.archive == nil || first == until {
			continue
		}
		var err error
		if first, err = archive.Recent(ctx, log.at.Location, first, until, objects); err != nil {
			return nil, err
		}
	}
	var erased *erasure.List // read only if records differ
	for {
		want, err := checks(ctx, l.source, first, until, erased)
		if err != nil {
			return nil, err
		}
		got, err := checks(ctx, dest, first, until, erased)
		if isDamage(err) && dest.archive != nil {
			return nil, fmt.Errorf("%w; the mirror can continue once that object is put back, or at a new prefix", err)
		}
		i := 0
		for i < len(got) && got[i] == want[i] {
			i++
		}
		if i == len(got) {
			for k := range got {
				if erased.Erased(first + uint64(k)) {
					got[k] = ""
				}
			}
			return got, l.damagedCopy(err)
		}
		offset, tried := first+uint64(i), erased
		if erased, err = l.bothErasures(dest); err != nil {
			return nil, err
		}
		if reflect.DeepEqual(erased.Within(offset, offset+1), tried.Within(offset, offset+1)) || !erased.Changes(offset, offset+1) {
			return nil, l.differs(ctx, offset)
		}
	}
}

// checks returns a short hash, the [position.Check], of each record in [from, to), as it is once erased is applied.
func checks(ctx context.Context, log *openLog, from, to uint64, erased *erasure.List) (sums []string, err error) {
	if from == to {
		return nil, nil
	}
	for block, err := range log.Blocks(from, to) {
		if err != nil {
			return nil, err
		}
		for line := range bytes.Lines(erasedIn(erased, block.First, block.First+uint64(block.Count), block.Data)) {
			sums = append(sums, position.Check(bytes.TrimSuffix(line, newline)))
		}
	}
	if uint64(len(sums)) != to-from {
		return nil, log.omitted(ctx, from)
	}
	return sums, nil
}

// differs returns the error for a record that is not the same in both logs. If the record fails its checksum in one
// log, the error reports damage to that log instead of a divergence. If it is blank in one, the error says how to restore it.
func (l *link) differs(ctx context.Context, offset uint64) error {
	var blank, gap [2]bool // for the source and the destination: the line is blank, and a repair may have written it
	ends := []endpoint{l.from, l.to}
	for i, e := range ends {
		log, err := l.read(e, nil)
		if err != nil {
			return err
		}
		defer log.Close() // it was only read
		for c := range log.scan(ctx, offset, offset+1) {
			if isDamage(c.err) && e.backend == l.to.backend {
				return l.damagedCopy(c.err)
			} else if isDamage(c.err) {
				return log.damaged(c.err)
			}
			blank[i] = c.lines != nil && len(bytes.TrimSpace(c.lines)) == 0
		}
		// A mirror of a repaired log has its blank lines without the quarantine files, and a restore does not fill those.
		if blank[i] && log.segmented {
			names, err := e.List()
			if err != nil {
				return err
			}
			gap[i] = slices.ContainsFunc(names, func(name string) bool { return filename.Classify(name).Kind == filename.Quarantine })
		}
	}
	for i, lacking := range ends {
		if holding := ends[1-i]; gap[i] && !blank[1-i] {
			return diverged(l.from, l.to, "the records at offset %d differ, and that of %s is blank; if a repair gave it up, bring it back with 'jlq repair --from %s --execute %s'",
				offset, lacking, human.ShellPath(holding.String()), human.ShellPath(lacking.String()))
		}
	}
	return diverged(l.from, l.to, "the records at offset %d differ", offset)
}

func (l *link) gap(start uint64) error {
	reason := fmt.Sprintf("its next offset is %d, but the source was trimmed to offset %d, and a copy cannot have a gap", l.next, start)
	return &DivergedError{from: l.from.String(), to: l.to.String(), reason: reason, Gap: true}
}

// resume returns the bounds of the source, and checks that the copy can continue at the end of the
// destination. The source must have the same record before that offset, and must not be trimmed
// past it unless the destination is empty.
func (l *link) resume(ctx context.Context) (start, end uint64, err error) {
	if start, end, err = l.source.Bounds(ctx); err != nil {
		return 0, 0, err
	}
	now := position.State{Start: start, Next: end}
	if l.lastCheck != "" && start < l.next && l.next < end { // the record is read only if there are new ones to copy
		now.Check, err = private.Of(l.source.Log).CheckBefore(l.next)
		if err != nil {
			return 0, 0, err
		}
	}
	r := position.Position{Offset: l.next, Check: l.lastCheck}.Resume(now)
	if r.Diverged() { // an erasure of the last record may explain that
		r, err = private.Of(l.source.Log).Compare(r.Saved, now)
	}
	switch {
	case err != nil:
	case r.Verdict == position.Trimmed && !l.empty():
		err = l.gap(start)
	case r.Diverged() && l.next <= end:
		err = l.differs(ctx, l.next-1)
	case r.Diverged():
		err = l.explainShortSource(ctx, end)
	}
	return start, end, err
}

// explainShortSource returns the error for a source whose next offset, end, is below that of the
// destination. It returns nil if the source has the records after all.
func (l *link) explainShortSource(ctx context.Context, end uint64) error {
	if err := l.source.CheckEnd(); err != nil {
		return l.source.damaged(err)
	}
	if l.source.plain {
		// With Options.Follow, the source does not count a last line that lacks its newline, but an earlier run without
		// Options.Follow may have copied that line. So count the records again, including such a line.
		if next, err := l.nextOffset(ctx, l.from); err != nil || next >= l.next {
			return err
		}
	} else if reaches, err := l.mayReach(ctx, l.next); reaches || err != nil {
		return err
	}
	reason := fmt.Sprintf("its next offset is %d, but that of the source is only %d", l.next, end)
	if !l.source.plain && l.start <= end {
		reason += fmt.Sprintf("; if the source has lost those records, bring them back with 'jlq mirror %s %s' before any append",
			human.ShellPath(l.to.String()), human.ShellPath(l.from.String()))
	}
	return diverged(l.from, l.to, "%s", reason)
}

// scanBoth scans the records [from, end) of the source and of dest, and yields chunks that
// have the same range.
func (l *link) scanBoth(ctx context.Context, dest *openLog, from, end uint64) iter.Seq2[chunk, chunk] {
	return func(yield func(source, dest chunk) bool) {
		pull, stop := iter.Pull(dest.scan(ctx, from, end))
		defer stop()
		var b chunk
		for a := range l.source.scan(ctx, from, end) {
			for a.first < a.next {
				if b.first == b.next {
					b, _ = pull() // both scans cover the whole range
				}
				first, next := a.first, min(a.next, b.next)
				if !yield(chunk{first, next, a.cut(next), a.err}, chunk{first, next, b.cut(next), b.err}) {
					return
				}
			}
		}
	}
}

// differences yields the offset of each record that differs between two chunks of the same
// range. It yields nothing if one of them is unreadable.
func differences(a, b chunk) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		if a.lines == nil || b.lines == nil || bytes.Equal(a.lines, b.lines) {
			return
		}
		for offset := a.first; offset < a.next; offset++ {
			if !bytes.Equal(bytes.TrimSuffix(a.cut(offset+1), newline), bytes.TrimSuffix(b.cut(offset+1), newline)) && !yield(offset) {
				return
			}
		}
	}
}
