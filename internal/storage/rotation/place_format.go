package rotation

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"example.com/jlq/internal/record/jsonl"
)

// placesFormat is the format number of stored places. The cursor of one log, which has no number, counts as format 1.
const placesFormat = 2

// storedField is a key of a stored place, and a pointer to its value.
type storedField struct {
	key   string
	value any
}

// storedKind has the keys that show the [Kind] of a stored place. A partition has neither of them, and no head.
type storedKind struct{ skipped, copy bool }

// stored lists the fields that are stored, unless they are zero. Package json would take a third of the time of a run in
// which few of many files have changed.
func (p *Place) stored(kind *storedKind) [21]storedField {
	return [...]storedField{
		{"path", &p.Path}, {"name", &p.RotatedFrom}, {"cursor", &p.Cursor},
		{"byte", &p.Byte}, {"check", &p.Check}, {"offset", &p.Offset}, {"last", &p.Last},
		{"head", &p.Head}, {"head_bytes", &p.HeadBytes}, {"first", &p.First}, {"stored", &p.Stored},
		{"inode", &p.Inode}, {"created", &p.Created}, {"size", &p.Size}, {"modified", &p.Modified},
		{"unread", &p.Unread}, {"skipped", &kind.skipped}, {"copy", &kind.copy}, {"finished", &p.Finished},
		{"seen_until", &p.SeenUntil}, {"gone", &p.Gone},
	}
}

// String returns a JSON object that has a line for each place.
func (ps *Places) String() string {
	text := fmt.Appendf(make([]byte, 0, 256*len(ps.All)), `{"format":%d,`, placesFormat)
	if len(ps.empty) > 0 {
		text = append(text, `"empty":{`...)
		for _, path := range slices.Sorted(maps.Keys(ps.empty)) {
			text = fmt.Appendf(jsonl.AppendQuoted(text, path), ":%d,", ps.empty[path])
		}
		text = append(bytes.TrimSuffix(text, []byte(",")), "},"...)
	}
	text = append(text, `"files":[`...)
	for _, p := range ps.All {
		text = append(text, "\n{"...)
		for _, f := range p.stored(&storedKind{skipped: p.Kind == Skipped, copy: p.Kind == Copy}) {
			start := len(text)
			text = append(append(append(text, '"'), f.key...), `":`...)
			value := len(text)
			switch v := f.value.(type) {
			case *string:
				text = jsonl.AppendQuoted(text, *v)
			case *int:
				text = strconv.AppendInt(text, int64(*v), 10)
			case *int64:
				text = strconv.AppendInt(text, *v, 10)
			case *uint64:
				text = strconv.AppendUint(text, *v, 10)
			case *bool:
				text = strconv.AppendBool(text, *v)
			}
			switch string(text[value:]) {
			case `""`, "0", "false":
				text = text[:start]
			default:
				text = append(text, ',')
			}
		}
		text = append(bytes.TrimSuffix(text, []byte(",")), "},"...)
	}
	return string(append(bytes.TrimSuffix(text, []byte(",")), "\n]}"...))
}

// ParsePlaces reverses [Places.String]. It accepts a comma after the last place, so that a person can delete any line.
func ParsePlaces(text []byte) (*Places, error) {
	text = bytes.TrimSpace(text)
	if i := bytes.LastIndexByte(text, ']'); i > 0 && bytes.HasSuffix(bytes.TrimSpace(text[:i]), []byte("},")) {
		text = append(bytes.Clone(text[:bytes.LastIndexByte(text[:i], ',')]), text[i:]...)
	}
	var format int
	var files, empty []byte
	var err error
	valid := json.Valid(text) && jsonl.Members(text, func(key, value []byte) {
		switch string(key) {
		case "format":
			format, err = strconv.Atoi(string(value))
		case "files":
			files = value
		case "empty":
			empty = value
		}
	})
	switch {
	case valid && format > placesFormat && files != nil:
		return nil, fmt.Errorf("the cursor has format %d, which needs a later release of jlq", format)
	case !valid || err != nil || format != placesFormat || !bytes.HasPrefix(files, []byte("[")):
		return nil, fmt.Errorf("%.40q is not a cursor", text)
	}
	ps := new(Places)
	if empty != nil && json.Unmarshal(empty, &ps.empty) != nil {
		return nil, errors.New(`the key "empty" of the cursor is invalid`)
	}
	for entry := range jsonl.Elements(files) {
		p := new(Place)
		if err := p.parse(entry); err != nil {
			return nil, fmt.Errorf("file %d of the cursor: %w", len(ps.All)+1, err)
		}
		ps.All = append(ps.All, p)
	}
	return ps, nil
}

// parse sets the stored fields of p from valid JSON.
func (p *Place) parse(entry []byte) (failed error) {
	var kind storedKind
	fields := p.stored(&kind)
	isObject := jsonl.Members(entry, func(key, value []byte) {
		for _, f := range &fields {
			if string(key) != f.key {
				continue
			}
			var err error
			switch v := f.value.(type) {
			case *int64:
				*v, err = strconv.ParseInt(string(value), 10, 64)
			case *uint64:
				*v, err = strconv.ParseUint(string(value), 10, 64)
			case *string:
				if value[0] == '"' && bytes.IndexByte(value, '\\') < 0 {
					*v = string(value[1 : len(value)-1])
					return
				}
				err = json.Unmarshal(value, v)
			default:
				err = json.Unmarshal(value, v)
			}
			if err != nil {
				failed = fmt.Errorf("%q is invalid", key)
			}
			return
		}
	})
	if !isObject || p.Byte < 0 || p.HeadBytes < 0 {
		return errors.New("it is not a place")
	}
	switch {
	case kind.skipped:
		p.Kind = Skipped
	case p.Head == "":
		p.Kind = Partition
	case kind.copy:
		p.Kind = Copy
	}
	return failed
}
