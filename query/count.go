package query

import "example.com/jlq/internal/record/jsonl"

// countAll emits the number of records in the range as rows that each stand for many records.
func (r *run) countAll(emit func(*row) error) error {
	open := func(in *input) stream {
		return func(emit func(*row) error) error {
			n, err := in.count(emit)
			if err != nil || n == 0 {
				return err
			}
			return emit(&row{count: n})
		}
	}
	return r.inTurn(r.inputs, false, open, func(_ *input, rows stream) error { return rows(emit) })
}

// count returns the number of records in the part of the input to read. It subtracts offsets where it can. If it must read
// a log in blocks, it emits their counts instead, so that a limit can stop it.
func (in *input) count(emit func(*row) error) (n uint64, err error) {
	if in.sequential() {
		for parts, err := range in.selectedParts {
			if err != nil {
				return 0, err
			}
			for _, part := range parts {
				n += uint64(max(part.Count, 1)) - in.run.uncounted(part.Data)
			}
		}
		return n, nil
	}
	var erased uint64
	var erasing bool
	if in.run.omitsErased() {
		if erased, erasing, err = in.countErased(); err != nil {
			return 0, err
		}
	}
	// These inputs must be read: a byte range has no offsets to subtract, and only a read reports the records that a
	// short file lacks, or shows how far an erasure has come.
	if in.byteRanges != nil || erasing || !in.complete() {
		return 0, in.copyBlocks(func(block *row) error {
			block.count -= in.run.uncounted(block.Data)
			if block.count == 0 {
				return nil
			}
			return emit(block)
		})
	}
	blank, err := in.countBlankLines(in.spans...)
	return in.size() - erased - blank, err
}

// uncounted returns how many of the given lines a count leaves out because they are blank.
func (r *run) uncounted(lines []byte) uint64 {
	if r.blank != omitEveryBlank {
		return 0
	}
	return uint64(jsonl.CountBlank(lines))
}
