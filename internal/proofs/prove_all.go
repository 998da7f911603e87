package proofs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"example.com/jlq/internal/base/spool"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// maxFailures is the number of records that [WriteAll] and [CheckAll] name before they give up.
const maxFailures = 10

// spoolMemory is the number of bytes that [WriteAll] keeps in memory, which is enough for several thousand proofs.
const spoolMemory = 8 << 20

// Selection is consecutive records of one partition.
type Selection struct {
	Log   store.Location // selections of the same partition must have the same path
	First uint64
	Count uint64 // at least 1
}

// Failure says why a record of a partition, or the whole partition, cannot be proved.
type Failure struct {
	Log store.Location
	Err error // an error of [One]

	More bool // a further record is absent too, and the search for failures has ended there
}

// WriteAll writes a proof of each selected record to w, in the order of selected. All proofs of a partition have the same
// checkpoint.
//
// Any part of the output would be valid too, so WriteAll writes nothing unless it has proved every record. Otherwise it
// returns the first failures. Until then, it keeps the proofs in memory, or in a temporary file if there are many.
// It is an error to select a record twice.
func WriteAll(ctx context.Context, w io.Writer, selected []Selection) (failures []Failure, err error) {
	partitions, parts, err := sortSelections(selected)
	if err != nil {
		return nil, err
	}
	b := &batch{spool: spool.Buffer{Memory: spoolMemory}}
	defer func() { err = errors.Join(err, b.spool.Close()) }()
	for _, sorted := range partitions {
		if more, err := b.provePartition(ctx, sorted); err != nil {
			return nil, err
		} else if !more {
			break
		}
	}
	if len(b.failures) > 0 {
		return b.failures, nil
	}
	buf := make([]byte, 64<<10)
	w = struct{ io.Writer }{w} // This hides a ReadFrom method, which may allocate a buffer for each part.
	for _, p := range parts {
		if _, err := io.CopyBuffer(w, io.NewSectionReader(&b.spool, p.position, p.length), buf); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// part is a selection, and the place of its proofs in the spool.
type part struct {
	Selection
	position, length int64
}

// sortSelections returns a part for each selection, in the given order. It also returns the same parts by partition and
// then by offset, which is the order in which each block of records and hashes is read only once.
func sortSelections(selected []Selection) (partitions [][]*part, parts []*part, err error) {
	for _, s := range selected {
		parts = append(parts, &part{Selection: s})
	}
	var previous *part
	for _, p := range slices.SortedFunc(slices.Values(parts), func(a, b *part) int {
		return cmp.Or(cmp.Compare(a.Log.Path(), b.Log.Path()), cmp.Compare(a.First, b.First))
	}) {
		if previous == nil || previous.Log.Path() != p.Log.Path() {
			partitions = append(partitions, nil)
		} else if p.First-previous.First < previous.Count {
			return nil, nil, fmt.Errorf("%s: record %d is selected twice; select each record once, because a check refuses a repeated proof", p.Log.Given(), p.First)
		}
		last := len(partitions) - 1
		partitions[last], previous = append(partitions[last], p), p
	}
	return partitions, parts, nil
}

// batch is the result of [WriteAll] so far.
type batch struct {
	spool    spool.Buffer
	failures []Failure
}

// provePartition proves the sorted parts of one partition. It reports whether to continue with other partitions.
func (b *batch) provePartition(ctx context.Context, parts []*part) (more bool, err error) {
	last := parts[len(parts)-1]
	prover, err := openProver(ctx, last.Log, last.First+last.Count-1)
	if err != nil {
		return b.fail(last.Log, err), nil
	}
	defer prover.close()
	for _, p := range parts {
		p.position = b.spool.Size()
		for i := range p.Count {
			text, err := prover.prove(ctx, p.First+i)
			if err != nil && !b.fail(p.Log, err) {
				return false, nil
			}
			if _, err := b.spool.Write(text); err != nil {
				return false, fmt.Errorf("cannot keep the proofs in a temporary file until all are made: %w; set TMPDIR to a directory with about 2 kB of space for each record", err)
			}
		}
		p.length = b.spool.Size() - p.position
	}
	return true, nil
}

// fail records a failure, and reports whether to look for more. That is useful only if a record is merely absent, because
// the user can then leave out all such records at once.
func (b *batch) fail(log store.Location, err error) bool {
	_, outside := errors.AsType[*partition.RangeError](err)
	absent := outside || errors.Is(err, partition.ErrErased)
	if absent && len(b.failures) == maxFailures {
		b.failures[maxFailures-1].More = true
		return false
	}
	b.failures = append(b.failures, Failure{Log: log, Err: err})
	return absent
}
