package proofs

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/merkle"
)

// Proved lists the records of one partition that have passed a check.
type Proved struct {
	Origin    string
	Topic     string // empty outside a topic
	Partition int

	Earliest, Latest time.Time // when the checkpoints of the proofs were signed
	Offsets          []uint64  // ascending
	MaybeAdopted     []uint64  // those of Offsets for which [Inclusion] has MaybeAdopted; ascending

	// Sizes is the number of different sizes among the checkpoints. Proofs of records cannot show that a larger checkpoint
	// extends a smaller one.
	Sizes int

	lines map[uint64]int       // by offset: the line of the record
	roots map[int64]signedRoot // by the size of the checkpoint
}

// signedRoot is the root of a checkpoint, and the first line whose proof has it.
type signedRoot struct {
	hash tlog.Hash
	line int
}

// CheckError means that records and proofs do not match. It matches [merkle.ErrMismatch].
type CheckError struct {
	Problems []error // each names its line, unless there is only one proof
	Omitted  int     // the number of further problems
}

// Error returns the first problem.
func (e *CheckError) Error() string { return e.Problems[0].Error() }

// Unwrap returns [merkle.ErrMismatch].
func (e *CheckError) Unwrap() error { return merkle.ErrMismatch }

// CheckAll compares line N of records with proof N of proofs. Only LF ends a line, and the last line needs none. It
// returns the partitions in the order of their first proofs. Memory grows by about 50 bytes for each record.
//
// The error is a [*CheckError] if there is no proof, the counts differ, a pair fails [Check], two proofs have the same
// origin and offset, or two checkpoints have the same origin and size but different roots. Any other error comes from reading.
func CheckAll(proofs, records io.Reader, keys []*merkle.PublicKey) ([]*Proved, error) {
	split, lines, checker := newSplitter(proofs), bufio.NewReaderSize(records, 64<<10), newChecker(keys)
	var result tally
	proofCount, lineCount := 0, 0
	for proofCount == 0 || split.more() {
		proofCount++
		text, firstLine, err := split.next()
		if err == errTooLarge { // The end of this proof is unknown, so the later ones cannot be paired.
			result.fail(fmt.Errorf("proof %d, from line %d of this file: %w", proofCount, firstLine, invalid(err)))
			return nil, &result.failed
		} else if err != nil {
			return nil, err
		}
		record, err := readCandidate(lines)
		if err != nil {
			return nil, err
		}
		if proofCount == 1 && !split.more() {
			return checkOnly(checker, text, record, lines)
		}
		if record.size == 0 { // The records have ended. The remaining proofs are only counted.
			continue
		}
		lineCount++
		in, err := checker.check(text, record)
		if err == nil {
			err = result.add(in, lineCount)
		}
		if err != nil {
			result.fail(fmt.Errorf("line %d of the records, with the proof from line %d of this file: %w", lineCount, firstLine, err))
		}
	}
	if lineCount < proofCount {
		result.failCounts(proofCount, "only "+human.Count(lineCount, "line"), fmt.Sprintf("line %d is missing", lineCount+1))
	} else if _, err := lines.Peek(1); err == nil {
		result.failCounts(proofCount, "more lines", fmt.Sprintf("line %d has no proof", proofCount+1))
	} else if err != io.EOF {
		return nil, err
	}
	return result.finish()
}

// checkOnly checks a file's only proof against all of the input, of which record is the first line.
func checkOnly(k *checker, text []byte, record candidate, rest *bufio.Reader) ([]*Proved, error) {
	// One more byte is enough to reject several lines, without holding a whole log in memory. After a line without a
	// newline there is none, and a terminal would wait for a second end of input.
	if record.ended {
		more, err := rest.Peek(1)
		if err != nil && err != io.EOF {
			return nil, err
		}
		if len(more) > 0 {
			record = candidateOf(slices.Concat(record.start, []byte("\n"), more, []byte("\n")))
		}
	}
	var result tally
	in, err := k.check(text, record)
	if err == nil {
		err = result.add(in, 1)
	}
	if err != nil {
		result.fail(err)
	}
	return result.finish()
}

// tally collects the results of the pairs.
type tally struct {
	partitions []*Proved
	byOrigin   map[string]*Proved
	failed     CheckError
}

// add notes that the record in a line has passed. It fails if an earlier line had the same record, or a checkpoint that
// contradicts this one.
func (t *tally) add(in checked, line int) error {
	p := t.byOrigin[in.Origin]
	if p == nil {
		p = &Proved{Origin: in.Origin, Topic: in.ID.Topic, Partition: in.ID.Partition, Earliest: in.Time, Latest: in.Time}
		p.lines, p.roots = map[uint64]int{}, map[int64]signedRoot{}
		if t.byOrigin == nil {
			t.byOrigin = map[string]*Proved{}
		}
		t.partitions, t.byOrigin[in.Origin] = append(t.partitions, p), p
	}
	if earlier, known := p.roots[in.size]; !known {
		p.roots[in.size] = signedRoot{in.root, line}
	} else if earlier.hash != in.root {
		return fmt.Errorf("fork: its checkpoint and that of line %d both cover %s of %s, but have different roots, so two versions of the log were signed; keep the proofs as evidence",
			earlier.line, human.Count(in.size, "record"), in.Origin)
	}
	if earlier, repeated := p.lines[in.ID.Offset]; repeated {
		return fmt.Errorf("it repeats line %d: both are record %d of %s", earlier, in.ID.Offset, in.Origin)
	}
	p.lines[in.ID.Offset] = line
	if in.MaybeAdopted {
		p.MaybeAdopted = append(p.MaybeAdopted, in.ID.Offset)
	}
	if in.Time.Before(p.Earliest) {
		p.Earliest = in.Time
	}
	if in.Time.After(p.Latest) {
		p.Latest = in.Time
	}
	return nil
}

func (t *tally) fail(problem error) {
	if len(t.failed.Problems) < maxFailures {
		t.failed.Problems = append(t.failed.Problems, problem)
	} else {
		t.failed.Omitted++
	}
}

// failCounts reports unequal counts before the other problems, because a line that is added or removed makes all later
// pairs fail. It adds atEnd, which blames the end of the records, only if every pair has passed.
func (t *tally) failCounts(proofs int, lines, atEnd string) {
	problem := fmt.Sprintf("there are %d proofs, but the records have %s", proofs, lines)
	if len(t.failed.Problems) == 0 {
		problem += ", so " + atEnd
	}
	t.failed.Problems = slices.Insert(t.failed.Problems, 0, errors.New(problem))
}

func (t *tally) finish() ([]*Proved, error) {
	if len(t.failed.Problems) > 0 {
		return nil, &t.failed
	}
	for _, p := range t.partitions {
		p.Offsets = slices.Sorted(maps.Keys(p.lines))
		p.Sizes = len(p.roots)
		p.lines, p.roots = nil, nil
		slices.Sort(p.MaybeAdopted)
	}
	return t.partitions, nil
}
