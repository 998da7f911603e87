package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
)

// Check compares the log at to with the log at from. It reads every record of both, with their checksums, and also
// compares topic.json, the audit files, and the groups and settings that [Copy] would copy. It changes nothing and takes no lock, so writers and a mirror may be
// running. If the destination is behind, Check gives a running mirror three seconds to catch up. opts may be nil, and
// must not set Follow or Erasures.
//
// A destination that still holds what the source has erased is [Behind], even where records cannot be erased. Records
// that only the destination has erased count as identical.
//
// Differences and damage are in the report. An error means that the check is incomplete,
// for example because a log does not exist or cannot be read. The report then has no verdict.
func Check(ctx context.Context, from, to string, opts *Options) (Report, error) {
	j := newJob(opts)
	if err := j.checkOptions(); err != nil {
		return Report{}, err
	}
	if j.Follow || j.Erasures {
		return Report{}, fmt.Errorf("%w: a check cannot follow or apply erasures", fs.ErrInvalid)
	}
	j.from, j.to = newEndpoint(store.Resolve(j.fs, from)), newEndpoint(store.Resolve(j.fs, to))
	if j.All {
		return j.checkAll(ctx)
	}
	if err := j.checkLogs(); err != nil {
		return Report{}, err
	}
	return (&checker{job: j, deadline: time.Now().Add(j.patience)}).check(ctx)
}

// check compares one log or topic.
func (c *checker) check(ctx context.Context) (Report, error) {
	err := c.run(ctx)
	if err == nil && c.withGroups {
		err = c.groups(ctx)
	}
	return c.report(c.note(c.from.String(), err))
}

// checker is one call of Check.
type checker struct {
	*job
	findings
	deadline time.Time // the time until which a destination that is behind may catch up
}

// goal is the state of a source partition when the check began. The destination is behind unless it
// has reached that state.
type goal struct {
	next   uint64             // the next offset of the source
	signed *merkle.Checkpoint // the checkpoint of the source; nil unless it is an audit log
}

// covered reports whether the checkpoint c, which may be nil, is at least as recent as g.signed, the checkpoint that
// the source had when the check began.
func (g goal) covered(c *merkle.Checkpoint) bool {
	return g.signed == nil || c != nil && c.Size >= g.signed.Size && c.HistoryBytes >= g.signed.HistoryBytes &&
		c.Member.Partitions >= g.signed.Member.Partitions
}

// note records err as a finding if it reports damage to the log at path, or a divergence.
// It returns any other error.
func (c *checker) note(path string, err error) error {
	f := Finding{Verdict: Different, Path: path}
	if e, ok := errors.AsType[*DivergedError](err); ok {
		f.Path, f.Reason = e.to, e.reason
	} else if e, ok := errors.AsType[*merkle.MismatchError](err); ok {
		f.Path, f.Reason = cmp.Or(e.Path, path), e.Reason
	} else if e, ok := errors.AsType[*partition.CorruptError](err); ok {
		f.Path, f.Reason = e.Path, strings.TrimPrefix(e.Error(), e.Path+": ")
	} else if e, ok := errors.AsType[*partition.SegmentAwayError](err); ok {
		f.Path, f.Reason = e.Path, strings.TrimPrefix(e.Error(), e.Path+": ")
	} else {
		return err
	}
	// Several steps can run into the same damage.
	if !slices.ContainsFunc(c.kept, func(old *Finding) bool { return *old == f }) {
		c.add(f)
	}
	return nil
}

func (c *checker) run(ctx context.Context) error {
	links := []*link{{job: c.job, from: c.from, to: c.to}}
	var m, old topicfile.Meta
	to, err := c.to.isTopic()
	switch from := c.ofTopic; {
	case err != nil:
		return err
	case from && to:
		// Read the destination's topic.json first. Otherwise a running mirror could update it between the two reads,
		// and it would seem newer than that of the source.
		if old, err = topicfile.Read(c.to.Location); err == nil {
			m, err = topicfile.Read(c.from.Location)
		}
		if err != nil {
			return err
		}
		want, err := c.wantedTopic(&old, &m)
		if err != nil {
			return err
		}
		if e, ok := errors.AsType[*DivergedError](c.compareTopics(&old, &m)); ok {
			c.add(Finding{Verdict: Different, Path: c.to.String(), Reason: e.reason})
		} else if !reflect.DeepEqual(&old, want) {
			c.add(Finding{Verdict: Behind, Path: c.to.String(), Reason: "its topic.json lacks a change of the source: " + topicChange(&old, want)})
		}
		for _, i := range m.Deleted {
			if want.Has(i) {
				c.add(Finding{Verdict: Identical, Path: c.to.partition(i).String(), Reason: "not compared: the partition was deleted from the source"})
			}
		}
		links = nil
		for _, i := range m.All() {
			links = append(links, c.link(&m, i))
		}
	case from || to:
		other, reason := c.to, "it is not a topic, but the source is"
		if to {
			other, reason = c.from, "it is a topic, but the source is not"
		}
		log, err := c.read(other, nil)
		if err != nil {
			return err
		}
		return cmp.Or(log.Close(), diverged(c.from, c.to, "%s", reason))
	default:
		if err := c.checkSource(ctx); err != nil {
			return err
		}
	}

	goals := make([]goal, len(links))
	for i, l := range links {
		goals[i], err = c.readGoal(ctx, l)
		if err := c.notePartition(l, err); err != nil {
			return err
		}
	}
	for i, l := range links {
		if l.partitions > 0 && !old.Has(l.number) {
			continue // the destination's topic.json lacks this partition, which was reported above
		}
		if err := c.notePartition(l, l.close(c.partition(ctx, l, goals[i]))); err != nil {
			return err
		}
	}
	return nil
}

// topicChange describes how m differs from old, an earlier state of it.
func topicChange(old, m *topicfile.Meta) string {
	switch {
	case old.Partitions < m.Partitions:
		return fmt.Sprintf("it has %d of %d partitions", old.Partitions, m.Partitions)
	case !slices.Equal(old.Deleted, m.Deleted):
		return "a partition was deleted"
	case old.Audit != m.Audit:
		return "it became an audit topic"
	}
	return "a partition was hidden or shown"
}

// notePartition records err as a finding if it reports damage, a divergence, or a missing partition
// of a topic. It returns any other error.
func (c *checker) notePartition(l *link, err error) error {
	if err == nil || l.partitions == 0 {
		return c.note(l.from.String(), err)
	}
	if m, metaErr := topicfile.Read(c.from.Location); metaErr == nil && !m.Has(l.number) {
		c.add(Finding{Verdict: Identical, Path: l.from.String(), Reason: "not compared: the partition was deleted during the check"})
		return nil
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok && (e.Path == l.from.String() || e.Path == l.to.String()) && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, segment.ErrNotLog)) {
		c.add(Finding{Verdict: Different, Path: e.Path, Reason: "the partition is missing"})
		return nil
	}
	return c.note(l.from.String(), err)
}

func (c *checker) readGoal(ctx context.Context, l *link) (g goal, err error) {
	if err := l.openSource(ctx); err != nil {
		return g, err
	}
	defer func() { err = l.close(err) }()
	_, g.next, err = l.source.Bounds(ctx)
	if err != nil {
		return g, err
	}
	g.signed, err = l.source.checkpoint()
	return g, err
}

// partition compares the source and the destination of l, and records the findings. It waits until c.deadline for the
// destination to reach g, the state of the source when the check began. The caller closes l.
func (c *checker) partition(ctx context.Context, l *link, g goal) error {
	if err := l.openSource(ctx); err != nil {
		return err
	}
	dest, err := l.read(l.to, nil)
	if err != nil {
		return err
	}
	defer dest.Close() // it was only read

	// A mirror may be running, so read a checkpoint before its records, and the destination before
	// the source. What is read later then includes what was read earlier.
	var signedErr error
	for {
		l.signed, signedErr = dest.checkpoint()
		l.start, l.next, err = dest.Bounds(ctx)
		if cmp.Or(signedErr, err) != nil || l.next >= g.next && g.covered(l.signed) || time.Now().After(c.deadline) || sleep(ctx, retry) != nil {
			break
		}
	}
	if err := c.noteState(dest, signedErr, err); err != nil {
		return err
	}
	_, _, signedErr = l.sourceCheckpoint()
	start, end, err := l.source.Bounds(ctx)
	if err := c.noteState(l.source, signedErr, err); err != nil {
		return err
	}

	if start, err = c.noteSkipped(ctx, l, start); err != nil {
		return err
	}
	if err := c.noteID(ctx, l, dest, start, end); err != nil {
		return err
	}
	c.addRange(Identical, l.to.String(), l.start, min(start, l.next), trimmedSource)
	// Report the records that the source trimmed before they were copied, but only below g.next, the source's end when
	// the check began. A running mirror may have copied later ones after l.next was read, so their trim proves no loss.
	if lost := min(start, g.next); l.empty() {
		c.addRange(Identical, l.to.String(), l.next, lost, trimmedSource)
	} else {
		c.addRange(Different, l.to.String(), l.next, lost, "missing, and trimmed from the source, so the copy cannot be continued")
	}
	if err := c.noteTrimmedCopy(ctx, l, start, min(l.start, end)); err != nil {
		return err
	}
	if err := c.records(ctx, l, dest, start, end); err != nil {
		return err
	}
	c.addRange(Different, l.to.String(), max(l.start, end), l.next, "not in the source")
	c.addRange(Behind, l.to.String(), max(l.next, start), min(end, g.next), "not copied yet")
	if l.next >= g.next && !g.covered(l.signed) {
		c.add(Finding{Verdict: Behind, Path: l.to.String(), Reason: "the latest checkpoint is not copied yet"})
	}
	// Verify the source's signatures, unless it begins with expired or archived records, which would fail the
	// verification.
	if g.signed != nil && l.readable == 0 {
		if err := l.from.verifySigned(ctx, c, l.source); err != nil {
			return err
		}
	}
	if l.signed != nil {
		return l.to.verifySigned(ctx, c, dest)
	}
	return nil
}

// noteState records the damage that errs report. It also looks for damage that reading the records of log would not
// find: an unreadable partition.json, or records at the end that are missing or cannot be read. It returns any
// other error.
func (c *checker) noteState(log *openLog, errs ...error) error {
	if log.segmented {
		_, _, err := segment.ReadMeta(c.fs, log.Path())
		errs = append(errs, err, log.CheckEnd(), log.unreadable())
	}
	for _, err := range errs {
		if err := c.note(log.at.String(), err); err != nil {
			return err
		}
	}
	return nil
}

// trimmedSource is the reason of a finding about records that the source has dropped.
const trimmedSource = "not compared: trimmed from the source"

// noteTrimmedCopy reports the records [first, next), which the copy has dropped, as a difference unless the source has
// dropped them too. It waits briefly for the source to drop them, because two logs on a cluster with the same
// max_age drop records at slightly different times.
func (c *checker) noteTrimmedCopy(ctx context.Context, l *link, first, next uint64) error {
	for began := time.Now(); first < next; {
		start, _, err := l.source.Bounds(ctx)
		if err != nil {
			return err
		}
		if start >= next || l.source.local() || c.Verdict == Different || time.Since(began) > c.patience {
			c.addRange(Identical, l.to.String(), first, min(start, next), trimmedSource)
			c.addRange(Different, l.to.String(), max(first, start), next, notice.TrimmedCopy)
			break
		}
		if err := sleep(ctx, retry); err != nil {
			return err
		}
	}
	return nil
}

// records reads all records of both logs, and compares those that both hold. start and end
// are the bounds of the source.
func (c *checker) records(ctx context.Context, l *link, dest *openLog, start, end uint64) (err error) {
	kept := l.start // the first offset that is read from the destination
	if bucket, ok := l.to.backend.(lifecycle); ok {
		if kept, err = bucket.noteExpired(ctx, c, l, start); err != nil {
			return err
		}
	}
	first := max(start, kept)
	next := max(first, min(end, l.next))
	progress := c.meter(end - start + l.next - l.start)
	// inspect adds a finding if the records of k are damaged or missing. A trim during the check is not damage.
	inspect := func(log *openLog, k chunk) error {
		progress(k.next-k.first, len(k.lines))
		if e, ok := errors.AsType[*partition.CorruptError](k.err); ok {
			c.addRange(Different, e.Path, k.first, k.next, e.Err.Error())
		} else if errors.As(k.err, new(*partition.SegmentAwayError)) {
			c.addRange(Different, log.at.String(), k.first, k.next, "the segment is missing")
		} else if !trimmed(k) {
			return k.err
		}
		return nil
	}
	// alone reads the records in [from, to) that only one of the logs holds.
	alone := func(from, to uint64) error {
		for k := range l.source.scan(ctx, max(from, start), min(to, end)) {
			if err := inspect(l.source, k); err != nil {
				return err
			}
		}
		for k := range dest.scan(ctx, max(from, kept), min(to, l.next)) {
			if err := inspect(dest, k); err != nil {
				return err
			}
		}
		return nil
	}

	if err := alone(0, first); err != nil {
		return err
	}
	differ := "not the same as in " + l.from.String()
	for a, b := range l.scanBoth(ctx, dest, first, next) {
		if err := inspect(l.source, a); err != nil {
			return err
		}
		if err := inspect(dest, b); err != nil {
			return err
		}
		switch {
		case trimmed(b) && !trimmed(a):
			if err := c.noteTrimmedCopy(ctx, l, a.first, a.next); err != nil {
				return err
			}
		case trimmed(a):
			c.addRange(Identical, l.to.String(), a.first, a.next, trimmedSource)
		case a.lines != nil && b.lines != nil:
			c.Compared += a.next - a.first
		}
		if !bytes.Equal(a.lines, b.lines) {
			erased, err := l.bothErasures(dest)
			if err != nil {
				return err
			}
			a.lines, b.lines = erasedIn(erased, a.first, a.next, a.lines), erasedIn(erased, b.first, b.next, b.lines)
		}
		for offset := range differences(a, b) {
			c.addRange(Different, l.to.String(), offset, offset+1, differ)
		}
	}
	if err := c.noteErasures(ctx, l, first, next); err != nil {
		return err
	}
	return alone(next, math.MaxUint64)
}

// trimmed reports whether the records of k could not be read because they were trimmed.
func trimmed(k chunk) bool {
	e, ok := errors.AsType[*partition.RangeError](k.err)
	return ok && e.Gone() > 0
}
