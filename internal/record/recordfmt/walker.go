package recordfmt

import "example.com/jlq/internal/record/jsonl"

// walker validates a record and then visits its members. Where possible, the scan that validates
// the record also finds the members.
type walker struct {
	structure jsonl.Structure
	text      []byte // the current record, without a byte order mark
}

// load makes rec the current record. It fails if rec is not JSON.
func (w *walker) load(rec *Record) error {
	w.text = rec.json()
	if !rec.Checked {
		return w.structure.Check(w.text)
	}
	w.structure.Scan(w.text)
	return nil
}

// members calls visit for each member of the record. It reports whether the record is an object.
func (w *walker) members(visit func(key, value []byte)) bool {
	n := w.structure.Len()
	if n == 0 {
		raw, _ := jsonl.Field(w.text)
		return jsonl.Members(raw, visit)
	}
	for i := range n {
		start, end := w.structure.Value(w.text, i)
		visit(w.structure.Key(w.text, i), w.text[start:end])
	}
	return true
}
