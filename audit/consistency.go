package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// oldPrefix starts a consistency proof. No other line of a proof can start with it.
const oldPrefix = "old "

// ConsistencyOptions configures [ProveConsistency].
type ConsistencyOptions struct {
	// Plain ends the proof with the result of [PlainCheckpoint]. A witness, a service that cosigns checkpoints, needs
	// that form.
	Plain bool
}

// ProveConsistency returns a proof that the latest checkpoint of the log at path extends a saved one.
// The proof is the body of an add-checkpoint request of c2sp.org/tlog-witness. For a topic, it
// concatenates a proof for each partition, from size 0 if saved does not cover it.
//
// saved holds results of [Checkpoint] or [PlainCheckpoint]. The largest of each partition is used.
// ProveConsistency checks neither signatures nor records. If the log does not extend the checkpoint,
// the error matches [ErrMismatch]. If the hashes of the checkpoint's last records were trimmed, it
// wraps a [*partition.RangeError].
func ProveConsistency(ctx context.Context, path string, saved io.Reader, opts *ConsistencyOptions) ([]byte, error) {
	old, err := largestSaved(ctx, saved)
	if err != nil {
		return nil, err
	}
	loc, origins := store.Resolve(nil, path), len(old)
	partOfTopic := false // one partition can be compared with the checkpoint of its whole topic
	text, err := eachCheckpoint(loc, func(dir store.Location, head *merkle.Checkpoint) (text []byte, err error) {
		from := cmp.Or(old[head.Origin], &merkle.Checkpoint{})
		delete(old, head.Origin)
		partOfTopic = dir.Path() == loc.Path() && head.Member.Topic != ""
		note := head.Note
		if opts != nil && opts.Plain {
			if note, err = plainForm(dir, head); err != nil {
				return nil, err
			}
		}
		hashes, err := proveTree(ctx, dir, from, head)
		return proofs.AppendPath(fmt.Appendf(nil, "%s%d\n", oldPrefix, from.Size), hashes, note), err
	})
	if err == nil && len(old) > 0 && (!partOfTopic || len(old) == origins) {
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("%s: the saved checkpoint of %s belongs to another log, or this log was replaced", path, firstOrigin(old))}
	}
	return text, err
}

// maxOrigins bounds the memory for a file of unrelated checkpoints.
const maxOrigins = 1 << 16

// largestSaved returns the largest checkpoint of each origin in r. Of equal ones, it takes the
// longest history. They must not contradict each other, or their order would decide the result.
func largestSaved(ctx context.Context, r io.Reader) (map[string]*merkle.Checkpoint, error) {
	saved, err := readSaved(r)
	if err != nil {
		return nil, err
	}
	largest, forked := map[string]*merkle.Checkpoint{}, map[string]*merkle.Checkpoint{}
	for c := range saved.all {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		switch other := largest[c.Origin]; {
		case other == nil || c.Size > other.Size:
			largest[c.Origin] = c
			delete(forked, c.Origin)
		case c.Size == other.Size:
			if c.HistoryBytes < other.HistoryBytes {
				c, other = other, c
			}
			largest[c.Origin] = c
			if contradiction(other, c, nil) != "" {
				forked[c.Origin] = c
			}
		}
		if len(largest) > maxOrigins {
			return nil, fmt.Errorf("%w: the saved checkpoints belong to more than %d partitions", fs.ErrInvalid, maxOrigins)
		}
	}
	if saved.err == nil && len(forked) > 0 {
		c := forked[firstOrigin(forked)]
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("fork: two saved checkpoints of %s have the size %d, but contradict each other", c.Origin, c.Size)}
	}
	return largest, saved.err
}

func firstOrigin(checkpoints map[string]*merkle.Checkpoint) string {
	return slices.Min(slices.Collect(maps.Keys(checkpoints)))
}

// proveTree returns the hashes that lead from old to head, the checkpoint of the partition at dir.
func proveTree(ctx context.Context, dir store.Location, old, head *merkle.Checkpoint) (hashes []tlog.Hash, err error) {
	if 0 < old.Size && old.Size < head.Size {
		src, err := merkle.OpenStorage(ctx, dir)
		if err != nil {
			return nil, err
		}
		stored, err := src.Hashes(ctx, head)
		if err != nil {
			return nil, err
		}
		if hashes, err = tlog.ProveTree(head.Size, old.Size, merkle.Trust(stored, dir.String(), head)); err != nil {
			_, start, startErr := src.Start(ctx)
			if errors.Is(err, ErrMismatch) && lastLeavesTrimmed(old.Size, head.First, start) {
				err = fmt.Errorf("%s: the hashes for a proof from the saved checkpoint were trimmed; use a later checkpoint: %w",
					dir, &partition.RangeError{Offset: head.First + uint64(old.Size) - 1, Start: start, Next: max(start, head.Next())})
			}
			return nil, errors.Join(err, startErr)
		}
	}
	if why := contradiction(old, head, hashes); why != "" {
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("%s: the log does not extend the saved checkpoint: %s", dir, why)}
	}
	return hashes, nil
}

// contradiction returns why hashes do not prove that head extends old, or "" if they do.
func contradiction(old, head *merkle.Checkpoint, hashes []tlog.Hash) string {
	switch {
	case old.Size > head.Size:
		return fmt.Sprintf("its size went back from %d to %d", old.Size, head.Size)
	case old.Size == 0 && len(hashes) > 0, old.Size > 0 && tlog.CheckTree(hashes, head.Size, head.Root, old.Size, old.Root) != nil:
		return "the hashes do not lead from the saved root to the new one"
	case old.IsPlain() || head.IsPlain():
		return ""
	case old.First != head.First:
		return "the records were renumbered"
	case old.HistoryBytes > head.HistoryBytes, old.HistoryBytes == head.HistoryBytes && old.HistoryHash != head.HistoryHash:
		return "its history lacks an event that the saved checkpoint covers"
	}
	return ""
}

// Extension is what a valid consistency proof establishes for one partition: its first OldSize
// records are those of the saved checkpoint.
type Extension struct {
	Origin  string    // identifies the partition
	OldSize uint64    // the number of records that the saved checkpoint covers; 0 if it lacks this partition
	Size    uint64    // the number of records that the proof's checkpoint covers
	Time    time.Time // when that checkpoint was signed; zero if it is in the form of [PlainCheckpoint]
}

// CheckConsistency validates a proof from [ProveConsistency] without the log. saved is as in
// ProveConsistency, and the proof must cover all of its partitions. One of keys must have signed
// each checkpoint that is used, so pass the old and the new key after a rotation.
//
// The errors are those of [Check], and those of reading saved.
func CheckConsistency(proof []byte, saved io.Reader, keys ...*PublicKey) ([]Extension, error) {
	if len(keys) == 0 || slices.Contains(keys, nil) {
		return nil, fmt.Errorf("%w: checking a proof requires a public key", fs.ErrInvalid)
	}
	parsed, err := parseConsistency(proof)
	if err != nil {
		return nil, &merkle.MismatchError{Reason: "invalid proof: " + err.Error()}
	}
	old, err := largestSaved(context.Background(), saved)
	if err != nil {
		return nil, err
	}
	var proved []Extension
	for _, p := range parsed {
		head := p.checkpoint
		from, covered := old[head.Origin]
		delete(old, head.Origin)
		if err := head.Verify(keys...); err != nil {
			return nil, err
		}
		if !covered {
			from = &merkle.Checkpoint{}
		} else if err := from.Verify(keys...); err != nil {
			return nil, fmt.Errorf("saved checkpoint: %w; if the key was rotated since, pass both public keys", err)
		}
		why := contradiction(from, head, p.hashes)
		if !covered && p.oldSize > 0 {
			why = "the saved checkpoint belongs to another log"
		} else if p.oldSize != from.Size {
			why = fmt.Sprintf("the proof starts at size %d, but the largest saved checkpoint has size %d", p.oldSize, from.Size)
		}
		if why != "" {
			return nil, &merkle.MismatchError{Reason: fmt.Sprintf("%s is not proved to extend the saved checkpoint: %s", head.Origin, why)}
		}
		proved = append(proved, Extension{head.Origin, uint64(from.Size), uint64(head.Size), head.Time})
	}
	if len(old) > 0 {
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("the proof does not cover %s, which is in the saved checkpoint", firstOrigin(old))}
	}
	return proved, nil
}

// consistencyProof is the proof for one partition.
type consistencyProof struct {
	oldSize    int64
	hashes     []tlog.Hash
	checkpoint *merkle.Checkpoint
}

// parseConsistency never quotes text in an error, because it could be a secret key.
func parseConsistency(text []byte) (parsed []consistencyProof, err error) {
	if text, err = charset.Decode(text); err != nil {
		return nil, err
	}
	rest, ok := strings.CutPrefix(merkle.Normalize(text), oldPrefix)
	if !ok {
		return nil, errors.New("the first line is not \"old SIZE\", so this is not a consistency proof")
	}
	for part := range strings.SplitSeq(rest, "\n"+oldPrefix) {
		var p consistencyProof
		head, note, _ := strings.Cut(part, "\n\n")
		size, hashes, _ := strings.Cut(head, "\n")
		p.oldSize, err = strconv.ParseInt(size, 10, 64)
		if err != nil || p.oldSize < 0 || size != strconv.FormatInt(p.oldSize, 10) {
			return nil, errors.New("the old size is invalid")
		}
		p.hashes, err = proofs.ParseHashes(hashes)
		if err != nil {
			return nil, err
		}
		p.checkpoint, err = merkle.ParseCheckpoint([]byte(strings.TrimRight(note, "\n") + "\n"))
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(parsed, func(q consistencyProof) bool { return q.checkpoint.Origin == p.checkpoint.Origin }) {
			return nil, errors.New("it covers a partition twice")
		}
		parsed = append(parsed, p)
	}
	return parsed, nil
}
