package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// maxSavedShown is how many saved checkpoints of a partition are listed one by one.
const maxSavedShown = 10

// auditKinds are the kinds of problems that need not have a position.
var auditKinds = []string{
	audit.KindChanged, audit.KindUnverified, audit.KindMissing, audit.KindAuditFile, audit.KindSignature,
	audit.KindOrigin, audit.KindRollback, audit.KindFork, audit.KindMember, partition.KindObject, audit.KindCold,
}

// auditSummary is the JSON line that ends the output for a partition. It has the keys of
// a note, so that a program that reads problems can skip it.
type auditSummary struct {
	audit.Problem
	Audit auditResult `json:"audit"`
}

type auditResult struct {
	OK      bool `json:"ok"`
	Trusted bool `json:"trusted"`
	audit.PartitionReport
}

// isAuditLog reports false for files that cannot be read. Opening them as an ordinary log then
// gives a better error. An outage can end before that, and the signatures would go unchecked.
func isAuditLog(loc store.Location) (bool, error) {
	enabled, err := audit.Enabled(loc.Given())
	if loc.Can(store.Segments) {
		return err == nil && enabled, nil
	}
	return enabled, noLog(loc, err)
}

// runAudit verifies an audit log, and compares it with the saved checkpoints.
func (c *verifyCommand) runAudit(ctx context.Context, loc store.Location) (err error) {
	path := loc.Given()
	opts := audit.VerifyOptions{UseLogKey: len(c.publicKeys) == 0, NoStrict: !c.strict}
	opts.PublicKeys, err = loadPublicKeys(c.publicKeys)
	if err != nil {
		return err
	}
	if len(c.checkpoints) > 0 {
		saved, err := openCheckpoints(c.checkpoints)
		if err != nil {
			return fmt.Errorf("--checkpoint: %w", err)
		}
		defer saved.close()
		opts.CheckpointReader = saved
	}
	report, err := c.verifyAudit(ctx, loc, &opts)
	if err != nil {
		return err
	}

	for _, p := range report.Partitions {
		if err := c.showPartition(p); err != nil {
			return err
		}
	}
	for _, p := range report.Problems {
		if err := c.show(p); err != nil {
			return err
		}
	}
	if err := c.out.Flush(); err != nil {
		return err
	}
	if report.Err() == nil {
		return nil
	}
	if c.strict && hasAcceptable(report) {
		c.hint(acceptHint(loc))
	}
	c.report("%s: verification failed", path)
	return silent(exitInvalid)
}

// verifyAudit adds the limits that the flags set to opts, and verifies an audit log. The error is nil if there is a
// report, even one with problems.
func (c *verifyCommand) verifyAudit(ctx context.Context, loc store.Location, opts *audit.VerifyOptions) (audit.Report, error) {
	path := loc.Given()
	opts.MaxRecordBytes, opts.SignedWithin, opts.RetainedFrom = int(c.max), c.signedWithin, c.retainedFrom
	current, bar := path, c.ui.Progress("verify "+path)
	opts.Progress = func(dir string, done, total int64) {
		if dir != current {
			bar.Finish()
			current, bar = dir, c.ui.Progress("verify "+dir)
		}
		bar.Set(done, total)
	}
	report, err := audit.Verify(ctx, path, opts)
	bar.Finish()
	switch {
	case errors.Is(err, audit.ErrNotAudit):
		report.Problems = []audit.Problem{{Kind: audit.KindAuditFile, Path: path,
			Reason: "not an audit log: it was never signed, or its audit files were removed; no records were verified"}}
	case errors.Is(err, audit.ErrMismatch) && report.Err() == nil:
		return report, &usageError{fmt.Errorf("%s: %w", strings.Join(c.checkpoints, ", "), err), "no records were verified; --checkpoint takes the output of 'jlq audit checkpoint'"}
	case err != nil && !errors.Is(err, audit.ErrMismatch):
		return report, noLog(loc, err)
	}
	for _, i := range report.Deleted {
		report.Problems = append(report.Problems, audit.Problem{Kind: audit.KindMember, Path: topic.PartitionPath(path, i), Note: true,
			Reason: fmt.Sprintf("partition %d was deleted according to topic.json, which is not signed", i)})
	}
	return report, nil
}

// showPartition prints the problems of a partition, and then what was and was not verified.
func (c *verifyCommand) showPartition(p audit.PartitionReport) error {
	notes := 0
	for _, found := range p.Problems {
		if found.Note {
			notes++
		}
		// Scripts recognize the line of an erasure that they have seen, so it must not change with the log's files.
		if found.Kind == partition.KindErased && !c.json {
			found.Path, found.Length = p.Path, 0
		}
		if err := c.show(found); err != nil {
			return err
		}
	}
	verified := fmt.Sprintf("verified %s; trimmed: %s; unsigned: %s", offsetsText(p.Verified, "no records"), offsetsText(p.Trimmed, "none"), offsetsText(p.Unsigned, "none"))
	if c.json {
		note := audit.Problem{Kind: "audit", Path: p.Path, Offset: p.Verified.From, Records: p.Verified.Len(), Reason: verified, Note: true}
		if err := c.out.WriteJSON(auditSummary{note, auditResult{p.Err() == nil, len(c.publicKeys) > 0 && p.Key != "", p}}); err != nil {
			return err
		}
	}
	if err := c.out.Flush(); err != nil {
		return err
	}

	say := func(format string, args ...any) { c.report("%s: %s", p.Path, fmt.Sprintf(format, args...)) }
	sayRange := func(label string, r audit.Range) {
		if r.Len() > 0 {
			say("%s: %s", label, offsetsText(r, ""))
		}
	}
	say("%s", verifySummary(len(p.Problems)-notes+p.Omitted, len(p.Unauthorized), notes, p.Totals))
	if p.Omitted > 0 {
		say("%s not shown", ui.Count(p.Omitted, "problem"))
	}
	if p.Key != "" {
		say("origin %s, signed at %s by %s", p.Origin, p.Time.Format(time.RFC3339), p.Key)
	} else if p.Origin != "" {
		say("the unauthenticated checkpoint claims origin %s, signed at %s", p.Origin, p.Time.Format(time.RFC3339))
	}
	say("%s", verified)
	sayRange("not verified", audit.Range{From: max(p.Trimmed.To, p.Signed.From), To: p.Verified.From})
	sayRange("not verified", audit.Range{From: p.Verified.To, To: p.Signed.To})
	sayRange("written before 'jlq audit init' and signed then", p.PreInit)
	for _, r := range p.Adopted {
		sayRange("found unsigned and adopted by a writer", r)
	}
	for _, e := range p.Erasures {
		say("%s", erasureText(e))
	}
	shown := p.Saved
	if len(shown) > maxSavedShown {
		say("consistent with %d saved checkpoints, of which these are the first and the last", len(shown)+p.SavedOmitted)
		shown = []audit.Comparison{shown[0], shown[len(shown)-1]}
	}
	for _, s := range shown {
		name := "a saved plain checkpoint"
		if !s.Time.IsZero() {
			name = "the saved checkpoint of " + s.Time.Format(time.RFC3339)
		}
		say("consistent with %s: %s compared", name, offsetsText(s.Matched, "no records"))
		sayRange("trimmed, so not compared with that checkpoint", s.Uncompared)
	}
	if len(c.checkpoints) > 0 && len(p.Saved) == 0 && p.Err() == nil {
		say("the saved checkpoint does not cover this partition, so a rollback of it would not be detected")
	}
	if lacksSignedRecords(p) {
		c.hint(restoreHint(p))
	}
	if p.EndsEarly {
		c.hint(rewindHint)
	}
	return nil
}

// rewindHint is for a partition that ends before its checkpoint.
const rewindHint = "if you copied this log while it was being written, see --rewind in 'jlq help repair'"

// lacksSignedRecords reports whether records of a partition are missing, or may differ from what was signed.
func lacksSignedRecords(p audit.PartitionReport) bool {
	return slices.ContainsFunc(p.Problems, func(p audit.Problem) bool {
		return p.Kind == audit.KindChanged || p.Kind == audit.KindMissing || p.Kind == audit.KindUnverified
	})
}

// restoreHint says how to undo a change of the signed records of a partition. A repair works only on files, and
// does not undo a trim or a signed erasure.
func restoreHint(p audit.PartitionReport) string {
	if p.Verified.To >= p.Signed.To && len(p.Erasures) > 0 {
		return "keep these files as evidence; only a copy from before a trim or a signed erasure still has those records"
	}
	if !store.Resolve(nil, p.Path).Can(store.Segments) || p.Verified.To >= p.Signed.To {
		return "keep these files as evidence, and restore the signed records from a copy"
	}
	return "keep a copy of these files as evidence, and restore the signed records with 'jlq repair --from COPY " + human.ShellPath(p.Path) +
		"'; if a record must go, then use 'jlq erase' with --signing-key"
}

// erasureText describes a signed erasure in one line.
func erasureText(e audit.Erasure) string {
	var count uint64
	for _, r := range e.Records {
		count += r.Len()
	}
	records := offsetsText(audit.Range{From: e.Records[0].From, To: e.Records[len(e.Records)-1].To}, "no records")
	if len(e.Records) > 1 {
		records = fmt.Sprintf("%d of the %s", count, records)
	}
	state := "erased"
	if e.Remaining > 0 {
		state = "this copy still holds " + ui.Records(e.Remaining) + " of an erasure"
	}
	text := fmt.Sprintf("%s with a signature at %s: %s", state, e.Time.Format(time.RFC3339), records)
	if e.Reason != "" {
		text += fmt.Sprintf("; reason: %q", e.Reason)
	}
	return text
}

// offsetsText formats r as "records 3 to 5", or returns empty.
func offsetsText(r audit.Range, empty string) string {
	if r.Len() == 0 {
		return empty
	}
	return human.RecordRange(r.From, r.Len())
}
