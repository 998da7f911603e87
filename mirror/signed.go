package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
)

// batchDigest identifies a batch of signed records. They are read once to check them against the
// checkpoint and again to store them, and the digests show that they did not change in between.
type batchDigest struct {
	next        uint64            // the offset after the batch
	lines, tree [sha256.Size]byte // SHA-256 of the lines, and of the Merkle tree's right edge at next
}

// digestsAfter returns the digests of the batches that end after offset.
func digestsAfter(digests []batchDigest, offset uint64) []batchDigest {
	for len(digests) > 0 && digests[0].next <= offset {
		digests = digests[1:]
	}
	return digests
}

// sourceCheckpoint returns the checkpoint and the audit history of the source, and checks that they continue those of
// the destination. The checkpoint is nil if the destination already has the source's checkpoint and its records, or if
// neither is an audit log.
func (l *link) sourceCheckpoint() (c *merkle.Checkpoint, history []byte, err error) {
	old := l.signed
	switch c, err = l.source.checkpoint(); {
	case err != nil, c == nil && old == nil:
		return nil, nil, err
	case c == nil:
		return nil, nil, diverged(l.from, l.to, "it is an audit log, but the source is not")
	case old != nil && bytes.Equal(c.Note, old.Note) && l.next >= c.Next():
		return nil, nil, nil
	}
	if history, err = merkle.HistoryText(l.from.Location, c); err != nil || old == nil {
		return c, history, err
	}
	switch {
	case c.Origin != old.Origin || c.First != old.First:
		err = diverged(l.from, l.to, "it is the audit log %s, but the source is %s", old.Origin, c.Origin)
	case c.Size < old.Size:
		err = diverged(l.from, l.to, "its checkpoint ends at offset %d, but that of the source ends at %d", old.Next(), c.Next())
	case c.Size == old.Size && c.Root != old.Root:
		err = diverged(l.from, l.to, "the checkpoints sign different records below offset %d", c.Next())
	case sha256.Sum256(history[:min(len(history), old.HistoryBytes)]) != old.HistoryHash:
		err = diverged(l.from, l.to, "its audit history has an event that the source lacks, so the copy was signed separately or the source was rolled back")
	}
	return c, history, err
}

// copySigned copies the records that the checkpoint c covers, and then c. It reads the records twice. The first pass
// stores none, and checks that adding them to the destination's Merkle tree gives the root that c signs. The second
// stores a batch only if its digest is the same as in the first pass.
func (l *link) copySigned(ctx context.Context, c *merkle.Checkpoint, history []byte) error {
	switch {
	case c.Next() > l.sourceNext:
		return cmp.Or(l.source.unreadable(), auditError(l.from, "the signed records from offset %d on are missing", l.sourceNext))
	case c.Next() < l.start:
		return auditError(l.from, "the copy starts at offset %d, after the signed records", l.start)
	case l.partitions > 0 && c.Member.Partitions > l.partitions:
		// This usually means that partitions were just added to the source. copyTopic then sees that topic.json has
		// changed, and starts again.
		return fmt.Errorf("%s: %w: it was signed as one of %d partitions, but the topic has %d", l.from, merkle.ErrMismatch, c.Member.Partitions, l.partitions)
	}
	erased, err := merkle.ParseErased(history)
	if err != nil {
		return err
	}
	l.signedErased = erased
	// begin loads the Merkle trees. It runs only after the first batch is read, because retention can drop the source's
	// first records at any time, and only that batch shows where the copy starts.
	var stored, tree *merkle.Frontier // the destination's tree, and that tree plus the records read
	var first uint64                  // the first offset that no stored hash covers
	begin := func(offset uint64) (err error) {
		if stored, first, err = l.destinationTree(ctx, c, offset); err == nil {
			tree = stored.Clone()
		}
		return err
	}
	var digests []batchDigest
	progress := l.meter(c.Next() - min(l.next, c.Next()))
	err = l.batches(ctx, c.Next(), nil, func(b *batch) error {
		if tree == nil {
			if err := begin(b.first); err != nil {
				return err
			}
		}
		tree.Add(b.lines, erased)
		digests = append(digests, batchDigest{b.next(), sha256.Sum256(b.lines), sha256.Sum256(tree.Bytes())})
		progress(uint64(len(b.ends)), len(b.lines))
		return nil
	})
	if err == nil && tree == nil {
		err = begin(c.Next())
	}
	if err != nil {
		return err
	}
	if !tree.Matches(c) {
		return l.wrongRoot(ctx, c, first)
	}

	signed := tree
	err = l.batches(ctx, c.Next(), digests, func(b *batch) error {
		digests = digestsAfter(digests, b.first)
		same := sha256.Sum256(b.lines) == digests[0].lines
		// A trim since the first pass has dropped the start of the batch. Stored hashes stand in
		// for those records, so compare the trees instead of the lines.
		if b.first > l.next {
			if err := begin(b.first); err != nil {
				return err
			}
			tree.Add(b.lines, erased)
			same = sha256.Sum256(tree.Bytes()) == digests[0].tree
		}
		if !same {
			return cmp.Or(b.readErr, auditError(l.from, "%s changed after the root was checked", human.RecordRange(l.next, uint64(len(b.ends)))))
		}
		// Store the hashes first, because a cluster can drop the records as soon as it has them, and they could then
		// not be hashed.
		if parts := l.parts(c); parts != nil {
			if err := parts.Add(stored, b.lines, erased); err != nil {
				return err
			}
		}
		return l.store(ctx, b, c)
	})
	if err == nil && l.next < c.Next() { // a trim since the first pass dropped every record
		if err = begin(c.Next()); err == nil && !tree.Matches(c) {
			err = l.wrongRoot(ctx, c, first)
		}
	}
	if err == nil {
		err = l.to.storeCheckpoint(ctx, l, c, history, signed)
	}
	if err == nil {
		l.signed, l.frontier, l.unpublished = c, signed, 0
		l.report(0, 0)
	}
	return err
}

// erasedDuringCopy reports whether copySigned, which returned err, should start again because
// the source has signed an erasure since. The checkpoint that was being copied does not explain its blank lines.
func (l *link) erasedDuringCopy(err error) bool {
	// Unpublished objects cannot be read back, so only a new run can resume after them.
	if !errors.Is(err, merkle.ErrMismatch) || l.unpublished > 0 {
		return false
	}
	c, err := l.source.checkpoint()
	if c == nil || err != nil {
		return false // the caller reports the mismatch instead
	}
	erased, err := merkle.ErasedAt(l.from.Location, c)
	return err == nil && len(erased) > len(l.signedErased)
}

// auditError reports damage to the audit log at e.
func auditError(e endpoint, format string, args ...any) error {
	return &merkle.MismatchError{Path: e.String(), Reason: fmt.Sprintf(format, args...) + "; " + e.auditRemedy}
}

// wrongRoot returns the error for records from offset first on that do not lead to the root that c
// signs. Some of those records may have been read from the destination, so wrongRoot first looks for a record that
// differs between the source and the destination.
func (l *link) wrongRoot(ctx context.Context, c *merkle.Checkpoint, first uint64) error {
	dest, err := l.read(l.to, nil)
	if err != nil {
		return err
	}
	defer dest.Close() // it was only read
	start, _, err := l.source.Bounds(ctx)
	if err != nil {
		return err
	}
	for a, b := range l.scanBoth(ctx, dest, max(first, start), min(l.next, c.Next())) {
		if err := cmp.Or(l.source.damaged(a.err), b.err); err != nil {
			return err
		}
		for offset := range differences(a, b) {
			return cmp.Or(l.signedAsErased(ctx, offset), l.differs(ctx, offset))
		}
	}
	what := human.RecordRange(first, c.Next()-first)
	if first == c.Next() {
		what = "the hashes of the trimmed records"
	} else if l.signed == nil && first > c.First {
		what += ", or the hashes of the trimmed records,"
	}
	return auditError(l.from, "the signed root does not match %s, so no record was copied from offset %d on", what, l.next)
}

// giveUpOnSignature reports whether to copy the unsigned records at the end of the source. A running writer signs them
// within a second, so the mirror waits, in order to check them first. But the wait is limited: a crashed writer may
// have acknowledged records that it never signed, and a backup must have them. advanced means that signed records were
// just copied, which restarts the wait.
func (l *link) giveUpOnSignature(advanced bool) bool {
	switch {
	case l.next >= l.sourceNext:
		l.unsignedSince = time.Time{}
	case advanced || l.unsignedSince.IsZero():
		l.unsignedSince = time.Now()
	case time.Since(l.unsignedSince) > l.patience:
		l.Logger.Warn("copying records that no writer has signed; they are checked against the root once they are signed",
			"log", l.from.String(), "offset", l.next, "records", l.sourceNext-l.next)
		l.unsignedSince = time.Time{}
		return true
	}
	return false
}

// verifiable is part of the backends that package audit can verify, which are local files and object storage.
type verifiable struct{}

// verifySigned runs [audit.Verify] on log, and adds the problems that it reports to the findings of c. It looks only for
// damage, because a faithful copy also has the changes that the key holder did not authorize.
func (verifiable) verifySigned(ctx context.Context, c *checker, log *openLog) error {
	progress := c.pass()
	report, err := audit.Verify(ctx, log.at.Path(), &audit.VerifyOptions{
		UseLogKey: true, NoStrict: true, FS: c.fs, Progress: func(_ string, done, total int64) { progress(done, total) },
	})
	// cold is set if some records are in an archival storage class. They cannot be read, which fails the verification
	// but does not show that the logs differ.
	cold := false
	// lagging is set if a crash has left lines out of the index. The comparison of records covers those.
	lagging := false
	for _, part := range report.Partitions {
		for _, p := range part.Problems {
			if p.Kind == audit.KindCold {
				cold = true
			} else if p.Kind == partition.KindBehind {
				lagging = true
			} else if !p.Note && p.Kind != partition.KindChecksum { // the comparison of records reports bad checksums
				c.add(Finding{Different, p.Path, p.Offset, p.Records, p.Reason})
			}
		}
		c.Omitted += part.Omitted
	}
	explained := cold || lagging && len(report.Problems) == 0
	if errors.Is(err, audit.ErrMismatch) && !explained {
		c.Verdict = Different
	}
	return ignore(err, audit.ErrMismatch) // a mismatch is a finding, not a failure of the check
}
