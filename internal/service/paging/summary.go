package paging

import (
	"bytes"
	"net/netip"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
)

// NeedsSummary reports whether a summary shows a record better than its fields do, because its text lies in nested
// arrays, as in a transcript. The viewer and the console show summaries if that is true of most records in a list.
//
// It is false for events, of which every field can matter. Those are records with a level or a message, batches of a
// log shipper, and records with an IP address, which marks an access log or an audit trail.
func NeedsSummary(record []byte) bool {
	if !new(recordfmt.Summarizer).TextInArray(record) || isFlat(record) {
		return false
	}
	if event := jsonl.Detect(record); event.Level != 0 || bytes.HasPrefix(event.Message, []byte(`"`)) {
		return false
	}
	envelope, _ := frame.Examine(record, nil, func([]byte) bool { return false })
	return envelope == frame.Auto && !hasAddress(record)
}

// isFlat reports whether valid JSON is an object that nests nothing but lists of short values, such as tags.
func isFlat(record []byte) bool {
	const maxTag = 80 // bytes
	flat := true
	isObject := jsonl.Members(jsonl.SkipBOM(record), func(_, value []byte) {
		flat = flat && value[0] != '{'
		if flat && value[0] == '[' {
			for element := range jsonl.Elements(value) {
				flat = flat && element[0] != '{' && element[0] != '[' && len(element) <= maxTag
			}
		}
	})
	return isObject && flat
}

// hasAddress reports whether a string in valid JSON is an IP address, with or without a port.
func hasAddress(record []byte) bool {
	const maxAddress = len("[ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255]:65535")
	for {
		start := bytes.IndexByte(record, '"')
		if start < 0 {
			return false
		}
		end := jsonl.SkipString(record, start)
		if text := record[start+1 : end-1]; len(text) <= maxAddress && bytes.ContainsAny(text, ".:") {
			_, addrErr := netip.ParseAddr(string(text))
			_, portErr := netip.ParseAddrPort(string(text))
			if addrErr == nil || portErr == nil {
				return true
			}
		}
		record = record[end:]
	}
}
