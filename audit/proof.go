package audit

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

const proofHeader = "c2sp.org/tlog-proof@v1"

// inclusionProof is the content of a c2sp.org/tlog-proof file.
type inclusionProof struct {
	index      int64 // the record's index among the leaves of the tree
	hashes     tlog.RecordProof
	checkpoint *merkle.Checkpoint
}

// parseProof never quotes text in an error, because it could be a secret key.
func parseProof(text []byte) (*inclusionProof, error) {
	if err := merkle.CheckEncoding(text); err != nil {
		return nil, err
	}
	head, note, complete := strings.Cut(merkle.Normalize(text), "\n\n")
	line, head, _ := strings.Cut(head, "\n")
	if line == "" {
		return nil, errors.New("it is empty")
	}
	if line != proofHeader {
		return nil, errors.New("the first line is not " + proofHeader)
	}
	if !complete {
		return nil, errors.New("the checkpoint is missing")
	}
	line, head, _ = strings.Cut(head, "\n")
	if extra, ok := strings.CutPrefix(line, "extra "); ok { // not signed, so not used
		if _, err := base64.StdEncoding.DecodeString(extra); err != nil {
			return nil, errors.New("the extra line is not base64")
		}
		line, head, _ = strings.Cut(head, "\n")
	}
	index, err := strconv.ParseInt(strings.TrimPrefix(line, "index "), 10, 64)
	if err != nil || index < 0 || line != fmt.Sprint("index ", index) {
		return nil, errors.New("the index line is missing or invalid")
	}
	p := &inclusionProof{index: index}
	p.hashes, err = parseHashes(head)
	if err != nil {
		return nil, err
	}
	p.checkpoint, err = merkle.ParseCheckpoint([]byte(note))
	if err == nil && p.checkpoint.IsPlain() { // anyone could use one to hide an adoption or to renumber a record
		err = errors.New("its checkpoint is plain, so it does not state the record's offset")
	}
	return p, err
}

// parseHashes parses lines of hashes.
func parseHashes(text string) (hashes []tlog.Hash, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		h, err := tlog.ParseHash(line)
		if err != nil || h.String() != line {
			return nil, fmt.Errorf("hash %d is not 32 bytes in base64", len(hashes)+1)
		}
		hashes = append(hashes, h)
	}
	return hashes, nil
}

// appendProof appends the end of a proof: the hashes, a blank line and the checkpoint.
func appendProof(text []byte, hashes []tlog.Hash, checkpoint []byte) []byte {
	for _, h := range hashes {
		text = fmt.Appendln(text, h)
	}
	return append(append(text, '\n'), checkpoint...)
}

// proves reports whether the hashes lead from record to the checkpoint's root.
func (p *inclusionProof) proves(record []byte) bool {
	return tlog.CheckRecord(p.hashes, p.checkpoint.Size, p.checkpoint.Root, p.index, tlog.RecordHash(record)) == nil
}

// Inclusion is what a valid proof establishes. The signature covers every field.
type Inclusion struct {
	// Origin identifies the partition and is the first line of its checkpoints. If
	// a key signs several logs, compare Origin with the one that you expect.
	Origin string

	ID   topic.ID  // the record's ID; outside a topic, only Offset is set
	Time time.Time // when the checkpoint was signed, by the signer's clock

	// MaybeAdopted reports that the record lies between the first and the last record that a writer adopted, which
	// means that it found the record unsigned and signed it later. [Verify] lists the exact ranges.
	MaybeAdopted bool
}

// Check validates a proof from [Prove] without the log. record must be the exact
// bytes of the record, optionally followed by one newline. Neither slice is retained.
//
// If none of keys signed the proof, the error matches [ErrWrongKey]. If the proof is
// malformed or belongs to another record, it matches [ErrMismatch].
func Check(proof, record []byte, keys ...*PublicKey) (Inclusion, error) {
	if len(keys) == 0 || slices.Contains(keys, nil) {
		return Inclusion{}, fmt.Errorf("%w: checking a proof requires a public key", fs.ErrInvalid)
	}
	p, err := parseProof(proof)
	if err != nil {
		return Inclusion{}, &merkle.MismatchError{Reason: "invalid proof: " + err.Error()}
	}
	c := p.checkpoint
	if err := c.Verify(keys...); errors.Is(err, ErrWrongKey) {
		return Inclusion{}, fmt.Errorf("%w; if the key was rotated, use the one that was current when the proof was made", err)
	} else if err != nil {
		return Inclusion{}, err
	}
	offset := c.First + uint64(p.index)
	record = bytes.TrimSuffix(record, []byte("\n"))
	why := "the record or the proof was changed, or the proof is for another record"
	switch encodingErr := merkle.CheckEncoding(record); {
	case p.proves(record):
		return Inclusion{
			Origin: c.Origin, ID: topic.ID{Topic: c.Member.Topic, Partition: c.Member.Partition, Offset: offset}, Time: c.Time,
			MaybeAdopted: c.Adopted.From <= offset && offset < c.Adopted.To,
		}, nil
	case len(record) == 0:
		why = "the input is empty"
	case encodingErr != nil:
		why = encodingErr.Error()
	case bytes.Contains(record, []byte("\n")):
		why = "the input has several lines; pass one record exactly as it is stored"
	case p.proves(bytes.TrimSuffix(record, []byte("\r"))):
		why = "a carriage return was added to the end of the record"
	case p.proves(append(slices.Clip(record), '\r')):
		why = "a carriage return was removed from the end of the record"
	case p.proves(bytes.TrimPrefix(record, []byte("\ufeff"))):
		why = "a byte order mark was added to the record"
	}
	return Inclusion{}, &merkle.MismatchError{Reason: fmt.Sprintf("the record does not match the proof for offset %d: %s", offset, why)}
}

const (
	signWait = 3 * time.Second // a running writer signs within one second
	signPoll = 50 * time.Millisecond
)

// Prove returns a proof that the record at offset is covered by the latest
// checkpoint of the partition at path. For a topic, pass the result of
// topic.PartitionPath. The proof follows c2sp.org/tlog-proof and does not contain
// the record. It remains valid after the record is trimmed or erased.
//
// If the record is not signed, Prove waits up to three seconds for a running writer
// and then fails with [ErrUnsigned]. If the record was trimmed or never written, the
// error is a [*partition.RangeError]. If it was erased, the error matches
// [partition.ErrErased]. If it was changed, the error matches [ErrMismatch],
// or is the error of reading a damaged record.
//
// A proof among a million records has about 1.3 kB. A policy with an age limit adds up to 700 bytes.
func Prove(ctx context.Context, path string, offset uint64) ([]byte, error) {
	return prove(ctx, store.Resolve(nil, path), offset)
}

func prove(ctx context.Context, loc store.Location, offset uint64) ([]byte, error) {
	if _, m, err := members(loc); err != nil {
		return nil, err
	} else if m != nil {
		return nil, fmt.Errorf("%s: %w", loc, partition.ErrTopic)
	}
	src, err := openSource(ctx, loc)
	if err != nil {
		return nil, asMismatch(err)
	}
	for deadline := time.Now().Add(signWait); ctx.Err() == nil; {
		_, before, err := src.start(ctx)
		if err != nil {
			return nil, asMismatch(err)
		}
		proof, err := proveOnce(ctx, src, loc, offset)
		if err == nil {
			return proof, nil
		}
		if errors.Is(err, ErrUnsigned) && loc.Can(store.Signing) && time.Now().Before(deadline) {
			time.Sleep(signPoll)
			continue
		}
		// A trim saves the new start before it removes hashes that the proof needed.
		if _, after, startErr := src.start(ctx); startErr != nil || after == before {
			return nil, errors.Join(asMismatch(err), startErr)
		}
	}
	return nil, context.Cause(ctx)
}

func proveOnce(ctx context.Context, src source, loc store.Location, offset uint64) ([]byte, error) {
	fsys, dir := loc.FS(), loc.Path()
	// The checkpoint is read first, so every record that it covers is published.
	c, err := durableCheckpoint(loc)
	if err != nil {
		return nil, err
	}
	// The proof checks the record itself, so a change to one of its neighbors does not matter.
	log, err := reader.Open(dir, &reader.Options{FS: fsys, OnMismatch: reader.MismatchIgnore})
	if err != nil {
		return nil, err
	}
	defer log.Close()
	record, err := private.Of(log).Line(nil, offset)
	switch outside, ok := errors.AsType[*partition.RangeError](err); {
	case ok && outside.Next <= offset && offset < c.Next():
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("%s: record %d was signed, but the log ends at offset %d", dir, offset, outside.Next)}
	case err != nil:
		return nil, err
	case offset < c.First:
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("%s: record %d precedes the first signed record, %d", dir, offset, c.First)}
	case offset >= c.Next():
		return nil, fmt.Errorf("%s: record %d is %w", dir, offset, ErrUnsigned)
	}
	stored, err := src.hashes(ctx, c)
	if err != nil {
		return nil, err
	}
	p := inclusionProof{index: int64(offset - c.First), checkpoint: c}
	p.hashes, err = tlog.ProveRecord(c.Size, p.index, merkle.Trust(stored, dir, c))
	if err != nil {
		return nil, err
	}
	if erasure.IsBlank(record) {
		// A line that was erased before the log became an audit log is itself the leaf.
		if signed, err := signedErasure(loc, offset); err != nil {
			return nil, err
		} else if signed || p.proves(record) {
			return nil, fmt.Errorf("%s: offset %d: %w, so it cannot be proved; an earlier proof of it stays valid", dir, offset, partition.ErrErased)
		}
	}
	if !p.proves(record) {
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("%s: record %d differs from the record that was signed", dir, offset)}
	}
	return appendProof(fmt.Appendf(nil, "%s\nindex %d\n", proofHeader, p.index), p.hashes, c.Note), nil
}

// signedErasure reports whether the erasure of the record at offset is signed. It reads the latest checkpoint, because
// the erasure may have run after the caller read one.
func signedErasure(loc store.Location, offset uint64) (bool, error) {
	c, err := merkle.CheckpointAt(loc)
	if err != nil {
		return false, err
	}
	erased, err := merkle.ErasedAt(loc, c)
	_, signed := erased.Leaf(offset)
	return signed, err
}
