package integrity

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
)

// This file applies the batch journal of a partition to its verification and repair.

// Unfinished describes an atomic append that was interrupted, and that recovery would drop.
const Unfinished = segment.Unfinished

const damagedJournal = "the batch journal is damaged or incomplete"

func (l *Log) journalPath() string { return filepath.Join(l.Local.Path, filename.Batches) }

// checkJournal reports a journal that cannot be read whole.
func (v *verifier) checkJournal() (err error) {
	poll(v.ctx, v.Grace, func() bool {
		err = batches.Check(v.FS, v.Local.Path)
		return !errors.Is(err, batches.ErrDamaged)
	})
	p := Problem{Kind: kindBatches, Path: v.journalPath()}
	switch {
	case errors.Is(err, batches.ErrDamaged):
		p.Reason, p.Advice = damagedJournal+", so atomic and repeatable appends can fail", v.repairAdvice()
	case errors.Is(err, fs.ErrPermission):
		p.Note, p.Reason = true, "the batch journal was not checked: permission denied"
	default:
		return err
	}
	v.report(p)
	return nil
}

// excludeUnfinished lowers c.size to exclude a batch that recovery would drop, so that its lines
// are not taken for records.
func (c *classifier) excludeUnfinished() error {
	outcome, err := batches.Predict(c.FS, c.h, c.size, c.meta)
	if err != nil {
		return readError(c.h.Records, err)
	}
	if outcome.Bytes > 0 && c.await(c.Grace*syncGrace, c.resized) {
		return nil // The files have grown, so the batch is still being written.
	}
	c.outcome, c.size = outcome, c.size-outcome.Bytes
	return nil
}

// marked reports whether the index now ends in the partial entry that a running or interrupted atomic append leaves.
func (c *classifier) marked() bool {
	marked, err := c.h.EndsInPartialEntry()
	c.fail(err)
	return marked
}

// cutUnfinished plans to truncate the lines of an interrupted atomic append, as crash recovery would.
func (p *planner) cutUnfinished() {
	if p.outcome.Warning != "" {
		p.Warn(p.outcome.Warning)
	}
	p.void = p.outcome.Dropped
	if p.outcome.Bytes == 0 {
		return
	}
	if p.tail == nil {
		p.tail = &damage{start: p.size, reason: Unfinished, cause: UnfinishedBatch, first: p.records}
	}
	p.end, p.tail.end = p.tail.start, p.size+p.outcome.Bytes
}

// repairedRecords yields the records that the segment has once its damaged ranges are repaired, with nil for a lost
// one. It ignores the lines that are added or removed to undo an edit.
func (p *planner) repairedRecords(yield func([]byte) bool) {
	from := int64(0)
	intact := func(to int64) bool {
		lines := segment.NewScanner(p.rec, from, to, p.limit)
		l, err := lines.Next()
		for ; err == nil; l, err = lines.Next() {
			if !yield(l.Data) {
				return false
			}
		}
		if err != io.EOF {
			p.fail(readError(p.Records, err))
		}
		return p.err == nil
	}
	for _, d := range p.damages {
		// The range that a truncation has removed starts past the end of the file if the last line lacks its newline.
		if !intact(min(d.start, p.size)) {
			return
		}
		for s := range p.slots(d) {
			if !yield(s.record) {
				return
			}
		}
		from = min(d.end, p.size)
	}
	intact(min(p.end-growth(p.splices), p.size))
}

// journalAction describes the repair of the journal.
func (r *repairer) journalAction() Action {
	a := Action{Action: "batches", Path: r.journalPath(), Reason: damagedJournal}
	if !r.journal.Damaged {
		a.Reason = "the log has lost or changed records of " + human.Count(r.journal.Forgotten, "keyed append")
	}
	return a
}
