package integrity

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// auditPlan is the repair of the files that only an audit log has.
type auditPlan struct {
	rebuild merkle.Rebuild     // computes the hashes from the records
	damaged []merkle.HashFile  // the files of hashes to replace
	ahead   *merkle.Checkpoint // the current checkpoint, if the repair rewinds the log to an earlier one; otherwise nil
	// left explains a problem that the repair cannot fix, so that the log will still fail verification. If it is not "",
	// the plan changes nothing.
	left string
}

// planAudit compares the records of an audit log with its checkpoint. The stored hashes are rebuilt
// only if the records lead to the signed root, so no change to the records can be concealed.
// applied reports whether the plans of the segments were applied.
func (r *repairer) planAudit(applied bool) (a auditPlan, err error) {
	leave := func(format string, args ...any) (auditPlan, error) {
		return auditPlan{left: r.Local.Path + ": " + fmt.Sprintf(format, args...)}, nil
	}
	head, err := merkle.ReadCheckpoint(r.FS, r.Local.Path)
	if err == nil {
		_, err = merkle.HistoryText(store.Local(r.FS, r.Local.Path), head) // checks the signature too
	}
	if errors.Is(err, merkle.ErrMismatch) {
		return auditPlan{left: fmt.Sprintf("%v; %s and %s cannot be derived from the records, so restore them from a copy", err, filename.Checkpoint, filename.History)}, nil
	} else if err != nil {
		return a, err
	}
	if len(r.plans) == 0 || len(r.missing) > 0 || slices.ContainsFunc(r.plans, func(p *plan) bool { return p.unrepairable != "" }) {
		return leave("the stored hashes cannot be checked until the records are complete")
	}
	last, start := r.plans[len(r.plans)-1], r.plans[0].Base
	if r.meta != nil {
		m, _ := r.newMeta()
		start = m.Start
	}
	end := last.next()
	if end < head.Next() {
		ends := "the log ends before its checkpoint, and lacks the signed " + human.RecordRange(end, head.Next()-end)
		if !r.opts.Rewind {
			return leave("%s; it was truncated, or copied while it was being written; restore the missing records, or see --rewind in 'jlq help repair'", ends)
		}
		a.ahead = head
		if head, err = r.earlierCheckpoint(head, start, end); err != nil {
			return a, err
		} else if head == nil {
			return leave("%s; no earlier checkpoint fits its records; pass one with --checkpoint, or copy the log again", ends)
		}
	}
	if start < head.First || start > head.Next() {
		return leave("the log starts at offset %d, outside the signed records; restore %s and the audit files from a copy", start, filename.Partition)
	}

	erased, err := merkle.ErasedAt(store.Local(r.FS, r.Local.Path), head)
	if err != nil {
		return a, err
	}
	a.rebuild = merkle.Rebuild{FS: r.FS, Dir: r.Local.Path, Perm: r.Perm, Head: head, Start: start,
		Leaves: func(yield func(tlog.Hash, error) bool) {
			if err := r.hashRecords(start, erased, yield); err != nil {
				yield(tlog.Hash{}, err)
			}
		}}
	for _, p := range r.plans {
		a.rebuild.Bases = append(a.rebuild.Bases, p.Base)
	}
	a.damaged, err = a.rebuild.Damaged()
	if err == nil && a.ahead != nil {
		err = r.checkRewound(a, end)
	}
	if e, ok := errors.AsType[*merkle.MismatchError](err); ok {
		return auditPlan{left: e.Path + ": " + e.Reason + "; the hashes of trimmed records cannot be rebuilt, so restore the audit files from a copy"}, nil
	} else if !errors.Is(err, merkle.ErrRoot) && !errors.Is(err, errRewound) {
		return a, err
	}
	restoresNewline := func(p *plan) bool {
		return p.newline || slices.ContainsFunc(p.damages, func(d damage) bool { return d.kept > 0 })
	}
	if !applied && slices.ContainsFunc(r.plans, restoresNewline) {
		r.Warn("the stored hashes will be checked once the records are repaired")
		return auditPlan{}, nil
	}
	cause := "a signed record was changed or lost"
	if start > head.First {
		cause += ", or a hash of trimmed records in " + filename.TilesPrefix + "1 or " + filename.EdgePrefix + "* is damaged"
	}
	return leave("%v: %s; the stored hashes are kept as evidence; restore what 'jlq verify %s --public-key FILE.pub' names from a copy, with 'jlq repair --from COPY %[3]s'", err, cause, human.ShellPath(r.Local.Path))
}

var errRewound = errors.New("the log cannot be rewound")

// checkRewound checks the records before offset end that become unsigned if the log returns to the earlier checkpoint
// of a. The next writer would sign them again, so they must match every hash and checksum that the log has for them.
// Otherwise the error matches errRewound.
func (r *repairer) checkRewound(a auditPlan, end uint64) error {
	tree, err := merkle.OpenTree(r.FS, r.Local.Path, a.ahead)
	if err != nil {
		return err
	}
	from := a.rebuild.Head.Next()
	offset, n, err := tree.FirstChanged(a.rebuild.Leaves, a.rebuild.Start, from, end)
	if err != nil {
		return err
	} else if n > 0 {
		return fmt.Errorf("%w, because the stored hashes contradict %s", errRewound, human.RecordRange(offset, n))
	}
	for _, p := range r.plans {
		for _, b := range p.edited {
			if p.Base+b.Next > from {
				return fmt.Errorf("%w, because %s contradicts %s", errRewound, p.Checksums(), human.RecordRange(p.Base+b.First, b.Next-b.First))
			}
		}
	}
	return nil
}

// earlierCheckpoint returns the latest checkpoint of the log that ends between the offsets
// start and end, or nil. The candidates are those that the user has saved, and the spare one that the log keeps.
func (r *repairer) earlierCheckpoint(head *merkle.Checkpoint, start, end uint64) (best *merkle.Checkpoint, err error) {
	candidates := slices.Clone(r.saved)
	if spare, err := merkle.ReadSpare(r.FS, r.Local.Path); err == nil {
		candidates = append(candidates, spare)
	} else if !errors.Is(err, merkle.ErrMismatch) {
		return nil, err
	}
	slices.SortStableFunc(candidates, func(a, b *merkle.Checkpoint) int {
		return cmp.Or(cmp.Compare(b.Size, a.Size), cmp.Compare(b.HistoryBytes, a.HistoryBytes))
	})
	for _, c := range candidates {
		if c.Origin != head.Origin || c.Next() < start || c.Next() > end {
			continue
		}
		if _, err := merkle.HistoryText(store.Local(r.FS, r.Local.Path), c); err == nil {
			return c, nil
		} else if !errors.Is(err, merkle.ErrMismatch) {
			return nil, err
		}
	}
	return nil, nil
}

// hashRecords yields the leaf hash of each line from offset start on. Like a verifier,
// it splits the files at newlines and does not use their indexes.
func (r *repairer) hashRecords(start uint64, erased merkle.Erased, yield func(tlog.Hash, error) bool) error {
	buf, hash := make([]byte, blockBytes), new(tlog.Hash)
	hashSegment := func(p *plan) error {
		open := r.Open
		if p.resaved != nil && !p.tableRestored {
			open = func(pair segment.Pair) (*segment.Handle, error) { return r.resaved(r.ctx, pair).Preview() }
		} else if p.path != p.Records {
			open = r.OpenCompressed
		}
		h, err := open(p.Pair)
		if err != nil {
			return err
		}
		defer h.Close() // it was only read
		src := io.NewSectionReader(segment.Stepped(segment.Salvaged{Blob: h.Rec}, r.step), 0, h.RecInfo.Size)
		var leaf merkle.LineHash
		for offset := p.Base; ; {
			n, err := src.Read(buf)
			for line := range bytes.Lines(buf[:n]) {
				data, whole := bytes.CutSuffix(line, []byte("\n"))
				leaf.Write(data)
				if !whole {
					break
				}
				if _, blank := leaf.End(hash[:0]); blank {
					if signed, ok := erased.Leaf(offset); ok {
						*hash = signed
					}
				}
				if offset >= start && !yield(*hash, nil) {
					return errStopped
				}
				offset++
			}
			if err != nil {
				return err
			}
		}
	}
	r.done, r.total = 0, r.bytes
	for _, p := range r.plans {
		if err := hashSegment(p); err == errStopped {
			return nil
		} else if err != io.EOF {
			return err
		}
		r.done += p.info.Size
	}
	return nil
}

// applyAudit executes the plan. The effect of a power loss before each step:
//
//	replace the checksums       the old ones still report a change
//	replace the hashes          see [merkle.Rebuild.Replace]
//	save the later checkpoint   the log still ends before its checkpoint
//	replace the checkpoint      the same; the next repair saves it again
func (r *repairer) applyAudit(a auditPlan) error {
	for _, p := range r.plans {
		if !p.awaitsRoot || a.left != "" {
			continue
		}
		sums := &plan{Pair: p.Pair, path: p.path, info: p.info, end: p.end, rewriteFrom: -1, newChecksums: true, keptSums: p.keptSums}
		sums.info.Size, r.done, r.total = p.end, 0, p.end
		if err := r.apply(sums); err != nil {
			return err
		}
	}
	r.begun = r.begun || len(a.damaged) > 0 || a.ahead != nil
	if err := a.rebuild.Replace(a.damaged); err != nil || a.ahead == nil {
		return err
	}
	fsys := vfs.Like(r.FS, r.checkpointPath())
	if err := vfs.ReplaceFile(fsys, r.aheadPath(a.ahead), a.ahead.Note, r.Perm); err != nil {
		return err
	}
	return vfs.ReplaceFile(fsys, r.checkpointPath(), a.rebuild.Head.Note, r.Perm)
}

func (l *Log) checkpointPath() string { return filepath.Join(l.Local.Path, filename.Checkpoint) }

// aheadPath returns the path at which a rewind keeps the checkpoint c.
func (l *Log) aheadPath(c *merkle.Checkpoint) string {
	return fmt.Sprintf("%s%s%d", l.checkpointPath(), filename.AheadInfix, c.Next())
}
