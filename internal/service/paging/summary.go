package paging

import (
	"bytes"
	"net/netip"
	"unicode/utf8"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
)

// NeedsSummary reports whether a summary shows a record better than its fields do, because its text lies in nested
// arrays, as in a transcript. The viewer and the console show summaries if most records in a list qualify.
//
// A summary hides most fields, so the text must outweigh them. The name of an item in an order does not.
//
// It is false for events, of which every field can matter. Those are records with a level or a message, batches of a
// log shipper, and records with an IP address, which marks an access log or an audit trail.
func NeedsSummary(record []byte) bool {
	if !new(recordfmt.Summarizer).TextInArray(record) {
		return false
	}
	if c := contentsOf(record); c.hasAddress || !c.textOutweighsFields() {
		return false
	}
	if event := jsonl.Detect(record); event.Level != 0 || bytes.HasPrefix(event.Message, []byte(`"`)) {
		return false
	}
	envelope, _ := frame.Examine(record, nil, func([]byte) bool { return false })
	return envelope == frame.Auto
}

// contents describes the values of a record. A field is a value outside all arrays that is neither a container, null
// nor a date. Dates do not count, because a row with a summary still shows the record's time.
type contents struct {
	longestText int  // in an array, in bytes
	hasSentence bool // some text in an array is long, or ends as a sentence does
	hasAddress  bool // some string is an IP address
	fields      int  // at any depth
	topFields   int  // members of the record itself, apart from generated IDs
	longIDs     int  // members of the record itself that are IDs as long as a UUID
}

// textPerField is the length in bytes of a text that is worth as much as one field.
const textPerField = 64

func (c *contents) textOutweighsFields() bool {
	const fewFields = 2 // such as an ID and a speaker
	const manyIDs = 3   // these fill a row of 120 columns
	switch {
	case c.fields <= fewFields:
		return c.hasSentence
	case c.longIDs >= manyIDs:
		return c.longestText >= textPerField
	}
	// Deeper fields do not count, because a turn of a transcript has many, such as the numbers of its tokens.
	return c.longestText >= textPerField*max(c.topFields, 1)
}

// contentsOf examines valid JSON in one pass.
func contentsOf(record []byte) (c contents) {
	record = jsonl.SkipBOM(record)
	arrays, objects := 0, 0 // that are open
	for i, end := 0, 0; i < len(record); i = end {
		end = i + 1
		switch first := record[i]; {
		case first == '[':
			arrays++
		case first == ']':
			arrays--
		case first == '{':
			objects++
		case first == '}':
			objects--
		case jsonl.BeginsValue(first):
			end = jsonl.SkipValue(record, i)
			if next := jsonl.SkipSpace(record, end); next < len(record) && record[next] == ':' {
				continue // a key
			}
			value := record[i:end]
			c.hasAddress = c.hasAddress || isAddress(value)
			if arrays > 0 {
				c.addElement(value)
			} else {
				c.addField(value, objects == 1)
			}
		}
	}
	return c
}

// addElement notes a value in an array. It is a text if it has a space or, as in languages without spaces, is not ASCII.
func (c *contents) addElement(value []byte) {
	if value[0] != '"' {
		return
	}
	text := value[1 : len(value)-1]
	const maxDecoded = 4 << 10 // a longer text is long with or without its escapes
	if len(text) <= maxDecoded && bytes.IndexByte(text, '\\') >= 0 {
		text = jsonl.AppendUnescaped(nil, text)
	}
	if !bytes.ContainsFunc(text, func(r rune) bool { return r == ' ' || r == '\\' || r >= utf8.RuneSelf }) {
		return
	}
	_, size := utf8.DecodeLastRune(text)
	c.longestText = max(c.longestText, len(text))
	c.hasSentence = c.hasSentence || len(text) >= textPerField || bytes.ContainsAny(text[len(text)-size:], ".?!。？！")
}

// addField notes a value outside all arrays. top is set for a member of the record itself.
func (c *contents) addField(value []byte, top bool) {
	if _, isTime := jsonl.ValueTime(value); isTime && value[0] == '"' || value[0] == 'n' {
		return
	}
	c.fields++
	const longID = 32 // bytes
	switch {
	case !top:
	case !isGeneratedID(value):
		c.topFields++
	case len(value) >= longID:
		c.longIDs++
	}
}

// isGeneratedID reports whether a JSON value is a long number, or a long string of hexadecimal digits and hyphens.
func isGeneratedID(value []byte) bool {
	const minID = 12 // bytes
	id := bytes.Trim(value, `"`)
	return len(id) >= minID && len(bytes.TrimLeft(id, "0123456789abcdefABCDEF-")) == 0
}

// isAddress reports whether a JSON value is an IP address, with or without a port.
func isAddress(value []byte) bool {
	const maxAddress = len(`"[ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255]:65535"`)
	if value[0] != '"' || len(value) > maxAddress || !bytes.ContainsAny(value, ".:") {
		return false
	}
	text := string(value[1 : len(value)-1])
	_, addrErr := netip.ParseAddr(text)
	_, portErr := netip.ParseAddrPort(text)
	return addrErr == nil || portErr == nil
}
