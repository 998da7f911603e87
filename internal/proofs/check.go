package proofs

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/topic"
)

// Inclusion is what a valid proof establishes. Its fields are documented in audit.Inclusion, to which it converts.
type Inclusion struct {
	Origin       string
	ID           topic.ID
	Time         time.Time
	MaybeAdopted bool
}

// Check validates one proof against a record, which may end in one newline. Its errors are documented in audit.Check.
func Check(text, record []byte, keys []*merkle.PublicKey) (Inclusion, error) {
	result, err := newChecker(keys).check(text, candidateOf(record))
	return result.Inclusion, err
}

// checked is the result of a valid proof, with the size and the root of its checkpoint's tree.
type checked struct {
	Inclusion
	size int64
	root tlog.Hash
}

// checker validates proofs. It verifies a signature only once for consecutive proofs of an origin, because that costs
// more than all other steps together.
type checker struct {
	keys     []*merkle.PublicKey
	verified map[string][]byte // by origin: the latest checkpoint whose signature was valid
}

func newChecker(keys []*merkle.PublicKey) *checker {
	return &checker{keys, map[string][]byte{}}
}

func (k *checker) check(text []byte, record candidate) (checked, error) {
	p, err := parse(text)
	if err != nil {
		return checked{}, invalid(err)
	}
	c := p.checkpoint
	if !bytes.Equal(k.verified[c.Origin], c.Note) {
		if err := c.Verify(k.keys...); errors.Is(err, merkle.ErrWrongKey) {
			return checked{}, fmt.Errorf("%w; if the key was rotated, use the one that was current when the proof was made", err)
		} else if err != nil {
			return checked{}, err
		}
		k.verified[c.Origin] = c.Note
	}
	offset := c.First + uint64(p.index)
	if !p.provesHash(record.hash) {
		return checked{}, &merkle.MismatchError{Reason: fmt.Sprintf("the record does not match the proof for offset %d: %s", offset, p.whyNot(record.start))}
	}
	if _, found := c.Unaccepted.Find(offset); found {
		return checked{}, &merkle.MismatchError{Reason: fmt.Sprintf("record %d may be forged: a writer found it unsigned and adopted it, "+
			"and the key holder had not accepted it; ask for a proof that was made after 'jlq audit accept'", offset)}
	}
	in := Inclusion{
		Origin: c.Origin, ID: topic.ID{Topic: c.Member.Topic, Partition: c.Member.Partition, Offset: offset}, Time: c.Time,
		MaybeAdopted: !c.ListsUnaccepted && c.Adopted.Spans(offset),
	}
	return checked{in, c.Size, c.Root}, nil
}

// invalid returns the error for a proof that cannot be parsed.
func invalid(cause error) error {
	return &merkle.MismatchError{Reason: "invalid proof: " + cause.Error()}
}

// whyNot names the likely reason why p does not prove record.
func (p *proof) whyNot(record []byte) string {
	switch {
	case len(record) == 0:
		return "the input is empty"
	case bytes.IndexByte(record, 0) >= 0: // A proof covers exact bytes, so a record is never converted.
		return charset.Advice
	case bytes.Contains(record, []byte("\n")):
		return "the input has several lines; pass one record exactly as it is stored"
	case p.proves(bytes.TrimSuffix(record, []byte("\r"))):
		return "a carriage return was added to the end of the record"
	case p.proves(append(slices.Clip(record), '\r')):
		return "a carriage return was removed from the end of the record"
	case p.proves(bytes.TrimPrefix(record, []byte("\ufeff"))):
		return "a byte order mark was added to the record"
	}
	return "the record or the proof was changed, or the proof is for another record"
}
