package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

// maxRestarts bounds how often a concurrent trim can restart a verification.
const maxRestarts = 100

// verifier verifies one partition.
type verifier struct {
	opts   *VerifyOptions
	dir    string
	member merkle.Member // where the partition was found
	saved  []*merkle.Checkpoint

	PartitionReport
	head    *merkle.Checkpoint // nil if it is missing or malformed
	meta    *segment.Meta      // likewise
	history bool               // the history matches head
	intact  bool               // the records lead to the root of head
}

func (v *verifier) rebuildAdvice() string {
	return "run 'jlq repair --execute " + human.ShellQuote(v.dir) + "' to rebuild the hashes"
}

func (v *verifier) store() segment.Set { return segment.Place{Path: v.dir}.Segments(v.opts.FS) }

// fail reports a problem of the partition that affects the given records, if any.
func (v *verifier) fail(kind string, records Range, format string, args ...any) {
	v.Problems = append(v.Problems, Problem{Kind: kind, Path: v.dir, Offset: records.From, Records: records.Len(), Reason: fmt.Sprintf(format, args...)})
}

// damaged reports err if it is about the content of an audit file, and otherwise returns it.
func (v *verifier) damaged(err error) error {
	e, ok := errors.AsType[*merkle.MismatchError](err)
	if !ok {
		return err
	}
	advice := "restore the audit files from a copy"
	if e.Hashes && v.intact {
		advice = v.rebuildAdvice()
	}
	v.Problems = append(v.Problems, Problem{Kind: KindAuditFile, Path: e.Path, Reason: e.Reason + "; " + advice})
	return nil
}

// run fills in the report. It starts again if a trim removed records before they were read.
func (v *verifier) run(ctx context.Context) error {
	fresh := *v
	fresh.PartitionReport = PartitionReport{Path: v.dir, Adopted: []Range{}, Saved: []Comparison{}}
	for range maxRestarts {
		*v = fresh
		// The start is read before the checkpoint, so that a trim cannot have passed it.
		meta, start, err := v.readStart()
		if errors.Is(err, fs.ErrNotExist) {
			v.fail(KindMember, Range{}, "the partition's directory is missing; restore it from a copy")
			return nil
		} else if err != nil {
			return err
		}
		v.meta, v.Trimmed, v.Verified = meta, Range{0, start}, Range{start, start}
		if err = v.attempt(ctx); err == nil && (v.Err() == nil || v.Key == "") {
			return nil
		}
		_, now, startErr := v.readStart()
		trimmedDuringRead := now > v.Verified.To || slices.ContainsFunc(v.Problems, func(p Problem) bool { return !p.Note && p.Offset < now })
		if startErr != nil || now == start || !trimmedDuringRead {
			return cmp.Or(err, startErr)
		}
	}
	return fmt.Errorf("%s: the log is trimmed faster than it can be verified; pause its retention, or verify a copy", v.dir)
}

// readStart returns partition.json, if it is usable, and the offset at which readers start.
func (v *verifier) readStart() (*segment.Meta, uint64, error) {
	meta, ok, err := segment.ReadMeta(v.opts.FS, v.dir)
	if _, corrupt := errors.AsType[*segment.CorruptError](err); ok || err != nil && !corrupt {
		return &meta, meta.Start, err
	}
	pairs, err := v.store().Pairs()
	if len(pairs) == 0 {
		return nil, 0, err
	}
	return nil, pairs[0].Base, err
}

func (v *verifier) attempt(ctx context.Context) error {
	if err := v.authenticate(); err != nil {
		return err
	}
	start := v.Trimmed.To
	scan := &scanner{v: v, want: Range{max(start, v.Signed.From), v.Signed.To}}
	switch {
	case v.Key == "":
	case start > v.Signed.To:
		v.fail(KindMissing, Range{v.Signed.To, start}, "the log starts at offset %d, but the signed records end before %d; trim never removes unsigned records", start, v.Signed.To)
	case start < v.Signed.From:
		v.fail(KindChanged, Range{start, v.Signed.From}, "the log starts at offset %d, but no record before %d was ever signed", start, v.Signed.From)
		fallthrough
	default:
		if err := v.damaged(v.compareRecords(ctx, scan)); err != nil {
			return err
		}
	}
	if !scan.done { // the ordinary checks still apply
		scan.run(ctx, func(*chunk) bool { return true })
	}
	from := max(start, v.Signed.To)
	v.Unsigned = Range{from, max(from, scan.end)}
	if v.Err() != nil {
		// Remove the advice to repair: a repair cannot restore signed records, and it would
		// overwrite evidence.
		for i, p := range scan.problems {
			before, _, found := strings.Cut(p.Reason, "'jlq repair ")
			if end := strings.LastIndex(before, "; "); found && end >= 0 {
				scan.problems[i].Reason = before[:end]
			}
		}
	}
	v.Problems = append(v.Problems, scan.problems...)
	return scan.err
}

// authenticate reads the checkpoint and its history, and sets v.Key if the signature
// is valid. It keeps only the saved checkpoints whose roots remain to be compared.
func (v *verifier) authenticate() (err error) {
	if v.head, err = merkle.ReadCheckpoint(v.opts.FS, v.dir); errors.Is(err, ErrNotAudit) {
		v.fail(KindAuditFile, Range{}, "the partition has no checkpoint: its audit files were removed, or 'jlq audit init' did not finish")
		return nil
	} else if err != nil {
		return v.damaged(err)
	}
	head := v.head
	v.Origin, v.Time, v.Signed = head.Origin, head.Time, Range{head.First, head.Next()}
	events, err := merkle.ReadHistory(v.opts.FS, v.dir, head)
	if err := v.damaged(err); err != nil {
		return err
	}
	v.history = err == nil
	var logKeys []*PublicKey
	for _, e := range events {
		switch e.Kind {
		case merkle.EventInit:
			v.PreInit = Range{e.From, e.To}
		case merkle.EventAdopt:
			v.Adopted = append(v.Adopted, Range{e.From, e.To})
		}
		if key, err := merkle.ParsePublicKey(e.Key); err == nil { // most events have no key
			logKeys = append(logKeys, key)
		}
	}
	keys := v.opts.PublicKeys
	if len(keys) == 0 {
		if len(logKeys) == 0 {
			v.fail(KindSignature, Range{}, "the signature cannot be checked, because the history provides no key")
			return nil
		}
		keys = logKeys[len(logKeys)-1:]
	}
	if err := head.Verify(keys...); err != nil {
		if errors.Is(err, ErrWrongKey) {
			err = fmt.Errorf("%w; if the key was rotated, get the new public key from the log's owner", err)
		}
		v.fail(KindSignature, Range{}, "%v", err)
		return nil
	}
	v.Key = keys[slices.IndexFunc(keys, func(key *PublicKey) bool { return head.Verify(key) == nil })].ID()

	if m := head.Member; v.member.Topic == "" && m.Topic != "" {
		v.Problems = append(v.Problems, Problem{Kind: KindMember, Path: v.dir, Note: true,
			Reason: "this is only " + memberText(m) + "; the rest of the topic was not verified"})
	} else if m.Topic != v.member.Topic || m.Partition != v.member.Partition {
		v.fail(KindMember, Range{}, "this directory is %s, but it was signed as %s", memberText(v.member), memberText(m))
	}

	saved := v.saved
	v.saved = nil
	for _, c := range saved {
		switch err := c.Verify(slices.Concat(logKeys, keys)...); {
		case c.Origin != head.Origin:
			v.fail(KindOrigin, Range{}, "the saved checkpoint has the origin %s, but the log has %s: it belongs to another log, or this log was replaced", c.Origin, head.Origin)
		case err != nil:
			v.fail(KindSignature, Range{}, "saved checkpoint: %v", err)
		case c.First != head.First:
			v.fail(KindFork, Range{}, "fork: the records were renumbered; they start at offset %d in the saved checkpoint, and now at %d", c.First, head.First)
		case c.Size > head.Size:
			v.fail(KindRollback, Range{head.Next(), c.Next()}, "rollback: the saved checkpoint covers %s, but the log's checkpoint covers only %d", segment.Plural(uint64(c.Size), "record"), head.Size)
		default:
			v.saved = append(v.saved, c)
		}
	}
	return nil
}

// compareRecords compares the lines with the authenticated checkpoint and with the saved
// ones. The error matches ErrMismatch if stored hashes are missing or damaged.
func (v *verifier) compareRecords(ctx context.Context, scan *scanner) error {
	stored, err := merkle.OpenTree(v.opts.FS, v.dir, v.head)
	if err != nil {
		return err
	}
	t := &rebuiltTree{ctx: ctx, head: v.head, stored: stored}
	if err := t.build(scan, v.saved); err != nil {
		return err
	}
	suspect, exact, err := t.firstDifference()
	if err != nil {
		return err
	}
	for _, c := range v.saved { // each is one more signed root, which can narrow the range
		if root, ok := t.roots[c.Size]; ok && root == c.Root && c.Next() < suspect.To {
			suspect.From = max(suspect.From, c.Next())
		} else if ok && root != c.Root && c.Next() > suspect.From {
			suspect.To = min(suspect.To, c.Next())
		}
	}
	start, gap := scan.want.From, scan.gap
	v.Verified = Range{start, max(start, min(suspect.From, gap.From))}

	present := Range{v.Verified.To, min(suspect.To, gap.From)}
	switch {
	case exact && present.Len() > 0:
		v.fail(KindChanged, present, "record %d is the first that differs from what was signed: it was edited, or lines were inserted, deleted or reordered here", present.From)
		if err := scan.locate(ctx, &v.Problems[len(v.Problems)-1]); err != nil {
			return err
		}
	case gap.Len() > 0 && gap.From < suspect.To:
		reason := fmt.Sprintf("signed records are missing or misplaced from record %d on", gap.From)
		if v.EndsEarly = scan.end <= gap.From; v.EndsEarly {
			found := "no record is present"
			if v.Verified.Len() > 0 && present.Len() == 0 {
				found = "all records that are present match"
			} else if v.Verified.Len() > 0 {
				found = "the records before offset " + fmt.Sprint(present.From) + " match"
			} else if present.Len() > 0 {
				found = "the records that are present cannot be compared"
			}
			reason = fmt.Sprintf("the log ends before its checkpoint: signed records are missing from record %d on, and %s; "+
				"either the files were copied while the log was being written, or the log was truncated", gap.From, found)
		}
		v.fail(KindMissing, gap, "%s", reason)
		if present.Len() > 0 {
			v.fail(KindUnverified, present, "%s cannot be verified without the hashes of the missing records", integrity.RecordRange(present.From, present.Len()))
		}
	case present.Len() > 0:
		cause := "the stored hashes were changed or removed too, so the exact record is unknown"
		if suspect.From < start {
			cause = "it may also be in the stored hashes of trimmed records"
		}
		v.fail(KindUnverified, present, "the first difference from what was signed is within %s; %s", integrity.RecordRange(present.From, present.Len()), cause)
	case !t.matches():
		v.fail(KindAuditFile, Range{}, "the stored hashes of trimmed records do not match the checkpoint; restore the audit files from a copy")
	}
	for _, c := range v.saved {
		if c.Next() <= suspect.From {
			if err := v.compareSaved(t, c); err != nil {
				return err
			}
		}
	}
	// Stored hashes stood in for missing records, which were therefore not compared.
	v.Saved = slices.DeleteFunc(v.Saved, func(c Comparison) bool { return c.Matched.To > gap.From })
	if v.intact = t.matches() && gap.Len() == 0; t.unreadable != nil || !t.matches() {
		return t.unreadable
	}
	for level := range tileLevels {
		if leaf, ok := t.differs[level]; ok {
			file := "its " + filename.HashesExt + " file"
			if level > 0 {
				file = fmt.Sprint(filename.TilesPrefix, level)
			}
			format, advice := "the hash for record %d in %s is damaged, so appends and proofs can fail; %s", "restore that file from a copy"
			if v.intact {
				format, advice = "the records are intact, but "+format, v.rebuildAdvice()
			}
			v.fail(KindAuditFile, t.span(level, leaf), format, t.span(level, leaf).From, file, advice)
		}
	}
	return nil
}

// compareSaved checks that the log extends c. The leaves that c covers are known to
// match the log's own checkpoint.
func (v *verifier) compareSaved(t *rebuiltTree, c *merkle.Checkpoint) error {
	tiles := Range{c.First, c.First + uint64(tileFloor(c.Size))}
	result := Comparison{Time: c.Time, Matched: Range{c.First, c.Next()}}
	var fork Range
	switch root, known := t.roots[c.Size]; {
	case !t.matchesTiles(c):
		fork = tiles
	case !known:
		result.Matched, result.Uncompared = tiles, Range{tiles.To, c.Next()}
	case root != c.Root:
		fork = Range{tiles.To, c.Next()}
	}
	if fork != (Range{}) {
		v.Verified.To = max(v.Verified.From, min(v.Verified.To, fork.From))
		v.fail(KindFork, fork, "fork: the log was changed and signed again; it first differs from the saved checkpoint within %s", integrity.RecordRange(fork.From, fork.Len()))
		return nil
	}
	switch _, err := merkle.ReadHistory(v.opts.FS, v.dir, c); {
	case c.HistoryBytes > v.head.HistoryBytes:
		v.fail(KindRollback, Range{}, "rollback: the log lacks an adoption or key rotation that the saved checkpoint covers")
	case !v.history: // the damage has been reported
	case errors.Is(err, ErrMismatch):
		v.fail(KindFork, Range{}, "the log's history of adoptions and key rotations does not extend that of the saved checkpoint")
	case err != nil:
		return err
	default:
		v.Saved = append(v.Saved, result)
	}
	return nil
}
