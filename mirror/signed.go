package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
)

// copySigned copies the records that c covers, and then c. It reads them twice. The first
// pass stores nothing, and checks that they extend the destination's tree to the root of c.
// The second stores only batches that have the digests of the first.
func (l *link) copySigned(ctx context.Context, c *merkle.Checkpoint, history []byte) error {
	switch {
	case c.Next() > l.end:
		return auditError(l.from, "the signed records from offset %d on are missing", l.end)
	case c.Next() < l.start && l.signed == nil:
		return auditError(l.from, "the copy starts at offset %d, after the signed records", l.start)
	case l.partitions > 0 && c.Member.Partitions > l.partitions:
		// Usually partitions were just added. Then copyTopic updates topic.json and starts again.
		return fmt.Errorf("%s: %w: it was signed as one of %d partitions, but the topic has %d", l.from, merkle.ErrMismatch, c.Member.Partitions, l.partitions)
	}
	tree, err := l.destinationTree(ctx, c)
	if err != nil {
		return err
	}
	first := tree.Next() // the records before it are signed or trimmed
	if err := l.hashRecords(ctx, l.to, tree, min(l.next, c.Next())); err != nil {
		return err
	}
	var digests [][sha256.Size]byte
	progress := l.meter(c.Next() - tree.Next())
	err = l.batches(ctx, l.source, l.next, c.Next(), func(b *batch) error {
		tree.Add(b.lines)
		digests = append(digests, sha256.Sum256(b.lines))
		progress(uint64(len(b.ends)), len(b.lines))
		return nil
	})
	if err != nil {
		return err
	}
	if !tree.Matches(c) {
		return l.wrongRoot(ctx, c, first)
	}
	err = l.batches(ctx, l.source, l.next, c.Next(), func(b *batch) error {
		if sha256.Sum256(b.lines) != digests[0] {
			return cmp.Or(b.cut, auditError(l.from, "%s changed after the root was checked", integrity.RecordRange(l.next, uint64(len(b.ends)))))
		}
		digests = digests[1:]
		return l.store(b)
	})
	if err == nil {
		err = l.to.storeCheckpoint(ctx, l, c, history, tree)
	}
	if err == nil {
		l.signed, l.frontier = c, tree
	}
	return err
}

// auditError reports damage to the audit log at e.
func auditError(e end, format string, args ...any) error {
	remedy := "run 'jlq verify " + human.ShellQuote(e.String()) + "' and restore the files that it names"
	if !e.Can(store.Segments) {
		remedy = "use another copy of the log"
	}
	return &merkle.MismatchError{Path: e.String(), Reason: fmt.Sprintf(format, args...) + "; " + remedy}
}

// destinationTree returns the tree of a prefix of the destination, for the checkpoint c of
// the source. It never needs the source's hashes of records that the destination holds.
func (l *link) destinationTree(ctx context.Context, c *merkle.Checkpoint) (*merkle.Frontier, error) {
	if l.frontier != nil {
		return l.frontier, nil
	}
	if l.signed != nil {
		if tree, err := l.to.signedTree(l, c); tree != nil || err != nil {
			return tree, err
		}
	}
	if err := l.copyTrimmed(ctx, c); err != nil {
		return nil, err
	}
	tree, err := trimmedTree(l.to, c, l.start)
	if isDamage(err) { // they were just copied
		err = auditError(l.from, "the hashes of the trimmed records below offset %d are damaged", l.start)
	}
	return tree, err
}

// trimmedTree returns the tree of the records below start, the first offset of the log at
// e. It checks that all levels of stored hashes agree, so that the root confirms each.
func trimmedTree(e end, c *merkle.Checkpoint, start uint64) (*merkle.Frontier, error) {
	stored, err := e.hashes(c)
	if err != nil {
		return nil, err
	}
	tree, err := merkle.LoadFrontier(stored, c, start, 1)
	for level := 2; err == nil && level <= merkle.TopLevel(start-c.First); level++ {
		var other *merkle.Frontier
		if other, err = merkle.LoadFrontier(stored, c, start, level); err == nil && !bytes.Equal(other.Bytes(), tree.Bytes()) {
			err = auditError(e, "the hashes of the trimmed records below offset %d are damaged", start)
		}
	}
	return tree, err
}

// hashRecords adds the records of the log at e to tree, up to offset end.
func (j *job) hashRecords(ctx context.Context, e end, tree *merkle.Frontier, end uint64) error {
	if tree.Next() >= end {
		return nil
	}
	log, err := j.read(e, false)
	if err != nil {
		return err
	}
	defer log.Close() // it was only read
	progress := j.meter(end - tree.Next())
	for c := range j.scan(ctx, log, tree.Next(), end) {
		if c.err != nil {
			return log.damaged(c.err)
		}
		tree.Add(c.lines)
		progress(c.next-c.first, len(c.lines))
	}
	return nil
}

// wrongRoot returns the error for records from offset first on that do not have the root
// of c. Some of them may have been read from the destination, so it compares those.
func (l *link) wrongRoot(ctx context.Context, c *merkle.Checkpoint, first uint64) error {
	dest, err := l.read(l.to, false)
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
			return l.differs(ctx, offset)
		}
	}
	what := integrity.RecordRange(first, c.Next()-first)
	if first == c.Next() {
		what = "the hashes of the trimmed records"
	} else if l.signed == nil && first > c.First {
		what += ", or the hashes of the trimmed records,"
	}
	return auditError(l.from, "the signed root does not match %s, so no record was copied from offset %d on", what, l.next)
}

// giveUpOnSignature reports whether to copy the unsigned records at the end of the source.
// A running writer signs them within a second, and they are then checked first. Those of a
// crashed writer may have been acknowledged, so a backup must not lack them.
func (l *link) giveUpOnSignature(advanced bool) bool {
	switch {
	case l.next >= l.end:
		l.waiting = time.Time{}
	case advanced || l.waiting.IsZero():
		l.waiting = time.Now()
	case time.Since(l.waiting) > l.patience:
		l.Logger.Warn("copying records that no writer has signed; they are checked against the root once they are signed",
			"log", l.from.String(), "offset", l.next, "records", l.end-l.next)
		l.waiting = time.Time{}
		return true
	}
	return false
}
