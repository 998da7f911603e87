package audit

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// Inclusion is what a valid proof establishes. The signature covers every field.
type Inclusion struct {
	// Origin identifies the partition and is the first line of its checkpoints. If
	// a key signs several logs, compare Origin with the one that you expect.
	Origin string

	ID   topic.ID  // the record's ID; outside a topic, only Offset is set
	Time time.Time // when the checkpoint was signed, by the signer's clock

	// MaybeAdopted reports that the proof cannot rule out that a writer found the record unsigned and signed it without the
	// key holder's acceptance. It is set only if release 0.11.0 or earlier signed the checkpoint, and the record lies between
	// the first and the last adopted one. [Verify] lists the exact ranges.
	MaybeAdopted bool
}

// Check validates one proof from [Prove] without the log. record must be the exact
// bytes of the record, optionally followed by one newline. Neither slice is retained.
//
// If none of keys signed the proof, the error matches [ErrWrongKey]. If the proof is
// malformed or belongs to another record, it matches [ErrMismatch]. So it does if the
// proof's checkpoint lists the record as adopted and not accepted.
func Check(proof, record []byte, keys ...*PublicKey) (Inclusion, error) {
	if len(keys) == 0 || slices.Contains(keys, nil) {
		return Inclusion{}, fmt.Errorf("%w: checking a proof requires a public key", fs.ErrInvalid)
	}
	in, err := proofs.Check(proof, record, keys)
	return Inclusion(in), err
}

// Prove returns a proof that the record at offset is covered by the latest
// checkpoint of the partition at path. For a topic, pass the result of
// topic.PartitionPath. The proof follows c2sp.org/tlog-proof and does not contain
// the record. It remains valid after the record is trimmed or erased.
//
// If the record is not signed, Prove waits up to three seconds for a running writer
// and then fails with [ErrUnsigned]. The error also matches that if a writer adopted the
// record, until [Accept] has signed it. If the record was trimmed or never written, the
// error is a [*partition.RangeError]. If it was erased, the error matches
// [partition.ErrErased]. If it was changed, the error matches [ErrMismatch],
// or is the error of reading a damaged record.
//
// A proof among a million records has about 1.3 kB. A policy with an age limit adds up to 700 bytes, and each
// adoption that is not accepted about 15.
func Prove(ctx context.Context, path string, offset uint64) ([]byte, error) {
	return proofs.One(ctx, store.Resolve(nil, path), offset)
}
