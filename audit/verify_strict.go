package audit

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/topic"
)

// Values of Problem.Kind for the changes that the key holder did not authorize. They are in
// [Report.Unauthorized] and [PartitionReport.Unauthorized], and fail unless [VerifyOptions.NoStrict] is set.
const (
	KindTrimmed    = merkle.ChangeTrimmed    // neither the signed policy nor a signature allowed the trim
	KindUnsigned   = "unsigned"              // no checkpoint covers these lines
	KindAdopted    = merkle.ChangeAdopted    // a writer found these records unsigned; a crash may have left them
	KindAfterClose = merkle.ChangeAfterClose // these lines were added after a clean close, so no crash left them
	KindDeleted    = merkle.ChangeDeleted    // a partition was deleted from its topic
	KindHidden     = merkle.ChangeHidden     // a partition was hidden from consumers
)

// KindCold is the Problem.Kind of signed records that were not compared, because objects are in an
// archival storage class. It is not damage.
const KindCold = "cold"

// KindStale is the Problem.Kind of a signature that fails [VerifyOptions.SignedWithin].
const KindStale = "stale"

// judge finds the unauthorized changes of a partition that has been compared. began is a time
// before the checkpoint was read. By deadline, a running writer has signed again.
// judge uses nothing that differs between copies of a log, such as segments.
func (v *verifier) judge(ctx context.Context, began, deadline time.Time) error {
	if v.Key == "" || v.history == nil { // the verification has failed, and nothing can be trusted
		return nil
	}
	v.checkAge(began)
	if from := v.opts.RetainedFrom; from != nil && v.Trimmed.To > *from {
		lost := Range{*from, v.Trimmed.To}
		v.fail(KindMissing, lost, "the log starts at offset %d, but it must retain the records from offset %d on", lost.To, lost.From)
	}
	dir, latest := v.loc, v.head
	// A partial line under a closed checkpoint is innocent only if it gets signed, because a writer
	// has reopened the log since or a mirror is at work.
	end, partial := v.Unsigned.To, v.stray && v.Unsigned.Len() == 0 // complete lines are a finding already
	if partial {
		end++
	}
	if !v.opts.NoStrict && end > v.Unsigned.From {
		var err error
		if latest, err = v.awaitSignature(ctx, dir, end, deadline); err != nil {
			return v.damaged(err)
		}
	}
	a, err := merkle.AuthorityAt(dir, latest)
	if err != nil {
		return v.damaged(err)
	}
	v.accepted = a.Accepted

	found := func(kind string, r Range, what string) {
		if r.Len() > 0 {
			v.Unauthorized = append(v.Unauthorized, Problem{Kind: kind, Path: v.dir, Offset: r.From, Records: r.Len(),
				Reason: human.RecordRange(r.From, r.Len()) + ": " + what})
		}
	}
	trimmed := Range{a.MustKeep(latest, time.Now()), v.Trimmed.To}
	switch b := a.Breach; {
	case a.Policy == nil:
		found(KindTrimmed, trimmed, "trimmed without a signature, and the log has no signed policy")
	case b != nil && trimmed.Len() == 0: // it affects no records, so accepting it releases none
		v.Unauthorized = append(v.Unauthorized, Problem{Kind: KindTrimmed, Path: v.dir, Offset: trimmed.To,
			Reason: human.RecordRange(b.From, b.To-b.From) + ": present here, but a writer found an unauthorized trim at " + b.Time.Format(time.RFC3339)})
	default:
		found(KindTrimmed, trimmed, "trimmed without a signature, before the signed policy allowed it")
	}
	for _, e := range a.Adoptions {
		when := e.Time.Format(time.RFC3339)
		if e.Change == merkle.ChangeAfterClose {
			found(KindAfterClose, Range{e.From, e.To}, "added after a clean close, so not left by a crash; adopted at "+when)
		} else {
			found(KindAdopted, Range{e.From, e.To}, "left by a crash, or added while a writer was running; adopted at "+when)
		}
	}
	if unsigned := (Range{max(v.Unsigned.From, latest.Next()), v.Unsigned.To}); latest.Closed {
		found(KindAfterClose, unsigned, "added after a clean close, and not signed")
	} else {
		found(KindUnsigned, unsigned, "not signed")
	}
	if partial && latest.Closed && latest.Next() < end {
		v.Unauthorized = append(v.Unauthorized, Problem{Kind: KindAfterClose, Path: v.dir, Offset: v.Unsigned.To,
			Reason: "a last line without a newline was added after a clean close, so no crash left it"})
	}
	if m := v.head.Member; v.member.Topic == "" && m.Partitions > 1 && len(v.Saved) == 0 {
		v.Unauthorized = append(v.Unauthorized, Problem{Kind: KindMember, Path: v.dir,
			Reason: "the other partitions of topic " + m.Topic + " are absent; to verify this one alone, pass its own saved checkpoint"})
	}
	if !v.opts.NoStrict {
		v.Problems = append(v.Problems, v.Unauthorized...)
	}
	return nil
}

// checkAge applies VerifyOptions.SignedWithin. A time far in the future fails too, because it
// would hide a stopped writer until then.
func (v *verifier) checkAge(began time.Time) {
	limit, when := v.opts.SignedWithin, v.Time.Format(time.RFC3339)
	switch {
	case limit == 0:
	case began.Truncate(time.Second).Sub(v.Time) > limit:
		v.fail(KindStale, Range{}, "the latest signature is of %s, more than %s ago: the writer has stopped or is idle, or the log was rolled back", when, human.Age(limit))
	case time.Until(v.Time) > limit:
		v.fail(KindStale, Range{}, "the latest signature is of %s, which is in the future; check the clocks", when)
	}
}

// awaitSignature returns the latest authentic checkpoint, once it covers the lines below end or
// the deadline has passed. The next verification compares those lines with it.
//
// On a slow disk, a writer can need several signatures to reach end, so each one that covers more records moves the
// deadline. Only the key holder can prolong the wait in that way.
func (v *verifier) awaitSignature(ctx context.Context, dir store.Location, end uint64, deadline time.Time) (*merkle.Checkpoint, error) {
	latest := v.head
	for {
		late := time.Now().After(deadline)
		c, err := merkle.CheckpointAt(dir)
		if err != nil {
			return nil, err
		}
		if c.Verify(v.signers...) == nil && c.Origin == latest.Origin && c.Size >= latest.Size && c.HistoryBytes >= latest.HistoryBytes {
			if c.Size > latest.Size {
				deadline, late = time.Now().Add(merkle.SignWait), false
			}
			latest = c
		}
		if late || latest.Next() >= end {
			return latest, nil
		}
		select {
		case <-time.After(merkle.SignPoll):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// judgeTopic finds the changes of topic.json that take records from readers, unless one of the
// partitions has signed their acceptance. That of a hidden partition covers no later records.
func (r *Report) judgeTopic(path string, m *topicfile.Meta, strict bool) {
	check := func(kind string, i int, signed Range, what string) {
		accepts := func(e merkle.Event) bool {
			return e.Change == kind && e.Partition != nil && *e.Partition == i && signed.To <= e.To
		}
		if !slices.ContainsFunc(r.Partitions, func(p PartitionReport) bool { return slices.ContainsFunc(p.accepted, accepts) }) {
			r.Unauthorized = append(r.Unauthorized, Problem{Kind: kind, Path: topic.PartitionPath(path, i), Offset: signed.From, Records: signed.Len(),
				Reason: fmt.Sprintf("partition %d: %s without a signature", i, what)})
		}
	}
	for _, i := range m.Deleted {
		check(KindDeleted, i, Range{}, "deleted")
	}
	for k, i := range m.All() {
		if slices.Contains(m.Hidden.Consumers, i) {
			check(KindHidden, i, r.Partitions[k].Signed, "hidden from consumers")
		}
	}
	if strict {
		r.Problems = append(r.Problems, r.Unauthorized...)
	}
}
