package jq

import "unsafe"

// span is the byte range of a decoded value in its record. Values are identified by
// address, because gojq never modifies its input. Holding the pointer prevents reuse of
// that address while the program runs.
type span struct {
	address    unsafe.Pointer
	length     int // length of an array or string; 0 for an object
	start, end int
}

// spanTable finds spans by address.
type spanTable struct {
	spans []span
	at    map[unsafe.Pointer]int // the index in spans of each address; built on demand if there are many spans
}

// fewSpans is the largest number of spans that is searched linearly.
const fewSpans = 16

func (t *spanTable) reset() {
	if len(t.spans) > 4096 {
		t.spans = nil // do not retain the memory of one large record
	}
	clear(t.spans)
	t.spans = t.spans[:0]
	t.at = nil
}

func (t *spanTable) add(p span) { t.spans, t.at = append(t.spans, p), nil }

func (t *spanTable) find(address unsafe.Pointer, length int) (p span, ok bool) {
	if len(t.spans) <= fewSpans {
		for _, p := range t.spans {
			if p.address == address && p.length == length {
				return p, true
			}
		}
		return span{}, false
	}
	if t.at == nil {
		t.at = make(map[unsafe.Pointer]int, len(t.spans))
		for i, p := range t.spans {
			t.at[p.address] = i
		}
	}
	i, ok := t.at[address]
	if !ok || t.spans[i].length != length {
		return span{}, false
	}
	return t.spans[i], true
}

// mapAddress returns the pointer that a map value consists of.
func mapAddress(m map[string]any) unsafe.Pointer {
	return *(*unsafe.Pointer)(unsafe.Pointer(&m))
}

// within reports whether s points into the memory of text.
func within(s, text string) bool {
	at := uintptr(unsafe.Pointer(unsafe.StringData(s)))
	base := uintptr(unsafe.Pointer(unsafe.StringData(text)))
	return at >= base && at+uintptr(len(s)) <= base+uintptr(len(text))
}

// position returns the index in text at which s, which is within it, starts.
func position(s, text string) int {
	return int(uintptr(unsafe.Pointer(unsafe.StringData(s))) - uintptr(unsafe.Pointer(unsafe.StringData(text))))
}

// view returns b as a string that is valid until b changes.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
