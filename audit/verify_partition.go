package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// maxRestarts bounds how often a concurrent trim or erasure can restart a verification.
const maxRestarts = 100

// verifier verifies one partition.
type verifier struct {
	opts    *VerifyOptions
	loc     store.Location
	dir     string        // the path of loc
	member  merkle.Member // the topic and partition number that the directory's location implies
	storage *merkle.Storage
	source  source

	PartitionReport
	head     *merkle.Checkpoint // the partition's checkpoint; nil if it is missing or malformed
	meta     *segment.Meta      // partition.json; nil if it is missing or malformed
	history  []byte             // the text of the signed history; nil unless it matches head
	signers  []*PublicKey       // the keys that are accepted for head
	keys     []*PublicKey       // the keys that are accepted for a checkpoint that the auditor saved earlier
	erasures []merkle.Event     // the erasures in the signed history
	erased   merkle.Erased      // the records of those erasures
	listed   *erasure.List      // the unsigned list of erasures, as it was before head was read
	// trusted holds the stored Merkle tree hashes, once they are verified against the checkpoint in the field head. It is
	// nil until the records have been compared.
	trusted *merkle.Trusted
	intact  bool // all signed records are present or trimmed, and hash to the root of head
	// ordinary divides Problems. Those before this index are specific to audit logs, and the rest come from the checks
	// that any log gets.
	ordinary int
	scanned  []integrity.Problem // the findings of those checks, with their advice still apart
	saved    comparer
	stray    bool // bytes that are not a record follow the signed records, although the writer closed the log cleanly

	neverSigned bool // the partition has no checkpoint, and no saved checkpoint shows that it had one
}

func (v *verifier) rebuildAdvice() string {
	if !v.loc.Can(store.Segments) {
		return "restore the object from a copy"
	}
	return "run 'jlq repair --execute " + human.ShellPath(v.dir) + "' to rebuild the hashes"
}

// fail reports a problem of the partition that affects the given records, if any.
func (v *verifier) fail(kind string, records Range, format string, args ...any) {
	v.Problems = append(v.Problems, Problem{Kind: kind, Path: v.dir, Offset: records.From, Records: records.Len(), Reason: fmt.Sprintf(format, args...)})
}

// damaged reports err if it is about the content of an audit file, and otherwise returns it.
func (v *verifier) damaged(err error) error {
	e, ok := errors.AsType[*merkle.MismatchError](merkle.AsMismatch(err))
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

// run fills in the report. It starts again if a trim removed records before they were read, or if a
// failure may be due to an erasure that ran meanwhile.
func (v *verifier) run(ctx context.Context) error {
	fresh := *v
	fresh.PartitionReport = PartitionReport{Path: v.dir, Adopted: []Range{}, Saved: []Comparison{}}
	for range maxRestarts {
		*v = fresh
		// The start is read before the checkpoint, so that a trim cannot have passed it.
		meta, start, err := v.readStart(ctx)
		if d, ok := errors.AsType[*store.Damage](err); ok {
			v.Problems = append(v.Problems, Problem(integrity.ObjectProblem(d).Public()))
			return nil
		} else if errors.Is(err, fs.ErrNotExist) {
			v.fail(KindMember, Range{}, "the partition's directory is missing; restore it from a copy")
			return nil
		} else if err != nil {
			return err
		}
		v.meta, v.Trimmed, v.Verified = meta, Range{0, start}, Range{start, start}
		if err = v.attempt(ctx); err == nil && (v.Err() == nil || v.Key == "") {
			return nil
		}
		if again, listErr := v.erasedMeanwhile(); listErr != nil {
			return cmp.Or(err, listErr)
		} else if again {
			continue
		}
		_, now, startErr := v.storage.Start(ctx)
		trimmedDuringRead := now > v.Verified.To || slices.ContainsFunc(v.Problems, func(p Problem) bool { return !p.Note && p.Offset < now })
		if startErr != nil || now == start || !trimmedDuringRead {
			return cmp.Or(err, startErr)
		}
	}
	return fmt.Errorf("%s: the log is trimmed or erased faster than it can be verified; pause its retention, or verify a copy", v.dir)
}

// readStart opens the partition, and calls [merkle.Storage.Start].
func (v *verifier) readStart(ctx context.Context) (_ *segment.Meta, start uint64, err error) {
	v.storage, err = merkle.OpenStorage(ctx, v.loc)
	if err != nil {
		return nil, 0, err
	}
	v.source = sourceOf(v.storage)
	return v.storage.Start(ctx)
}

func (v *verifier) attempt(ctx context.Context) (err error) {
	// An erasure is signed before it is listed, so the checkpoint that is read next covers this list.
	v.listed, err = v.loadErasures()
	if err != nil {
		return err
	}
	if err := v.authenticate(); err != nil {
		return err
	}
	if err := v.skipUnreadable(ctx); err != nil {
		return err
	}
	start := v.Verified.From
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
	if v.Key != "" && v.history != nil {
		v.reportErasures(scan)
	}
	v.scanned, v.ordinary = scan.problems, len(v.Problems)
	failed := v.Err() != nil
	for _, p := range v.scanned {
		v.Problems = append(v.Problems, ordinaryProblem(p, failed))
	}
	return scan.err
}

// ordinaryProblem converts a finding of the checks that any log gets. If an audit check has failed, it leaves out the
// advice to repair, because a repair cannot restore signed records and would overwrite evidence. The exception is the
// list of erasures: a repair finishes an interrupted erasure, whose partly blank lines fail until then.
func ordinaryProblem(p integrity.Problem, failed bool) Problem {
	aboutList := p.Kind == partition.KindErasure && filepath.Base(p.Path) == filename.Erasures
	if failed && !aboutList {
		p.Advice.Repair = ""
	}
	return Problem(p.Public())
}

// skipUnreadable starts v.Verified after the records that a lifecycle rule has taken, so that the
// others can be verified. Those records fail the verification, because they cannot be checked.
func (v *verifier) skipUnreadable(ctx context.Context) error {
	if v.Key == "" {
		return nil
	}
	d, err := v.source.unreadable(ctx)
	if d == nil {
		return v.damaged(err)
	}
	skipped := Range{v.Trimmed.To, min(d.Offset+d.Records, v.Signed.To)}
	if skipped.Len() == 0 {
		return nil
	}
	v.Verified = Range{skipped.To, skipped.To}
	if d.Note {
		v.fail(KindCold, skipped, "signed, but not compared: %s; to verify these records, restore them from cold storage", d.Reason())
	} else {
		v.fail(KindMissing, skipped, "the oldest signed records are missing, so the verification starts at record %d, after %s", skipped.To, d.Reason())
	}
	return nil
}

// behindAdvice completes a finding that a copy also causes if it only lacks the latest changes.
const behindAdvice = "; if this is a copy, it may only be behind its source: run the mirror, and verify again"

// authenticate reads the checkpoint and its history, and sets v.Key if the signature is valid.
func (v *verifier) authenticate() (err error) {
	v.head, err = merkle.CheckpointAt(v.loc)
	if errors.Is(err, ErrNotAudit) {
		v.neverSigned = true
		v.fail(KindAuditFile, Range{}, "the partition has no checkpoint: its audit files were removed, or 'jlq audit init' did not finish")
		return nil
	}
	if err != nil {
		return v.damaged(err)
	}
	head := v.head
	v.Origin, v.Time, v.Signed = head.Origin, head.Time, Range{head.First, head.Next()}
	events, history, err := merkle.HistoryAt(v.loc, head)
	if err := v.damaged(err); err != nil {
		return err
	}
	v.history, v.erased = history, merkle.ErasedIn(events)
	var logKeys []*PublicKey
	for _, e := range events {
		switch e.Kind {
		case merkle.EventInit:
			v.PreInit = Range{e.From, e.To}
		case merkle.EventAdopt:
			v.Adopted = append(v.Adopted, Range{e.From, e.To})
		case merkle.EventErase:
			if len(e.Erased) > 0 {
				v.erasures = append(v.erasures, e)
			}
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
			err = fmt.Errorf("%w; if the key was rotated, get the new public key from the log's owner; "+
				"a copy that is behind its source has the old key until the mirror has run again", err)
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
	v.signers, v.keys = keys, slices.Concat(logKeys, keys)
	return nil
}

// compareRecords compares the lines with the authenticated checkpoint. The error matches
// ErrMismatch if stored hashes are missing or damaged.
func (v *verifier) compareRecords(ctx context.Context, scan *scanner) error {
	stored, err := v.storage.Hashes(ctx, v.head)
	if err != nil {
		return err
	}
	t := &rebuiltTree{ctx: ctx, head: v.head, stored: stored}
	if err := t.build(scan); err != nil {
		return err
	}
	suspect, exact, err := t.firstDifference()
	if err != nil {
		return err
	}
	start, gap := scan.want.From, scan.gap
	v.Verified = Range{start, max(start, min(suspect.From, gap.From))}

	v.trusted = merkle.Trust(stored, v.dir, v.head)
	v.saved = comparer{stored: stored, agreed: t.agreed(), matched: min(suspect.From, gap.From)}

	present := Range{v.Verified.To, min(suspect.To, gap.From)}
	named := present.To // the first findings cover every difference below this offset
	switch {
	case exact && present.Len() > 0:
		v.fail(KindChanged, present, "record %d is the first that differs from what was signed: it was edited, or lines were inserted, deleted or reordered here", present.From)
		if err := scan.locate(ctx, &v.Problems[len(v.Problems)-1]); err != nil {
			return err
		}
	case gap.Len() > 0 && gap.From < suspect.To:
		reason := fmt.Sprintf("signed records are missing or misplaced from record %d on", gap.From)
		v.EndsEarly = scan.end <= gap.From
		if v.EndsEarly {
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
		if named = gap.To; present.Len() > 0 {
			v.failWithin(present, "%s cannot be verified without the hashes of the missing records")
		}
	case present.Len() > 0:
		cause := "the stored hashes were changed or removed too, so the exact record is unknown"
		if suspect.From < start {
			cause = "it may also be in the stored hashes of trimmed records"
		}
		v.failWithin(present, "the first difference from what was signed is within %s; "+cause)
	case !t.matches:
		v.fail(KindAuditFile, Range{}, "the stored hashes of trimmed records do not match the checkpoint; restore the audit files from a copy")
	}
	if named < scan.want.To {
		if err := v.findLaterChanges(ctx, scan.want, named); err != nil {
			return err
		}
	}
	v.intact = t.matches && gap.Len() == 0
	if t.unreadable != nil || !t.matches {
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
