package jsonl

// AppendIndented is [Indent] for src that is known to be valid.
func AppendIndented(dst, src []byte, indent string) ([]byte, error) {
	return appendIndented(dst, src, indent, max(maxIndented, 8*len(src)))
}
