package jsonl

// This file has the variants that skip validation, for records that are known to be valid.

// AppendIndented is [Indent] for src that is known to be valid.
func AppendIndented(dst, src []byte, indent string) ([]byte, error) {
	return appendIndented(dst, src, indent, max(maxIndented, 8*len(src)))
}

// Scan is [Structure.Check] for a record that is known to be valid. It lists the members only
// if the vector scanner can, which is faster than visiting them all with the skipping scanner.
func (s *Structure) Scan(rec []byte) { s.found = vectorScan(rec, s.members[:]) }
