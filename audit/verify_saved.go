package audit

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/topicfile"
)

// A file can hold any number of saved checkpoints, so they are read once, after the records, and
// only the results are kept. The records have been compared with the log's own checkpoint by then.
// What remains is to compare that checkpoint with each saved one, through the stored hashes.

const (
	maxComparisons   = 1000 // for each partition
	maxSavedProblems = 10   // of each kind, because one cause can affect every saved checkpoint
)

// savedInput yields saved checkpoints.
type savedInput struct {
	reader *merkle.SavedReader
	first  *merkle.Checkpoint
	err    error // why the iteration ended early
}

// readSaved parses the first checkpoint of r, so that a wrong file is refused before any long work.
func readSaved(r io.Reader) (*savedInput, error) {
	in := &savedInput{reader: merkle.NewSavedReader(r)}
	in.first, in.err = in.reader.Next()
	return in, in.err
}

// all can be used once. Check in.err afterward.
func (in *savedInput) all(yield func(*merkle.Checkpoint) bool) {
	for c := in.first; in.err == nil && yield(c); {
		c, in.err = in.reader.Next()
	}
	if in.err == io.EOF {
		in.err = nil
	}
}

// openSaved returns the saved checkpoints of o, or nil if it has none.
func openSaved(o *VerifyOptions) (*savedInput, error) {
	switch {
	case o.CheckpointReader != nil:
		first, second := charset.NewReader(bytes.NewReader(o.Checkpoint)), charset.NewReader(o.CheckpointReader)
		return readSaved(io.MultiReader(first, strings.NewReader("\n"), second))
	case o.Checkpoint != nil:
		return readSaved(bytes.NewReader(o.Checkpoint))
	}
	return nil, nil
}

// compareSaved adds the result for each saved checkpoint to the report of its partition. It describes
// those that belong to no partition. m is nil unless the verifiers are those of a whole topic.
func compareSaved(ctx context.Context, saved *savedInput, verifiers []*verifier, m *topicfile.Meta) (foreign []string, err error) {
	if saved == nil {
		return nil, nil
	}
	type result struct {
		*merkle.Checkpoint
		owner     *verifier
		signature error
	}
	owner := savedOwner(verifiers, m)
	authenticate := func(_ context.Context, c *merkle.Checkpoint, r *result) {
		*r = result{Checkpoint: c, owner: owner(c)}
		if r.owner != nil && r.owner.Key != "" {
			r.signature = c.Verify(r.owner.keys...)
		}
	}
	owned := false
	for r := range inorder.EachN(ctx, 0, saved.all, authenticate) {
		switch {
		case r.owner != nil:
			owned = true
			if err := r.owner.compareSaved(ctx, r.Checkpoint, r.signature); err != nil {
				return nil, err
			}
		case m != nil && len(foreign) < maxSavedProblems:
			if reason := foreignText(r.Checkpoint, m); !slices.Contains(foreign, reason) {
				foreign = append(foreign, reason)
			}
		}
	}
	if m == nil && !owned {
		foreign = []string{"the saved checkpoint covers only other partitions; if this one was added later, verify the whole topic"}
	}
	return foreign, cmp.Or(context.Cause(ctx), saved.err)
}

// savedOwner returns a function that finds the partition of a saved checkpoint, or returns nil.
func savedOwner(verifiers []*verifier, m *topicfile.Meta) func(*merkle.Checkpoint) *verifier {
	byOrigin, byMember := map[string]*verifier{}, map[merkle.Member]*verifier{}
	for _, v := range verifiers {
		byOrigin[v.Origin], byMember[v.member] = v, v
	}
	return func(c *merkle.Checkpoint) *verifier {
		member := merkle.Member{Topic: c.Member.Topic, Partition: c.Member.Partition}
		switch {
		case m != nil && c.IsPlain():
			return byOrigin[c.Origin]
		case m != nil || member.Topic != "" && member.Topic == verifiers[0].member.Topic:
			return byMember[member] // one partition can be compared with the checkpoint of its whole topic
		}
		return verifiers[0]
	}
}

func foreignText(c *merkle.Checkpoint, m *topicfile.Meta) string {
	switch {
	case c.IsPlain():
		return fmt.Sprintf("the saved checkpoint has the origin %s, but no partition has: it belongs to another log, or a partition was removed or replaced", c.Origin)
	case c.Member.Topic == m.Name:
		return fmt.Sprintf("partition %d (origin %s) is in the saved checkpoint, but no longer exists", c.Member.Partition, c.Origin)
	}
	return fmt.Sprintf("the saved checkpoint belongs to another log: %s is %s", c.Origin, memberText(c.Member))
}

// comparer is the state with which a verifier compares a partition with checkpoints that the auditor
// saved earlier.
type comparer struct {
	stored merkle.HashSource
	// agreed is the number of records, from the start of the Merkle tree, whose stored hashes all equal the computed
	// ones.
	agreed  int64
	matched uint64 // the records below this offset match the log's own checkpoint

	// These fields describe the finding about the first record that is not as signed, if that record could only be
	// located within a range. A saved checkpoint may narrow the range.
	vague       int    // the index of that finding among the partition's problems
	vagueFormat string // the finding's reason, with %s for the range; empty if there is no such finding

	failures map[string]int // the number of findings about saved checkpoints, by kind
	// histories maps a length n to the hash of the first n bytes of the audit log's signed history.
	histories map[int]tlog.Hash
}

// failWithin reports records that contain the first difference, or that hide it.
func (v *verifier) failWithin(records Range, format string) {
	v.saved.vague, v.saved.vagueFormat = len(v.Problems), format
	v.fail(KindUnverified, records, format, human.RecordRange(records.From, records.Len()))
}

// failSaved is like fail, but puts the finding before those of the ordinary checks.
func (v *verifier) failSaved(kind string, records Range, format string, args ...any) {
	if v.saved.failures == nil {
		v.saved.failures = map[string]int{}
		for i, p := range v.scanned {
			v.Problems[v.ordinary+i] = ordinaryProblem(p, true)
		}
	}
	v.saved.failures[kind]++
	if v.saved.failures[kind] > maxSavedProblems {
		v.Omitted++
		return
	}
	v.Problems = slices.Insert(v.Problems, v.ordinary, Problem{Kind: kind, Path: v.dir, Offset: records.From, Records: records.Len(), Reason: fmt.Sprintf(format, args...)})
	v.ordinary++
}

// compareSaved checks that the log extends c. signature is the result of authenticating c.
func (v *verifier) compareSaved(ctx context.Context, c *merkle.Checkpoint, signature error) error {
	v.neverSigned = false
	switch head := v.head; {
	case v.Key == "":
	case c.Origin != head.Origin && c.IsPlain() && v.member.Topic != "":
		v.failSaved(KindOrigin, Range{}, "the saved checkpoint has the origin %s, but the partition has %s; a plain checkpoint does not name its partition, so verify the whole topic", c.Origin, head.Origin)
	case c.Origin != head.Origin:
		v.failSaved(KindOrigin, Range{}, "the saved checkpoint has the origin %s, but the log has %s: it belongs to another log, or this log was replaced", c.Origin, head.Origin)
	case errors.Is(signature, ErrWrongKey): // the key may be that of a later rotation
		v.failSaved(KindSignature, Range{}, "saved checkpoint: %v"+behindAdvice, signature)
	case signature != nil:
		v.failSaved(KindSignature, Range{}, "saved checkpoint: %v", signature)
	case c.First != head.First && !c.IsPlain():
		v.failSaved(KindFork, Range{}, "fork: the records were renumbered; they start at offset %d in the saved checkpoint, and now at %d", c.First, head.First)
	case c.Size > head.Size:
		v.failSaved(KindRollback, Range{head.Next(), head.First + uint64(c.Size)}, "rollback: the saved checkpoint covers %s, but the log's checkpoint covers only %d"+behindAdvice, human.Count(c.Size, "record"), head.Size)
	case v.trusted != nil:
		if err := v.narrow(c); err != nil {
			return err
		}
		return v.comparePrefix(ctx, c)
	}
	return nil
}

// comparePrefix compares the roots and the history of c with the same prefixes of the log.
func (v *verifier) comparePrefix(ctx context.Context, c *merkle.Checkpoint) error {
	result, fork, err := compareRoots(v.trusted, v.head.First, v.Verified.From, c)
	if errors.Is(err, ErrMismatch) && v.Err() == nil {
		// The hashes were there when the records were compared. A trim may have removed them since.
		_, start, startErr := v.storage.Start(ctx)
		if startErr != nil {
			return startErr
		}
		if result, fork, err = compareRoots(v.trusted, v.head.First, start, c); err != nil {
			return v.damaged(err)
		}
	}
	switch {
	case errors.Is(err, ErrMismatch): // the damage has been reported
	case err != nil:
		return err
	case fork != Range{}:
		v.Verified.To = max(v.Verified.From, min(v.Verified.To, fork.From))
		v.failSaved(KindFork, fork, "fork: the log was changed and signed again; it first differs from the saved checkpoint within %s", human.RecordRange(fork.From, fork.Len()))
	case c.HistoryBytes > v.head.HistoryBytes:
		v.failSaved(KindRollback, Range{}, "rollback: the log's history lacks an event that the saved checkpoint covers"+behindAdvice)
	case v.history == nil: // the damage has been reported
	case !c.IsPlain() && v.historyHash(c.HistoryBytes) != c.HistoryHash:
		v.failSaved(KindFork, Range{}, "the log's history does not extend that of the saved checkpoint")
	case v.head.First+uint64(c.Size) > v.saved.matched: // some of its records are changed or missing
	case len(v.Saved) < maxComparisons:
		v.Saved = append(v.Saved, result)
	default:
		v.Saved[maxComparisons-1] = result
		v.SavedOmitted++
	}
	return nil
}

// compareRoots compares c with the same prefix of tree, which begins at offset first and was trimmed
// up to start. fork contains the first difference, and is zero if there is none.
func compareRoots(tree *merkle.Trusted, first, start uint64, c *merkle.Checkpoint) (result Comparison, fork Range, err error) {
	tiles, rest := Range{first, first}, Range{first, first + uint64(c.Size)}
	if size := tileFloor(c.Size); size > 0 && !c.IsPlain() {
		tiles.To, rest.From = first+uint64(size), first+uint64(size)
		if root, err := tlog.TreeHash(size, tree); err != nil || root != c.TileRoot {
			return result, tiles, err
		}
	}
	if lastLeavesTrimmed(c.Size, first, start) {
		return Comparison{Time: c.Time, Matched: tiles, Uncompared: rest}, Range{}, nil
	}
	if root, err := tlog.TreeHash(c.Size, tree); err != nil || root != c.Root {
		return result, Range{rest.From, max(rest.To, rest.From+1)}, err
	}
	return Comparison{Time: c.Time, Matched: Range{first, rest.To}}, Range{}, nil
}

// lastLeavesTrimmed reports whether a trim up to start removed leaves that the root of a size needs.
func lastLeavesTrimmed(size int64, first, start uint64) bool {
	return size > tileFloor(size) && first+uint64(tileFloor(size))+merkle.TileWidth <= start
}

// historyHash returns the hash of the first length bytes of the history, or zero unless they are whole lines.
func (v *verifier) historyHash(length int) tlog.Hash {
	if v.saved.histories == nil {
		v.saved.histories = map[int]tlog.Hash{}
		hash, n := sha256.New(), 0
		for line := range bytes.Lines(v.history) {
			hash.Write(line) // it cannot fail
			n += len(line)
			v.saved.histories[n] = tlog.Hash(hash.Sum(nil))
		}
	}
	return v.saved.histories[length]
}

// narrow uses c as one more signed root, if the stored hashes could not locate the first difference.
func (v *verifier) narrow(c *merkle.Checkpoint) error {
	if v.saved.vagueFormat == "" || c.Size > v.saved.agreed {
		return nil
	}
	p, next := &v.Problems[v.saved.vague], v.head.First+uint64(c.Size)
	before, after := Range{p.Offset, next}, Range{next, p.Offset + p.Records}
	if before.Len() == 0 || after.Len() == 0 {
		return nil
	}
	computed, err := merkle.LoadFrontier(v.saved.stored, v.head, next, merkle.TopLevel(uint64(c.Size)))
	if errors.Is(err, ErrMismatch) { // the hashes were trimmed meanwhile
		return nil
	} else if err != nil {
		return err
	}
	within := before
	if computed.Matches(c) {
		if within = after; v.Verified.To == before.From { // unless a fork has lowered it
			v.Verified.To = next
		}
	}
	p.Offset, p.Records = within.From, within.Len()
	p.Reason = fmt.Sprintf(v.saved.vagueFormat, human.RecordRange(within.From, within.Len()))
	if within == before {
		v.failSaved(KindUnverified, after, "%s", untrustedReason)
	}
	return nil
}
